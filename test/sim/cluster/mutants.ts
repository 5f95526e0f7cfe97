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
  EngineWrapper,
  ForgivingDisk,
  HastyLog,
  NoDirectorySyncDisk,
  NoSyncDisk,
  TwoFlushEngine,
} from "../defects.ts";
import type { RuleName } from "./rules.ts";
import type { MemberDefect } from "./sim-member.ts";
import { wrapApplier } from "./wrap-applier.ts";

export interface ClusterMutant {
  readonly name: string;
  /** One of these is what must be noticed; "invariant" is an assertion of the member itself. */
  readonly breaks: readonly (RuleName | "invariant")[];
  /** Seeds that are known to find a rare defect. They are tried first, which only saves time. */
  readonly seeds?: readonly number[];
  /** Fresh for each run. */
  readonly make: () => MemberDefect;
  /** Changes code that all members share; answers how to undo it. */
  readonly install?: () => () => void;
}

/** Says at every start that it has applied one entry more, or less, than it has. */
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

/** Asks for every index to read at under the id of its first question, so that an answer to one fits all later ones. */
function reusingReadIds(): MemberDefect {
  const asked = new Map<bigint, Message["entries"]>();
  return {
    outgoing: (message) => {
      if (message.type !== "MsgReadIndex") return message;
      asked.set(message.from, message.entries);
      return message;
    },
    incoming: (message) =>
      message.type === "MsgReadIndexResp"
        ? { ...message, entries: asked.get(message.to) ?? message.entries }
        : message,
  };
}

function patched(patch: (replica: Replica) => void): () => MemberDefect {
  return () => ({ patch });
}

/** Puts another method in the place of a shared one, for as long as the run takes. */
function replacing<T extends object, K extends keyof T>(
  prototype: T,
  name: K,
  make: (was: T[K]) => T[K],
): () => () => void {
  return () => {
    const was = prototype[name];
    prototype[name] = make(was);
    return () => {
      prototype[name] = was;
    };
  };
}

