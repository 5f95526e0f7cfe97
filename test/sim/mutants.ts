// Defects that are injected by wrapping the replica's dependencies. The simulator must find each of them.

import type { LogStore } from "../../node/core/replica/log-store.ts";
import type { Replica } from "../../node/core/replica/replica.ts";
import type { Engine } from "../../node/lib/backend.ts";
import type { Clock } from "../../node/lib/clock.ts";
import type { GuaranteeName } from "./cluster/checks/guarantees.ts";
import {
  EagerCompactionEngine,
  EarlyAckLog,
  IgnoredSyncErrorDisk,
  NoDirectorySyncDisk,
  NoPartialMarkerEngine,
  NoSyncDisk,
  TwoFlushEngine,
  UnsyncedCommitLog,
} from "./cluster/defects.ts";
import type { DiskCall, SimDisk } from "./disk.ts";

export interface Mutant {
  readonly name: string;
  /** One of these guarantees must be reported as violated. */
  readonly breaks: readonly GuaranteeName[];
  readonly createDisk?: (observe: (call: DiskCall) => void) => SimDisk;
  readonly wrapLog?: (log: LogStore, clock: Clock) => LogStore;
  readonly wrapEngine?: (engine: Engine) => Engine;
  readonly wrapClock?: (clock: Clock) => Clock;
  /** Patches the components of a replica before it starts. */
  readonly patch?: (replica: Replica) => void;
}

const losses: readonly GuaranteeName[] = [
  "appliedEntriesSurvive",
  "acknowledgedWritesSurvive",
  "bootSucceeds",
];

export const mutants: readonly Mutant[] = [
  {
    name: "acknowledges before the WAL is synced",
    breaks: ["committedIsDurable"],
    wrapLog: (log, clock) => new EarlyAckLog(log, clock),
  },
  {
    name: "does not sync its files",
    breaks: losses,
    createDisk: (observe) => new NoSyncDisk(observe),
  },
  {
    name: "does not sync directories",
    breaks: losses,
    createDisk: (observe) => new NoDirectorySyncDisk(observe),
  },
  {
    name: "ignores a failed sync",
    breaks: ["diskFailureIsFatal"],
    createDisk: (observe) => new IgnoredSyncErrorDisk(observe),
  },
  {
    name: "flushes before the commit is durable",
    breaks: ["storeIsNotAheadOfTheLog"],
    wrapLog: (log, clock) => new UnsyncedCommitLog(log, clock),
  },
  {
    name: "writes the applied index in a separate flush",
    breaks: ["storeEqualsAReplay"],
    wrapEngine: (engine) => new TwoFlushEngine(engine),
  },
  {
    name: "treats a partly written revision as complete",
    breaks: ["storeEqualsAReplay"],
    wrapEngine: (engine) => new NoPartialMarkerEngine(engine),
  },
  {
    name: "removes the tombstone at the compacted revision",
    breaks: ["storeEqualsAReplay", "watchReliable", "eachRevisionIsOneWrite"],
    wrapEngine: (engine) => new EagerCompactionEngine(engine),
  },
  {
    name: "expires leases by a fast clock",
    breaks: ["leasesAreNotRevokedEarly"],
    wrapClock: (clock) => ({
      nowMs: () => clock.nowMs() * 1.5,
      after: (delayMs, fn) => clock.after(delayMs, fn),
      defer: (fn) => clock.defer(fn),
    }),
  },
  {
    name: "deletes keys that were detached from their lease",
    breaks: ["leasesDeleteOnlyAttachedKeys", "leaseResponsesAreCorrect", "storeEqualsAReplay"],
    patch: ({ lessor }) => {
      lessor.detach = () => {};
    },
  },
  {
    name: "skips a revision when a watch catches up",
    breaks: ["watchReliable", "watchResumable", "watchCompleteOrCanceled"],
    patch: ({ store }) => {
      const { history } = store;
      const readEvents = history.readEvents.bind(history);
      history.readEvents = (from, limits) => {
        const read = readEvents(from, limits);
        // The oracle reads one revision at a time.
        return limits.revisionsMax === 1 ? read : { ...read, revisions: read.revisions.slice(1) };
      };
    },
  },
];
