// Defragments a large store while clients write. Measures the pause in writes, the extra disk space needed, and the
// space reclaimed. Runs once on a full store, and once after 90 % of the keys were deleted and compacted.

import { setTimeout as delay } from "node:timers/promises";
import { TestClient } from "../conformance/client.ts";
import type { Message } from "../conformance/messages.ts";
import { deleteAll } from "../scale/bulk.ts";
import { allocatedBytesOf } from "../tools/disk-usage.ts";
import { type Member, start } from "../tools/member.ts";
import type { Contender } from "./contenders.ts";
import { Puts } from "./puts.ts";
import { type Figure, figuresOf } from "./table.ts";
import { largeQuotaFlags, load, revisionOf } from "./workloads.ts";

const valueBytes = 1_000;
const prefix = "bulk/";
/** The timeout for operations that are slow on a store of this size. */
const timeoutMs = 600_000;
const pollIntervalMs = 20;
const settleMs = 1_000;
const flags = [...largeQuotaFlags, "--max-txn-ops", "1000"];

/** Throws if a defragmentation changes the KV hash. */
export async function measureDefragmentation(contender: Contender, storeBytes: number): Promise<Figure[]> {
  const keys = Math.ceil(storeBytes / (valueBytes + 100));
  const member = await start({ ...contender, flags });
  const client = new TestClient(member.endpoint, timeoutMs);
  try {
    await load(client, prefix, keys, "x".repeat(valueBytes));
    const full = await defragment(member, client);
    const range_end = `${prefix}${String(Math.floor(keys * 0.9)).padStart(9, "0")}`;
    await deleteAll(client, { key: prefix, range_end });
    const revision = await revisionOf(client);
    const startedMs = performance.now();
    await call(client, "Compact", { revision, physical: true });
    const compactMs = performance.now() - startedMs;
    const size = `${storeBytes / 1024 ** 2} MiB`;
    return [
      ...figuresOf(`Defragment of ${size} under puts, full`, full),
      ...figuresOf(`Compact of ${size} of which nine tenths were deleted`, { "took ms": compactMs }),
      ...figuresOf(`Defragment of ${size} under puts, nine tenths deleted`, await defragment(member, client)),
    ];
  } finally {
    client.close();
    await member.stop();
  }
}

async function defragment(member: Member, client: TestClient): Promise<Record<string, number>> {
  await call(client, "Put", { key: "behind", value: "x" });
  const revision = await revisionOf(client);
  const hash = await hashAt(client, revision);
  await delay(settleMs);
  const sizeBefore = Number((await call(client, "Status", {}))["dbSize"]);
  const diskBefore = await allocatedBytesOf(member.dataDir);
  const puts = new Puts(member);
  const disk = new DiskWatch(member.dataDir);
  await delay(settleMs);
  const startedMs = performance.now();
  await call(client, "Defragment", {});
  const tookMs = performance.now() - startedMs;
  await delay(pollIntervalMs);
  const written = await puts.stop();
  const spaceNeeded = ((await disk.stop()) - diskBefore) / sizeBefore;
  const status = await call(client, "Status", {});
  if ((await hashAt(client, revision)) !== hash) throw new Error("the defragmentation changed the hash");
  const sizeOverInUse = Number(status["dbSize"]) / Number(status["dbSizeInUse"]);
  return {
    "took ms": tookMs,
    ...written,
    "space needed / size": spaceNeeded,
    "size / in use after": sizeOverInUse,
  };
}

/** Polls the disk usage of a directory, and keeps the peak. */
class DiskWatch {
  readonly #watching: Promise<number>;
  #isStopped = false;

  constructor(dir: string) {
    this.#watching = this.#watch(dir);
  }

  async #watch(dir: string): Promise<number> {
    let most = 0;
    while (!this.#isStopped) {
      most = Math.max(most, await allocatedBytesOf(dir));
      await delay(pollIntervalMs);
    }
    return most;
  }

  stop(): Promise<number> {
    this.#isStopped = true;
    return this.#watching;
  }
}

async function hashAt(client: TestClient, revision: number): Promise<unknown> {
  return (await call(client, "HashKV", { revision }))["hash"];
}

async function call(client: TestClient, method: string, request: object): Promise<Message> {
  const outcome = await client.call(method, request as never);
  if (!outcome.ok) throw new Error(`${method}: ${outcome.text}`);
  return outcome.response;
}
