// A range whose response is larger than the member's memory, as tools without pagination request it.

import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { test } from "node:test";
import { promisify } from "node:util";
import { compressionAlgorithms } from "@grpc/grpc-js";
import { FrameType } from "../../node/network/grpc/http2/protocol.ts";
import { message, RawClient } from "../../node/network/grpc/testing/raw-client.ts";
import { encode } from "../conformance/messages.ts";
import { start } from "../tools/member.ts";
import { MemoryGroup } from "../tools/memory-group.ts";
import { toolPath } from "../tools/toolchain.ts";
import { bulkKey, bulkValue, fill, RawReader, wholeBulk } from "./support/bulk.ts";
import { clientOf, put, revisionOf, succeed } from "./support/kv.ts";
import { mebibyte } from "./support/memory.ts";

const keyCount = 14_000;
const valueBytes = 10_000;

interface JsonRange {
  readonly kvs: readonly { readonly key: string; readonly value: string }[];
  readonly count: number | string;
}

function expectKeys({ kvs, count }: JsonRange, expectedCount: number): void {
  assert.deepEqual([kvs.length, Number(count)], [expectedCount, keyCount]);
  const wrong = kvs.findIndex(
    ({ key, value }, i) =>
      atob(key) !== bulkKey(i) || !Buffer.from(value, "base64").equals(bulkValue(i, valueBytes)),
  );
  assert.equal(wrong, -1);
}

test("a member with 128 MiB of memory serves a range of 140 MB", async (t) => {
  const group = new MemoryGroup(128 * mebibyte);
  const member = await start({ kind: "etcdlike", prefix: group.prefix });
  t.after(async () => {
    await member.stop();
    group.remove();
  });
  const client = clientOf(t, member);
  await fill(client, keyCount, valueBytes);

  await t.test("etcdctl gets every value", async () => {
    const args = [
      `--endpoints=${member.endpoint}`,
      "--command-timeout=5m",
      "get",
      "--prefix",
      "",
      "-w",
      "json",
    ];
    const { stdout } = await promisify(execFile)(await toolPath("etcdctl"), args, { maxBuffer: 2 ** 29 });
    expectKeys(JSON.parse(stdout), keyCount);
  });

  await t.test("the JSON gateway sends a range above the memory pool", async () => {
    const body = JSON.stringify({
      key: btoa(wholeBulk.key),
      range_end: btoa(wholeBulk.range_end),
      limit: 3000,
    });
    const response = await fetch(`${member.clientUrl}/v3/kv/range`, { method: "POST", body });
    expectKeys((await response.json()) as JsonRange, 3000);
  });

  await t.test("concurrent clients that compress their requests get whole responses", async (t) => {
    const options = { "grpc.default_compression_algorithm": compressionAlgorithms.gzip };
    const readers = Array.from({ length: 3 }, () => new RawReader(member.endpoint, options));
    for (const reader of readers) t.after(() => reader.close());
    const sizes = await Promise.all(readers.map((reader) => reader.range({ limit: 3000 })));
    assert.deepEqual(
      sizes.map((bytes) => Math.floor(bytes / 3000 / valueBytes)),
      [1, 1, 1],
    );
  });

  await t.test(
    "a client that disconnects in the middle of its response does not block a compaction",
    async () => {
      const raw = await RawClient.open(member.ports.client);
      raw.headers(1, "/etcdserverpb.KV/Range");
      raw.data(1, message(encode("RangeRequest", { ...wholeBulk, limit: 3000 })));
      await raw.until(() => raw.frames.some(({ type }) => type === FrameType.data));
      await put(client, bulkKey(0), "new");
      raw.close();
      const revision = revisionOf(await succeed(client, "Range", { key: "a" }));
      await succeed(client, "Compact", { revision, physical: true });
    },
  );
});
