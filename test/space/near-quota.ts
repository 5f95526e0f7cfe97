// Seeded workloads that keep one member with `--compact-near-quota` at its quota: full of live data, of history, or of gaps.

import assert from "node:assert/strict";
import { setTimeout as delay } from "node:timers/promises";
import { SeededRandom } from "../../node/lib/random.ts";
import { eventually } from "../../node/lib/testing/eventually.ts";
import { TestClient } from "../conformance/client.ts";
import { TestCluster, type TestMember } from "../e2e/support/clusters.ts";
import { succeed } from "../e2e/support/kv.ts";
import { mebibyte } from "./workload.ts";

interface Setting {
  readonly member: TestMember;
  readonly client: TestClient;
  readonly quotaBytes: number;
  readonly pick: <T>(...choices: readonly T[]) => T;
}

/** One seed in ten runs each of these, by its last digit. */
const workloads: Readonly<Record<number, (setting: Setting) => Promise<string>>> = {
  2: trickleDeletions,
  4: thinOutPages,
  7: overwriteSteadily,
};

/** Resolves to what went wrong, or to undefined. `note` counts what has happened. */
export async function runNearQuota(
  seed: number,
  program: string | undefined,
  note: (what: string) => void,
): Promise<string | undefined> {
  const workload = workloads[seed % 10];
  if (workload === undefined) return undefined;
  const random = new SeededRandom(seed);
  const pick = <T>(...choices: readonly T[]): T => choices[random.below(choices.length)] as T;
  const quotaBytes = pick(8, 16) * mebibyte;
  const flags = [`--quota-backend-bytes=${quotaBytes}`, "--compact-near-quota"];
  const cluster = await TestCluster.open({ kinds: ["etcdlike"], flags, program });
  const member = cluster.member(0);
  const client = new TestClient(member.endpoint, 60_000);
  try {
    note(await workload({ member, client, quotaBytes, pick }));
    return undefined;
  } catch (error) {
    const lines = (await member.log()).match(/^.*replica\/maintenance\/.*$/gm) ?? [];
    return [`${workload.name}: ${error}`, ...flags, ...lines.slice(-12)].join("\n");
  } finally {
    client.close();
    await cluster.stop();
  }
}

/** Large values among small ones leave gaps in the pages that a defragmentation seems able to close, but cannot. */
async function trickleDeletions({ member, client, pick }: Setting): Promise<string> {
  const [small, large] = [new Uint8Array(pick(20, 100)), new Uint8Array(pick(3_700, 3_900))];
  let keyCount = 0;
  const write = async (): Promise<boolean> => {
    const success = Array.from({ length: 100 }, () => ({
      request_put: { key: `k/${keyCount++}`, value: pick(small, small, small, small, large) },
    }));
    const outcome = await client.call("Txn", { success });
    if (!outcome.ok) assert.match(outcome.text, /database space exceeded/);
    return outcome.ok;
  };
  // Deletions beside the last writes must not keep the alarm from being raised.
  let deletedCount = 0;
  const deleteByte = async (): Promise<void> => {
    await succeed(client, "DeleteRange", { key: `tiny/${deletedCount++}` });
  };
  for (let i = 0; i < 500; i += 100) {
    const success = Array.from({ length: 100 }, (_, j) => ({
      request_put: { key: `tiny/${i + j}`, value: "x" },
    }));
    await succeed(client, "Txn", { success });
  }
  while (await write()) {
    assert.ok(keyCount < 50_000, "the store takes more than its quota");
    await deleteByte();
  }
  const health = async () => (await fetch(`http://${member.endpoint}/health`)).text();
  await eventually("/health reports the alarm", async () => /ALARM NOSPACE/.test(await health()));

  const before = await defragmentationsOf(member);
  for (let i = 0; i < 16; i++) {
    await deleteByte();
    await delay(500);
    assert.equal(await write(), false);
    assert.match(await health(), /ALARM NOSPACE/);
  }
  // The writes before the alarm can justify one more.
  const count = (await defragmentationsOf(member)) - before;
  assert.ok(count <= 1, `deletions of single bytes started ${count} defragmentations`);
  return "full stores with trickling deletions";
}

/** Every third put creates a key, so compactions free space within pages but hardly any page. No write may fail. */
async function thinOutPages({ client, quotaBytes, pick }: Setting): Promise<string> {
  const value = new Uint8Array(pick(500, 900));
  for (let i = 0; i * 24 * value.length < 0.45 * quotaBytes; i++) {
    const keys = Array.from({ length: 72 }, (_, j) => (j % 3 === 0 ? `cold/${1e6 + i}/${j}` : `hot/${j}`));
    await succeed(client, "Txn", { success: keys.map((key) => ({ request_put: { key, value } })) });
    // Large flushes would leave enough free pages to cause a defragmentation by themselves.
    await delay(50);
  }
  return "stores whose pages were thinned out";
}

/**
 * The file begins above 95 % of the quota, as data that has since been deleted leaves it. It has settled once a whole
 * quota has been written below that size, and without a defragmentation.
 */
async function overwriteSteadily({ member, client, quotaBytes, pick }: Setting): Promise<string> {
  const fileShare = async () => Number((await succeed(client, "Status", {}))["dbSize"]) / quotaBytes;
  for (let i = 0; (await fileShare()) < 0.95; i++) {
    await succeed(client, "Put", { key: `old/${i}`, value: new Uint8Array(Math.round(quotaBytes / 100)) });
    if (i >= 85) await eventually("a flush", async () => (await fileShare()) > (i + 0.5) / 100);
  }
  await succeed(client, "DeleteRange", { key: "old/", range_end: "old0" });

  const value = new Uint8Array(pick(900, 2_500, 20_000));
  const putCount = Math.round(quotaBytes / 200 / value.length);
  const sizes: number[] = [];
  let [calmCount, defragmentations] = [0, 0];
  for (let i = 0; calmCount < 200; i++) {
    assert.ok(i < 1_200, `the file has not settled: ${sizes.join(" ")} % of the quota`);
    const success = Array.from({ length: putCount }, (_, j) => ({
      request_put: { key: `k/${i % 8}/${j}`, value },
    }));
    await succeed(client, "Txn", { success });
    await delay(100);
    const share = await fileShare();
    const before = defragmentations;
    defragmentations = await defragmentationsOf(member);
    if (i % 50 === 0) sizes.push(Math.round(100 * share));
    // A file that was just defragmented has yet to grow.
    calmCount = i >= 100 && share < 0.95 && defragmentations === before ? calmCount + 1 : 0;
  }
  return "files that settled below 95 % of the quota";
}

async function defragmentationsOf(member: TestMember): Promise<number> {
  return (await member.log()).split('"defragmenting because').length - 1;
}
