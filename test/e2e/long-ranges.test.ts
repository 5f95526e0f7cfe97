// The memory use of long ranges, and their effect on put latency.
//
// Memory is measured from outside, as the process's anonymous memory (RssAnon): heap, array buffers and stacks. Pages
// of the data file that LMDB has mapped (RssFile) are reclaimable page cache, and are only printed.
// RangeStream: V8 grows its heap to its own limits before it collects garbage, once per process, and keeps that memory.
// So the test first reads the stream until the process stops growing. It then resets the kernel's RSS high-water mark
// (clear_refs), which misses no peak between samples, and one more stream may raise the mark by 16 MiB. The median of 3
// streams counts. They run back to back, because an idle member would release the memory. The cost of the very first
// stream is printed.
// Range: the first Range of the process is sampled every 5 ms, including garbage.

import assert from "node:assert/strict";
import { join } from "node:path";
import { test } from "node:test";
import { setTimeout as delay } from "node:timers/promises";
import { eventually } from "../../node/lib/testing/eventually.ts";
import { isFull } from "../../node/lib/testing/mode.ts";
import { FrameType, Setting } from "../../node/network/grpc/http2/protocol.ts";
import { message, RawClient, setting, uint32 } from "../../node/network/grpc/testing/raw-client.ts";
import { encode } from "../conformance/messages.ts";
import { type Member, startMember } from "../tools/member.ts";
import { fill, RawReader, wholeBulk } from "./support/bulk.ts";
import { Running } from "./support/command.ts";
import { clientOf, succeed } from "./support/kv.ts";
import { latencyText, putsDuring } from "./support/latency.ts";
import { inMebibytes, mebibyte, memoryOf, peakAnonymous, resetPeak } from "./support/memory.ts";

const keyCount = 200_000;
const valueBytes = 1024;
const streamBytesMax = 16 * mebibyte;
const rangeFactorMax = 2;
const warmUpStreams = 3;
const rangesCount = 64;
/** Keys per range in the test with different ranges. All responses together take 2.5 GiB. */
const distinctLimit = 40_000;
/** The 512 MiB budget for all responses, plus an allowance for garbage that V8 has not collected. */
const distinctBytesMax = 1024 * mebibyte;
/** Keys per range in the test with identical ranges. Unshared responses would take 1.3 GiB in total. */
const equalLimit = 20_000;
const equalBytesMax = 256 * mebibyte;
/** The most responses that one connection may have pending, given its limit of 64 MiB. */
const stalledPerClient = 5;
const stalledCount = 10_000;
const stalledLimit = 10 * 1024;
/** A separate chunk for each stalled range would take 1.2 GiB in total. */
const stalledBytesMax = 256 * mebibyte;

