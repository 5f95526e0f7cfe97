// Helpers for the tests of the watch hub: a store that keeps everything in plain lists, and responses as short texts.

import { assert } from "../../../lib/assert.ts";
import { textOf, utf8 } from "../../../lib/bytes.ts";
import type { Demand } from "../../../lib/maintenance-limits.ts";
import { SeededRandom } from "../../../lib/random.ts";
import { codecs } from "../../../wire/codecs.ts";
import { Pins } from "../../mvcc/pins.ts";
import type { RevisionEvents, WatchEvent, WatchHistory } from "../watch-event.ts";
import { WatchHub } from "../watch-hub.ts";
import type { WatchHubOptions } from "../watch-hub-options.ts";
import type { WatchResponse } from "../watch-response.ts";
import type { WatchCreateRequest, WatchStream } from "../watch-stream.ts";

/** A put of a value, or a delete if there is no value. */
export type Change = readonly [key: string, value?: string];

interface KeyState {
  readonly revision: number;
  readonly createRevision: number;
  readonly version: number;
  /** Undefined after a delete. */
  readonly kv: Uint8Array | undefined;
}

export class PlainHistory implements WatchHistory {
  #current = 1;
  #compact = -1;
  /** The events by revision. */
  readonly revisions = new Map<number, RevisionEvents>();
  readonly #states = new Map<string, KeyState[]>();
  reads = 0;
  readonly holds = new Pins();

  currentRevision(): number {
    return this.#current;
  }

  compactRevision(): number {
    return this.#compact;
  }

