// The faults injected into clusters, clocks, archivers and object storage. Each seed uses a random subset.

import { hexId } from "../../../node/lib/ids.ts";
import { rangeNumberOf } from "../../../node/tools/archive/format/format.ts";
import type { History, Member } from "./cluster.ts";
import type { Host } from "./environment.ts";
import { type CheckContext, lifecycleMsOf } from "./rules.ts";

const dayMs = 86_400_000;

export interface FaultContext extends CheckContext {
  readonly host: Host;
  /** The cluster that one endpoint of `host` points to instead of the main cluster. */
  stray: History | undefined;
  /** The repairs that run when the fault-free phase begins. */
  readonly repairs: Set<() => void>;
}

/** Undoes a fault after `durationMs`, or at the latest when the fault-free phase begins. */
export function undoAfter(context: FaultContext, durationMs: number, repair: () => void): void {
  const undo = () => {
    if (!context.repairs.delete(undo)) return;
    repair();
    noteFault(context);
  };
  context.repairs.add(undo);
  context.env.after(durationMs, undo);
}

export function noteFault({ env, repairs }: FaultContext): void {
  env.faultMs = repairs.size > 0 ? Number.POSITIVE_INFINITY : env.trueMs;
}

function shift(
  context: FaultContext,
  clocks: readonly { offsetMs: number }[],
  sizesMs: readonly number[],
): void {
  const { env } = context;
  const offsetMs = (env.pick(sizesMs) ?? 0) * (env.chance(2) ? 1 : -1);
  env.trace(`  by ${offsetMs} ms`);
  for (const clock of clocks) clock.offsetMs = offsetMs;
  undoAfter(context, env.chance(2) ? env.between(200, 8_000) : dayMs, () => {
    env.trace("the clock is right again");
    for (const clock of clocks) clock.offsetMs = 0;
  });
}

function stop(context: FaultContext, members: readonly Member[], durationMs: number): void {
  for (const member of members) member.isUp = false;
  undoAfter(context, durationMs, () => {
    for (const member of members) member.history.start(member);
  });
}

/** Creates a cluster from a backup of `parent`, which is left running. */
function restoreOf({ env, model }: FaultContext, parent: History, isSameId: boolean): History {
  const archived = model.present.filter((info) => info.history === parent);
  const info = env.chance(2) ? env.pick(archived) : undefined;
  const { index, revision } =
    (info ? parent.log[info.index - 1] : env.pick(parent.log.slice(-20))) ?? parent.last;
  const members = parent.members.map(({ id }) => hexId(id));
  // A snapshot cannot distinguish two histories of one cluster ID that had the same index and revision. Only the first
  // history is far enough ahead of the others to rule out such a collision.
  const hasTwin = env.histories
    .slice(1)
    .some((one) => one !== parent && one.origin.clusterId === parent.origin.clusterId);
  const restoredFrom =
    env.chance(5) || (hasTwin && info === undefined)
      ? undefined
      : { members, index, revision, range: info?.rangeId ?? "", lineage: [], replaces: [], endRevision: 0 };
  return env.create({
    clusterId: isSameId ? parent.origin.clusterId : BigInt(env.histories.length + 1),
    size: parent.members.length,
    ...{ revision: revision + (env.chance(2) ? 1_000 : 0), parent, restoredFrom },
  });
}

function replaceMain(context: FaultContext, next: () => History): void {
  const { env } = context;
  if (env.main.endedMs <= env.trueMs) return;
  env.main.end();
  undoAfter(context, env.chance(3) ? 2 * env.windowMs : env.random.below(5_000), () => {
    env.main = next();
    if (env.chance(3)) consent(context);
  });
}

export function consent({ env, model, host }: FaultContext): void {
  env.trace("the user consents");
  host.adopted = env.main;
  model.adopted.add(env.main.origin.clusterId);
  env.restart(host, 500);
}

function lose({ env, model }: FaultContext, isLost: (name: string, modifiedMs: number) => boolean): void {
  for (const [name, { modifiedMs }] of env.bucket.files) {
    if (!isLost(name, modifiedMs)) continue;
    env.trace(`  lose ${name}`);
    env.bucket.files.delete(name);
  }
  model.lossMs = env.trueMs;
}

const unrelated = ({ env }: FaultContext) =>
  env.create({ clusterId: BigInt(env.histories.length + 1), size: 1, revision: 1 });
const endpointOf = (history: History) => new Map([["other", () => history.members]]);

/**
 * Starts a recovery drill whose archiver uses the location. It restores the cluster or the one before it. Returns a
 * function that restores the drill's cluster again.
 */
export function startDrill(context: FaultContext): () => void {
  const { env } = context;
  const parent = (env.chance(2) ? env.main.origin.parent : undefined) ?? env.main;
  let drill = restoreOf(context, parent, false);
  env.addHost(new Map([["other", () => drill.members]]));
  return () => {
    drill.end();
    drill = restoreOf(context, drill, false);
  };
}

