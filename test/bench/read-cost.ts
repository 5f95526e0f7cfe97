// Compares the CPU time that reads cost in this checkout and in another one. The two members take turns, and the lowest
// time of each counts, so the result also holds on a busy machine.
//
//   npm run bench -- read-cost --baseline OTHER_CHECKOUT/node/bin.mjs [--keys N] [--rounds N]
import { parseArgs } from "node:util";
import { must } from "../../node/lib/assert.ts";
import { TestClient } from "../conformance/client.ts";
import { encode, type InputMessage } from "../conformance/messages.ts";
import { bulkKey, fill } from "../e2e/support/bulk.ts";
import { sourceProgram } from "../tools/bundle.ts";
import { start } from "../tools/member.ts";
import { CallClient } from "./calls.ts";
import { preciseCpuSecondsOf } from "./process.ts";

const { values } = parseArgs({
  options: {
    baseline: { type: "string" },
    keys: { type: "string", default: "200000" },
    rounds: { type: "string", default: "15" },
  },
});
const keyCount = Number(values.keys);
const scattered = (i: number): number => (i * 7919) % (keyCount - 5000);
const list = (i: number, count: number) => ({
  key: bulkKey(scattered(i)),
  range_end: bulkKey(scattered(i) + count),
});
const workloads: readonly (readonly [name: string, count: number, request: (i: number) => InputMessage])[] = [
  ["get of one key", 20_000, () => ({ key: bulkKey(7) })],
  ["get of a random key", 20_000, (i) => ({ key: bulkKey(scattered(i)) })],
  ["get of a random absent key", 20_000, (i) => ({ key: `${bulkKey(scattered(i))}x` })],
  ["list of 10 keys", 5_000, (i) => list(i, 10)],
  ["list of 500 keys", 300, (i) => list(i, 500)],
  ["count of 1,000 keys", 1_000, (i) => ({ ...list(i, 1000), count_only: true })],
];

const members = [];
try {
  for (const program of [must(values.baseline, "--baseline is required"), sourceProgram]) {
    const member = await start({ kind: "etcdlike", program, flags: ["--unsafe-no-fsync"] });
    members.push(member);
    const client = new TestClient(member.endpoint);
    await fill(client, keyCount, 256);
    client.close();
  }
  for (const [name, count, request] of workloads) {
    const requests = Array.from({ length: count }, (_, i) => encode("RangeRequest", request(i)));
    const micros = [Infinity, Infinity];
    for (let round = 0; round < Number(values.rounds); round++) {
      for (const [i, { endpoint, pid }] of members.entries()) {
        const client = await CallClient.open(endpoint, "/etcdserverpb.KV/Range");
        const before = await preciseCpuSecondsOf(pid);
        await client.run(count, 64, (n) => requests[n] as Buffer);
        micros[i] = Math.min(
          micros[i] as number,
          (((await preciseCpuSecondsOf(pid)) - before) * 1e6) / count,
        );
        client.close();
      }
    }
    const [baseline = 0, own = 0] = micros;
    console.log(
      `${name}: ${baseline.toFixed(1)} µs, now ${own.toFixed(1)} µs (${(100 * (own / baseline - 1)).toFixed(1)} %)`,
    );
  }
} finally {
  for (const member of members) await member.stop();
}
