// What a seed draws: the changes and mistakes of users, and the faults of Kubernetes, the members and the operator.
import { labels } from "../../../operator/api/group.ts";
import { nodeNameOf, sidecar } from "../../../operator/clusters/testing/kubelet.ts";
import { type SimulatedNode, tooManyCpus } from "../../../operator/clusters/testing/nodes.ts";
import { tooLittleCpu, tooLittleMemory } from "../../../operator/clusters/testing/pods.ts";
import { exitReasons } from "../../../operator/model/exits.ts";
import { volumeNameOf } from "../../../operator/model/names.ts";
import { constraintEventsOf } from "./constraints.ts";
import { themes } from "./themes.ts";
import { tlsFaults } from "./tls-events.ts";
import { antiAffinity, missingImage, type World } from "./world.ts";

/** Performs an event, and returns its details for the trace. */
type Event = (world: World) => unknown;

const durations = [5, 40, 200, 1_000, 3_000] as const;

/** Patches the spec. One time in three, the user takes the change back after a while. */
function change(world: World, patch: object, revertOdds = 3): object {
  const undo = undoOf(world.spec, patch);
  world.run.set(patch);
  if (world.oneIn(revertOdds)) {
    world.after(world.pick([1, 3, 10, ...durations]), () => {
      world.note("user: reverts", JSON.stringify(undo));
      world.run.set(undo as object);
    });
  }
  return patch;
}

/** Returns the merge patch that undoes `patch`. */
function undoOf(before: unknown, patch: unknown): unknown {
  const isObject = (value: unknown): value is Record<string, unknown> =>
    typeof value === "object" && value !== null && !Array.isArray(value);
  if (!isObject(before) || !isObject(patch)) return before ?? null;
  return Object.fromEntries(Object.entries(patch).map(([key, value]) => [key, undoOf(before[key], value)]));
}

/** Deletes one or all of the cluster's objects of a kind, as kubectl does. */
function remove(world: World, plural: string, isAll = world.oneIn(3)): readonly string[] {
  const { api } = world.sim;
  const all = api
    .all(plural)
    .filter(({ metadata }) => metadata.labels?.[labels.cluster] === "c" && !metadata.labels[labels.snapshot])
    .map(({ metadata }) => metadata.name);
  const names = isAll ? all : [world.pick(all) ?? []].flat();
  for (const name of names) {
    const object = api.get(plural, name);
    if (object !== undefined && name.endsWith("-login")) world.deletedLogins.set(name, object);
    api.delete(plural, name);
  }
  return names;
}

/** Picks a member's Pod, with a bias towards the newest, which an operation in progress depends on. */
function somePod(world: World) {
  const pods = world.sim.pods.all.filter((pod) => nodeNameOf(pod) !== undefined);
  return world.oneIn(4) ? pods.at(-1) : world.pick(pods);
}

function onPod(
  act: (world: World, name: string, pod: NonNullable<ReturnType<typeof somePod>>) => unknown,
): Event {
  return (world) => {
    const pod = somePod(world);
    return pod && [pod.metadata.name, act(world, pod.metadata.name, pod)];
  };
}

