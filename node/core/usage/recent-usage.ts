// Counts this member's load in the last four to five minutes: writes by key, traffic by prefix and by client, and
// watchers that fell behind. Each minute has its own bounded tables (tally.ts), and busy members count samples
// (sampler.ts).
//
// The counts are local to this member. They are not stored and do not influence the state machine. This directory knows
// neither requests nor permissions, and gets the time from its caller. It is tested against exact counts.

import { type SortKey, sortKeyOf } from "../../lib/collections/sort-key.ts";
import { loadScore, sumOfTraffic, type Traffic } from "../../lib/traffic.ts";
import type { WatchRange } from "../watch/watch-index.ts";
import type { StreamClient, WatchStream } from "../watch/watch-stream.ts";
import { groupOf } from "./key-group.ts";
import { Sampler } from "./sampler.ts";
import { Tally } from "./tally.ts";

const windowMs = 60_000;
const windowsMax = 5;
const samplingPeriodMs = 1000;
/** The maximum length of a key in the statistics. Longer keys are truncated. */
export const usageKeyBytesMax = 512;
/** The size from which a message bypasses sampling, because a few large messages can make up most of the bytes. */
const largeMessageBytes = 32 * 1024;
/** Values of this size or more bypass sampling for `largeWrites`. Checking every write would slow small puts by 3%. */
const largeValueBytes = 4096;

export interface KeyRow {
  writeCount: number;
  largestValueBytes: number;
}

export interface ClientRow extends StreamClient {
  readonly traffic: Traffic;
}

/** The traffic of one user on one prefix. */
export interface PrefixRow {
  readonly user: string;
  readonly prefix: SortKey;
  readonly traffic: Traffic;
}

export interface WatcherRow extends StreamClient {
  readonly range: WatchRange;
  readonly lagRevisions: number;
}

class Window {
  readonly startMs: number;
  /** Samples of all writes, by key. */
  readonly writes = new Tally<KeyRow>((row) => row.writeCount);
  /** The keys with the largest values. A sampled or large write is added if its value size exceeds `Tally.floor`. */
  readonly largeWrites = new Tally<KeyRow>((row) => row.largestValueBytes);
  readonly prefixes = new Tally<PrefixRow>((row) => loadScore(row.traffic));
  readonly clients = new Tally<ClientRow>((row) => loadScore(row.traffic));
  readonly watchers = new Tally<WatcherRow>((row) => row.lagRevisions);

  constructor(startMs: number) {
    this.startMs = startMs;
  }
}

/** The unordered statistics of all one-minute windows. A client, prefix or watcher has one row per window. */
export interface UsageRows {
  readonly startMs: number;
  readonly keys: ReadonlyMap<SortKey, Readonly<KeyRow>>;
  readonly prefixes: readonly PrefixRow[];
  readonly clients: readonly ClientRow[];
  readonly watchers: readonly WatcherRow[];
}

export class RecentUsage {
  readonly #writeSampler = new Sampler();
  readonly #trafficSampler = new Sampler();
  #current: Window;
  /** The earlier windows, oldest first. */
  readonly #earlier: Window[] = [];
  #periodStartMs: number;

  constructor(nowMs: number) {
    this.#current = new Window(nowMs);
    this.#periodStartMs = nowMs;
  }

  /** Counts an applied put, or a deletion with no value. This runs for every change. */
  noteWrite(key: Uint8Array, valueBytes: number): void {
    const { writes, largeWrites } = this.#current;
    const weight = this.#writeSampler.next();
    if (weight > 0) addWrite(writes, key, valueBytes, weight);
    else if (valueBytes < largeValueBytes) return;
    if (valueBytes > largeWrites.floor) addWrite(largeWrites, key, valueBytes, 1);
  }

  /**
   * Returns the weight with which the caller has to count a request or message of this size, or 0 if it must not count it.
   * This runs for every request.
   */
  weightOf(bytes: number): number {
    return bytes >= largeMessageBytes ? 1 : this.#trafficSampler.next();
  }

  addToClient(client: StreamClient, traffic: Traffic, weight: number): void {
    const { clients } = this.#current;
    const { user, address } = client;
    const name = rowKeyOf(address, user);
    clients.set(name, { user, address, traffic: trafficSum(clients.rows.get(name), traffic, weight) });
  }

  /** Counts traffic for the prefix that `groupOf` gives the key. */
  addToPrefix({ user }: StreamClient, key: Uint8Array, traffic: Traffic, weight: number): void {
    const { prefixes } = this.#current;
    const prefix = groupOf(key);
    const name = rowKeyOf(prefix, user);
    prefixes.set(name, { user, prefix, traffic: trafficSum(prefixes.rows.get(name), traffic, weight) });
  }

