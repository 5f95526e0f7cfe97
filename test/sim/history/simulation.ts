// The simulator of one cluster's backups under the operator. One seed draws clusters that are deleted, applied again and restored,
// and files that get damaged. It runs the real reconcilers and the agent's real choices, and judges them by each file's true cluster:
//
// - Safety. Retention deletes only from the running cluster and those that it has replaced, and never their last good backup.
//   `latest` never chooses between timelines. A restored cluster starts above every revision that its relatives have had.
// - Liveness. One timeline is never taken for several, and retention does expire its snapshots.
// - Truth. `SingleHistory`, `lastBackup` and `Verified` agree with the files.
import { Violation } from "../../../operator/clusters/testing/violation.ts";
import type { ApiRequest } from "../../../operator/kube/client.ts";
import { kinds } from "../../../operator/kube/objects.ts";
import type { Snapshot } from "../../../operator/model/snapshot-objects.ts";
import type { StoredFile } from "./bucket.ts";
import { anyTimeline, applySchedule, events, takeSnapshot } from "./events.ts";
import { World } from "./world.ts";

/** The operator has this long to learn of damage that one of its agents has found. */
const reactionMs = 30_000;

export async function simulate(seed: number, print?: (line: string) => void) {
  const world = new World(seed, print);
  world.checkRequest = (request) => checkRetention(world, request);
  try {
    await disturb(world);
    await settle(world);
    checkStatus(world);
    return { failure: undefined, counts: world.counts };
  } catch (error) {
    if (!(error instanceof Error)) throw error;
    const failure = error instanceof Violation ? error.message : `bug: ${error.stack}`;
    return { failure, counts: world.counts };
  }
}

async function disturb(world: World): Promise<void> {
  world.crashOdds = world.pick([0, 0, 20]);
  world.bucket.mayMark = !world.oneIn(4);
  applySchedule(world);
  await world.advance(world.pick([10, 150]));
  for (let left = 3 + world.random.below(8); left > 0; left--) {
    const [name = "", event] = world.pick(Object.entries(events)) ?? [];
    world.note(name);
    await event?.(world);
    await world.advance(world.pick([5, 20, 90, 300]));
    checkReportedDamage(world);
  }
}

/** Ends the faults, chooses a timeline if the cluster asks for one, and takes a last snapshot. */
async function settle(world: World): Promise<void> {
  const { run, bucket } = world;
  const { api } = run.sim;
  world.crashOdds = 0;
  bucket.isDown = false;
  api.edit(kinds.schedule.plural, "often", { spec: { suspend: true } });
  const isBusy = ({ status }: { status?: unknown }) => Object(status).completedAt === undefined;
  const isSettled = () =>
    run.isReady() && !api.all(kinds.restore.plural).some((one) => isBusy({ status: one["status"] }));
  for (let attempt = 0; attempt < 20 && !isSettled(); attempt++) {
    await world.advance(200, isSettled);
    if (!isSettled()) applyRemedy(world);
  }
  if (!isSettled()) throw new Violation(`liveness: ${JSON.stringify(run.condition("Ready"))}`);
  await world.advance(60);
  takeSnapshot(world);
  // A suspended schedule checks the age of its snapshots every ten minutes.
  await world.advance(660);
}

/** A cluster may wait for a user only if the files leave it no choice of its own. */
function applyRemedy(world: World): void {
  const { run, bucket } = world;
  const { api } = run.sim;
  // A restore waits for a snapshot that does not exist, such as one that retention has just deleted.
  for (const restore of api.all(kinds.restore.plural)) {
    const name = Object(restore["spec"]).snapshotRef?.name;
    if (name !== undefined && api.get(kinds.snapshot.plural, name) === undefined)
      api.delete(kinds.restore.plural, restore.metadata.name);
  }
  if (run.condition("Progressing")?.reason !== "Blocked") return;
  if (run.cluster().status?.clusterId !== undefined) {
    // The file of an in-place restore was damaged or deleted after its trial.
    for (const { metadata } of api.all(kinds.restore.plural)) api.delete(kinds.restore.plural, metadata.name);
    return;
  }
  const isGood = ({ isDamaged }: StoredFile) => !isDamaged;
  if (bucket.tips.length === 1 && bucket.pastOf(bucket.tips[0] ?? "").some(isGood))
    throw new Violation(
      `liveness: the cluster waits although it has a good backup: ${run.condition("Progressing")?.message}`,
    );
  const timeline = anyTimeline(world);
  world.note(timeline === undefined ? "remedy: start empty" : "remedy: choose a timeline");
  run.set({ bootstrap: timeline === undefined ? null : { restoreFrom: { latest: { timeline } } } });
}