  compact(revision: number): void {
    assert(revision > this.#compact && revision <= this.#current, "a compaction goes forward", { revision });
    this.#compact = revision;
  }

  /** Commits the changes as one transaction. */
  commit(changes: readonly Change[]): RevisionEvents {
    this.#current++;
    const events = changes.map(([key, value]) => this.#apply(key, value));
    const committed = { revision: this.#current, events };
    this.revisions.set(this.#current, committed);
    return committed;
  }

  stateAt(key: string, revision: number): KeyState | undefined {
    const found = this.#states.get(key)?.findLast((state) => state.revision <= revision);
    return found?.kv === undefined ? undefined : found;
  }

  keyValueAt(key: Uint8Array, revision: number): Uint8Array | undefined {
    return revision < this.#readableFrom ? undefined : this.stateAt(textOf(key), revision)?.kv;
  }

  hold(revision: number, giveWay: (demand: Demand) => void): () => void {
    return this.holds.add(revision, giveWay);
  }

  get #readableFrom(): number {
    return Math.min(this.#compact, this.holds.lowest());
  }

  readEvents(
    fromRevision: number,
    limits: { revisionsMax: number; bytesMax: number; eventsMax: number },
  ): ReturnType<WatchHistory["readEvents"]> {
    assert(fromRevision >= this.#readableFrom, "compacted history is not read", { fromRevision });
    assert(fromRevision <= this.#current, "history is read up to now", { fromRevision });
    this.reads++;
    const revisions: RevisionEvents[] = [];
    let bytes = 0;
    let nextRevision = fromRevision;
    while (
      nextRevision <= this.#current &&
      revisions.length < limits.revisionsMax &&
      bytes < limits.bytesMax
    ) {
      const found = this.revisions.get(nextRevision++);
      if (found === undefined) continue;
      if (found.events.length > limits.eventsMax) {
        const { revision } = found;
        return {
          revisions,
          nextRevision: revision,
          ...(revisions.length > 0 ? {} : { largeRevision: revision }),
        };
      }
      revisions.push(found);
      for (const { kv } of found.events) bytes += kv.length;
    }
    return { revisions, nextRevision };
  }

  readPart(
    { revision, sub }: { revision: number; sub: number },
    limits: { recordsMax: number; bytesMax: number },
  ): ReturnType<WatchHistory["readPart"]> {
    assert(revision >= this.#readableFrom, "compacted history is not read", { revision });
    const all = this.revisions.get(revision)?.events ?? [];
    const end = Math.min(all.length, sub + limits.recordsMax);
    const events = all.slice(sub, end).map((event, i) => ({ sub: sub + i, event }));
    return { events, nextSub: end < all.length ? end : undefined };
  }

  #apply(key: string, value: string | undefined): WatchEvent {
    const states = this.#states.getOrInsert(key, []);
    const last = states.at(-1);
    const revision = this.#current;
    if (value === undefined) {
      states.push({ revision, createRevision: 0, version: 0, kv: undefined });
      const kv = codecs.KeyValue.encode(codecs.KeyValue.create({ key: utf8(key), modRevision: revision }));
      return { type: "delete", key: utf8(key), modRevision: revision, kv };
    }
    const isNew = last?.kv === undefined;
    const createRevision = isNew ? revision : last.createRevision;
    const version = isNew ? 1 : last.version + 1;
    const kv = codecs.KeyValue.encode(
      codecs.KeyValue.create({
        key: utf8(key),
        createRevision,
        modRevision: revision,
        version,
        value: utf8(value),
      }),
    );
    states.push({ revision, createRevision, version, kv });
    return { type: "put", key: utf8(key), modRevision: revision, kv };
  }
}

export interface WatchHarness {
  readonly history: PlainHistory;
  readonly hub: WatchHub;
  /** Returns how often the hub has asked for a round of catching up. */
  syncsWanted(): number;
  commit(...changes: Change[]): number;
  compact(revision: number): void;
  /** Runs rounds of catching up until none has work. */
  sync(): void;
}

export function watchHarness(
  options: Partial<WatchHubOptions> = {},
  history = new PlainHistory(),
): WatchHarness {
  let wanted = 0;
  const hub = new WatchHub(
    { history, random: new SeededRandom(7), onSyncWanted: () => wanted++ },
    { progressIntervalMs: 1_000, ...options },
  );
  return {
    history,
    hub,
    syncsWanted: () => wanted,
    commit(...changes) {
      const committed = history.commit(changes);
      hub.notify(committed);
      return committed.revision;
    },
    compact(revision) {
      history.compact(revision);
      hub.compacted();
    },
    sync() {
      for (let rounds = 0; !hub.syncStep(); rounds++) assert(rounds < 100_000, "catching up ends");
    },
  };
}

export function createRequest(
  key: string,
  fields: Partial<Omit<WatchCreateRequest, "key" | "rangeEnd">> & { readonly rangeEnd?: string } = {},
): WatchCreateRequest {
  return {
    startRevision: 0,
    progressNotify: false,
    filters: [],
    prevKv: false,
    watchId: 0n,
    fragment: false,
    ...fields,
    key: utf8(key),
    rangeEnd: utf8(fields.rangeEnd ?? ""),
  };
}

/** Takes all responses out of the stream, each as a short text. */
export function drain(stream: WatchStream): string[] {
  const texts: string[] = [];
  for (let next = stream.next(); next !== undefined; next = stream.next()) texts.push(describe(next));
  return texts;
}

/** Returns a text such as `0@5: PUT a=1 (was 0), DELETE b` or `-1@5 created canceled "reason"`. */
export function describe(response: WatchResponse): string {
  const { watchId, revision, created, canceled, compactRevision, cancelReason, fragment, events } = response;
  const words = [`${watchId}@${revision}`];
  if (created) words.push("created");
  if (canceled) words.push("canceled");
  if (compactRevision !== 0) words.push(`compacted ${compactRevision}`);
  if (cancelReason !== "") words.push(JSON.stringify(cancelReason));
  if (fragment) words.push("fragment");
  const head = words.join(" ");
  return events.length === 0 ? head : `${head}: ${events.map(describeEvent).join(", ")}`;
}

function describeEvent(bytes: Uint8Array): string {
  const event = codecs.Event.decode(bytes);
  assert(event.kv !== undefined, "an event has a key value");
  const kv = event.kv;
  const change = event.type === 0 ? `PUT ${textOf(kv.key)}=${textOf(kv.value)}` : `DELETE ${textOf(kv.key)}`;
  return event.prevKv === undefined ? change : `${change} (was ${textOf(event.prevKv.value)})`;
}

export function open(harness: WatchHarness, onReadable = () => {}): WatchStream {
  return harness.hub.openStream(onReadable, 0);
}
