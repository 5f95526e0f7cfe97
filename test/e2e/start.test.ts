// Startup time and memory do not depend on the number of keys: the index is on disk, and only the unflushed part of the
// WAL is replayed.
//
// Reads at startup are taken from the kernel's counters: the bytes of read calls, plus the store pages that are mapped
// when the member is ready. Before each start, the process was stopped by SIGTERM, or by SIGKILL right after an
// acknowledged put. The two members start alternately, and their times to readiness are printed.
// Memory is the live heap and array buffers of the main thread, which holds all data, after a full GC
// (support/live-memory.ts). It is measured after the start, and again after every key was read once.
// Both members use frequent snapshots and small WAL segments, and finish with the same small puts. They therefore read
// the same amount of WAL at startup and keep the same entries in memory. With the defaults, both amounts would depend
// on the position within a 64 MB segment.

import assert from "node:assert/strict";
import { test } from "node:test";
import { isFull } from "../../node/lib/testing/mode.ts";
import { scratchDir } from "../../node/lib/testing/scratch.ts";
import { TestClient } from "../conformance/client.ts";
import { type Member, start } from "../tools/member.ts";
import { freePort } from "../tools/ports.ts";
import { fill, RawReader } from "./support/bulk.ts";
import { put } from "./support/kv.ts";
import { inspectorEnvironment, type LiveMemory, liveMemory } from "./support/live-memory.ts";
import { bytesReadBy, inMebibytes, mebibyte, memoryOf } from "./support/memory.ts";

const manyKeys = isFull ? 1_000_000 : 100_000;
const fewKeys = 1_000;
const valueBytes = 100;
const startsEach = isFull ? 9 : 1;
const memoryDifferenceMax = 64 * mebibyte;
/** One WAL may have kept a segment or two more than the other. For comparison, the larger store has 20 MB. */
const readDifferenceMax = 4 * mebibyte;
/**
 * A member counts its keys in the background, which reads the index once and may end before the measurement. Startup
 * does not wait for it, as node/core/mvcc/store.test.ts checks. The index has about 45 bytes for each of these keys.
 */
const indexBytes = 45 * manyKeys;
const flags = [
  ...["--snapshot-count", "1000", "--snapshot-catchup-entries", "100", "--wal-segment-bytes", "500000"],
];
const lastPuts = 1500;

interface Store {
  readonly name: string;
  readonly dataDir: string;
  readonly keys: number;
}

test(`a member with ${manyKeys} keys starts without loading them, and needs about as much memory as a member with ${fewKeys}`, async (t) => {
  const scratch = scratchDir(t);
  const few: Store = { name: "few", dataDir: `${scratch}/few`, keys: fewKeys };
  const many: Store = { name: "many", dataDir: `${scratch}/many`, keys: manyKeys };
  for (const store of [few, many]) {
    const member = await startOn(store);
    const client = new TestClient(member.endpoint);
    const began = performance.now();
    await fill(client, store.keys, valueBytes);
    t.diagnostic(`${store.keys} keys written in ${((performance.now() - began) / 1000).toFixed(1)} s`);
    let left = lastPuts;
    await Promise.all(
      Array.from({ length: 16 }, async (_, writer) => {
        while (left-- > 0) await put(client, `last/${writer}`, "x");
      }),
    );
    client.close();
    await member.stop();
  }

  for (const how of ["SIGTERM", "SIGKILL"] as const) {
    await t.test(`a start after ${how} reads no values, and the index at most once`, async (t) => {
      const readyMs = { few: [] as number[], many: [] as number[] };
      const bytesRead = { few: 0, many: 0 };
      for (let i = 0; i <= startsEach; i++) {
        for (const [name, store] of Object.entries({ few, many }) as ["few" | "many", Store][]) {
          const member = await startOn(store);
          // Skip each store's first start, which follows a different kind of shutdown.
          if (i > 0) readyMs[name].push(member.readyMs);
          const { syscallBytes, mapped } = await bytesReadBy(member.pid, store.dataDir);
          assert.ok(syscallBytes > 0 && mapped > 0, `${syscallBytes} bytes read, ${mapped} mapped`);
          bytesRead[name] = Math.max(bytesRead[name], syscallBytes + mapped);
          const client = new TestClient(member.endpoint);
          await put(client, "started", `${i}`);
          client.close();
          if (how === "SIGTERM") await member.stop();
          else await member.kill();
        }
      }
      const [fewMs, manyMs] = [median(readyMs.few), median(readyMs.many)];
      t.diagnostic(
        `${fewKeys} keys ${fewMs.toFixed(0)} ms, ${manyKeys} keys ${manyMs.toFixed(0)} ms: ratio ${(manyMs / fewMs).toFixed(2)}`,
      );
      const read = `${inMebibytes(bytesRead.few)} and ${inMebibytes(bytesRead.many)} read`;
      t.diagnostic(read);
      assert.ok(bytesRead.many <= bytesRead.few + indexBytes + readDifferenceMax, read);
    });
  }

  await t.test(
    "live memory does not depend on the key count, after the start and after reading every key",
    async (t) => {
      const [ofFew, ofMany] = [await memoryOfStore(few), await memoryOfStore(many)];
      for (const moment of ["afterStart", "afterReading"] as const) {
        const [a, b] = [ofFew[moment], ofMany[moment]];
        t.diagnostic(`${moment}: ${fewKeys} keys ${textOf(a)}; ${manyKeys} keys ${textOf(b)}`);
        const difference = b.heapBytes + b.arrayBufferBytes - (a.heapBytes + a.arrayBufferBytes);
        assert.ok(difference <= memoryDifferenceMax, `${moment}: ${inMebibytes(difference)} more`);
      }
    },
  );
});

function startOn({ dataDir }: Store, env: Readonly<Record<string, string>> = {}): Promise<Member> {
  return start({ kind: "etcdlike", dataDir, flags, env, readyTimeoutMs: 60_000 });
}

interface MemoryReading extends LiveMemory {
  readonly anonymous: number;
}

async function memoryOfStore(store: Store) {
  const port = await freePort();
  const member = await startOn(store, inspectorEnvironment(port));
  try {
    const reading = async (): Promise<MemoryReading> => ({
      ...(await liveMemory(port)),
      anonymous: (await memoryOf(member.pid)).anonymous,
    });
    const afterStart = await reading();
    const reader = new RawReader(member.endpoint);
    const bytes = await reader.rangeStream();
    assert.ok(bytes > store.keys * valueBytes, `${bytes} bytes are all keys`);
    reader.close();
    return { afterStart, afterReading: await reading() };
  } finally {
    await member.stop();
  }
}

function textOf({ heapBytes, arrayBufferBytes, anonymous }: MemoryReading): string {
  return `heap ${inMebibytes(heapBytes)} + array buffers ${inMebibytes(arrayBufferBytes)} (process ${inMebibytes(anonymous)})`;
}

function median(values: readonly number[]): number {
  const sorted = [...values].sort((a, b) => a - b);
  return sorted[Math.floor(sorted.length / 2)] ?? Number.NaN;
}
