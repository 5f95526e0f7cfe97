// The faults of a seed with etcd. Those of the storage and of an archiver's process come from ../faults.ts.

import { hexId } from "../../../../node/lib/ids.ts";
import type { Host } from "../environment.ts";
import { faults as commonFaults, type FaultContext, undoAfter } from "../faults.ts";
import type { Deployment, Restore } from "./deployment.ts";
import { type Machine, newVolume } from "./machine.ts";
import type { Member } from "./member.ts";
import type { Monitor } from "./monitor.ts";

export interface EtcdContext extends FaultContext {
  readonly deployment: Deployment;
  readonly monitor: Monitor;
}

type Fault = (context: EtcdContext) => void;

export const staleWalFault = "etcd: a restored cluster reaches the end of a stale WAL";

export function hostsOf({ deployment }: EtcdContext): readonly Host[] {
  return deployment.machines.flatMap(({ host }) => host ?? []);
}

function anyMachine({ env, deployment }: EtcdContext): Machine {
  return env.pick(deployment.machines) as Machine;
}

function archivedMachine({ env, deployment }: EtcdContext): Machine {
  return env.pick(deployment.machines.filter(({ host }) => host !== undefined)) as Machine;
}

/** Returns a duration below, around or far above the 5 s after which the archiver distrusts a member. */
function anyDurationMs({ env }: EtcdContext): number {
  return env.between(300, env.pick([3_000, 8_000, 45_000]) ?? 0);
}

function impair(
  context: EtcdContext,
  { faults }: Member,
  change: Partial<Member["faults"]>,
  durationMs: number,
): void {
  Object.assign(faults, change);
  const cleared = Object.entries(change).map(([name, value]) => [name, value === true ? false : 0]);
  undoAfter(context, durationMs, () => Object.assign(faults, Object.fromEntries(cleared)));
}

interface Isolation {
  /** Whether the member needs a snapshot when it returns. */
  readonly isCompacted: boolean;
  readonly durationMs?: number;
}

/** Isolates a member while the others write. */
function isolate(context: EtcdContext, member: Member, options: Isolation): void {
  const { env, deployment } = context;
  const { cluster } = member;
  if (cluster.members.length === 1) return;
  // A short isolation ends soon after the election, while the archiver still follows the member.
  const {
    isCompacted,
    durationMs = env.between(1_000, 1_900) + (env.chance(2) ? 0 : anyDurationMs(context) / 2),
  } = options;
  cluster.isolate(member, env.between(1, env.chance(2) ? 3 : 20));
  impair(context, member, { isIsolated: true }, durationMs);
  // With a slow disk, the member applies the new leader's entries while its WAL still has its own.
  if (!env.chance(3))
    env.after(500, () => impair(context, member, { diskMs: env.between(200, 900) }, durationMs + 1_000));
  env.after(durationMs - 400, () => deployment.burst(env.random.below(8)));
  if (!isCompacted) return;
  member.faults.crashesInSnapshot = env.chance(2);
  // Without a later entry, Status keeps the applied index from before the snapshot.
  env.after(durationMs - 50, () => {
    for (const one of cluster.members.filter((other) => other === cluster.leader || env.chance(2)))
      if (one.isConnected && one.ready === undefined) one.takeSnapshot(0);
  });
}

function isolateLeader(context: EtcdContext, options: Isolation): void {
  const { member } = archivedMachine(context);
  member.cluster.moveLeader(member);
  undoAfter(context, 200, () => isolate(context, member, options));
}

function stop(context: EtcdContext, machines: readonly Machine[], durationMs: number): void {
  const members = machines.map(({ member }) => member);
  for (const member of members) member.cluster.stop(member);
  undoAfter(context, durationMs, () => {
    for (const member of members) member.cluster.start(member);
  });
}