test("long ranges stay within their memory budget, and do not block puts", async (t) => {
  const member = await startMember(t, { kind: "etcdlike" });
  const client = clientOf(t, member);
  await fill(client, keyCount, valueBytes);
  // A physical compaction ends with a flush.
  await succeed(client, "Compact", { revision: 2, physical: true });

  await t.test("RangeStream over 200,000 keys of 1 KiB raises memory by at most 16 MiB", async (t) => {
    const first = await anonymousRise(member, "stream");
    t.diagnostic(
      `first stream of the process: ${inMebibytes(first.bytes)}, memory +${inMebibytes(first.rise)}`,
    );
    for (let i = 1; i < warmUpStreams; i++) await read(member, "stream");
    const rises: number[] = [];
    for (let i = 0; i < 3; i++) {
      await resetPeak(member.pid);
      const before = await memoryOf(member.pid);
      const bytes = await read(member, "stream");
      assert.ok(bytes > keyCount * valueBytes, `${bytes} bytes are all keys`);
      const after = await memoryOf(member.pid);
      rises.push(after.peakRss - before.rss);
      if (i === 0) t.diagnostic(`mapped pages of files: ${inMebibytes(after.file)}`);
    }
    t.diagnostic(`further streams: ${rises.map((rise) => `+${inMebibytes(rise)}`).join(", ")}`);
    const middle = rises.sort((a, b) => a - b)[1] ?? Number.NaN;
    assert.ok(middle <= streamBytesMax, `${inMebibytes(middle)}`);
  });

  await t.test("a unary Range raises memory by at most twice the size of its response", async (t) => {
    const { bytes, rise } = await anonymousRise(member, "range");
    assert.ok(bytes > keyCount * valueBytes, `${bytes} bytes are all keys`);
    t.diagnostic(`${inMebibytes(bytes)}, memory +${inMebibytes(rise)}: ${(rise / bytes).toFixed(2)} times`);
    assert.ok(rise <= rangeFactorMax * bytes, `${rise / bytes} times`);
  });

  await t.test("64 identical concurrent ranges are served from a single read", async (t) => {
    const before = await memoryOf(member.pid);
    const rise = (await concurrentRanges(member, () => equalLimit)) - before.anonymous;
    t.diagnostic(`${inMebibytes(equalLimit * valueBytes)} each; memory +${inMebibytes(rise)}`);
    assert.ok(rise <= equalBytesMax, inMebibytes(rise));
  });

  await t.test(
    "10,000 identical ranges of 10 MiB whose clients stop reading share one response, and use little memory",
    async (t) => {
      const before = await memoryOf(member.pid);
      const clients = await Promise.all(
        Array.from({ length: stalledCount / stalledPerClient }, () => RawClient.open(member.ports.client)),
      );
      const peak = await peakAnonymous(member.pid, stall(clients));
      const rise = peak - before.anonymous;
      t.diagnostic(`${stalledCount} ranges over ${clients.length} connections; memory +${inMebibytes(rise)}`);
      assert.ok(rise <= stalledBytesMax, inMebibytes(rise));
      assert.ok((await client.call("Put", { key: "beside", value: "x" })).ok);
      // A stalled response continues when its client reads again.
      const [one, ...others] = clients as [RawClient, ...RawClient[]];
      for (const other of others) other.close();
      one.frame(FrameType.settings, 0, 0, setting(Setting.initialWindowSize, 0x7fff_ffff));
      one.frame(FrameType.windowUpdate, 0, 0, uint32(0x7000_0000));
      for (let i = 0; i < stalledPerClient; i++) {
        const { fields, body } = await one.response(2 * i + 1);
        assert.equal(fields["grpc-status"], "0");
        assert.ok(body.length > stalledLimit * valueBytes);
      }
      one.close();
    },
  );

  await t.test(
    "64 different concurrent ranges wait for the memory budget in turn, and all succeed",
    async (t) => {
      const before = await memoryOf(member.pid);
      const rise = (await concurrentRanges(member, (i) => distinctLimit - i)) - before.anonymous;
      t.diagnostic(`${inMebibytes(distinctLimit * valueBytes)} each; memory +${inMebibytes(rise)}`);
      assert.ok(rise <= distinctBytesMax, inMebibytes(rise));
      // The ranges have released their memory budget.
      assert.ok((await read(member, "range")) > keyCount * valueBytes);
      assert.ok((await client.call("Put", { key: "after", value: "x" })).ok);
    },
  );

  await t.test(
    "64 full ranges whose clients do not read are evicted in turn, and the member keeps serving",
    async (t) => {
      const before = await memoryOf(member.pid);
      const clients = await Promise.all(
        Array.from({ length: rangesCount }, () => RawClient.open(member.ports.client)),
      );
      for (const [i, raw] of clients.entries()) {
        raw.headers(1, "/etcdserverpb.KV/Range");
        raw.data(1, message(encode("RangeRequest", { ...wholeBulk, limit: keyCount - i })));
      }
      const countWith = (wanted: number): number =>
        clients.filter(({ frames }) => frames.some(({ type }) => type === wanted)).length;
      const evictions = eventually("four responses are evicted", () => countWith(FrameType.rstStream) >= 4);
      const rise = (await peakAnonymous(member.pid, evictions)) - before.anonymous;
      t.diagnostic(`${countWith(FrameType.data)} responses have begun; memory +${inMebibytes(rise)}`);
      assert.ok(rise <= distinctBytesMax, inMebibytes(rise));
      for (const raw of clients) raw.close();
      assert.ok((await read(member, "range")) > keyCount * valueBytes);
    },
  );

  await t.test("puts complete while long ranges are being read", async (t) => {
    for (const [what, during] of [
      ["alone", () => delay(isFull ? 2000 : 200)],
      ["during RangeStream", () => read(member, "stream")],
      ["during Range", () => read(member, "range")],
    ] as const) {
      const latencies = await putsDuring(client, during());
      assert.ok(latencies.count > 0);
      t.diagnostic(`${what}: ${latencyText(latencies)}`);
    }
  });
});

/** Starts the ranges, and waits until each connection has received its initial flow control window of data. */
async function stall(clients: readonly RawClient[]): Promise<void> {
  const request = message(encode("RangeRequest", { ...wholeBulk, limit: stalledLimit }));
  for (const raw of clients) {
    for (let i = 0; i < stalledPerClient; i++) {
      raw.headers(2 * i + 1, "/etcdserverpb.KV/Range");
      raw.data(2 * i + 1, request);
    }
  }
  const bodyBytes = ({ frames }: RawClient): number =>
    frames.reduce((sum, { type, payload }) => sum + (type === FrameType.data ? payload.length : 0), 0);
  const isOver = (raw: RawClient): boolean =>
    raw.isClosed ||
    raw.frames.some(({ streamId, flags, type }) => streamId > 0 && type === 1 && (flags & 1) !== 0);
  await Promise.all(clients.map((raw) => raw.until(() => isOver(raw) || bodyBytes(raw) === 65_535)));
  assert.equal(clients.filter(isOver).length, 0, "no range is rejected");
}

async function read(member: Member, how: "stream" | "range"): Promise<number> {
  const script = join(import.meta.dirname, "support", "read-range.ts");
  const { code, stdout, stderr } = await new Running([process.execPath, script, member.endpoint, how], {
    timeoutMs: 120_000,
  }).finished;
  assert.equal(code, 0, stderr);
  return Number(stdout);
}

/**
 * Starts all ranges concurrently, each with its own connection and limit. Returns the member's peak anonymous memory,
 * and throws if a range fails.
 */
async function concurrentRanges(member: Member, limitOf: (i: number) => number): Promise<number> {
  const readers = Array.from({ length: rangesCount }, () => new RawReader(member.endpoint));
  const ranges = Promise.allSettled(readers.map((reader, i) => reader.range({ limit: limitOf(i) })));
  const peak = await peakAnonymous(member.pid, ranges);
  for (const reader of readers) reader.close();
  for (const outcome of await ranges) if (outcome.status === "rejected") throw outcome.reason;
  return peak;
}

async function anonymousRise(member: Member, how: "stream" | "range") {
  const before = await memoryOf(member.pid);
  const reading = read(member, how);
  const peak = await peakAnonymous(member.pid, reading);
  return { bytes: await reading, rise: peak - before.anonymous };
}
