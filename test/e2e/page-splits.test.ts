// Members under writes that LMDB cannot put into its pages.

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { join } from "node:path";
import { test } from "node:test";
import { eventually } from "../../node/lib/testing/eventually.ts";
import { scratchDir } from "../../node/lib/testing/scratch.ts";
import { assertPagesAccounted } from "../../node/storage/lmdb/testing/page-accounts.ts";
import { inspectDataDir } from "../../node/tools/datadir/inspect.ts";
import { dataFileOf } from "../tools/data-file.ts";
import { startMember } from "../tools/member.ts";
import { scrape } from "./observe/exposition.ts";
import { expectAgreement, TestCluster, type TestMember } from "./support/clusters.ts";
import { clientOf, keyValue, put, succeed } from "./support/kv.ts";

const longBytes = 458;

const groupCount = 8;

/** A group has only one byte of its own, because its short keys must be very short. */
const prefixOf = (group: number) => String.fromCharCode("A".charCodeAt(0) + group);
const letter = (i: number) => String.fromCharCode("a".charCodeAt(0) + i);

/** Returns the keys that fill one page, when the groups are written in ascending order and no other key is lower. */
function keysOfHardPage(group: number): readonly string[] {
  const long = Array.from({ length: 16 }, (_, i) => `${prefixOf(group)}1${letter(i)}`.padEnd(longBytes, "x"));
  const short = Array.from({ length: 19 }, (_, i) => `${prefixOf(group)}${letter(i)}`);
  // Every other page begins with the last key of the group before.
  return [...long, ...short, ...(group === 0 ? ["00"] : [])];
}

/** Returns a key that falls among the long keys of the group's page. */
function keyThatSplits(group: number): string {
  return `${prefixOf(group)}1cy`.padEnd(longBytes, "x");
}

async function fillHardPages(member: TestMember): Promise<void> {
  for (let group = 0; group < groupCount; group++) {
    const success = keysOfHardPage(group).map((key) => ({ request_put: { key, value: "v" } }));
    await succeed(member.client, "Txn", { success });
  }
}

/** A member that stops flushes what it has applied. */
async function restartAll(cluster: TestCluster): Promise<void> {
  await expectAgreement(cluster);
  await Promise.all(cluster.members.map((member) => member.stop()));
  await Promise.all(cluster.members.map((member) => member.start()));
}

// 0.4.0 wrote the sample: `fillHardPages`, a restart, and then an acknowledged transaction with the two keys.
test("a store on which 0.4.0 exits at every start opens with all acknowledged writes", async (t) => {
  const dataDir = scratchDir(t);
  execFileSync("tar", [
    "-xJf",
    join(import.meta.dirname, "released/0d34d0be-page-full.tar.xz"),
    "-C",
    dataDir,
  ]);
  const member = await startMember(t, { kind: "etcdlike", dataDir });
  const client = clientOf(t, member);
  assert.equal(await keyValue(client, keyThatSplits(3)), "acknowledged");
  assert.equal(await keyValue(client, "other"), "acknowledged");
  assert.equal(await put(client, "later", ""), 11);
  await member.stop();
  assertPagesAccounted(dataFileOf(member));
  assert.deepEqual(inspectDataDir(dataDir).problems, []);
});

test("three members keep serving a client that makes LMDB fail at every flush, also across a kill and a defragmentation", async (t) => {
  const cluster = await TestCluster.start(t, { kinds: ["etcdlike", "etcdlike", "etcdlike"] });
  const [first, second, third] = [cluster.member(0), cluster.member(1), cluster.member(2)];
  await fillHardPages(first);
  await restartAll(cluster);
  const directCommits = async ({ process }: TestMember) =>
    (await scrape(process.clientUrl)).get("etcdlike_store_direct_commits_total")?.series[0]?.value;
  await cluster.moveLeader(first);
  for (let group = 0; group < groupCount; group++) {
    await put(first.client, keyThatSplits(group), "acknowledged");
    if (group === 1) await second.kill();
    if (group === 3) await second.start();
    if (group === 5) await succeed(third.client, "Defragment", {});
    await eventually(
      `direct commit ${group + 1}`,
      async () => (await directCommits(first)) === group + 1,
      60_000,
    );
  }
  await expectAgreement(cluster);
  for (const member of cluster.members) {
    await member.kill();
    assertPagesAccounted(dataFileOf(member));
    assert.deepEqual(inspectDataDir(member.dataDir).problems, []);
  }
});
