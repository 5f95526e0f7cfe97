// The faults injected into clusters, clocks, archivers and object storage. Each seed uses a random subset.

import { rangeNumberOf } from "../../../node/tools/archive/format/format.ts";
import type { History, Member } from "./cluster.ts";
import type { Host } from "./environment.ts";
import { restoreOf } from "./restores.ts";
import { type CheckContext, lifecycleMsOf } from "./rules.ts";

const dayMs = 86_400_000;

export interface FaultContext extends CheckContext {
  readonly host: Host;
  /** The cluster that one endpoint of `host` points to instead of the main cluster. */
  stray: History | undefined;
  /** Whether the main cluster is gone, and its successor is still to come. */
  isReplacing?: boolean;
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

/** Runs a step that takes no virtual time, so it is over before the next event. */
function runNow({ env }: FaultContext, step: () => Promise<unknown>): void {
  step().catch((error: Error) => env.fail("rule 1", error.stack ?? ""));
}

/** Gives the main cluster's endpoints to another cluster, after a while. */
function replaceMain(context: FaultContext, next: () => Promise<History>): void {
  const { env } = context;
  context.isReplacing = true;
  undoAfter(context, env.chance(3) ? 2 * env.windowMs : env.random.below(5_000), () =>
    runNow(context, async () => {
      env.main = await next();
      context.isReplacing = false;
      if (env.chance(3)) consent(context);
    }),
  );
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

/** Restores the cluster, or the one before it, for a drill. Some drills have production's flags, and so its IDs. */
export function drillOf(context: FaultContext): Promise<History> {
  const { env } = context;
  const parent = (env.chance(2) ? env.main.origin.parent : undefined) ?? env.main;
  return restoreOf(context, { parent, isSameId: env.chance(3) });
}

/** Starts an archiver for a cluster at another site, whose clocks may all be wrong. */
export function archiveElsewhere(context: FaultContext, current: () => History): Host {
  const host = context.env.addHost(new Map([["other", () => current().members]]));
  if (!context.env.chance(4)) return host;
  context.env.count("a site's clocks are wrong");
  shift(context, [host, ...current().members], [11 * dayMs]);
  noteFault(context);
  return host;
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
  "the WALs are purged": ({ env, host }) => {
    if (env.main.hasQuorum && env.chance(2)) {
      env.restart(host, env.random.below(4_000));
      for (let count = 0; count < 5; count++) env.main.append("write");
    }
    for (const member of env.main.members) member.firstIndex = env.main.log.length - 1;
  },
  "the cluster is restored": (context) => {
    const { env } = context;
    const { main } = env;
    if (context.isReplacing) return;
    const parent = (env.chance(4) ? main.origin.parent : undefined) ?? main;
    main.end();
    const stopped = env.chance(2) ? main : undefined;
    replaceMain(context, () => restoreOf(context, { parent, isSameId: env.chance(2), stopped }));
  },
  "a lost site returns after the cluster was restored": (context) => {
    const { env } = context;
    const { main: old } = env;
    if (context.isReplacing || env.hosts.length > 2) return;
    for (const member of old.members) member.isUp = false;
    replaceMain(context, async () => {
      const restored = await restoreOf(context, { parent: old, isSameId: env.chance(2) });
      undoAfter(context, env.random.below(env.windowMs), () => {
        env.trace("the lost site returns");
        for (const member of old.members) old.start(member);
        archiveElsewhere(context, () => old);
        // A restored cluster that is not archived yet now runs beside its parent as a drill does, so the manual asks for consent.
        const isArchived = context.model.present.some(({ history }) => history === env.main);
        if (env.main.descendsFrom(old) && env.main !== old && !isArchived) consent(context);
      });
      return restored;
    });
  },
  "the cluster comes back empty": (context) => {
    const { env } = context;
    const { clusterId, size } = env.main.origin;
    if (context.isReplacing) return;
    const { length } = env.main.log;
    env.main.end();
    replaceMain(context, async () => {
      const twin = env.create({
        clusterId: env.chance(3) ? BigInt(env.histories.length + 1) : clusterId,
        size,
        revision: 1,
      });
      // A twin that is filled again reaches the indexes and revisions of the first cluster.
      for (let count = env.chance(2) ? length + env.between(-20, 5) : 0; count > 0; count--)
        twin.append("write");
      // Its purged WALs then show no difference, and the members that the archive knows may be away.
      if (env.chance(2)) {
        for (let count = 0; count < 30; count++) twin.append("write");
        for (const member of twin.members) member.firstIndex = twin.log.length - 1;
        stop(context, size > 1 ? twin.members.slice(0, 1) : [], env.random.below(60_000));
      }
      return twin;
    });
  },
  "an endpoint belongs to another cluster": (context) => {
    context.stray ??= unrelated(context);
  },
  "another cluster uses the location": (context) => {
    if (context.env.hosts.length < 3) context.env.addHost(endpointOf(unrelated(context)));
  },
  "a copy of the cluster uses the location": (context) => {
    if (context.env.hosts.length > 2) return;
    runNow(context, async () => {
      const drill = await drillOf(context);
      archiveElsewhere(context, () => drill);
    });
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
      // The pause usually outlasts the faults, and with them the checks of each archiver's health.
      env.after(standby.pausedUntilMs - env.trueMs + 10_000, () => {
        if (standby.process?.archiver.state.lastDamageMs !== undefined && context.model.lossMs < 0)
          env.fail("rule 5", `${standby.name} reports damage, but nothing was lost`);
      });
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
