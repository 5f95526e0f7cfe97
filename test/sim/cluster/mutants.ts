// Members with one defect each. The simulator has to find every one of them.

import { RaftLog } from "../../../node/core/raft/log.ts";
import { Raft } from "../../../node/core/raft/raft.ts";
import { ReadOnly } from "../../../node/core/raft/read-only.ts";
import type { Replica } from "../../../node/core/replica/replica.ts";
import { WatchStream } from "../../../node/core/watch/watch-stream.ts";
import type { Bucket } from "../../../node/lib/backend.ts";
import { textOf } from "../../../node/lib/bytes.ts";
import { noNode } from "../../../node/lib/ids.ts";
import type { Message } from "../../../node/wire/raft.ts";
import {
  EagerCompactionEngine,
  EarlyAckLog,
  EngineWrapper,
  IgnoredSyncErrorDisk,
  NoDirectorySyncDisk,
  NoSyncDisk,
  TwoFlushEngine,
} from "./defects.ts";
import type { RuleName } from "./rules.ts";
import type { MemberDefect } from "./sim-member.ts";
import { wrapApplier } from "./wrap-applier.ts";

export interface ClusterMutant {
  readonly name: string;
  /** One of these rules must be violated; "invariant" means a failed assertion in the member itself. */
  readonly breaks: readonly (RuleName | "invariant")[];
  /** Seeds that are known to find a rare defect. They are tried first, which only saves time. */
  readonly seeds?: readonly number[];
  /** Creates a new defect for each run. */
  readonly create: () => MemberDefect;
  /** Patches code that all members share, and returns a function that undoes the patch. */
  readonly install?: () => () => void;
}

/** At every start, reports an applied index that is one too high or too low. */
class ShiftedIndexEngine extends EngineWrapper {
  readonly #by: number;
  #isFirst = true;

  constructor(inner: ConstructorParameters<typeof EngineWrapper>[0], by: number) {
    super(inner);
    this.#by = by;
  }