/** The events of a quiet run. */
const changes: Readonly<Record<string, Event>> = {
  "user: scales": (world) => change(world, { replicas: world.pick([1, 3, 3, 5]) }),
  "user: hibernates": (world) => change(world, { replicas: 0 }, 1),
  "user: restarts": (world) => change(world, { restartedAt: String(world.sim.nowMs) }),
  "user: changes the Pods": (world) =>
    change(
      world,
      world.pick<object>([
        { options: { snapshotCount: 1_000 + world.random.below(9) } },
        { template: { pod: { containers: [{ name: sidecar, image: "proxy" }] } } },
        { template: { resources: { requests: { cpu: "100m" } } } },
        { template: { affinity: world.oneIn(2) ? antiAffinity : null } },
        { spread: { mode: "None" } },
      ]),
    ),
  "user: requests more memory": (world) =>
    change(world, { template: { resources: { requests: { memory: "512Mi" } } } }),
  "user: changes the storage": (world) => {
    const size = `${Number.parseInt(String(world.spec.storage.size), 10) + 1}Gi`;
    if (world.oneIn(3)) return change(world, { storage: { size } }, 2 ** 32);
    const reclaimPolicy = world.pick(["Retain", "Delete"]);
    return change(world, { storage: world.oneIn(3) ? { reclaimPolicy } : { storageClassName: "fast" } });
  },
  "user: changes a policy": (world) =>
    change(
      world,
      world.pick<object>([
        { updateStrategy: { type: "OnDelete" } },
        { auth: { enabled: true } },
        { access: { from: "Anywhere" } },
        { healing: { maxReplacementsPerHour: 0 } },
      ]),
      2,
    ),
  "user: replaces members": (world) => remove(world, "etcdlikemembers"),
  "user: defragments": (world) => void world.run.defragment(`at-${world.sim.api.version.split("/")[0]}`),
  "user: uses snapshots": (world) => world.backups.request(),
  "user: restores": (world) => world.backups.restore(),
  "user: picks a survivor": pickSurvivor,
};

/** Restores from a member, whether or not the cluster serves. */
function pickSurvivor(world: World): object {
  const survivor = world.isQuiet || world.oneIn(2) ? {} : { member: somePod(world)?.metadata.name };
  void world.run.restore(`from-${world.sim.api.version.replace("/", "-")}`, { survivor });
  return survivor;
}

function cordon(world: World, node: SimulatedNode): void {
  node.isCordoned = true;
  world.nodeChangedAtMs = world.sim.nowMs;
}

/** Cordons the node, and evicts the members on it as far as the PodDisruptionBudget allows. */
function drain(world: World, node: SimulatedNode): readonly boolean[] {
  const { pods } = world.sim;
  cordon(world, node);
  return pods.all.filter((one) => nodeNameOf(one) === node.name).map((one) => pods.evict(one));
}