const losses = [
  "oneVoteATerm",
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
    name: "answers before the log is synced",
    breaks: losses,
    make: () => ({ wrapLog: (log, clock) => new HastyLog(log, clock) }),
  },
  { name: "does not sync its files", breaks: losses, make: () => ({ makeDisk: () => new NoSyncDisk() }) },
  {
    name: "does not sync directories",
    breaks: losses,
    make: () => ({ makeDisk: () => new NoDirectorySyncDisk() }),
  },
  {
    name: "takes a failed sync for a good one",
    seeds: [11, 17, 73],
    breaks: losses,
    make: () => ({ makeDisk: () => new ForgivingDisk() }),
  },
  {
    name: "writes the applied index in a flush of its own",
    seeds: [4, 30, 31],
    breaks: ["equalHashes", "stateMachineSafety", "watch", "linearizability", "snapshots", "invariant"],
    make: () => ({ wrapEngine: (engine) => new TwoFlushEngine(engine) }),
  },
  {
    name: "applies an entry again after a restart",
    breaks: ["stateMachineSafety", "equalHashes", "invariant"],
    make: () => ({ wrapEngine: (engine) => new ShiftedIndexEngine(engine, -1) }),
  },
  {
    name: "leaves an entry out after a restart",
    breaks: ["stateMachineSafety", "equalHashes", "invariant"],
    make: () => ({ wrapEngine: (engine) => new ShiftedIndexEngine(engine, 1) }),
  },
  {
    name: "reads without asking a quorum",
    breaks: ["linearizability"],
    make: patched((replica) => {
      replica.readBarrier = (done) => done({ ok: true });
    }),
  },
  {
    name: "votes for a log that is behind its own",
    seeds: [8, 10, 16],
    breaks: losses,
    make: () => ({}),
    install: replacing(RaftLog.prototype, "isUpToDate", () => () => true),
  },
  {
    name: "votes twice in a term",
    breaks: losses,
    make: () => ({
      outgoing: (message) => (message.type === "MsgVoteResp" ? { ...message, reject: false } : message),
    }),
  },
  {
    name: "commits whatever a leader sends",
    breaks: losses,
    make: () => ({
      incoming: (message) =>
        message.type === "MsgApp" ? { ...message, commit: message.index + message.entries.length } : message,
    }),
  },
  {
    name: "acknowledges one entry more than it has",
    breaks: losses,
    make: () => ({
      outgoing: (message) =>
        message.type === "MsgAppResp" && !message.reject ? { ...message, index: message.index + 1 } : message,
    }),
  },
  {
    name: "expires leases by a fast clock",
    breaks: ["leaseExpiry", "renewedLeases"],
    make: () => ({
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
    make: patched(({ lessor }) => {
      lessor.demote = () => {};
    }),
  },
  {
    name: "takes back renewals of leases when it begins to lead",
    breaks: ["leaseExpiry", "renewedLeases"],
    make: patched(({ lessor }) => {
      const promote = lessor.promote.bind(lessor);
      lessor.promote = (nowMs, extendMs) => promote(nowMs - 3_000, extendMs);
    }),
  },
  {
    name: "counts the TTL of a lease from before its grant",
    breaks: ["leaseExpiry"],
    make: patched(({ lessor }) => {
      const grant = lessor.grant.bind(lessor);
      lessor.grant = (id, ttlSeconds, nowMs) => grant(id, ttlSeconds, nowMs - 1_000);
    }),
  },
  {
    name: "expires leases while it cannot renew them",
    breaks: ["renewedLeases"],
    make: patched(({ lessor }) => {
      lessor.clock.run = () => {};
    }),
  },
  {
    name: "begins leases anew for as long as it leads",
    seeds: [16, 32, 48],
    breaks: ["liveness"],
    make: patched(({ lessor }) => {
      const expired = lessor.expired.bind(lessor);
      lessor.expired = (nowMs, max) => {
        if (lessor.isPrimary) lessor.promote(nowMs, 1_000);
        return expired(nowMs, max);
      };
    }),
  },
  {
    name: "carries out only the first operation of a transaction",
    breaks: ["acknowledgedWrites"],
    make: patched(({ applier }) => {
      wrapApplier(applier, {
        request: ({ txn, ...rest }) =>
          txn === undefined ? rest : { ...rest, txn: { ...txn, success: txn.success.slice(0, 1) } },
      });
    }),
  },
  {
    name: "tells progress of a watch before the events up to there",
    breaks: ["watch"],
    make: () => ({}),
    install: replacing(WatchStream.prototype, "isCurrentAt", () => () => true),
  },
  {
    name: "makes a second change of the members before the first is applied",
    breaks: ["oneChangeAtATime"],
    make: () => ({}),
    install: replacing(
      Raft.prototype,
      "appendOwn",
      (was) =>
        function (this: Raft, entries) {
          this.pendingConfIndex = 0;
          return was.call(this, entries);
        },
    ),
  },
  {
    name: "skips a revision when a watch catches up",
    breaks: ["watch"],
    make: patched(({ store: { history } }) => {
      const readEvents = history.readEvents.bind(history);
      history.readEvents = (from, limits) => {
        const read = readEvents(from, limits);
        return { ...read, revisions: read.revisions.slice(1) };
      };
    }),
  },
  {
    name: "keeps its leases as they were when a snapshot came",
    seeds: [2, 6, 16],
    breaks: ["equalHashes", "stateMachineSafety", "invariant"],
    make: patched(({ lessor }) => {
      lessor.restored = () => {};
    }),
  },
  {
    name: "keeps its members as they were when a snapshot came",
    seeds: [2, 6, 18],
    breaks: ["membershipAgreement", "equalHashes", "invariant"],
    make: patched(({ members }) => {
      members.restored = () => {};
    }),
  },
  {
    name: "does not store that a learner was promoted",
    seeds: [27, 35, 49],
    breaks: ["membershipAgreement"],
    make: patched(({ members }) => {
      members.promote = () => {};
    }),
  },
  {
    name: "does not store the removal of a member",
    breaks: ["membershipAgreement", "invariant"],
    make: patched(({ members }) => {
      members.remove = () => {};
    }),
  },
  {
    name: "does not store the addition of a member",
    breaks: ["membershipAgreement", "invariant"],
    make: patched(({ members }) => {
      members.add = () => {};
    }),
  },
  {
    name: "applies a put by what member it is",
    breaks: ["stateMachineSafety", "equalHashes"],
    make: patched(({ applier, nodeId }) => {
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
    make: patched(({ store: { history } }) => {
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
    make: () => ({
      recall: (contents) => ({ ...contents, hardState: { ...contents.hardState, vote: noNode } }),
    }),
  },
  {
    name: "removes the tombstone at the compacted revision",
    seeds: [7, 14, 15],
    breaks: ["watch", "equalHashes", "snapshots", "stateMachineSafety", "invariant"],
    make: () => ({ wrapEngine: (engine) => new EagerCompactionEngine(engine) }),
  },
  {
    name: "gives all its questions for an index to read at one id",
    seeds: [66, 147, 220],
    breaks: ["linearizability"],
    make: reusingReadIds,
  },
  {
    name: "takes an answer to an earlier heartbeat for one to a read's own",
    seeds: [78, 134, 159],
    breaks: ["linearizability"],
    make: () => ({}),
    install: replacing(
      ReadOnly.prototype,
      "acknowledge",
      (was) =>
        function (this: ReadOnly, from, context) {
          was.call(this, from, context.length === 0 ? context : this.heartbeatContext());
        },
    ),
  },
  {
    name: "answers reads before an entry of its own term is committed",
    seeds: [26, 50, 95],
    breaks: ["linearizability"],
    make: () => ({}),
    install: replacing(Raft.prototype, "hasCommittedInTerm", () => () => true),
  },
  {
    name: "does not look at the checksums of its store",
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
    make: () => ({ isBlindToDamage: true }),
  },
  {
    name: "goes on to remove what is compacted while a snapshot is read",
    seeds: [6, 16, 18],
    breaks: ["snapshots", "equalHashes"],
    make: patched(({ store }) => {
      store.holdRemovals = () => () => {};
    }),
  },
  {
    name: "feeds an archive with entries that are not committed yet",
    breaks: ["entryFeed"],
    make: patched((replica) => {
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
