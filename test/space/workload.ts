// Draws a seed's settings and writes, and keeps a model of the live data.

import { utf8 } from "../../node/lib/bytes.ts";
import { noLease } from "../../node/lib/ids.ts";
import { SeededRandom } from "../../node/lib/random.ts";
import { codecs } from "../../node/wire/codecs.ts";
import type { RequestOp } from "../../node/wire/rpc.ts";

export const mebibyte = 1024 * 1024;
const filler = new Uint8Array(1_500_000).fill(118);
const pageBytes = 8192;
const folderCount = 12;

/** A value's size is drawn from one of the ranges of a profile. */
const profiles: readonly (readonly (readonly [min: number, max: number])[])[] = [
  [[0, 600]],
  [[900, 900]],
  [[900, 900]],
  [[100, 4000]],
  [[2600, 2800]],
  [[4100, 9000]],
  [[5000, 40_000]],
  [[100_000, 100_000]],
  [
    [0, 1000],
    [0, 1000],
    [0, 1000],
    [4000, 20_000],
  ],
  [...Array(30).fill([500, 9000]), [100_000, 1_500_000]],
];

interface LiveKey {
  readonly bytes: number;
  readonly lease: bigint;
}

export class Workload {
  readonly random: SeededRandom;
  readonly settings;
  readonly live = new Map<string, LiveKey>();
  /** Upper estimates of the space that the live keys take after a defragmentation, and that all writes have taken. */
  liveBytes = 0;
  writtenBytes = 0;
  /** The lease of some of the new keys, or 0. */
  lease = noLease;
  readonly #keys: string[] = [];
  #profile: number;

  constructor(seed: number) {
    this.random = new SeededRandom(seed);
    const compactsNearQuota = this.pick(true, true, true, false);
    // Without the flag, nothing defragments, so the largest values would find no adjacent free pages.
    const profileCount = profiles.length - (compactsNearQuota ? 0 : 1);
    this.settings = {
      compactsNearQuota,
      // Most seeds are small, so that many fit into a run.
      memberCount: this.random.below(20) === 0 ? 3 : 1,
      quotaBytes: (this.random.below(20) === 0 ? this.pick(20, 24, 32, 64) : 16) * mebibyte,
      countsPadding: this.pick(true, false),
      profiles: [this.random.below(profileCount), this.random.below(profileCount)] as const,
      keyBytes: this.pick(12, 12, 60, 60, 400, 2500),
      hasRandomKeys: this.pick(true, false),
      /** One write in this many creates a key. The others rewrite one of the first `hotCount` keys. */
      lastingEvery: this.pick(2, 3, 4, 10),
      hotCount: this.pick(128, 128, 1e9),
      hasRestarts: this.pick(true, false, false),
      liveShare: this.pick(0.3, 0.55, 0.68, 0.68),
    };
    this.#profile = this.settings.profiles[0];
  }

  pick<T>(...choices: readonly T[]): T {
    return choices[this.random.below(choices.length)] as T;
  }

  changeValueSizes(): void {
    this.#profile = this.pick(...this.settings.profiles);
  }

  /** Draws the puts of a transaction, which keep the live data within `liveShare` of the quota. */
  nextPuts(liveShare: number): RequestOp[] {
    const { lastingEvery, hotCount, quotaBytes } = this.settings;
    const ops = new Map<string, RequestOp>();
    for (let bytes = 0, count = this.pick(40, 128, 128); count > 0 && bytes < 400_000; count--) {
      const [min, max] = this.pick(...(profiles[this.#profile] ?? []));
      let length = Math.min(min + this.random.below(max - min + 1), filler.length - bytes);
      const freeBytes = liveShare * quotaBytes - this.liveBytes;
      const isNew = this.random.below(lastingEvery) === 0 && this.#spaceOf(length) <= freeBytes;
      const key =
        (isNew ? undefined : this.#keys[this.random.below(Math.min(hotCount, this.#keys.length))]) ??
        this.#newKey();
      if (ops.has(key)) continue;
      if (this.#spaceOf(length) - (this.live.get(key)?.bytes ?? 0) > freeBytes) length = 0;
      const lease = this.pick(noLease, noLease, this.lease);
      const space = this.#spaceOf(length);
      this.liveBytes += space - (this.live.get(key)?.bytes ?? 0);
      this.writtenBytes += space;
      this.live.set(key, { bytes: space, lease });
      bytes += length + key.length;
      const value = codecs.PutRequest.create({ key: utf8(key), value: filler.subarray(0, length), lease });
      ops.set(key, { request: { case: "requestPut", value } });
    }
    return [...ops.values()];
  }

  /** Returns a prefix whose keys were written in turns with those of all others. */
  drawFolder(): string {
    return `/${this.random.below(folderCount)}/`;
  }

  remove(matches: (key: string, lease: bigint) => boolean): void {
    this.#keys.length = 0;
    for (const [key, { bytes, lease }] of this.live) {
      if (!matches(key, lease)) this.#keys.push(key);
      else if (this.live.delete(key)) this.liveBytes -= bytes;
    }
  }

  #newKey(): string {
    const name = this.settings.hasRandomKeys ? this.random.bits32() : 1e9 + Math.floor(this.writtenBytes);
    // The padding comes first, so that long keys share their index table.
    const key = this.drawFolder() + name.toString(36).padStart(this.settings.keyBytes - 4, "k");
    this.#keys.push(key);
    return key;
  }

  #spaceOf(valueBytes: number): number {
    const { keyBytes } = this.settings;
    // A node that does not fit into the rest of a page leaves that rest empty.
    const inLeaf = (bytes: number) => pageBytes / (pageBytes / bytes - 0.75);
    const record = keyBytes + valueBytes + 60;
    const stored =
      record > 4082
        ? Math.ceil(record / pageBytes) * pageBytes + 60
        : Math.max(inLeaf(record), pageBytes / Math.floor(8168 / record));
    // The key index, and the index of leases for a third of the keys.
    return stored + 1.4 * inLeaf(keyBytes + 50);
  }
}
