import assert from "node:assert/strict";
import { createHash, randomBytes } from "node:crypto";
import { once } from "node:events";
import { readdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { buffer } from "node:stream/consumers";
import { type TestContext, test } from "node:test";
import { setImmediate } from "node:timers/promises";
import type { MemberClient } from "../../common/etcd-client/member-client.ts";
import { scratchDir } from "../../lib/testing/scratch.ts";
import type { ScratchFile } from "./scratch-file.ts";
import { type SpoolOptions, spoolSnapshot } from "./spool.ts";

const chunkBytes = 32 * 1024;
const pages = randomBytes(3 * 1024 * 1024 + 4096);
const checksum = createHash("sha256").update(pages).digest();
const signal = new AbortController().signal;
const forever = new Promise<never>(() => {});

/** Sends `pages` as etcd does. `pause` runs before each response but the first. */
function fakeEtcd({ trailer = checksum, pause = async (_stop: AbortSignal): Promise<unknown> => 0 } = {}) {
  const state = { requestCount: 0, isOpen: false };
  async function* stream(_method: unknown, _request: unknown, stop: AbortSignal) {
    state.requestCount++;
    state.isOpen = true;
    try {
      for (let start = 0; start < pages.length; start += chunkBytes) {
        const blob = pages.subarray(start, start + chunkBytes);
        yield { blob, remainingBytes: pages.length - start - blob.length };
        await pause(stop);
        stop.throwIfAborted();
      }
      yield { blob: trailer, remainingBytes: 0 };
    } finally {
      state.isOpen = false;
    }
  }
  return { state, client: { endpoint: "http://etcd:2379", stream: stream as MemberClient["stream"] } };
}

function fakeDisk(faults: Partial<ScratchFile> = {}) {
  const state = { isClosed: false };
  const file: ScratchFile = {
    checkSpace: async () => {},
    append: async () => {},
    read: async function* () {},
    readAt: () => 0,
    close: () => {
      state.isClosed = true;
    },
    ...faults,
  };
  const options: SpoolOptions = { scratchDir: "/scratch", signal, createFile: async () => file };
  return { state, options };
}

/** Lets the download run until it waits, and then advances the clock. */
async function advance(t: TestContext, ms: number): Promise<void> {
  await setImmediate();
  t.mock.timers.tick(ms);
}

test("the stream is closed before the snapshot is read, and the file has no name", async (t) => {
  const [etcd, dir] = [fakeEtcd(), join(scratchDir(t), "new")];
  const snapshot = await spoolSnapshot(etcd.client, { scratchDir: dir, signal });
  t.after(() => snapshot.close());
  assert.equal(etcd.state.isOpen, false);
  assert.deepEqual(readdirSync(dir), []);
  assert.equal(snapshot.sizeBytes, pages.length + checksum.length);
  for (let count = 0; count < 2; count++)
    assert.ok((await buffer(snapshot.read())).equals(Buffer.concat([pages, checksum])));
  const end = Buffer.alloc(100);
  assert.equal(snapshot.file.read(end, pages.length - 10), 10);
  assert.deepEqual(end.subarray(0, 10), pages.subarray(-10));
});

test("rejects a snapshot with a wrong or missing checksum", async () => {
  for (const trailer of [Buffer.alloc(32), Buffer.alloc(0)]) {
    const disk = fakeDisk();
    await assert.rejects(spoolSnapshot(fakeEtcd({ trailer }).client, disk.options), /match its SHA-256/);
    assert.equal(disk.state.isClosed, true);
  }
});

test("requests no snapshot if the directory is unusable or too small", async (t) => {
  const [etcd, dir] = [fakeEtcd(), scratchDir(t)];
  writeFileSync(join(dir, "file"), "");
  await assert.rejects(
    spoolSnapshot(etcd.client, { scratchDir: join(dir, "file"), signal }),
    /cannot keep the snapshot in .*--scratch-dir/,
  );
  await assert.rejects(
    spoolSnapshot(etcd.client, { scratchDir: dir, signal, expectedBytes: 10 ** 15 }),
    /1000000000000000 more bytes and a reserve of \d+ are needed, but only \d+ are free.*--scratch-dir/,
  );
  assert.equal(etcd.state.requestCount, 0);
});

test("cancels the request when the disk fills during the download", async () => {
  const wanted: number[] = [];
  const checkSpace = async (bytes: number) => {
    if (wanted.push(bytes) === 3) throw new Error("the disk is full");
  };
  const [etcd, disk] = [fakeEtcd(), fakeDisk({ checkSpace })];
  await assert.rejects(spoolSnapshot(etcd.client, disk.options), /the disk is full.*--scratch-dir/);
  assert.deepEqual(wanted, [0, pages.length, pages.length - chunkBytes]);
  assert.deepEqual([etcd.state.isOpen, disk.state.isClosed], [false, true]);
});

test("cancels the request when a write never returns", async (t) => {
  t.mock.timers.enable({ apis: ["setTimeout"] });
  const [etcd, disk] = [fakeEtcd(), fakeDisk({ append: () => forever })];
  const spooling = spoolSnapshot(etcd.client, disk.options);
  await advance(t, 15_000);
  await assert.rejects(spooling, /after 32768 bytes: the disk of \/scratch .* did not respond for 15 s/);
  assert.deepEqual([etcd.state.isOpen, disk.state.isClosed], [false, true]);
});

test("cancels a stream that stalls", async (t) => {
  t.mock.timers.enable({ apis: ["setTimeout"] });
  const spooling = spoolSnapshot(
    fakeEtcd({ pause: (stop) => once(stop, "abort") }).client,
    fakeDisk().options,
  );
  await advance(t, 15_000);
  await assert.rejects(spooling, /it sent nothing for 15 s/);
});

test("cancels a download that is steady but too slow, unless the caller allows more time", async (t) => {
  t.mock.timers.enable({ apis: ["setTimeout"] });
  const { client } = fakeEtcd({ pause: () => advance(t, 1_000) });
  await assert.rejects(spoolSnapshot(client, fakeDisk().options), /too slow for 3149824 bytes in 64 s/);
  await spoolSnapshot(client, { ...fakeDisk().options, timeoutMs: 100_000 });
});

test("the caller's signal ends a download whose disk hangs", async () => {
  const [etcd, stopping] = [fakeEtcd(), new AbortController()];
  const { options } = fakeDisk({ append: () => forever });
  const spooling = spoolSnapshot(etcd.client, { ...options, signal: stopping.signal });
  await setImmediate();
  stopping.abort(new Error("stopped"));
  await assert.rejects(spooling, /^Error: stopped$/);
  assert.equal(etcd.state.isOpen, false);
});
