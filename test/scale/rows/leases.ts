// Many leases with one key each that all expire within one second, next to a few long-lived leases.
import { setTimeout as delay } from "node:timers/promises";
import type { TestClient } from "../../conformance/client.ts";
import { succeed } from "../../e2e/support/kv.ts";
import { expect, type Row } from "../row-run.ts";

const workers = 64;
const others = 256;
const othersTtlSeconds = 100_000;
const keysPerTxn = 1_000;
/** How many times longer granting and attaching may take than estimated from the long-lived leases. */
const slowdownAllowed = 3;
const secondsMin = 5;
const pollIntervalMs = 100;
const all = { key: "l", range_end: "m" };

export const leases: Row = {
  name: "leases",
  unit: "leases that expire together",
  size: 100_000,
  async run(rowRun) {
    const subject = await rowRun.start();
    const { client } = subject;
    const startedMs = Date.now();
    await grant(client, { first: 1, end: 1 + others }, () => othersTtlSeconds);
    const [first, end] = [1 + others, 1 + others + rowRun.size];
    const tookMs = ((Date.now() - startedMs) / others) * rowRun.size;
    const endsMs = Date.now() + secondsMin * 1_000 + slowdownAllowed * tookMs;
    await rowRun.measure("grant, with a key each", subject, async () => {
      await grant(client, { first, end }, () => Math.round((endsMs - Date.now()) / 1_000));
      await attach(client, { first, end });
    });
    expect((await countOf(client)) === rowRun.size, "leases live until their time is over");
    await delay(Math.max(0, endsMs - Date.now()));
    await rowRun.measure("expire", subject, async () => {
      while ((await countOf(client)) > 0) await delay(pollIntervalMs);
    });
    const { leases: left = [] } = await succeed(client, "LeaseLeases", {});
    const count = (left as readonly unknown[]).length;
    expect(count === others, `the ${others} others are left, not ${count}`);
  },
};

/** The lease IDs in [first, end). */
interface Ids {
  readonly first: number;
  readonly end: number;
}

async function grant(client: TestClient, { first, end }: Ids, ttlSeconds: () => number): Promise<void> {
  let next = first;
  const worker = async () => {
    while (next < end) await succeed(client, "LeaseGrant", { ID: next++, TTL: Math.max(1, ttlSeconds()) });
  };
  await Promise.all(Array.from({ length: workers }, worker));
}

async function attach(client: TestClient, { first, end }: Ids): Promise<void> {
  for (let from = first; from < end; from += keysPerTxn) {
    const success = Array.from({ length: Math.min(keysPerTxn, end - from) }, (_, i) => ({
      request_put: { key: `l${from + i}`, value: "x", lease: from + i },
    }));
    await succeed(client, "Txn", { success });
  }
}

async function countOf(client: TestClient): Promise<number> {
  const { count } = await succeed(client, "Range", { ...all, count_only: true });
  return Number(count ?? 0);
}
