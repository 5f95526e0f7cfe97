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
import type { GuaranteeName } from "./checks/guarantees.ts";
import {
  EagerCompactionEngine,
  EarlyAckLog,
  EngineWrapper,
  IgnoredSyncErrorDisk,
  NoDirectorySyncDisk,
  NoPartialMarkerEngine,
  NoSyncDisk,
  TwoFlushEngine,
  UnsyncedCommitLog,
} from "./defects.ts";
import type { FaultName } from "./faults.ts";
import type { RunSettings } from "./settings.ts";
import type { MemberDefect } from "./sim-member.ts";
import { wrapApplier } from "./wrap-applier.ts";

export interface Mutant {
  readonly name: string;
  /** One of these guarantees must be violated; "invariant" means a failed assertion in the member itself. */
  readonly breaks: readonly (GuaranteeName | "invariant")[];
  /** Seeds whose settings do not pass this cannot find the defect, or rarely do. Skipping them only saves time. */
  readonly needs?: (settings: RunSettings) => boolean;
  /** Creates a new defect for each run. */
  readonly create?: () => MemberDefect;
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

function inCluster(...faults: readonly FaultName[]): (settings: RunSettings) => boolean {
  return (settings) => settings.voterCount > 1 && faults.every((name) => settings.faults.includes(name));
}

function withSnapshots(...faults: readonly FaultName[]): (settings: RunSettings) => boolean {
  return (settings) => {
    const { snapshotCount = Infinity, snapshotCatchupEntries } = settings.member;
    return inCluster(...faults)(settings) && snapshotCount <= 20 && snapshotCatchupEntries !== undefined;
  };
}

const losses = ["committedEntriesSurvive", "bootSucceeds"] as const;
const divergence = [
  "stateMachineSafety",
  "equalHashes",
  "storeEqualsAReplay",
  "eachRevisionIsOneWrite",
] as const;
const missedEvents = ["watchReliable", "watchResumable", "watchCompleteOrCanceled"] as const;
const earlyExpiry = ["leasesAreNotRevokedEarly", "renewedLeases"] as const;

export const mutants: readonly Mutant[] = [
  {
    name: "acknowledges before the WAL is synced",
    breaks: ["committedIsDurable"],
    create: () => ({ wrapLog: (log, clock) => new EarlyAckLog(log, clock) }),
  },
  {
    name: "does not sync its files",
    breaks: losses,
    create: () => ({ createDisk: (observe) => new NoSyncDisk(observe) }),
  },
  {
    name: "does not sync directories",
    breaks: losses,
    create: () => ({ createDisk: (observe) => new NoDirectorySyncDisk(observe) }),
  },
  {
    name: "ignores a failed sync",
    breaks: ["diskFailureIsFatal"],
    needs: ({ faults, voterCount }) => voterCount === 1 && faults.includes("disk error"),
    create: () => ({ createDisk: (observe) => new IgnoredSyncErrorDisk(observe) }),
  },
  {
    name: "writes the applied index in a separate flush",
    breaks: ["storeEqualsAReplay"],
    create: () => ({ wrapEngine: (engine) => new TwoFlushEngine(engine) }),
  },
  {
    name: "flushes before the commit is durable",
    breaks: ["storeIsNotAheadOfTheLog"],
    needs: ({ faults }) => faults.includes("power cut after a flush"),
    create: () => ({ wrapLog: (log, clock) => new UnsyncedCommitLog(log, clock) }),
  },
  {
    name: "treats a partly written revision as complete",
    breaks: ["storeEqualsAReplay"],
    needs: ({ member, faults }) =>
      member.turnRecordsMax !== undefined &&
      member.flushBytesMax === 1_000 &&
      faults.includes("kill inside an entry"),
    create: () => ({ wrapEngine: (engine) => new NoPartialMarkerEngine(engine) }),
  },
  {
    name: "is ready before it has applied its WAL",
    breaks: ["readyMeansCaughtUp"],
    needs: ({ voterCount }) => voterCount === 1,
    create: patched((replica) => {
      const start = replica.start.bind(replica);
      replica.start = (onReady) => {
        start(() => {});
        onReady();
      };
    }),
  },
  {
    name: "deletes keys that were detached from their lease",
    breaks: ["leasesDeleteOnlyAttachedKeys", "leaseResponsesAreCorrect", ...divergence],
    create: patched(({ lessor }) => {
      lessor.detach = () => {};
    }),
  },
  {
    name: "applies an entry again after a restart",
    breaks: divergence,
    create: () => ({ wrapEngine: (engine) => new ShiftedIndexEngine(engine, -1) }),
  },
  {
    name: "skips an entry after a restart",
    breaks: ["bootSucceeds", "storeIsNotAheadOfTheLog", ...divergence],
    create: () => ({ wrapEngine: (engine) => new ShiftedIndexEngine(engine, 1) }),
  },
  {
    name: "serves reads without confirming with a quorum",
    breaks: ["readsAreLinearizable"],
    needs: inCluster(),
    create: patched((replica) => {
      replica.readBarrier = (done) => done({ ok: true });
    }),
  },
  {
    name: "votes for a candidate whose log is behind",
    breaks: ["leaderCompleteness"],
    needs: inCluster(),
    install: replacing(RaftLog.prototype, "isUpToDate", () => () => true),
  },
  {
    name: "votes twice in a term",
    breaks: ["oneVotePerTerm", "electionSafety"],
    needs: inCluster(),
    create: () => ({
      outgoing: (message) => (message.type === "MsgVoteResp" ? { ...message, reject: false } : message),
    }),
  },
  {
    name: "commits every entry that a leader sends",
    breaks: ["committedIsDurable"],
    needs: inCluster(),
    create: () => ({
      incoming: (message) =>
        message.type === "MsgApp" ? { ...message, commit: message.index + message.entries.length } : message,
    }),
  },
  {
    name: "acknowledges one entry more than it has",
    breaks: ["committedIsDurable", "invariant"],
    needs: inCluster(),
    create: () => ({
      outgoing: (message) =>
        message.type === "MsgAppResp" && !message.reject ? { ...message, index: message.index + 1 } : message,
    }),
  },
  {
    name: "expires leases by a fast clock",
    breaks: earlyExpiry,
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
    breaks: earlyExpiry,
    needs: inCluster(),
    create: patched(({ lessor }) => {
      lessor.demote = () => {};
    }),
  },
  {
    name: "shortens lease deadlines when it becomes leader",
    breaks: earlyExpiry,
    create: patched(({ lessor }) => {
      const promote = lessor.promote.bind(lessor);
      lessor.promote = (nowMs, extendMs) => promote(nowMs - 3_000, extendMs);
    }),
  },
  {
    name: "counts the TTL of a lease from before its grant",
    breaks: ["leasesAreNotRevokedEarly"],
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
    breaks: ["leasesAreRevokedEventually"],
    needs: ({ awaitsLeases }) => awaitsLeases,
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
    breaks: ["responsesMatchTheLog", "eachRevisionIsOneWrite", "stateMachineSafety"],
    create: patched(({ applier }) => {
      wrapApplier(applier, {
        request: ({ txn, ...rest }) =>
          txn === undefined ? rest : { ...rest, txn: { ...txn, success: txn.success.slice(0, 1) } },
      });
    }),
  },
  {
    name: "sends a watch progress notification before the preceding events",
    breaks: ["watchBookmark"],
    install: replacing(WatchStream.prototype, "isCurrentAt", () => () => true),
  },
  {
    name: "proposes a second membership change before the first is applied",
    breaks: ["oneChangeAtATime"],
    needs: ({ faults }) => faults.includes("membership change"),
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
    breaks: missedEvents,
    create: patched(({ store: { history } }) => {
      const readEvents = history.readEvents.bind(history);
      history.readEvents = (from, limits) => {
        const read = readEvents(from, limits);
        // The oracle reads one revision at a time.
        return limits.revisionsMax === 1 ? read : { ...read, revisions: read.revisions.slice(1) };
      };
    }),
  },
  {
    name: "does not reload its leases after installing a snapshot",
    breaks: [...divergence, "leaseResponsesAreCorrect"],
    needs: withSnapshots(),
    create: patched(({ lessor }) => {
      lessor.restored = () => {};
    }),
  },
  {
    name: "does not reload its members after installing a snapshot",
    breaks: ["membershipAgreement", "equalHashes"],
    needs: withSnapshots("membership change"),
    create: patched(({ members }) => {
      members.restored = () => {};
    }),
  },
  {
    name: "does not store that a learner was promoted",
    breaks: ["membershipAgreement", "storeEqualsAReplay"],
    needs: ({ faults }) => faults.includes("membership change"),
    create: patched(({ members }) => {
      members.promote = () => {};
    }),
  },
  {
    name: "does not store the removal of a member",
    breaks: ["membershipAgreement", "storeEqualsAReplay"],
    needs: inCluster("membership change"),
    create: patched(({ members }) => {
      members.remove = () => {};
    }),
  },
  {
    name: "does not store the addition of a member",
    breaks: ["membershipAgreement", "storeEqualsAReplay"],
    create: patched(({ members }) => {
      members.add = () => {};
    }),
  },
  {
    name: "applies a put differently depending on its member ID",
    breaks: divergence,
    needs: inCluster(),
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
    breaks: missedEvents,
    create: patched(({ store: { history } }) => {
      const readEvents = history.readEvents.bind(history);
      history.readEvents = (from, limits) => {
        const read = readEvents(from, limits);
        const revisions = read.revisions.filter(({ events }) => events.every(({ type }) => type === "put"));
        return limits.revisionsMax === 1 ? read : { ...read, revisions };
      };
    }),
  },
  {
    name: "forgets its vote when it restarts",
    breaks: ["oneVotePerTerm", "electionSafety"],
    needs: inCluster("power cut after a vote", "rival candidate"),
    create: () => ({
      alterRecovered: (contents) => ({ ...contents, hardState: { ...contents.hardState, vote: noNode } }),
    }),
  },
  {
    name: "removes the tombstone at the compacted revision",
    breaks: [...divergence, ...missedEvents, "hashEqualsAReplay"],
    needs: ({ load }) => load.compacts,
    create: () => ({ wrapEngine: (engine) => new EagerCompactionEngine(engine) }),
  },
  {
    name: "uses one ID for all its ReadIndex requests",
    breaks: ["readsAreLinearizable"],
    needs: inCluster("stale response to a read"),
    create: reusingReadIds,
  },
  {
    name: "accepts a stale heartbeat response as confirmation of a read",
    breaks: ["readsAreLinearizable"],
    needs: inCluster("stale response to a read", "isolated leader"),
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
    breaks: ["readsAreLinearizable"],
    needs: inCluster(),
    install: replacing(Raft.prototype, "hasCommittedInTerm", () => () => true),
  },
  {
    name: "does not verify the checksums of its store",
    breaks: [...divergence, "membershipAgreement", "readsAreLinearizable", "snapshots", "invariant"],
    needs: inCluster("bit flip in a store"),
    create: () => ({ skipsChecksums: true }),
  },
  {
    name: "keeps deleting compacted revisions while a snapshot is read",
    breaks: ["snapshots", ...divergence],
    needs: ({ load }) => load.compacts,
    create: patched(({ store }) => {
      const add = store.pins.add.bind(store.pins);
      store.pins.add = (revision, giveWay) => add(revision === -Infinity ? Infinity : revision, giveWay);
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