  /** Advances the time, and looks for slow watchers once a second. Call it several times a second. */
  tick(nowMs: number, streams: Iterable<WatchStream>, currentRevision: number): void {
    if (nowMs - this.#periodStartMs < samplingPeriodMs) return;
    this.#periodStartMs = nowMs;
    this.#writeSampler.beginPeriod();
    this.#trafficSampler.beginPeriod();
    if (nowMs - this.#current.startMs >= windowMs) this.#beginWindow(nowMs);
    this.noteWatchers(streams, currentRevision);
  }

  /** Records, for each stream whose client is not reading its events, the watcher that has waited longest. */
  noteWatchers(streams: Iterable<WatchStream>, currentRevision: number): void {
    const { watchers } = this.#current;
    for (const stream of streams) {
      const waiting = stream.oldestUnsentEvent();
      if (waiting === undefined) continue;
      const lagRevisions = currentRevision - waiting.revision + 1;
      if (lagRevisions <= watchers.floor) continue;
      const { start, end, isSingleKey } = waiting.watcher.range;
      const range = { start: truncate(start), end: end === undefined ? end : truncate(end), isSingleKey };
      const name = JSON.stringify([stream.client, range]);
      if (lagRevisions > (watchers.rows.get(name)?.lagRevisions ?? 0)) {
        watchers.set(name, { ...stream.client, range, lagRevisions });
      }
    }
  }

  rows(): UsageRows {
    const windows = [...this.#earlier, this.#current];
    const keys = new Map<SortKey, KeyRow>();
    for (const { writes, largeWrites } of windows) {
      for (const key of new Set([...writes.rows.keys(), ...largeWrites.rows.keys()])) {
        // A write can be in both `writes` and `largeWrites`, so the larger count is used instead of the sum.
        const rows = [writes.rows.get(key) ?? emptyKeyRow, largeWrites.rows.get(key) ?? emptyKeyRow];
        const before = keys.get(key) ?? emptyKeyRow;
        keys.set(key, {
          writeCount: before.writeCount + Math.max(...rows.map((row) => row.writeCount)),
          largestValueBytes: Math.max(...[before, ...rows].map((row) => row.largestValueBytes)),
        });
      }
    }
    return {
      startMs: (windows[0] as Window).startMs,
      keys,
      prefixes: windows.flatMap(({ prefixes }) => [...prefixes.rows.values()]),
      clients: windows.flatMap(({ clients }) => [...clients.rows.values()]),
      watchers: windows.flatMap(({ watchers }) => [...watchers.rows.values()]),
    };
  }

  #beginWindow(nowMs: number): void {
    const { writes, largeWrites, prefixes, clients, watchers } = this.#current;
    for (const tally of [writes, largeWrites, prefixes, clients, watchers]) tally.trim();
    this.#earlier.push(this.#current);
    if (this.#earlier.length >= windowsMax) this.#earlier.shift();
    this.#current = new Window(nowMs);
  }
}

const emptyKeyRow: Readonly<KeyRow> = { writeCount: 0, largestValueBytes: 0 };

// The first sample of a row counts once, whatever its weight. Otherwise, on a busy member, a key that was written a single
// time would appear to have been written hundreds of times.

function addWrite(tally: Tally<KeyRow>, key: Uint8Array, valueBytes: number, weight: number): void {
  const name = sortKeyOf(key.length > usageKeyBytesMax ? key.subarray(0, usageKeyBytesMax) : key);
  const row = tally.rows.get(name);
  if (row === undefined) tally.set(name, { writeCount: 1, largestValueBytes: valueBytes });
  else {
    row.writeCount += weight;
    row.largestValueBytes = Math.max(row.largestValueBytes, valueBytes);
  }
}

function trafficSum(
  row: { readonly traffic: Traffic } | undefined,
  traffic: Traffic,
  weight: number,
): Traffic {
  return row === undefined ? traffic : sumOfTraffic(row.traffic, traffic, weight);
}

/** Joins two strings into an unambiguous map key. Both parts can contain any character. */
function rowKeyOf(first: string, second: string): string {
  return `${first.length} ${first}${second}`;
}

/** Truncates a long key. The result is a copy, because a substring would keep the whole key in memory. */
function truncate(key: SortKey): SortKey {
  return key.length > usageKeyBytesMax ? [...key.slice(0, usageKeyBytesMax)].join("") : key;
}
