// The Usage service on a large store, and under a small memory limit. `npm run bench -- usage` measures the times.

import assert from "node:assert/strict";
import { test } from "node:test";
import type { RequestError } from "../../../node/common/etcd-client/member-client.ts";
import { utf8 } from "../../../node/lib/bytes.ts";
import { eventually } from "../../../node/lib/testing/eventually.ts";
import { isFull } from "../../../node/lib/testing/mode.ts";
import { codecs } from "../../../node/wire/codecs.ts";
import { ChildrenView } from "../../../node/wire/rpc.ts";
import { services } from "../../../node/wire/services.ts";
import { type Member, start, startMember } from "../../tools/member.ts";
import { MemoryGroup } from "../../tools/memory-group.ts";
import { connect, put } from "../archive/support.ts";
import { inMebibytes, mebibyte, peakAnonymous } from "../support/memory.ts";
import { post, putRegistryKeys, registryKinds, scanned, topJson, usageJson } from "./support.ts";

const timeoutMs = 600_000;
const keyCount = isFull ? 1_000_000 : 200_000;
/** The hot client must have more traffic than the client that writes the largest key, for any number of keys. */
const readCount = 40_000;
const everything = codecs.ChildrenRequest.create({ view: ChildrenView.BY_SIZE });

test(`the usage and top commands find the largest key and the busiest client among ${keyCount} keys`, async (t) => {
  const member = await startMember(t, { kind: "etcdlike" });
  const [client, at] = [connect(t, member.clientUrl), `--endpoints=${member.endpoint}`];
  await putRegistryKeys(client, { count: keyCount, valueBytes: 32, isSorted: false });
  const hog = "/registry/leases/ns-0517/hog";
  for (let i = 0; i < 40; i++) await put(client, hog, "x".repeat(1_000_000));
  const hotReads = Array.from({ length: 8 }, async () => {
    for (let i = 0; i < readCount / 8; i++)
      await post(`${member.clientUrl}/v3/kv/range`, { key: btoa("/flags/app/x") }, { from: "127.0.0.9" });
  });
  await Promise.all(hotReads);

  const startedMs = performance.now();
  const [usage, top] = [await usageJson([at, "/registry/"]), await topJson([at])];
  t.diagnostic(`both commands took ${Math.round(performance.now() - startedMs)} ms`);
  assert.deepEqual([usage.children[0]?.key, usage.largestKeys[0]?.key], ["/registry/leases/", hog]);
  assert.deepEqual([top.largestKeys[0]?.key, top.rewrittenKeys[0]?.key], [hog, hog]);
  assert.deepEqual([top.clients[0]?.address, top.prefixes[0]?.prefix], ["127.0.0.9", "/flags/app/"]);
  assert.ok(
    Math.abs((top.clients[0]?.readCount ?? 0) - readCount) < readCount / 10,
    `${top.clients[0]?.readCount} reads`,
  );
  assert.deepEqual((await usageJson([at, "--search=hog"])).keys, [hog]);

  const byKey = (await usageJson([at, "/registry/", "--sort=key"])).children;
  assert.equal(byKey.length, registryKinds.length);
  for (const child of byKey) {
    const { key, liveBytes } = child;
    assert.deepEqual({ keyCount: child.keyCount, liveBytes }, await scanned(client, key));
    assert.deepEqual(
      usage.children.find((one) => one.key === key),
      child,
    );
  }

  // Writes continue during a scan, which still reports the revision at which it began.
  let isScanning = true;
  const scan = client.call(services.usage.children, everything, timeoutMs).finally(() => {
    isScanning = false;
  });
  const revisions: number[] = [];
  while (isScanning) revisions.push(await put(client, `/during/${revisions.length}`, ""));
  const { header, total } = await scan;
  const earlierCount = revisions.filter((revision) => revision <= (header?.revision ?? 0)).length;
  assert.equal(total?.keyCount, keyCount + 1 + earlierCount);
  assert.ok(revisions.length - earlierCount > keyCount / 50_000, `${revisions.length} puts during the scan`);
});

test("a member with 128 MiB of memory survives a flood of usage scans, and rejects scans when its queue is full", async (t) => {
  const group = new MemoryGroup(128 * mebibyte);
  let member: Member | undefined;
  t.after(async () => {
    await member?.stop();
    group.remove();
  });
  member = await start({
    kind: "etcdlike",
    prefix: group.prefix,
  });
  const client = connect(t, member.clientUrl);
  await putRegistryKeys(client, { count: 300_000, valueBytes: 256, isSorted: false });
  for (let i = 0; i < 20; i++) await put(client, `/long/${i}${"k".repeat(500_000)}`, "");

  const stop = new AbortController();
  const outcomes: (number | string | undefined)[] = [];
  const flood = Array.from({ length: 100 }, () =>
    client.call(services.usage.children, everything, timeoutMs, stop.signal).then(
      ({ total }) => outcomes.push(total?.keyCount),
      (error: RequestError) => outcomes.push(error.status),
    ),
  );
  const countOf = (outcome: number | string) => outcomes.filter((one) => one === outcome).length;
  const others = async () => {
    await eventually("the queue is full", () => countOf("RESOURCE_EXHAUSTED") > 0);
    const prefix = utf8("/long/");
    for (let i = 0; i < 20; i++) {
      const names = codecs.ChildrenRequest.create({ prefix, view: ChildrenView.NAMES });
      assert.equal((await client.call(services.usage.children, names, timeoutMs)).children.length, 1);
      await client.call(services.usage.top, { limit: 100 }, timeoutMs);
      await put(client, `/long/0${"k".repeat(500_000)}`, "");
    }
    await eventually("three scans end", () => countOf(300_020) >= 3, timeoutMs);
  };
  t.diagnostic(`peak memory: ${inMebibytes(await peakAnonymous(member.pid, others()))}`);
  assert.equal(countOf("RESOURCE_EXHAUSTED"), 100 - 1 - 64, "one scan runs, and 64 wait");
  stop.abort();
  await Promise.all(flood);

  // The cancelled scans hold neither a slot nor the history.
  await client.call(
    services.kv.compact,
    { revision: await put(client, "/last", ""), physical: true },
    timeoutMs,
  );
  const { total } = await client.call(services.usage.children, everything, timeoutMs);
  assert.deepEqual([total?.keyCount, total?.historyBytes], [300_021, 0]);
});
