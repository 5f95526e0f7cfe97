// A store with a million keys: the member's start time and memory use.
import { TestClient } from "../conformance/client.ts";
import { type Member, start } from "../tools/member.ts";
import type { Contender } from "./contenders.ts";
import { memoryOf } from "./process.ts";
import { type Figure, figuresOf } from "./table.ts";
import { load } from "./workloads.ts";

const valueBytes = 256;

/** Loads `keys` once, then restarts `rounds` times each after SIGTERM and after kill -9. */
export async function measureLarge(contender: Contender, keys: number, rounds: number): Promise<Figure[]> {
  const first = await start(contender);
  try {
    const client = new TestClient(first.endpoint);
    await load(client, "large/", keys, "x".repeat(valueBytes));
    client.close();
    const { residentMib: loadedMib } = await memoryOf(first);
    await first.kill();
    const again = () =>
      start({ ...contender, dataDir: first.dataDir, ports: first.ports, readyTimeoutMs: 300_000 });
    const name = `${keys.toLocaleString("en")} keys of ${valueBytes} bytes`;
    const figures = figuresOf(name, { "resident MiB, loaded": loadedMib });
    await (await again()).stop();
    for (let round = 0; round < rounds; round++) {
      const afterStop = await again();
      const residentMib = await memoryAfterCount(afterStop, keys);
      await afterStop.kill();
      const afterKill = await again();
      const times = { "start ms": afterStop.readyMs, "start ms after kill -9": afterKill.readyMs };
      figures.push(...figuresOf(name, { ...times, "resident MiB": residentMib }));
      await afterKill.stop();
    }
    return figures;
  } finally {
    await first.stop();
  }
}

/** Returns the RSS after the member has counted its keys, which also proves that they exist. */
async function memoryAfterCount(member: Member, keys: number): Promise<number> {
  const client = new TestClient(member.endpoint);
  const outcome = await client.call("Range", { key: "large/", range_end: "large0", count_only: true });
  client.close();
  if (!outcome.ok || outcome.response["count"] !== BigInt(keys))
    throw new Error(
      `after a restart the member should count ${keys} keys: ${JSON.stringify(outcome, bigintText)}`,
    );
  return (await memoryOf(member)).residentMib;
}

function bigintText(_key: string, value: unknown): unknown {
  return typeof value === "bigint" ? value.toString() : value;
}