function isKnownDamaged(world: World, { foundDamagedMs = Infinity }: StoredFile): boolean {
  return world.run.sim.nowMs - foundDamagedMs > reactionMs;
}

function isDeleted({ metadata }: Snapshot): boolean {
  return metadata.deletionTimestamp !== undefined;
}

/** Judges the deletion of an EtcdLikeSnapshot by the operator. */
function checkRetention(world: World, { method, path }: ApiRequest): void {
  const name = /\/etcdlikesnapshots\/([^/]+)$/.exec(path)?.[1];
  const snapshot = world.snapshots().find(({ metadata }) => metadata.name === name);
  const file = snapshot && world.fileOf(snapshot);
  if (method !== "DELETE" || file === undefined) return;
  const cluster = world.run.sim.api.get(kinds.cluster.plural, "c");
  const running = Object(cluster?.["status"]).clusterId;
  if (!belongsTo(world, file, running))
    throw new Violation(
      `safety: retention deletes ${name} of cluster ${file.clusterId}, but the cluster is ${running}`,
    );
  const leaving = world
    .snapshots()
    .filter(isDeleted)
    .map((one) => world.fileOf(one));
  const left = [...world.bucket.files.values()].filter(
    (one) =>
      one !== file && belongsTo(world, one, running) && !leaving.includes(one) && !isKnownDamaged(world, one),
  );
  if (left.length === 0 && !file.isDamaged)
    throw new Violation(`safety: retention deletes ${name}, the last good backup of cluster ${running}`);
}

/** Whether the file is of that cluster, or of one that it has replaced. */
function belongsTo({ bucket }: World, file: StoredFile | undefined, clusterId: string): boolean {
  return (
    file !== undefined &&
    (file.clusterId === clusterId || bucket.replaced.get(clusterId)?.has(file.clusterId) === true)
  );
}

function isVerified({ status }: Snapshot): boolean {
  return status?.conditions?.some((one) => one.type === "Verified" && one.status === "True") === true;
}

function checkReportedDamage(world: World): void {
  for (const snapshot of world.snapshots()) {
    const file = world.fileOf(snapshot);
    if (file !== undefined && isKnownDamaged(world, file) && isVerified(snapshot) && !isDeleted(snapshot))
      throw new Violation(`truth: ${snapshot.metadata.name} is Verified although its file was found damaged`);
  }
}

function checkStatus(world: World): void {
  const { run, bucket } = world;
  const own = run.sim.clusterId;
  const hasOthers = bucket.tips.some((id) => id !== own);
  const condition = run.condition("SingleHistory");
  if (condition?.status !== (hasOthers ? "False" : "True"))
    throw new Violation(`truth: the bucket has the tips ${bucket.tips}, but ${JSON.stringify(condition)}`);
  const last = world
    .snapshots()
    .find(({ metadata }) => metadata.name === run.cluster().status?.lastBackup?.name);
  if (last === undefined || world.fileOf(last)?.clusterId !== own)
    throw new Violation(`truth: the last backup is ${last?.metadata.name}`);
  const marked = world
    .snapshots()
    .find(
      (one) =>
        isVerified(one) && bucket.folder.manifests.get(world.fileOf(one)?.name ?? "")?.verified === false,
    );
  if (marked !== undefined)
    throw new Violation(`truth: ${marked.metadata.name} is Verified, but its manifest is marked`);
  const scheduled = world
    .snapshots()
    .filter(
      (one) =>
        one.metadata.name.startsWith("often-") && isVerified(one) && belongsTo(world, world.fileOf(one), own),
    );
  if (scheduled.length > 2)
    throw new Violation(`liveness: retention keeps ${scheduled.length} snapshots of its timeline`);
}