function restore(context: EtcdContext, { isInPlace }: Pick<Restore, "isInPlace">): void {
  const { env, model, deployment, monitor } = context;
  const { history, members } = deployment.cluster;
  if (history.endedMs <= env.trueMs) return;
  const info = env.pick(model.present.filter((one) => one.history === history));
  const { index, revision } = history.log[(info?.index ?? 0) - 1] ?? history.last;
  const backup = {
    members: members.map(({ id }) => hexId(id)),
    index,
    revision,
    range: info?.rangeId ?? "",
    lineage: [],
    replaces: [],
    endRevision: info === undefined ? 0 : (history.log[monitor.archivedIndexOf(history) - 1]?.revision ?? 0),
  };
  const originPlace = (info && env.pick(["directory", "store", "none"] as const)) ?? "none";
  const knownRevision = history.last.revision;
  const exchange = () => {
    env.count(`etcd: restore with origin: ${originPlace}`);
    const [isSameId, bump] = [!env.chance(4), env.chance(2) ? 1_000 : 0];
    deployment.restore({ backup, knownRevision, originPlace, isInPlace, isSameId, bump });
    if (env.chance(2)) env.after(2_000, () => deployment.burst(env.between(1, 40)));
    if (!isInPlace)
      undoAfter(context, env.chance(2) ? 0 : env.between(5_000, 50_000), () => remount(context));
  };
  // As in the guide for kubeadm, the old cluster may go on after the new directories were created.
  undoAfter(context, env.chance(2) ? 0 : env.between(1_000, 8_000), () => {
    if (deployment.cluster.history !== history || history.endedMs <= env.trueMs) return;
    deployment.cluster.end();
    for (const { volume } of isInPlace ? deployment.machines : []) volume.directory = undefined;
    undoAfter(context, env.between(500, 8_000), exchange);
  });
}

/**
 * Restores the cluster into other directories while its archivers are down, and lets it become idle at the index where the old
 * WALs end. In a young cluster, the terms are equal too, and without a bump, the revisions.
 */
function reachStaleWal(context: EtcdContext): void {
  const { env, deployment } = context;
  const { history, members } = deployment.cluster;
  if (history.endedMs <= env.trueMs) return;
  for (const host of hostsOf(context)) env.restart(host, 7_000);
  deployment.isIdle = true;
  deployment.burst(env.between(1, 5));
  undoAfter(context, 1_000, () => {
    if (deployment.cluster.history !== history || history.endedMs <= env.trueMs) return;
    const { index, revision } = history.last;
    const ids = members.map(({ id }) => hexId(id));
    const bump = env.chance(2) ? 1_000 : 0;
    const source = bump > 0 ? { index, revision } : { index: 1, revision: history.origin.revision };
    const backup = { members: ids, ...source, range: "", lineage: [], replaces: [], endRevision: 0 };
    deployment.cluster.end();
    const way = { originPlace: "none", isInPlace: false, isSameId: true, bump } as const;
    deployment.restore({ backup, knownRevision: revision, ...way });
    const { cluster } = deployment;
    env.after(4_000, () => {
      const { last } = cluster.history;
      for (let count = 0; count < index - last.index; count++)
        cluster.propose(last.revision + count < revision + bump ? "write" : "request");
    });
    undoAfter(context, env.between(12_000, 25_000), () => remount(context));
  });
  undoAfter(context, env.between(11_000, 20_000), () => Object.assign(deployment, { isIdle: false }));
}

/** Gives each archiver's next process the directory of its member. */
function remount({ env, deployment }: EtcdContext): void {
  env.trace("the archivers are configured with the new directories");
  for (const machine of deployment.machines)
    if (machine.volume.directory !== machine.member.directory)
      machine.volume = newVolume(env, machine.member);
}

