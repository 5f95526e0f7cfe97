// What users and disasters do to a cluster and its backups.
import { annotations } from "../../../operator/api/group.ts";
import { kinds } from "../../../operator/kube/objects.ts";
import { destination, stepSeconds, type World } from "./world.ts";

const clusterRef = { name: "c" };
const activeDeadlineSeconds = 600;
const bumpRevision = 1_000_000_000;
const restoreFrom = { ifNoBackup: "StartEmpty", latest: destination, bumpRevision };

export function applySchedule(world: World): void {
  const spec = {
    clusterRef,
    schedule: "* * * * *",
    timeZone: "",
    suspend: false,
    concurrencyPolicy: "Forbid",
    template: { destination, deletionPolicy: "Delete", activeDeadlineSeconds },
    retention: world.pick([{ keepLast: 1 }, { keepLast: 2 }, { maxAgeSeconds: 60 }, { maxAgeSeconds: 200 }]),
  };
  world.create(kinds.schedule, "often", { spec });
}

export function takeSnapshot(world: World): string {
  const name = `once-${world.run.sim.nowMs}`;
  world.create(kinds.snapshot, name, {
    spec: { clusterRef, destination, deletionPolicy: "Retain", activeDeadlineSeconds },
  });
  return name;
}

function restore(world: World, source: object): string {
  const spec = { clusterRef, consent: "c", bumpRevision, activeDeadlineSeconds, ...source };
  const name = `back-${world.run.sim.nowMs}`;
  world.create(kinds.restore, name, { spec });
  return name;
}

/** The restore has left its record by then, and the old members start again. */
async function abandonRestore(world: World): Promise<void> {
  const { api } = world.run.sim;
  const snapshot = world.pick(world.snapshots().filter(({ status }) => status?.phase === "Succeeded"));
  if (snapshot === undefined || !world.run.isReady()) return;
  const name = restore(world, { snapshotRef: { name: snapshot.metadata.name } });
  world.stalledRestore = name;
  await world.advance(90);
  api.delete(kinds.restore.plural, name);
  await world.advance(120, () => world.run.isReady());
  world.stalledRestore = undefined;
}

/** Deletes the cluster with its PVCs, and applies it again with one of the two kinds of manifest. */
async function applyAgain(world: World, alsoLost: readonly { readonly plural: string }[]): Promise<void> {
  const { api } = world.run.sim;
  const { bootstrap: _, ...spec } = world.run.cluster().spec;
  // A result that the operator has not read yet is deleted with its Job. Only a marked manifest is left of it.
  for (const file of world.bucket.files.values())
    if (world.run.sim.nowMs - (file.foundDamagedMs ?? 0) <= stepSeconds * 1_000) delete file.foundDamagedMs;
  for (const { plural } of [kinds.cluster, kinds.restore, ...alsoLost])
    for (const { metadata } of api.all(plural)) api.erase(plural, metadata.name);
  await world.advance(600, () => api.all(kinds.member.plural).length + world.run.sim.pods.all.length === 0);
  for (const { metadata } of api.all(kinds.pvc.plural)) api.delete(kinds.pvc.plural, metadata.name);
  await world.advance(world.pick([5, 5, 300]));
  world.run.sim.forgetCluster();
  world.create(kinds.cluster, "c", {
    spec: { ...spec, ...(!world.oneIn(3) && { bootstrap: { restoreFrom } }) },
  });
  applySchedule(world);
}

/** Returns the ID of a timeline with an intact backup, as a user reads it from the list of choices. */
export function anyTimeline({ bucket, pick }: World): string | undefined {
  return pick(bucket.tips.filter((id) => bucket.pastOf(id).some(({ isDamaged }) => !isDamaged)));
}

function damageNewest(world: World) {
  const file = [...world.bucket.files.values()].at(-1);
  if (file !== undefined) file.isDamaged = true;
  return file;
}

export const events: Readonly<Record<string, (world: World) => unknown>> = {
  "a user takes a snapshot": takeSnapshot,
  "a user restores the latest snapshot": (world) => restore(world, { latest: destination }),
  "a user restores a timeline": (world) => {
    const timeline = anyTimeline(world);
    if (timeline !== undefined) restore(world, { latest: { ...destination, timeline } });
  },
  "a user restores a snapshot": (world) => {
    const snapshot = world.pick(world.snapshots().filter(({ status }) => status?.phase === "Succeeded"));
    if (snapshot !== undefined) restore(world, { snapshotRef: { name: snapshot.metadata.name } });
  },
  "a user abandons a restore whose member does not start": abandonRestore,
  "a user restores a survivor": (world) => restore(world, { survivor: {} }),
  "a user replaces the oldest member": async (world) => {
    const { run } = world;
    if (!run.isReady()) return;
    run.sim.api.delete(kinds.member.plural, run.sim.entries[0]?.name ?? "");
    if (!world.oneIn(2)) return;
    // Without the first member and the status, only the PVCs know of a restore.
    await world.advance(90);
    if (run.isReady()) await run.recreateWithOrphans();
  },
  "a user suspends or resumes the schedule": (world) =>
    world.run.sim.api.edit(kinds.schedule.plural, "often", { spec: { suspend: world.oneIn(2) } }),
  "a user recreates the cluster object": ({ run }) => run.isReady() && run.recreateWithOrphans(),
  "the cluster is deleted and applied again": (world) => applyAgain(world, []),
  "the namespace is lost and applied again": (world) => applyAgain(world, [kinds.schedule, kinds.snapshot]),
  "the newest file is damaged": damageNewest,
  "the newest file is damaged, and a user restores it": (world) => {
    damageNewest(world);
    restore(world, { latest: destination });
  },
  "a command outside Kubernetes finds a damaged file": (world) => {
    const file = damageNewest(world);
    if (file !== undefined) world.bucket.mark(file);
  },
  "a user verifies a snapshot": (world) => {
    const metadata = { annotations: { [annotations.verify]: String(world.run.sim.nowMs) } };
    world.run.sim.api.edit(kinds.snapshot.plural, world.pick(world.snapshots())?.metadata.name ?? "", {
      metadata,
    });
  },
  "the storage fails or recovers": (world) => {
    world.bucket.isDown = world.oneIn(2);
  },
};