export const faults: Readonly<Record<string, (context: FaultContext) => void>> = {
  // The jump sizes differ, so that two wrong clocks agree only if they are the same clock.
  "a member's clock jumps": (context) =>
    shift(context, [context.env.pick(context.env.main.members) as Member], [15_000, 50_000, dayMs]),
  "the archiver's clock jumps": (context) => shift(context, [context.host], [30_000, 90_000, 3 * dayMs]),
  "the clock of their common host jumps": (context) =>
    shift(context, [context.host, ...context.env.main.members], [7 * dayMs]),
  "a member restarts": (context) =>
    stop(context, [context.env.pick(context.env.main.members) as Member], context.env.random.below(8_000)),
  "the cluster is away": (context) =>
    stop(context, context.env.main.members, context.env.random.below(2 * context.env.windowMs)),
  "the WALs are purged": ({ env }) => {
    for (const member of env.main.members) member.firstIndex = env.main.log.length - 1;
  },
  "the cluster is restored": (context) => {
    const { env } = context;
    const parent = (env.chance(4) ? env.main.origin.parent : undefined) ?? env.main;
    replaceMain(context, () => restoreOf(context, parent, env.chance(2)));
  },
  "the cluster comes back empty": (context) => {
    const { env } = context;
    const { clusterId, size } = env.main.origin;
    // See `restoreOf`.
    const isTaken = () =>
      env.histories.some(
        ({ origin }) =>
          origin.restoredFrom?.range === "" &&
          origin.parent?.origin.clusterId === clusterId &&
          origin.parent.origin.number > 1,
      );
    replaceMain(context, () =>
      env.create({
        clusterId: env.chance(3) || isTaken() ? BigInt(env.histories.length + 1) : clusterId,
        size,
        revision: 1,
      }),
    );
  },
  "an endpoint belongs to another cluster": (context) => {
    context.stray ??= unrelated(context);
  },
  "another cluster uses the location": (context) => {
    if (context.env.hosts.length < 3) context.env.addHost(endpointOf(unrelated(context)));
  },
  "a copy of the cluster uses the location": (context) => {
    if (context.env.hosts.length < 3) startDrill(context);
  },
  "a second archiver starts": ({ env, host }) => {
    if (env.hosts.length < 3) env.addHost(host.endpoints);
  },
  // Meanwhile, retention deletes the last base snapshot that it has seen.
  "a standby pauses for a whole window": (context) => {
    const { env, host } = context;
    if (env.hosts.length < 3) env.addHost(host.endpoints);
    undoAfter(context, 8_000, () => {
      const standby = env.hosts.find((one) => one !== host && one.process?.archiver.state.isStandby);
      if (standby === undefined) return;
      standby.pausedUntilMs = env.trueMs + env.windowMs + 2 * env.baseIntervalMs;
      undoAfter(context, standby.pausedUntilMs - env.trueMs, () => {});
    });
  },
  "the archiver is killed": ({ env, host }) =>
    env.restart(host, env.random.below(env.chance(3) ? 60_000 : 4_000)),
  "the archiver is stopped": ({ env, host }) => {
    const { process } = host;
    process?.stopping.abort();
    env.after(10_000, () => host.process === process && env.restart(host, 0));
  },
  "processes die during writes": (context) => {
    context.env.odds.kill = 15;
    undoAfter(context, 30_000, () => Object.assign(context.env.odds, { kill: 0 }));
  },
  "requests and responses are lost": (context) => {
    context.env.odds.failure = 25;
    undoAfter(context, 30_000, () => Object.assign(context.env.odds, { failure: 0 }));
  },
  "the storage is down": (context) => {
    context.env.isStorageDown = true;
    undoAfter(context, context.env.random.below(40_000), () =>
      Object.assign(context.env, { isStorageDown: false }),
    );
  },
  "a file is lost": (context) => {
    const prefix = context.env.pick(["bases/", "ranges/", "segments/"]) ?? "";
    const lost = context.env.pick(
      [...context.env.bucket.files.keys()].filter((name) => name.startsWith(prefix)),
    );
    lose(context, (name) => name === lost);
  },
  "a file is damaged": ({ env, model, host }) => {
    const pattern = env.chance(3) ? /\.db$/ : /\.seg$/;
    const recent = [...env.bucket.files].filter(([name]) => pattern.test(name)).slice(-3);
    const [name, file] = env.pick(recent) ?? [];
    if (file === undefined || model.damaged.has(file)) return;
    env.trace(`  damage ${name}`);
    const position = env.random.below(file.bytes.length);
    // An overwrite changes the modification time, and a failing disk does not.
    Object.assign(file, {
      bytes: file.bytes.map((byte, i) => (i === position ? byte ^ 1 : byte)),
      modifiedMs: env.chance(2) ? env.trueMs : file.modifiedMs,
    });
    model.damaged.add(file);
    model.lossMs = env.trueMs;
    if (env.chance(2)) env.restart(host, env.between(1, 2_000));
  },
  "a directory is lost": (context) => {
    const file = context.env.pick([...context.env.bucket.files.keys()]) ?? "";
    const prefix = context.env.pick(["", "bases/", "ranges/", "segments/", file.replace(/[^/]*$/, "")]) ?? "";
    lose(context, (name) => name.startsWith(prefix) && rangeNumberOf(name) > 0);
  },
  "old files expire": (context) => {
    const ageMs = context.env.between(5_000, lifecycleMsOf(context.env));
    lose(context, (_, modifiedMs) => modifiedMs < context.env.trueMs - ageMs);
  },
  "the volume is unmounted": (context) => {
    const { env, model } = context;
    const { files } = env.bucket;
    env.bucket.files = new Map();
    model.lossMs = env.trueMs;
    undoAfter(context, env.random.below(40_000), () => {
      env.trace("the volume is mounted again");
      env.bucket.files = files;
      model.lossMs = env.trueMs;
    });
  },
};