/** Loses two machines, and restarts the third with --force-new-cluster. It lacks what was committed since its isolation. */
function forceNewCluster(context: EtcdContext): void {
  const { env, deployment, monitor } = context;
  const { cluster } = deployment;
  const survivor = archivedMachine(context);
  const { member } = survivor;
  const delayMs = env.between(300, env.chance(2) ? 4_000 : 12_000);
  // The survivor's archiver still has these writes queued when another one stores them with later ones.
  deployment.burst(2);
  undoAfter(context, 400, () => {
    isolate(context, member, { isCompacted: false, durationMs: 400 + delayMs });
    deployment.burst(3);
  });
  undoAfter(context, 400 + delayMs, () => {
    if (!canForce(context, survivor, member)) return;
    const { history } = cluster;
    const isBehind = member.storeIndex < monitor.archivedIndexOf(history);
    env.count(`etcd: forced cluster ${isBehind ? "drops an archived entry" : "keeps the archived entries"}`);
    survivor.member = cluster.force(member);
    cluster.end();
    // The archivers of the lost members may go on running for a while.
    for (const { host } of deployment.machines.filter((one) => one !== survivor))
      if (host !== undefined)
        undoAfter(context, env.chance(2) ? 0 : anyDurationMs(context), () => env.removeHost(host));
    deployment.machines = [survivor];
    deployment.cluster = survivor.member.cluster;
    env.main = deployment.cluster.history;
  });
}

/** Restarts a member with --force-new-cluster while the others go on, and gives it writes of its own for a while. */
function splitCluster(context: EtcdContext): void {
  const { env, deployment } = context;
  const { cluster } = deployment;
  const machine = archivedMachine(context);
  const { member, host } = machine;
  // In a busy cluster, the forced member soon lacks an archived write, which is easier to recognize.
  deployment.isIdle = !env.chance(4);
  undoAfter(context, 1_500, () => deployment.burst(env.random.below(3)));
  undoAfter(context, env.between(1_800, 6_000), () => {
    undoAfter(context, anyDurationMs(context), () => Object.assign(deployment, { isIdle: false }));
    const hasOthers = cluster.members.length > 2 && hostsOf(context).length > 1;
    // With a wrong clock, the archiver cannot tell whether the others still write, and the latest state becomes ambiguous.
    if (!hasOthers || host?.offsetMs !== 0 || !canForce(context, machine, member)) return;
    env.count("etcd: split cluster");
    machine.member = cluster.force(member);
    cluster.propose("membership");
    deployment.machines = deployment.machines.filter((one) => one !== machine);
    const forced = machine.member.cluster;
    for (let count = env.random.below(5); count > 0; count--)
      env.after(env.between(1_500, 20_000), () => forced.propose("write"));
    undoAfter(context, env.between(10_000, 90_000), () => {
      forced.end();
      env.removeHost(host);
    });
  });
}

/** etcd keeps what its HardState or its store proves to be committed. The model needs a member for which both agree. */
function canForce({ deployment }: EtcdContext, machine: Machine, member: Member): boolean {
  const isAtRest = member.isServing && member.ready === undefined && member.storeIndex === member.commit;
  const isCurrent = machine.member === member && deployment.machines.includes(machine) && !machine.isStale;
  return isAtRest && isCurrent && member.cluster.members.length > 1;
}

/** Lasts for longer than a write may stay unarchived, so that a standby has to take over. */
function failWriter(context: EtcdContext): void {
  const { env, deployment } = context;
  // The archivers may only just have started.
  undoAfter(context, 6_000, () => {
    const { host, member } =
      deployment.machines.find((one) => one.host?.process?.archiver.state.isStandby === false) ?? {};
    if (host === undefined || member === undefined) return;
    const durationMs = env.between(15_000, 30_000);
    if (env.chance(2)) env.restart(host, durationMs);
    else impair(context, member, { lagMs: durationMs }, durationMs);
    deployment.burst(3);
  });
}

/** Applies a fault of ../faults.ts to one of the archivers. */
function common(name: string): [string, Fault] {
  return [
    name,
    (context) => commonFaults[name]?.({ ...context, host: context.env.pick(hostsOf(context)) as Host }),
  ];
}