  override get(bucket: Bucket, key: Uint8Array): Uint8Array | undefined {
    const value = this.inner.get(bucket, key);
    if (!this.#isFirst || value === undefined || textOf(key) !== "consistent_index") return value;
    this.#isFirst = false;
    const shifted = value.slice();
    const view = new DataView(shifted.buffer);
    view.setBigUint64(0, view.getBigUint64(0) + BigInt(this.#by));
    return shifted;
  }
}

/** Treats every ReadIndex response as the response to the member's latest request, as if all requests had one ID. */
function reusingReadIds(): MemberDefect {
  const latest = new Map<bigint, Message["entries"]>();
  return {
    outgoing: (message) => {
      if (message.type !== "MsgReadIndex") return message;
      latest.set(message.from, message.entries);
      return message;
    },
    incoming: (message) =>
      message.type === "MsgReadIndexResp"
        ? { ...message, entries: latest.get(message.to) ?? message.entries }
        : message,
  };
}

function patched(patch: (replica: Replica) => void): () => MemberDefect {
  return () => ({ patch });
}

/** Replaces a prototype method for the duration of a run. */
function replacing<T extends object, K extends keyof T>(
  prototype: T,
  name: K,
  create: (original: T[K]) => T[K],
): () => () => void {
  return () => {
    const original = prototype[name];
    prototype[name] = create(original);
    return () => {
      prototype[name] = original;
    };
  };
}

const losses = [
  "oneVotePerTerm",
  "electionSafety",
  "leaderCompleteness",
  "acknowledgedWrites",
  "stateMachineSafety",
  "logMatching",
  "equalHashes",
  "linearizability",
  "liveness",
  "invariant",
] as const;

export const clusterMutants: readonly ClusterMutant[] = [
  {
    name: "acknowledges before the WAL is synced",
    breaks: losses,
    create: () => ({ wrapLog: (log, clock) => new EarlyAckLog(log, clock) }),
  },
  { name: "does not sync its files", breaks: losses, create: () => ({ createDisk: () => new NoSyncDisk() }) },
  {
    name: "does not sync directories",
    breaks: losses,
    create: () => ({ createDisk: () => new NoDirectorySyncDisk() }),
  },
  {
    name: "ignores a failed sync",
    seeds: [11, 17, 73],
    breaks: losses,
    create: () => ({ createDisk: () => new IgnoredSyncErrorDisk() }),
  },
  {
    name: "writes the applied index in a separate flush",
    seeds: [4, 30, 31],
    breaks: ["equalHashes", "stateMachineSafety", "watch", "linearizability", "snapshots", "invariant"],
    create: () => ({ wrapEngine: (engine) => new TwoFlushEngine(engine) }),
  },
  {
    name: "applies an entry again after a restart",
    breaks: ["stateMachineSafety", "equalHashes", "invariant"],
    create: () => ({ wrapEngine: (engine) => new ShiftedIndexEngine(engine, -1) }),
  },
  {
    name: "skips an entry after a restart",
    breaks: ["stateMachineSafety", "equalHashes", "entryFeed", "invariant"],
    create: () => ({ wrapEngine: (engine) => new ShiftedIndexEngine(engine, 1) }),
  },
  {
    name: "serves reads without confirming with a quorum",
    breaks: ["linearizability"],
    create: patched((replica) => {
      replica.readBarrier = (done) => done({ ok: true });
    }),
  },
  {
    name: "votes for a candidate whose log is behind",
    seeds: [8, 10, 16],
    breaks: losses,
    create: () => ({}),
    install: replacing(RaftLog.prototype, "isUpToDate", () => () => true),
  },
  {
    name: "votes twice in a term",
    breaks: losses,
    create: () => ({
      outgoing: (message) => (message.type === "MsgVoteResp" ? { ...message, reject: false } : message),
    }),
  },
  {
    name: "commits every entry that a leader sends",
    breaks: losses,
    create: () => ({
      incoming: (message) =>
        message.type === "MsgApp" ? { ...message, commit: message.index + message.entries.length } : message,
    }),
  },
  {
    name: "acknowledges one entry more than it has",
    breaks: losses,
    create: () => ({
      outgoing: (message) =>
        message.type === "MsgAppResp" && !message.reject ? { ...message, index: message.index + 1 } : message,
    }),
  },
  {
    name: "expires leases by a fast clock",
    breaks: ["leaseExpiry", "renewedLeases"],
    create: () => ({
      wrapClock: (clock) => ({
        nowMs: () => clock.nowMs() * 1.5,
        after: (delayMs, fn) => clock.after(delayMs, fn),
        defer: (fn) => clock.defer(fn),
      }),
    }),
  },
  {
    name: "renews leases after it was deposed",
    seeds: [8, 10, 16],
    breaks: ["leaseExpiry", "renewedLeases"],
    create: patched(({ lessor }) => {
      lessor.demote = () => {};
    }),
  },
  {
    name: "shortens lease deadlines when it becomes leader",
    breaks: ["leaseExpiry", "renewedLeases"],
    create: patched(({ lessor }) => {
      const promote = lessor.promote.bind(lessor);
      lessor.promote = (nowMs, extendMs) => promote(nowMs - 3_000, extendMs);
    }),
  },
  {
    name: "counts the TTL of a lease from before its grant",
    breaks: ["leaseExpiry"],
    create: patched(({ lessor }) => {
      const grant = lessor.grant.bind(lessor);
      lessor.grant = (id, ttlSeconds, nowMs) => grant(id, ttlSeconds, nowMs - 1_000);
    }),
  },
  {
    name: "expires leases while it cannot renew them",
    breaks: ["renewedLeases"],
    create: patched(({ lessor }) => {
      lessor.clock.run = () => {};
    }),
  },
  {
    name: "keeps resetting lease deadlines while it leads",
    seeds: [16, 32, 48],
    breaks: ["liveness"],
    create: patched(({ lessor }) => {
      const expired = lessor.expired.bind(lessor);
      lessor.expired = (nowMs, max) => {
        if (lessor.isPrimary) lessor.promote(nowMs, 1_000);
        return expired(nowMs, max);
      };
    }),
  },
  {
    name: "executes only the first operation of a transaction",
    breaks: ["acknowledgedWrites"],
    create: patched(({ applier }) => {
      wrapApplier(applier, {
        request: ({ txn, ...rest }) =>
          txn === undefined ? rest : { ...rest, txn: { ...txn, success: txn.success.slice(0, 1) } },
      });
    }),
  },
  {
    name: "sends a watch progress notification before the preceding events",
    breaks: ["watch"],
    create: () => ({}),
    install: replacing(WatchStream.prototype, "isCurrentAt", () => () => true),
  },
  {
    name: "proposes a second membership change before the first is applied",
    breaks: ["oneChangeAtATime"],
    create: () => ({}),
    install: replacing(
      Raft.prototype,
      "appendOwn",
      (original) =>
        function (this: Raft, entries) {
          this.pendingConfIndex = 0;
          return original.call(this, entries);
        },
    ),
  },
  {
    name: "skips a revision when a watch catches up",
    breaks: ["watch"],
    create: patched(({ store: { history } }) => {
      const readEvents = history.readEvents.bind(history);
      history.readEvents = (from, limits) => {
        const read = readEvents(from, limits);
        return { ...read, revisions: read.revisions.slice(1) };
      };
    }),
  },
  {
    name: "does not reload its leases after installing a snapshot",
    seeds: [2, 6, 16],
    breaks: ["equalHashes", "stateMachineSafety", "invariant"],
    create: patched(({ lessor }) => {
      lessor.restored = () => {};
    }),
  },
  {
    name: "does not reload its members after installing a snapshot",
    seeds: [2, 6, 18],
    breaks: ["membershipAgreement", "equalHashes", "invariant"],
    create: patched(({ members }) => {
      members.restored = () => {};
    }),
  },
  {
    name: "does not store that a learner was promoted",
    seeds: [27, 35, 49],
    breaks: ["membershipAgreement"],
    create: patched(({ members }) => {
      members.promote = () => {};
    }),
  },
  {
    name: "does not store the removal of a member",
    breaks: ["membershipAgreement", "invariant"],
    create: patched(({ members }) => {
      members.remove = () => {};
    }),
  },
  {
    name: "does not store the addition of a member",
    breaks: ["membershipAgreement", "invariant"],
    create: patched(({ members }) => {
      members.add = () => {};
    }),
  },
  {
    name: "applies a put differently depending on its member ID",
    breaks: ["stateMachineSafety", "equalHashes"],
    create: patched(({ applier, nodeId }) => {
      wrapApplier(applier, {
        request: (request) =>
          request.put !== undefined && nodeId % 2n === 0n
            ? { ...request, put: { ...request.put, value: request.put.key } }
            : request,
      });
    }),
  },
  {
    name: "leaves out deletions when a watch catches up",
    breaks: ["watch"],
    create: patched(({ store: { history } }) => {
      const readEvents = history.readEvents.bind(history);
      history.readEvents = (from, limits) => {
        const read = readEvents(from, limits);
        const revisions = read.revisions.filter(({ events }) => events.every(({ type }) => type === "put"));
        return { ...read, revisions };
      };
    }),
  },
  {
    name: "forgets its vote when it restarts",
    seeds: [77, 157, 188],
    breaks: losses,
    create: () => ({
      alterRecovered: (contents) => ({ ...contents, hardState: { ...contents.hardState, vote: noNode } }),
    }),
  },
  {
    name: "removes the tombstone at the compacted revision",
    seeds: [7, 14, 15],
    breaks: ["watch", "equalHashes", "snapshots", "stateMachineSafety", "invariant"],
    create: () => ({ wrapEngine: (engine) => new EagerCompactionEngine(engine) }),
  },
  {
    name: "uses one ID for all its ReadIndex requests",
    seeds: [66, 147, 220],
    breaks: ["linearizability"],
    create: reusingReadIds,
  },
  {
    name: "accepts a stale heartbeat response as confirmation of a read",
    seeds: [78, 134, 159],
    breaks: ["linearizability"],
    create: () => ({}),
    install: replacing(
      ReadOnly.prototype,
      "acknowledge",
      (original) =>
        function (this: ReadOnly, from, context) {
          original.call(this, from, context.length === 0 ? context : this.heartbeatContext());
        },
    ),
  },
  {
    name: "serves reads before an entry of its own term is committed",
    seeds: [26, 50, 95],
    breaks: ["linearizability"],
    create: () => ({}),
    install: replacing(Raft.prototype, "hasCommittedInTerm", () => () => true),
  },
  {
    name: "does not verify the checksums of its store",
    seeds: [3, 9, 94],
    breaks: [
      "membershipAgreement",
      "linearizability",
      "acknowledgedWrites",
      "stateMachineSafety",
      "equalHashes",
      "watch",
      "snapshots",
      "invariant",
    ],
    create: () => ({ skipsChecksums: true }),
  },
  {
    name: "keeps deleting compacted revisions while a snapshot is read",
    seeds: [6, 16, 18],
    breaks: ["snapshots", "equalHashes"],
    create: patched(({ store }) => {
      store.holdRemovals = () => () => {};
    }),
  },
  {
    name: "feeds an archive with entries that are not committed yet",
    breaks: ["entryFeed"],
    create: patched((replica) => {
      const { get } = Object.getOwnPropertyDescriptor(Object.getPrototypeOf(replica), "appliedLog") ?? {};
      Object.defineProperty(replica, "appliedLog", {
        get: () => {
          const log = get?.call(replica) as Replica["appliedLog"];
          const isAhead = log.term(log.appliedIndex + 1) !== undefined;
          return { ...log, appliedIndex: log.appliedIndex + Number(isAhead) };
        },
      });
    }),
  },
];
