// Applies committed entries in order, each once, in slices; one that touches very many keys takes several. It knows where
// the member stands: applied index, term and configuration, which go into every flush together with what the entries did.

import { assert, never } from "../../lib/assert.ts";
import type { Clock } from "../../lib/clock.ts";
import type { Logger } from "../../lib/log.ts";
import type { Metrics } from "../../lib/metrics.ts";
import type { ConfChange, ConfState, Entry, Message } from "../../wire/raft.ts";
import { raftCodecs } from "../../wire/raft-codec.ts";
import type { Applier } from "../apply/applier.ts";
import { type ReadEntry, readEntry, unknownEntry } from "../apply/entry.ts";
import type { Work } from "../apply/long-requests.ts";
import type { Outcome } from "../apply/outcome.ts";
import type { AppliedConfChange } from "./conf-changes.ts";
import type { DurableState } from "./durable-state.ts";
import type { Interference } from "./options.ts";
import { slowApplyFields, slowApplyLine } from "./slow-apply.ts";

export interface ApplyLoopOptions {
  readonly applier: Applier;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly metrics: Metrics;
  readonly slowApplyMs: number;
  /** True while nothing may be written to the store. The end of a flush calls `run` again. */
  readonly isStoreFull: () => boolean;
  readonly interference: Interference | undefined;
  /** Whether somebody on this member waits for the request. */
  readonly isAwaited: (idLow: number, idHigh: number) => boolean;
  /** A request was applied; whoever waits for it on this member is answered. The id comes as its two halves. */
  readonly onApplied: (idLow: number, idHigh: number, outcome: Outcome) => void;
  /** A membership change is due. */
  readonly applyConfChange: (change: ConfChange) => AppliedConfChange;
  /** Reports the outcome of a membership change. Its proposer is answered after `onMessageDone`. */
  readonly onConfChanged: (changeId: bigint, outcome: Outcome) => void;
  /** The empty entry with which a leader's term begins. */
  readonly onTermBegins: () => void;
  /** After every entry, and after every slice of a long one. */
  readonly afterEntry: () => void;
  /** All entries of the message were applied. */
  readonly onMessageDone: (message: Message) => void;
  /** A slice is over; everything up to the index is applied. */
  readonly onSliceDone: (index: number) => void;
}

/** An entry that takes several slices. */
interface LongEntry {
  readonly entry: Entry;
  readonly request: ReadEntry;
  readonly work: Work;
  /** Time spent on it so far. */
  tookMs: number;
}

export class ApplyLoop {
  readonly #options: ApplyLoopOptions;
  // Where the member stands.
  #index: number;
  #term: number;
  #confState: ConfState;
  #queue: Message[] = [];
  /** Entries of the first message in the queue that are applied. */
  #offset = 0;
  #long: LongEntry | undefined;
  /** They wait for the end of a long entry. */
  #whenWhole: (() => void)[] = [];
  #isRunning = false;
  #isDeferred = false;
  #isStopped = false;
  #isHeld = false;
  /** The last entry before which applying was asked to pause. */
  #pausedIndex = 0;

  constructor(options: ApplyLoopOptions, state: DurableState) {
    this.#options = options;
    this.#index = state.index;
    this.#term = state.term;
    this.#confState = state.confState;
  }