const faults: Readonly<Record<string, Event>> = {
  "user: makes a mistake": (world) =>
    change(
      world,
      world.pick<object>([
        { image: { repository: missingImage } },
        { template: { resources: { limits: { cpu: tooLittleCpu } } } },
        { template: { resources: { limits: { memory: tooLittleMemory } } } },
        { template: { resources: { requests: { cpu: tooManyCpus } } } },
        { storage: { storageClassName: "missing" } },
      ]),
      2,
    ),
  "user: pauses": (world) => change(world, { paused: true }, 2),
  "user: fences": onPod((world, name) => change(world, { fencedMembers: [name] }, 2)),
  "user: deletes Pods": (world) => remove(world, "pods"),
  "user: deletes PVCs": (world) => [
    remove(world, "persistentvolumeclaims", world.oneIn(2)),
    // The data now lasts only as long as the Pods, which these changes would stop.
    world.oneIn(3) && change(world, world.oneIn(2) ? { replicas: 0 } : { restartedAt: "after" }),
  ],
  "user: deletes other objects": (world) =>
    remove(
      world,
      world.pick(["services", "poddisruptionbudgets", "networkpolicies", "secrets", "etcdlikedefrags"]),
    ),
  "user: recreates the cluster object": (world) => void world.run.recreateWithOrphans(),

  "Kubernetes: drains a node": onPod((world, _, pod) => {
    const { pods } = world.sim;
    const node = pods.nodes.nodeOf(pod);
    if (node === undefined) return undefined;
    cordon(world, node);
    if (world.oneIn(2)) world.after(world.pick(durations), () => Object.assign(node, { isCordoned: false }));
    return [node.name, world.oneIn(4) ? [] : drain(world, node)];
  }),
  "Kubernetes: replaces a drained node": onPod((world, _, pod) => {
    const { pods } = world.sim;
    const { nodes } = pods;
    const node = nodes.nodeOf(pod);
    if (node === undefined) return undefined;
    // As in an upgrade of the node pool, the next node is cordoned once this one is gone.
    world.after(world.pick([40, 200]), () => {
      if (pods.all.some((one) => nodeNameOf(one) === node.name) || !nodes.all.includes(node)) return;
      const added = { name: `${node.name}-new`, ...(node.pool !== undefined && { pool: "storage" }) };
      nodes.all = [...nodes.all.filter((one) => one !== node), added];
      const [next] = nodes.usable;
      world.note(
        "Kubernetes: deletes a node",
        JSON.stringify([node.name, next?.name, next && drain(world, next)]),
      );
    });
    return [node.name, drain(world, node)];
  }),
  "Kubernetes: runs out of volumes": (world) => {
    const { nodes } = world.sim.pods;
    nodes.isStorageExhausted = nodes.areVolumesZonal;
    if (world.oneIn(3))
      world.after(world.pick(durations), () => Object.assign(nodes, { isStorageExhausted: false }));
    return world.oneIn(2) && change(world, { storage: { storageClassName: "local" } });
  },
  "Kubernetes: has late kubelets": (world) => {
    const { sim } = world;
    const late = sim.pods.nodes.all.filter(() => !world.oneIn(3));
    for (const node of late) node.lateUntilMs = sim.nowMs + 1_000 * world.pick([3, 10, 40, 90]);
    return [late.map(({ name }) => name), world.oneIn(2) && pickSurvivor(world)];
  },
  "Kubernetes: loses a node": onPod((world, _, pod) => {
    const { sim } = world;
    const node = sim.pods.nodes.nodeOf(pod);
    if (node === undefined || node.lostAtMs !== undefined) return undefined;
    node.lostAtMs = sim.nowMs;
    for (const one of sim.pods.all) if (nodeNameOf(one) === node.name) sim.kill(one.metadata.name);
    if (world.oneIn(2))
      world.after(world.pick(durations), () => Object.assign(node, { lostAtMs: undefined }));
    return node.name;
  }),
  "Kubernetes: fails a Pod": onPod((world, _, pod) => {
    if (world.sim.pods.isLost(pod)) return;
    world.sim.kill(pod.metadata.name);
    world.sim.pods.fail(pod);
  }),
  "Kubernetes: restarts all nodes": (world) => {
    // The members come back one by one, as after a power failure.
    const { sim } = world;
    const outageSeconds = world.pick(durations);
    sim.stopAll();
    for (const { metadata } of sim.pods.all)
      sim.pods.silentUntilMs.set(metadata.uid, sim.nowMs + 1_000 * (outageSeconds + world.random.below(60)));
    world.after(outageSeconds, () => {});
    return outageSeconds;
  },
  "Kubernetes: starts Pods slowly": (world) => {
    const { pods } = world.sim;
    pods.startMs = 1_000 * world.random.below(50);
    return world.oneIn(2) ? change(world, { replicas: 0 }, 1) : pods.startMs;
  },

  "member: is killed": onPod((world, name) => world.sim.kill(name)),
  "member: hangs": onPod((world, name, pod) => {
    const seconds = world.pick(durations);
    world.sim.kill(name);
    world.sim.pods.silentUntilMs.set(pod.metadata.uid, world.sim.nowMs + seconds * 1_000);
    world.after(seconds, () => world.sim.pods.silentUntilMs.delete(pod.metadata.uid));
    return seconds;
  }),
  "member: loses its data": onPod((world, name) =>
    world.oneIn(2) ? world.sim.wipe(name) : world.sim.damage(name),
  ),
  "member: exits": onPod((world, name) => {
    const { sim } = world;
    const reason = world.pick(exitReasons.filter((one) => one !== "REMOVED" && one !== "DATA_LOST"));
    const disk = sim.diskOf(name);
    if (disk === undefined || disk.fault !== undefined) return undefined;
    sim.damage(name, reason);
    if (reason === "LOCKED")
      world.after(world.pick(durations), () => Object.assign(disk, { fault: undefined }));
    return reason;
  }),
  "member: is removed with etcdctl": onPod((world, name) => world.sim.removeExternally(name)),
  "member: rejects membership changes": (world) => {
    world.sim.rejectsChanges = true;
    world.after(world.pick(durations), () => Object.assign(world.sim, { rejectsChanges: false }));
  },

  "operator: crashes": (world) => {
    world.crashOdds = world.pick([4, 15]);
    world.after(world.pick(durations), () => Object.assign(world, { crashOdds: 0 }));
  },
  "operator: is cut off": onPod((world, name) => {
    const target = world.oneIn(3) ? name : "*";
    world.cutOff.add(target);
    if (!world.oneIn(3)) world.after(world.pick(durations), () => world.cutOff.delete(target));
    return target;
  }),
  "operator: has a stale cache": (world) => {
    const { run } = world;
    const kind = world.pick(["cluster", "members", "pods", "volumes", "others"]);
    run.frozen = { [kind]: run.state()[kind], ...run.frozen };
    world.after(world.pick([2, 5, 30]), () => Object.assign(run, { frozen: {} }));
    return kind;
  },
  "backups: go wrong": (world) => world.backups.disturb(),
};

