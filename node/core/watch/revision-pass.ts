// Reads a revision that is too large for memory, in slices, and once for all watchers that need it next. A watcher that
// matches few of its events gets them in one response, as usual. A watcher that matches many gets its own
// RevisionReader. When the pass reaches its total memory limit, some watchers wait for the next pass, which begins at
// their first event.

import type { SliceLimits } from "../../lib/job.ts";
import type { EventChain } from "./event-chain.ts";
import { SharedEvent, type WatchHistory } from "./watch-event.ts";
import { WatchIndex } from "./watch-index.ts";
import { wantsType } from "./watch-spec.ts";
import type { Watcher } from "./watch-stream.ts";

/** The most events and bytes that one watcher may buffer during one scan of a large revision. */
export interface BufferLimits {
  readonly eventsMax: number;
  readonly bytesMax: number;
}

/** The buffer limit of all watchers of a scan together, as a multiple of the per-watcher limit. */
const totalLimitFactor = 4;

export class RevisionPass {
  readonly revision: number;
  readonly #history: WatchHistory;
  readonly #limits: BufferLimits;
  readonly #watchers: ReadonlySet<Watcher>;
  readonly #index = new WatchIndex<Watcher>();
  readonly #groups: Set<Watcher>[] = [];
  /** Watchers that match more events than the per-watcher limit. */
  readonly #oversizedWatchers = new Set<Watcher>();
  /** Watchers that must wait for the next scan, because this scan reached its total buffer limit. */
  readonly #deferredWatchers = new Set<Watcher>();
  #nextSub: number;
  #events = 0;
  #bytes = 0;

  constructor(
    history: WatchHistory,
    { revision, watchers }: { readonly revision: number; readonly watchers: ReadonlySet<Watcher> },
    limits: BufferLimits,
  ) {
    this.revision = revision;
    this.#history = history;
    this.#limits = limits;
    this.#watchers = watchers;
    this.#nextSub = Number.POSITIVE_INFINITY;
    for (const watcher of watchers) {
      watcher.isInLargeRevision = true;
      this.#index.add(watcher);
      this.#nextSub = Math.min(this.#nextSub, watcher.firstSubRevision);
    }
  }

  get watchers(): ReadonlySet<Watcher> {
    return this.#watchers;
  }

  /** Reads one bounded batch of the revision's events. Returns true when there is nothing more to read. */
  step(limits: SliceLimits): boolean {
    const { events, nextSub } = this.#history.readPart(
      { revision: this.revision, sub: this.#nextSub },
      limits,
    );
    for (const { sub, event: source } of events) {
      const event = new SharedEvent(source, this.#history);
      this.#index.findGroups(source.key, this.#groups);
      for (const group of this.#groups) for (const watcher of group) this.#add(watcher, event, sub);
    }
    if (nextSub !== undefined) this.#nextSub = nextSub;
    return nextSub === undefined || this.#index.isEmpty;
  }

  /**
   * Yields each watcher with its events, with "parts" if it needs its own RevisionReader, with "later" if it needs
   * another pass, or with undefined if no event matches.
   */
  *results(): Generator<readonly [Watcher, EventChain | "parts" | "later" | undefined]> {
    for (const watcher of this.#watchers) {
      const { batch } = watcher;
      watcher.batch = undefined;
      watcher.isInLargeRevision = false;
      if (this.#oversizedWatchers.has(watcher)) yield [watcher, "parts"];
      else yield [watcher, this.#deferredWatchers.has(watcher) ? "later" : batch];
    }
  }

  #add(watcher: Watcher, event: SharedEvent, sub: number): void {
    if (!wantsType(watcher, event)) return;
    const bytes = event.encoded(watcher.hasPrevKv);
    if (watcher.batch === undefined) watcher.firstSubRevision = sub;
    const batch = watcher.batch?.with(bytes.event) ?? bytes;
    watcher.batch = batch;
    this.#events++;
    this.#bytes += bytes.cost;
    const { eventsMax, bytesMax } = this.#limits;
    const isLarge = batch.length > eventsMax || batch.cost > bytesMax;
    const isFull = this.#events > totalLimitFactor * eventsMax || this.#bytes > totalLimitFactor * bytesMax;
    if (!isLarge && !isFull) return;
    (isLarge ? this.#oversizedWatchers : this.#deferredWatchers).add(watcher);
    this.#index.delete(watcher);
    this.#events -= batch.length;
    this.#bytes -= batch.cost;
    watcher.batch = undefined;
  }
}