  /** The applied state between two entries. */
  get state(): DurableState {
    return { index: this.#index, term: this.#term, confState: this.#confState };
  }

  /** Everything up to here is applied. */
  get index(): number {
    return this.#index;
  }

  /** The last entry of which the store may hold something. */
  get touchedIndex(): number {
    return this.#long === undefined ? this.#index : this.#long.entry.index;
  }

  /** Runs `fn` between two entries: at once, or when the one that is applied in slices is done. */
  whenWhole(fn: () => void): void {
    if (this.#long === undefined) fn();
    else this.#whenWhole.push(fn);
  }

  /** Queues the committed entries of a MsgStorageApply. Raft bounds what it hands out. */
  push(message: Message): void {
    this.#queue.push(message);
  }

  stop(): void {
    this.#isStopped = true;
  }

  /** Nothing more is applied until `restart`. */
  hold(): void {
    this.#isHeld = true;
  }

  /** A snapshot took the place of everything up to `state`. Answers with what was queued and is part of it. */
  restart(state: DurableState): readonly Message[] {
    const replaced = this.#queue;
    this.#queue = [];
    this.#offset = 0;
    this.#long = undefined;
    this.#index = state.index;
    this.#term = state.term;
    this.#confState = state.confState;
    this.#isHeld = false;
    this.#tellWhole();
    return replaced;
  }

  /** Applies what it may now; the rest follows by itself. */
  run(): void {
    if (this.#isRunning || this.#isDeferred || this.#isStopped || this.#isHeld) return;
    this.#isRunning = true;
    this.#runSlice();
    this.#isRunning = false;
    this.#options.onSliceDone(this.#index);
  }

  #runSlice(): void {
    const { budget } = this.#options.applier;
    budget.begin();
    while (!this.#isHeld) {
      if (this.#long !== undefined) {
        if (this.#options.isStoreFull()) return;
        if (budget.isSpent) {
          this.#runLater();
          return;
        }
        this.#goOn(this.#long);
        continue;
      }
      const message = this.#queue[0];
      if (message === undefined) return;
      const entry = message.entries[this.#offset];
      if (entry === undefined) {
        this.#queue.shift();
        this.#offset = 0;
        this.#options.onMessageDone(message);
        continue;
      }
      if (this.#options.isStoreFull()) return;
      if (budget.isSpent) {
        this.#runLater();
        return;
      }
      if (this.#options.interference !== undefined && this.#pauses(entry, this.#options.interference)) return;
      budget.spend(1);
      this.#offset++;
      this.#apply(entry);
    }
  }

  /** Asks once an entry. True: applying goes on later. */
  #pauses({ index, type }: Entry, { pauseBefore }: Interference): boolean {
    if (index === this.#pausedIndex) return false;
    this.#pausedIndex = index;
    const pauseMs = pauseBefore(type);
    if (pauseMs <= 0) return false;
    this.#isDeferred = true;
    this.#options.clock.after(pauseMs, () => {
      this.#isDeferred = false;
      this.run();
    });
    return true;
  }

  #runLater(): void {
    this.#isDeferred = true;
    this.#options.clock.defer(() => {
      this.#isDeferred = false;
      this.run();
    });
  }

  #apply(entry: Entry): void {
    const { index, term } = entry;
    assert(index === this.#index + 1, "entries are applied in order, each once", {
      index,
      applied: this.#index,
    });
    switch (entry.type) {
      case "EntryNormal":
        if (entry.data.length > 0) {
          this.#applyRequest(entry, readEntry(entry));
          return;
        }
        this.#options.onTermBegins();
        break;
      case "EntryConfChange": {
        const change = raftCodecs.ConfChange.decode(entry.data);
        const applied = this.#options.applyConfChange(change);
        this.#options.onConfChanged(change.id, applied.outcome);
        this.#confState = applied.confState;
        break;
      }
      case "EntryConfChangeV2":
        throw unknownEntry(index, "is a joint membership change, which no member proposes");
      default:
        never(entry.type);
    }
    this.#index = index;
    this.#term = term;
    this.#options.afterEntry();
  }

  #applyRequest(entry: Entry, request: ReadEntry): void {
    const { applier, clock, isAwaited, logger } = this.#options;
    if (request.v2 !== undefined && !v2Reads.includes(request.v2.Method)) {
      const { Method: method, Path: path } = request.v2;
      logger.warn("ignored a write to the v2 store, which this member does not have", { method, path });
    }
    const startedMs = clock.nowMs();
    const begun = applier.begin(request, entry.index, () => isAwaited(request.idLow, request.idHigh));
    if ("ok" in begun) this.#finish(entry, request, begun, clock.nowMs() - startedMs);
    else {
      this.#long = { entry, request, work: begun, tookMs: 0 };
      this.#goOn(this.#long);
    }
  }

  /** One slice of a long entry, which may be its only one. */
  #goOn(long: LongEntry): void {
    const { clock, afterEntry } = this.#options;
    const startedMs = clock.nowMs();
    const { done, value } = long.work.next();
    long.tookMs += clock.nowMs() - startedMs;
    if (done !== true) {
      afterEntry();
      return;
    }
    this.#long = undefined;
    this.#finish(long.entry, long.request, value, long.tookMs);
    this.#tellWhole();
  }

  #finish({ index, term, data }: Entry, request: ReadEntry, outcome: Outcome, tookMs: number): void {
    const { metrics, logger, slowApplyMs, onApplied, afterEntry } = this.#options;
    metrics.observeApply(operationOf(request), outcome.ok, tookMs / 1000);
    if (tookMs > slowApplyMs) {
      metrics.slowApplies.increment();
      logger.warn(slowApplyLine, slowApplyFields({ data, outcome, tookMs, expectedMs: slowApplyMs }));
    }
    this.#index = index;
    this.#term = term;
    // A login changes nothing that could be seen.
    const interference = request.authenticate === undefined ? this.#options.interference : undefined;
    interference?.beforeShown();
    onApplied(request.idLow, request.idHigh, outcome);
    afterEntry();
    interference?.afterShown();
  }

  #tellWhole(): void {
    const waiting = this.#whenWhole;
    if (waiting.length === 0) return;
    this.#whenWhole = [];
    for (const fn of waiting) fn();
  }
}

/** The name that etcd's metric has for the operation: that of its field, with a capital. Hot for the first two. */
function operationOf(request: ReadEntry): string {
  if (request.put !== undefined) return "Put";
  if (request.txn !== undefined) return "Txn";
  for (const name in request) {
    if (notOperations.has(name)) continue;
    if (request[name as keyof ReadEntry] !== undefined) {
      return name.charAt(0).toUpperCase() + name.slice(1);
    }
  }
  return "unknown";
}

/** The v2 requests that store nothing: a quorum read, and the leader's tick for expiring keys. */
const v2Reads: readonly string[] = ["QGET", "SYNC"];

const notOperations: ReadonlySet<string> = new Set([
  "header",
  "ID",
  "idLow",
  "idHigh",
  "username",
  "authRevision",
]);
