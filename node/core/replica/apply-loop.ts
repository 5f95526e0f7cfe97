// Applies committed entries in order and exactly once, in slices; an entry that touches many keys takes several slices.
// It advances the applied position, which goes into every flush together with the entries' changes.

import { assert, never } from "../../lib/assert.ts";
import type { Timer } from "../../lib/clock.ts";
import type { LogLine } from "../../lib/log.ts";
import { logText } from "../../lib/text/log-text.ts";
import type { Entry, Message } from "../../wire/raft.ts";
import { raftCodecs } from "../../wire/raft-codec.ts";
import type { Applier } from "../apply/applier.ts";
import { type DecodedEntry, isV2Write, readEntry, unknownEntry } from "../apply/entry.ts";
import { failureLines } from "../apply/failure-lines.ts";
import type { ApplySteps } from "../apply/long-requests.ts";
import type { Outcome, Rejection } from "../apply/outcome.ts";
import type { Members } from "../membership/members.ts";
import type { AppliedPosition } from "./applied.ts";
import type { ConfChanges } from "./conf-changes.ts";
import type { DurableState } from "./durable-state.ts";
import { changeLines, noLines } from "./entry-lines.ts";
import type { Flusher } from "./flusher.ts";
import type { LeaseRenewals } from "./leader/renewals.ts";
import type { FailpointHooks, Loop, ReplicaOptions } from "./options.ts";
import type { Proposer } from "./proposals/proposer.ts";
import type { RaftNode } from "./raft-node.ts";
import { slowApplyFields, slowApplyLine } from "./slow-apply.ts";

interface Parts {
  readonly applier: Applier;
  readonly members: Members;
  readonly applied: AppliedPosition;
  readonly raft: RaftNode;
  readonly proposer: Proposer;
  readonly confChanges: ConfChanges;
  readonly renewals: LeaseRenewals;
  readonly flusher: Flusher;
  readonly loop: Loop;
}

/** An entry that touches so many keys that it is applied in several batches. */
interface LongEntry {
  readonly entry: Entry;
  readonly request: DecodedEntry;
  readonly work: ApplySteps;
  /** The time spent applying the entry so far. */
  tookMs: number;
}

interface Pause {
  readonly timer: Timer;
  /** The entries up to this index were committed before the pause, and are still applied. */
  readonly releasedIndex: number;
  /** The duration of the pause that follows, if one was asked for. */
  nextMs: number | undefined;
}

export class ApplyLoop {
  readonly #options: ReplicaOptions;
  readonly #parts: Parts;
  #queue: Message[] = [];
  /** The number of applied entries in the first message of the queue. */
  #offset = 0;
  #longEntry: LongEntry | undefined;
  /** Callbacks that wait until the partly applied entry is finished. */
  #waiters: (() => void)[] = [];
  #isRunning = false;
  #isDeferred = false;
  #isSuspended = false;
  #pause: Pause | undefined;
  /** The index of the last entry for which the `pauseBefore` failpoint was called. */
  #pausedIndex = 0;
  /** The last entry of the WAL at the start. An earlier process may have applied and logged the entries up to it. */
  readonly #lastRecovered: { readonly index: number; readonly term: number };

  constructor(options: ReplicaOptions, parts: Parts) {
    this.#options = options;
    this.#parts = parts;
    const { storage } = parts.raft;
    const index = storage.lastIndex();
    this.#lastRecovered = { index, term: storage.term(index) ?? 0 };
  }