/** Lets the members run for some seconds, in which they may form their cluster unseen, and then performs the event. */
function whileOperatorIsDown(event: Event): Event {
  return (world) => {
    for (let seconds = world.pick([1, 4, 10]); seconds > 0; seconds--) world.sim.tick();
    const details = event(world);
    world.sim.tick();
    world.run.restartOperator();
    return details;
  };
}

/** Only the theme `founders` draws these. */
const unseenFaults: Readonly<Record<string, Event>> = {
  "user: deletes most members' data while the operator is down": whileOperatorIsDown(({ sim }) => {
    const names = sim.podNames().slice(0, Math.ceil((sim.podNames().length + 1) / 2));
    for (const name of names) {
      sim.api.delete("pods", name);
      sim.api.delete("persistentvolumeclaims", volumeNameOf(name));
    }
    return names;
  }),
  "user: changes the storage and deletes the Pods while the operator is down": whileOperatorIsDown(
    (world) => [change(world, { storage: { storageClassName: "fast" } }), remove(world, "pods", true)],
  ),
};

/** These events start the operations in which the others do harm, so they are drawn more often. */
const frequent = /scales|replaces members|mistake|deletes PVCs|drains|loses|exits/;

/** Returns a function that performs one of a few kinds of events. Limiting a seed to a few makes them meet more often. */
export function eventsOf(world: World): () => Promise<unknown> | undefined {
  const all = Object.entries(world.isQuiet ? changes : { ...changes, ...faults });
  const weighted = [...all, ...all.filter(([name]) => frequent.test(name)).flatMap((one) => [one, one])];
  const kinds = Array.from({ length: 2 + world.random.below(6) }, () => world.pick(weighted));
  // Backups have many faults of their own, which need several draws to meet.
  const backups = all.filter(([name]) => /snapshots|restores|backups/.test(name));
  if (world.isAboutBackups)
    kinds.splice(1, kinds.length, ...backups, ...Array(4).fill(backups.at(-1 - Number(world.isQuiet))));
  if (world.isAboutTls) kinds.splice(3, kinds.length, ...tlsFaults);
  const themed = [...all, ...Object.entries({ ...constraintEventsOf(change), ...unseenFaults })].filter(
    ([name]) => world.theme !== undefined && themes[world.theme].events.test(name),
  );
  const isConstrained = world.theme === "nodes" || world.theme === "admission" || world.theme === "zones";
  if (themed.length > 0) kinds.splice(isConstrained ? 4 : 1, kinds.length, ...themed, ...themed);
  return () => {
    const [name = "", event] = world.pick(kinds) ?? [];
    const details = event?.(world);
    world.note(name, JSON.stringify(details) ?? "");
    return details instanceof Promise ? details : undefined;
  };
}
