import assert from "node:assert/strict";
import { test } from "node:test";
import { utf8 } from "../../../lib/bytes.ts";
import { sortKeyOf } from "../../../lib/collections/sort-key.ts";
import { SeededRandom } from "../../../lib/random.ts";
import { isFull } from "../../../lib/testing/mode.ts";
import { MemoryEngine } from "../../../storage/testing/memory-engine.ts";
import { Overlay } from "../overlay/overlay.ts";

const postponing = { changesMin: 3, filterMissesMin: 3, roundBytes: 60_000 };

function indexOf(reader: Pick<Overlay, "cursor">, start = "", end?: string, reverse = false): string[] {
  const range = { start: utf8(start), ...(end === undefined ? {} : { end: utf8(end) }), reverse };
  const cursor = reader.cursor("index", range);
  const records: string[] = [];
  while (cursor.next()) records.push(`${sortKeyOf(cursor.key)}=${sortKeyOf(cursor.value)}`);
  cursor.close();
  return records;
}

function recordsOf(model: ReadonlyMap<string, string>): string[] {
  return [...model].sort(([a], [b]) => (a < b ? -1 : 1)).map(([key, value]) => `${key}=${value}`);
}

/** An overlay under random changes, flushes and crashes, beside a model of its index. */
class RandomHistory {
  readonly #random: SeededRandom;
  #finishing: (() => void)[] = [];
  #engine = this.#openEngine();
  #overlay = new Overlay(this.#engine, postponing);
  #model = new Map<string, string>();
  /** The state after a crash, without and with the flush in progress. */
  #stored = this.#model;
  #flushing: Map<string, string> | undefined;

  constructor(seed: number) {
    this.#random = new SeededRandom(seed);
  }

  get hasPostponed(): boolean {
    return this.#overlay.hasPostponed;
  }

