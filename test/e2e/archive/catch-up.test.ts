// What it costs a member to send entries that are only in its WAL. The kernel counts the bytes that each thread reads.

import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { eventually } from "../../../node/lib/testing/eventually.ts";
import { scratchDir } from "../../../node/lib/testing/scratch.ts";
import { codecs } from "../../../node/wire/codecs.ts";
import { unpackEntries } from "../../../node/wire/packed-entries.ts";
import { services } from "../../../node/wire/services.ts";
import { type Member, startMember } from "../../tools/member.ts";
import { connect } from "./support.ts";

const mebibyte = 1024 * 1024;
const put = codecs.PutRequest.create({ key: Uint8Array.of(1), value: new Uint8Array(mebibyte / 16).fill(1) });
/** Its put never runs. So the store stays empty, and the member's background check of the store reads nothing. */
const request = codecs.TxnRequest.create({ failure: [{ request: { case: "requestPut", value: put } }] });

function readBytesOf({ pid }: Member): { readonly all: number; readonly mainThread: number } {
  const countIn = (path: string) => Number(/^rchar: (\d+)/.exec(readFileSync(path, "utf8"))?.[1]);
  return { all: countIn(`/proc/${pid}/io`), mainThread: countIn(`/proc/${pid}/task/${pid}/io`) };
}

/** Streams the entries of `[start, end)`, and checks how much the member has read for them. */
async function catchUp(t: TestContext, member: Member, { start, end }: { start: number; end: number }) {
  const client = connect(t, member.clientUrl);
  const before = readBytesOf(member);
  let [next, sentBytes] = [start, 0];
  for await (const response of client.stream(services.archive.entries, { startIndex: start }, t.signal)) {
    for (const { index } of unpackEntries(response.entries)) assert.equal(index, next++);
    sentBytes += response.entries.length;
    if (next >= end) break;
  }
  const after = readBytesOf(member);
  const [all, mainThread] = [after.all - before.all, after.mainThread - before.mainThread];
  const counts = `sent ${sentBytes} bytes, read ${all}, and ${mainThread} of them on the main thread`;
  t.diagnostic(counts);
  assert.ok(all > sentBytes / 2 && all < sentBytes + mebibyte, counts);
  assert.ok(mainThread < mebibyte / 4, counts);
}

test("a member reads only the requested entries of its WAL, once and off the main thread, also after a restart", async (t) => {
  const flags = ["--snapshot-count=50", "--snapshot-catchup-entries=10"];
  const options = { kind: "etcdlike", dataDir: join(scratchDir(t), "data"), flags } as const;
  const member = await startMember(t, options);
  const client = connect(t, member.clientUrl);
  const write = async (mebibytes: number): Promise<number> => {
    for (let i = 0; i < 16 * mebibytes; i++) await client.call(services.kv.txn, request);
    return (await client.call(services.maintenance.status, {})).raftAppliedIndex + 1;
  };
  const span = { start: await write(12), end: await write(12) };
  await eventually("a snapshot of nearly all entries", () => {
    const saved = readFileSync(member.logFile, "utf8").matchAll(/"snapshot-index":(\d+)/g);
    return saved.some(([, index]) => Number(index) >= span.end - 52);
  });
  await catchUp(t, member, span);
  await member.stop();
  await catchUp(t, await startMember(t, options), span);
});