  /** Runs `fn` between two entries: immediately, or once the partly applied entry is finished. */
  betweenEntries(fn: () => void): void {
    if (this.#longEntry === undefined) fn();
    else this.#waiters.push(fn);
  }

  /** Queues the committed entries of a MsgStorageApply. Raft's flow control bounds the queue. */
  push(message: Message): void {
    this.#queue.push(message);
  }

  /**
   * Holds back the entries that are committed from now on, for at most `durationMs`. A call during a pause does not prolong
   * it, but asks for another one right after it. So repeated calls release the entries in batches.
   */
  pause(durationMs: number): void {
    if (this.#pause !== undefined) {
      this.#pause.nextMs = durationMs;
      return;
    }
    const timer = this.#options.clock.after(durationMs, this.#applyAfterPause);
    this.#pause = { timer, releasedIndex: this.#parts.raft.committedIndex, nextMs: undefined };
  }

  /** Ends a pause early. */
  endPause(): void {
    if (this.#pause === undefined) return;
    this.#pause.timer.cancel();
    this.#pause = undefined;
    this.#deferSlice();
  }

  readonly #applyAfterPause = (): void => {
    const nextMs = this.#pause?.nextMs;
    this.#pause = undefined;
    if (nextMs !== undefined) this.pause(nextMs);
    this.#parts.loop.apply();
  };

  /** Suspends applying until `restart`. */
  hold(): void {
    this.#isSuspended = true;
  }

  /** Resumes at `state` after a snapshot was installed. Returns the queued messages, which the snapshot supersedes. */
  restart({ index, term, confState }: DurableState): readonly Message[] {
    const replaced = this.#queue;
    this.#queue = [];
    this.#offset = 0;
    this.#longEntry = undefined;
    Object.assign(this.#parts.applied, { index, startedIndex: index, term, confState });
    this.#isSuspended = false;
    this.#notifyWaiters();
    return replaced;
  }

  /** Applies one slice of entries, and has `Loop.apply` called for the rest. Returns false if no slice may run now. */
  runSlice(): boolean {
    if (this.#isRunning || this.#isDeferred || this.#isSuspended || !this.#parts.loop.isRunning) return false;
    this.#isRunning = true;
    this.#applyQueued();
    this.#isRunning = false;
    return true;
  }

  #applyQueued(): void {
    const { clock, heartbeatIntervalMs, failpoints } = this.#options;
    const { applier, flusher } = this.#parts;
    // The budget's records take a few milliseconds of CPU, but a CPU limit can stretch that to a second.
    const endMs = clock.nowMs() + heartbeatIntervalMs;
    applier.budget.begin();
    while (!this.#isSuspended) {
      const entry = this.#longEntry?.entry ?? this.#nextEntry();
      // When the write buffer is full, the end of the flush resumes applying.
      if (entry === undefined || flusher.isFull) return;
      if (this.#pause !== undefined && entry.index > this.#pause.releasedIndex) return;
      if (applier.budget.isSpent || clock.nowMs() > endMs) {
        this.#deferSlice();
        return;
      }
      if (this.#longEntry !== undefined) this.#resume(this.#longEntry);
      else if (entry.type === "EntryConfChange" && this.#awaitsSync(entry)) return;
      else if (failpoints !== undefined && this.#injectPause(entry, failpoints)) return;
      else {
        applier.budget.spend(1);
        this.#offset++;
        this.#apply(entry);
      }
    }
  }

  #deferSlice(): void {
    if (this.#isDeferred) return;
    this.#isDeferred = true;
    this.#options.clock.defer(this.#applyMore);
  }

  readonly #applyMore = (): void => {
    this.#isDeferred = false;
    this.#parts.loop.apply();
  };

  /** Returns the next entry to apply. Raft first learns of every message whose entries are all applied. */
  #nextEntry(): Entry | undefined {
    const { raft, proposer, applied } = this.#parts;
    for (let message = this.#queue[0]; message !== undefined; message = this.#queue[0]) {
      if (this.#offset < message.entries.length) return message.entries[this.#offset];
      this.#queue.shift();
      this.#offset = 0;
      raft.deliver(message.responses);
      proposer.completeChanges();
      raft.campaignIfAlone(applied.confState);
    }
    return undefined;
  }

  /**
   * Returns true if applying resumes once the WAL has the entry's commit index. A member that forgot a removal in a crash
   * would wait for the vote of the removed member for ever, so neither a client nor a peer may see the change before.
   */
  #awaitsSync({ index }: Entry): boolean {
    const { raft } = this.#parts;
    if (raft.hasSynced(index)) return false;
    this.#isDeferred = true;
    raft.whenSynced(index, this.#applyMore);
    return true;
  }

  /** Calls the `pauseBefore` failpoint once per entry. Returns true if applying is paused and resumes later. */
  #injectPause({ index, type }: Entry, { pauseBefore }: FailpointHooks): boolean {
    if (index === this.#pausedIndex) return false;
    this.#pausedIndex = index;
    const pauseMs = pauseBefore(type);
    this.#isDeferred = pauseMs > 0;
    if (this.#isDeferred) this.#options.clock.after(pauseMs, this.#applyMore);
    return this.#isDeferred;
  }

  #apply(entry: Entry): void {
    const { applied, renewals, confChanges, proposer, flusher } = this.#parts;
    const { index, term } = entry;
    assert(index === applied.index + 1, "entries are applied in order, each once", {
      index,
      applied: applied.index,
    });
    applied.startedIndex = index;
    switch (entry.type) {
      case "EntryNormal":
        if (entry.data.length > 0) {
          this.#applyRequest(entry, readEntry(entry));
          return;
        }
        // A leader's term begins with an empty entry.
        renewals.onTermBegins();
        break;
      case "EntryConfChange": {
        const change = raftCodecs.ConfChange.decode(entry.data);
        const { outcome, confState } = confChanges.apply(change);
        proposer.onChangeApplied(change.id, outcome);
        applied.confState = confState;
        break;
      }
      case "EntryConfChangeV2":
        throw unknownEntry(index, "is a joint membership change, which no member proposes");
      default:
        never(entry.type);
    }
    applied.index = index;
    applied.term = term;
    flusher.onApplied();
  }

  #applyRequest(entry: Entry, request: DecodedEntry): void {
    const { clock, logger } = this.#options;
    const { applier, proposer } = this.#parts;
    if (request.v2 !== undefined && isV2Write(request)) {
      const { Method: method, Path: path } = request.v2;
      logger.warn("ignored a write to the v2 store, which this member does not have", { method, path });
    }
    const isHot = request.put !== undefined || request.txn !== undefined;
    const lines = isHot ? noLines : changeLines(request, this.#parts, this.#options);
    const startedMs = clock.nowMs();
    const started = applier.begin(request, entry.index, () =>
      proposer.isAwaited(request.idLow, request.idHigh),
    );
    if ("ok" in started) {
      const tookMs = clock.nowMs() - startedMs;
      if (started.ok && lines.length > 0) this.#log(entry, request, lines);
      this.#finish(entry, request, started, tookMs);
    } else {
      this.#longEntry = { entry, request, work: started, tookMs: 0 };
      this.#resume(this.#longEntry);
    }
  }

  /** Applies the next batch of an entry that may touch many keys, and finishes the entry after its last batch. */
  #resume(long: LongEntry): void {
    const { clock } = this.#options;
    const startedMs = clock.nowMs();
    const { done, value } = long.work.next();
    long.tookMs += clock.nowMs() - startedMs;
    if (done !== true) {
      this.#parts.flusher.onApplied();
      return;
    }
    this.#longEntry = undefined;
    this.#finish(long.entry, long.request, value, long.tookMs);
    this.#notifyWaiters();
  }

  #finish(entry: Entry, request: DecodedEntry, outcome: Outcome, tookMs: number): void {
    const { index, term, data } = entry;
    const { metrics, logger, slowApplyMs } = this.#options;
    const { applied, proposer, flusher } = this.#parts;
    metrics.observeApply(operationOf(request), outcome.ok, tookMs / 1000);
    if (tookMs > slowApplyMs) {
      metrics.slowApplies.increment();
      logger.warn(slowApplyLine, slowApplyFields({ data, outcome, tookMs, expectedMs: slowApplyMs }));
    }
    if (!outcome.ok) this.#logFailure(entry, request, outcome.rejection, tookMs);
    applied.index = index;
    applied.term = term;
    // An Authenticate entry changes no visible state, so it skips the failpoints.
    const failpoints = request.authenticate === undefined ? this.#options.failpoints : undefined;
    failpoints?.beforeVisible();
    if (isAdministrative(outcome)) this.#respondWhenDurable(index, request, outcome);
    else proposer.onApplied(request.idLow, request.idHigh, outcome);
    flusher.onApplied();
    failpoints?.afterVisible();
  }

  /** Every member syncs its commit index at once, also one on which no client waits. */
  #respondWhenDurable(index: number, { idLow, idHigh }: DecodedEntry, outcome: Outcome): void {
    const { raft, proposer } = this.#parts;
    raft.whenSynced(index, () => proposer.onApplied(idLow, idHigh, outcome));
  }

  #logFailure(entry: Entry, request: DecodedEntry, rejection: Rejection, tookMs: number): void {
    const failure = { request, who: request, rejection, encoded: () => entry.data, tookMs };
    this.#log(entry, request, failureLines(failure, this.#parts.applier.auth));
  }

  /** Logs lines about an entry, with its user and, on the member that got the request, the client's address. */
  #log({ index, term }: Entry, { username, idLow, idHigh }: DecodedEntry, lines: readonly LogLine[]): void {
    const isReplayed = index <= this.#lastRecovered.index && term <= this.#lastRecovered.term;
    const source = {
      "requested-by": username === "" ? undefined : logText(username),
      remote: this.#parts.proposer.remoteOf(idLow, idHigh),
      replayed: isReplayed ? true : undefined,
    };
    for (const { level, message, fields } of lines)
      this.#options.logger[level](message, { ...fields, ...source });
  }

  #notifyWaiters(): void {
    const waiting = this.#waiters;
    if (waiting.length === 0) return;
    this.#waiters = [];
    for (const fn of waiting) fn();
  }
}

/**
 * Says whether an entry has changed users, roles, member attributes, the cluster version or a downgrade. A member may need
 * these at its next start before it has a quorum, or without ever getting one. etcd also syncs them before it responds.
 */
function isAdministrative(outcome: Outcome): boolean {
  return outcome.ok && (outcome.applied.case === "membership" || outcome.applied.case === "authChange");
}

/** Returns the operation's label in etcd's metric: its capitalized field name. Put and Txn are the hot path. */
function operationOf(request: DecodedEntry): string {
  if (request.put !== undefined) return "Put";
  if (request.txn !== undefined) return "Txn";
  for (const name in request) {
    if (headerFields.has(name)) continue;
    if (request[name as keyof DecodedEntry] !== undefined) {
      return name.charAt(0).toUpperCase() + name.slice(1);
    }
  }
  return "unknown";
}

const headerFields: ReadonlySet<string> = new Set([
  "header",
  "ID",
  "idLow",
  "idHigh",
  "username",
  "authRevision",
]);