  act(step: number, where: string): void {
    const random = this.#random;
    const key = this.#randomKey();
    const action = random.below(40);
    if (action < 28) {
      this.#overlay.put("index", utf8(key), utf8(`${step}`));
      this.#model.set(key, `${step}`);
    } else if (action < 32) {
      this.#overlay.delete("index", utf8(key));
      this.#model.delete(key);
    } else if (action < 35 && this.#flushing === undefined) this.#beginFlush();
    else if (action < 38) this.#finishFlush();
    else if (random.below(8) === 0) this.#flushUntilMerged();
    else if (random.below(20) === 0) this.#crash(where);
  }

  checkKey(where: string): void {
    const probe = this.#randomKey();
    const found = this.#overlay.get("index", utf8(probe));
    assert.equal(found === undefined ? undefined : sortKeyOf(found), this.#model.get(probe), where);
  }

  checkRange(): void {
    const [start, end] = [this.#randomKey(), this.#randomKey()];
    const expected = recordsOf(new Map([...this.#model].filter(([k]) => k >= start && k < end)));
    assert.deepEqual(indexOf(this.#overlay, start, end), expected);
    assert.deepEqual(indexOf(this.#overlay, start, end, true), expected.reverse());
  }

  checkFinalMerge(where: string): void {
    this.#finishFlush();
    this.#overlay.endPostponing();
    do {
      this.#overlay.flush(() => {});
      this.#finishFlush();
    } while (this.#overlay.hasMoreToMerge);
    assert.deepEqual(indexOf(this.#engine), recordsOf(this.#model), `${where}: all changes are merged`);
    assert.equal(this.#engine.cursor("index_chunks", { start: utf8("") }).next(), false, "no batch is left");
  }

  #randomKey(): string {
    return `k${this.#random.below(1500)}`;
  }

  #openEngine(image?: ReturnType<MemoryEngine["image"]>): MemoryEngine {
    this.#finishing = [];
    const options = { complete: (finish: () => void) => this.#finishing.push(finish) };
    return new MemoryEngine(image === undefined ? options : { ...options, image });
  }

  #beginFlush(): void {
    const flushed = new Map(this.#model);
    this.#flushing = flushed;
    this.#overlay.flush(() => {
      this.#stored = flushed;
      this.#flushing = undefined;
    });
  }

  #finishFlush(): void {
    this.#finishing.shift()?.();
  }

  /** With nothing to write, flushes continue until every change is merged. */
  #flushUntilMerged(): void {
    for (this.#finishFlush(); this.#overlay.hasPostponed; this.#finishFlush()) this.#overlay.flush(() => {});
    this.#stored = new Map(this.#model);
    this.#overlay.flush(() => {});
    this.#finishFlush();
  }

  #crash(where: string): void {
    const isWritten = this.#flushing !== undefined && this.#random.below(2) === 0;
    this.#model = new Map(isWritten ? this.#flushing : this.#stored);
    this.#engine = this.#openEngine(isWritten ? this.#engine.imageWithFlushUnderWay() : this.#engine.image());
    this.#overlay = new Overlay(this.#engine, postponing);
    this.#stored = new Map(this.#model);
    this.#flushing = undefined;
    assert.deepEqual(indexOf(this.#overlay), recordsOf(this.#model), `${where}, after a crash`);
  }
}

test("postponed index changes are readable, survive crashes, and are eventually merged into the index", () => {
  let postponedTimes = 0;
  let settledTimes = 0;
  const seeds = isFull ? 12 : 3;
  for (let seed = 1; seed <= seeds; seed++) {
    const history = new RandomHistory(seed);
    for (let step = 0; step < 3000; step++) {
      const where = `seed ${seed}, step ${step}`;
      const wasPostponed = history.hasPostponed;
      history.act(step, where);
      if (!wasPostponed && history.hasPostponed) postponedTimes++;
      if (wasPostponed && !history.hasPostponed) settledTimes++;
      history.checkKey(where);
      if (step % 100 === 0) history.checkRange();
    }
    history.checkFinalMerge(`seed ${seed}`);
  }
  assert.ok(postponedTimes > (5 * seeds) / 3, `changes were postponed ${postponedTimes} times`);
  assert.ok(settledTimes > (5 * seeds) / 6, `all changes were merged ${settledTimes} times`);
});

test("the filter for absent keys ends after a bulk load, although updates keep postponing changes", (t) => {
  const engine = new MemoryEngine();
  const overlay = new Overlay(engine, postponing);
  const flushRounds = (count: number, keyOf: (round: number, i: number) => string): void => {
    for (let round = 0; round < count; round++) {
      for (let i = 0; i < 10; i++) {
        overlay.get("index", utf8(keyOf(round, i)));
        overlay.put("index", utf8(keyOf(round, i)), utf8("v"));
      }
      overlay.flush(() => {});
    }
  };
  const reachesEngine = (): boolean => {
    const get = t.mock.method(engine, "get");
    overlay.get("index", utf8("absent"));
    get.mock.restore();
    return get.mock.callCount() > 0;
  };
  flushRounds(40, (round, i) => `${i}/${round}`);
  assert.equal(reachesEngine(), false);
  flushRounds(20, (round, i) => `${i}/${round}`);
  assert.deepEqual([overlay.hasPostponed, reachesEngine()], [true, true]);
});

test("index changes are written immediately instead of being postponed when they share a disk page", () => {
  class OnePage extends MemoryEngine {
    override pageOf(): number {
      return 0;
    }
  }
  for (const [engine, isPostponed] of [
    [new OnePage(), false],
    [new MemoryEngine(), true],
  ] as const) {
    const overlay = new Overlay(engine, postponing);
    for (let i = 0; i < 100; i++) overlay.put("index", utf8(`k${i}`), utf8("v"));
    overlay.flush(() => {});
    assert.equal(overlay.hasPostponed, isPostponed);
    assert.equal(indexOf(overlay).length, 100);
  }
});

const keyCount = 6000;

/** Returns the next key that is written, from the number of keys that were written before. */
const orders: Readonly<Record<string, (i: number, random: SeededRandom) => string>> = {
  ascending: (i) => ordered(i),
  descending: (i) => ordered(keyCount - i),
  "ascending, again and again": (i) => ordered(i % 2000),
  "scattered, then ascending": (i, random) => ordered(i < 2000 ? random.below(keyCount) : i),
  "short, then long": (i) => (i < 3000 ? ordered(i) : ordered(i).padStart(900, "l")),
  "scattered in a part that moves on": (i, random) => ordered(i + random.below(500)),
};

function ordered(i: number): string {
  return `k${String(i).padStart(5, "0")}`;
}

function batchBytes(engine: MemoryEngine): number {
  const cursor = engine.cursor("index_chunks", { start: utf8("") });
  let bytes = 0;
  while (cursor.next()) bytes += cursor.key.length + cursor.value.length;
  return bytes;
}

test("the stored batches of postponed index changes stay bounded in size for any key order, even with frequent crashes [long]", () => {
  const small = { changesMin: 3, filterMissesMin: 3, roundBytes: 20_000 };
  for (const [name, keyOf] of Object.entries(orders)) {
    for (const flushesPerCrash of [Number.POSITIVE_INFINITY, 7]) {
      const random = new SeededRandom(1);
      const model = new Map<string, string>();
      let engine = new MemoryEngine();
      let overlay = new Overlay(engine, small);
      let bytesMax = 0;
      for (let i = 0; i < keyCount; i++) {
        const key = keyOf(i, random);
        overlay.put("index", utf8(key), utf8(`${i}`));
        model.set(key, `${i}`);
        if (i % 10 < 9) continue;
        overlay.flush(() => {});
        if (i % 50 === 49) bytesMax = Math.max(bytesMax, batchBytes(engine));
        if (Math.floor(i / 10) % flushesPerCrash !== flushesPerCrash - 1) continue;
        engine = new MemoryEngine({ image: engine.image() });
        overlay = new Overlay(engine, small);
      }
      const text = `${name}, ${flushesPerCrash} flushes per crash: ${bytesMax} bytes`;
      assert.ok(bytesMax < 3 * small.roundBytes, text);
      assert.deepEqual(indexOf(overlay), recordsOf(model), text);
      overlay.endPostponing();
      do overlay.flush(() => {});
      while (overlay.hasMoreToMerge);
      assert.deepEqual(indexOf(engine), recordsOf(model), text);
    }
  }
});

test("the index filter avoids most engine lookups for new random keys, and never reports a stored key as absent", () => {
  let lookups = 0;
  class CountingEngine extends MemoryEngine {
    override get(...args: Parameters<MemoryEngine["get"]>): Uint8Array | undefined {
      if (args[0] === "index") lookups++;
      return super.get(...args);
    }
  }
  const engine = new CountingEngine();
  const keyOf = (i: number) => utf8(`k${(i * 7_919) % 20_011}`);
  let count = 0;
  const load = (overlay: Overlay, flushes: number): void => {
    for (const end = count + 100 * flushes; count < end; count++) {
      assert.equal(overlay.get("index", keyOf(count)), undefined);
      overlay.put("index", keyOf(count), utf8("version"));
      if (count % 100 === 99) overlay.flush(() => {});
    }
  };
  load(new Overlay(engine), 50);
  const overlay = new Overlay(engine, postponing);
  for (let flush = 0; flush < 10; flush++) {
    load(overlay, 1);
    for (let i = 0; i < count; i++) assert.notEqual(overlay.get("index", keyOf(i)), undefined, `key ${i}`);
  }
  lookups = 0;
  load(overlay, 50);
  assert.ok(lookups < 250, `${lookups} lookups for 5,000 new keys`);
});

test("an unusually large flush merges only slightly more postponed changes into the index than an average flush does", () => {
  const engine = new MemoryEngine();
  const overlay = new Overlay(engine, { ...postponing, roundBytes: 200_000 });
  let count = 0;
  const mergedBy = (changes: number): number => {
    const before = indexOf(engine).length;
    for (const end = count + changes; count < end; count++) {
      overlay.put("index", utf8(`k${(count * 7_919) % 100_003}`), utf8("version"));
    }
    overlay.flush(() => {});
    return indexOf(engine).length - before;
  };
  for (let flush = 0; flush < 60; flush++) mergedBy(200);
  const merged = mergedBy(1_200);
  assert.ok(merged >= 200 && merged <= 350, `${merged} changes`);
});