export const faults: Readonly<Record<string, Fault>> = {
  "etcd: the leader is isolated": (context) => isolateLeader(context, { isCompacted: false }),
  "etcd: the leader is isolated until it needs a snapshot": (context) =>
    isolateLeader(context, { isCompacted: true }),
  "etcd: a member is partitioned": (context) =>
    isolate(context, anyMachine(context).member, { isCompacted: context.env.chance(2) }),
  "etcd: a member lags": (context) =>
    impair(
      context,
      anyMachine(context).member,
      { lagMs: context.env.between(100, 7_000) },
      anyDurationMs(context),
    ),
  "etcd: a member's disk is slow": (context) =>
    impair(
      context,
      anyMachine(context).member,
      { diskMs: context.env.between(100, 4_000) },
      anyDurationMs(context),
    ),
  "etcd: a member crashes in a write": (context) => {
    anyMachine(context).member.faults.crashesInWrite = true;
    context.deployment.burst(3);
  },
  "etcd: a member restarts": (context) => stop(context, [anyMachine(context)], anyDurationMs(context)),
  "etcd: the cluster restarts": (context) =>
    stop(context, context.deployment.machines, anyDurationMs(context)),
  "etcd: a machine reboots": (context) => {
    const [machine, durationMs] = [anyMachine(context), anyDurationMs(context)];
    stop(context, [machine], durationMs);
    if (machine.host !== undefined) context.env.restart(machine.host, durationMs);
  },
  "etcd: a member is replaced": (context) => {
    const { members, leader } = context.deployment.cluster;
    const machine = anyMachine(context);
    const isSafe =
      leader !== undefined && members.every((one) => one.isConnected && one.commit === leader.commit);
    if (isSafe && members.length > 1) context.deployment.replace(machine);
  },
  "etcd: the WALs are purged while the archivers are down": (context) => {
    const { env, deployment } = context;
    for (const host of hostsOf(context)) if (!env.chance(4)) env.restart(host, env.between(3_000, 6_000));
    deployment.burst(80);
    env.after(2_500, () => {
      for (const member of deployment.cluster.members) if (member.run !== undefined) member.purge(2);
    });
  },
  "etcd: the cluster is restored in place": (context) => restore(context, { isInPlace: true }),
  "etcd: the cluster is restored into other directories": (context) => restore(context, { isInPlace: false }),
  [staleWalFault]: reachStaleWal,
  "etcd: a new cluster is forced": forceNewCluster,
  "etcd: a forced member splits the cluster": splitCluster,
  "etcd: snapshots fail": (context) => {
    const machines = context.env.chance(2) ? context.deployment.machines : [anyMachine(context)];
    for (const machine of machines) machine.failsSnapshots = true;
    undoAfter(context, context.env.between(10_000, 50_000), () => {
      for (const machine of machines) machine.failsSnapshots = false;
    });
  },
  "etcd: the archivers start together": (context) => {
    const delayMs = anyDurationMs(context);
    for (const host of hostsOf(context)) context.env.restart(host, delayMs);
  },
  "etcd: an archiver pauses": (context) => {
    const host = context.env.pick(hostsOf(context)) as Host;
    host.pausedUntilMs = Math.max(host.pausedUntilMs, context.env.trueMs + anyDurationMs(context));
    undoAfter(context, host.pausedUntilMs - context.env.trueMs, () => {});
  },
  "etcd: the writer dies, or its member lags": failWriter,
  ...Object.fromEntries(
    [
      ...["the archiver's clock jumps", "the archiver is killed", "the archiver is stopped"],
      ...["processes die during writes", "requests and responses are lost", "the storage is down"],
      ...["a file is lost", "a directory is lost", "old files expire", "the volume is unmounted"],
      "a file is damaged",
    ].map(common),
  ),
};

export const etcdFaultNames = Object.keys(faults).filter((name) => name.startsWith("etcd: "));
