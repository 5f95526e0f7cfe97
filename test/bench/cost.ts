// The CPU time per request of two or more programs, precisely enough to judge a change of a hot path.
//
//   npm run bench -- cost --kinds OTHER_CHECKOUT,built [--only put,get,list] [--rounds 8] [--in-flight 16] [--size 1]
//                         [--keys 20000]
//
// `--kinds` takes the names in contenders.ts, and the ratios are relative to the first. `built,built` shows the noise.
// Each round starts new members, because two processes of one program differ a little for as long as they live. The
// members are warmed up, and then take turns (turns.ts). Requests go to the leader without TLS, and reads are linearizable.
import { parseArgs } from "node:util";
import { must } from "../../node/lib/assert.ts";
import { TestClient } from "../conformance/client.ts";
import { encode, type InputMessage } from "../conformance/messages.ts";
import { bulkKey, bulkValue, fill } from "../e2e/support/bulk.ts";
import type { Cluster } from "../tools/cluster.ts";
import { CallClient } from "./calls.ts";
import { leaderOf } from "./cluster.ts";
import { contendersOf, startCluster } from "./contenders.ts";
import { summary } from "./table.ts";
import { type Cost, type Player, suspend, takeTurns, whileResumed } from "./turns.ts";

const { values: args } = parseArgs({
  options: {
    kinds: { type: "string", default: "etcd,built" },
    only: { type: "string", default: "put,get" },
    rounds: { type: "string", default: "8" },
    "in-flight": { type: "string", default: "16" },
    size: { type: "string", default: "1" },
    keys: { type: "string", default: "20000" },
  },
});
const keyCount = Number(args.keys);
const turns = { turnMs: 100, warmUpTurns: 12, measuredTurns: 24 };
/** A prime, so that consecutive requests go to distant keys. */
const keyStride = 7_919;

interface Workload {
  readonly name: string;
  readonly method: "Put" | "Range";
  readonly request: (keyIndex: number) => InputMessage;
}

const put = (bytes: number) => (i: number) => ({ key: bulkKey(i), value: bulkValue(i, bytes) });
const list = (count: number) => (i: number) => ({ key: bulkKey(i), range_end: bulkKey(i + count) });

/** They run in this order on one store. Large puts are last, because they leave the most background work. */
const workloads: readonly Workload[] = [
  { name: "put of 256 B", method: "Put", request: put(256) },
  { name: "get of an existing key", method: "Range", request: (i) => ({ key: bulkKey(i) }) },
  { name: "get of a missing key", method: "Range", request: (i) => ({ key: `${bulkKey(i)}x` }) },
  { name: "list of 10 keys", method: "Range", request: list(10) },
  { name: "list of 500 keys", method: "Range", request: list(500) },
  {
    name: "list that counts 1,000 keys",
    method: "Range",
    request: (i) => ({ ...list(1_000)(i), count_only: true }),
  },
  { name: "put of 4 kB", method: "Put", request: put(4_096) },
];

const contenders = contendersOf(args.kinds);
const rows = workloads
  .filter(({ name }) => args.only.split(",").some((part) => name.includes(part)))
  .map(({ name, method, request }) => ({
    name,
    method,
    requests: Array.from({ length: keyCount }, (_, i) =>
      encode(`${method}Request`, request((i * keyStride) % keyCount)),
    ),
    /** The cost of each contender in each round. */
    rounds: [] as Cost[][],
  }));
if (rows.length === 0) throw new Error(`--only is "${args.only}", which is part of no workload's name`);
type Row = (typeof rows)[number];

async function measure(clusters: readonly Cluster[], { method, requests }: Row): Promise<Cost[]> {
  const clients: CallClient[] = [];
  const players: Player[] = [];
  for (const cluster of clusters) {
    const { endpoint } = await whileResumed(cluster, () => leaderOf(cluster));
    const client = await CallClient.open(endpoint, `/etcdserverpb.KV/${method}`);
    clients.push(client);
    let sent = 0;
    const next = () => must(requests[sent++ % keyCount], "there is a request for each key");
    players.push({ cluster, send: (count) => client.run(count, Number(args["in-flight"]), next) });
  }
  return takeTurns(players, turns).finally(() => {
    for (const client of clients) client.close();
  });
}

async function runRound(round: number): Promise<void> {
  // Every other round reverses the order in which the contenders start and play.
  const inOrder = <T>(all: readonly T[]) => (round % 2 === 0 ? all.toReversed() : [...all]);
  const clusters: Cluster[] = [];
  try {
    for (const contender of inOrder(contenders)) {
      const cluster = await startCluster(contender, { size: Number(args.size) });
      clusters.push(cluster);
      const client = new TestClient((await leaderOf(cluster)).endpoint);
      await fill(client, keyCount, 256).finally(() => client.close());
      suspend(cluster);
    }
    for (const row of rows) row.rounds.push(inOrder(await measure(clusters, row)));
  } finally {
    for (const cluster of clusters) await cluster.stop();
  }
}

function print({ name, rounds }: Row): void {
  console.log(`\n${name}`);
  const measures = { cpuMicrosPerRequest: "CPU µs/request", requestsPerSecond: "requests/s" } as const;
  for (const [measure, label] of Object.entries(measures) as [keyof Cost, string][]) {
    const valuesOf = (i: number) => rounds.map((costs) => (costs[i] as Cost)[measure]);
    for (const [i, contender] of contenders.entries()) {
      const ratios = valuesOf(i).map((value, round) => value / (valuesOf(0)[round] as number));
      const ratio = i === 0 ? "" : `ratio ${summary(ratios, (value) => value.toFixed(3))}`;
      console.log(
        `  ${label.padEnd(16)}${contender.name.padEnd(20)} ${summary(valuesOf(i)).padEnd(26)}${ratio}`,
      );
    }
  }
}

// A suspended member cannot react to Ctrl-C, but an exit of this process kills it.
for (const signal of ["SIGINT", "SIGTERM"]) process.once(signal, () => process.exit(130));
for (let round = 1; round <= Number(args.rounds); round++) {
  console.log(`round ${round} of ${args.rounds}`);
  await runRound(round);
}
console.log(
  "\nMedians of the rounds, with the lowest and highest. A ratio is the median of the rounds' ratios.",
);
rows.forEach(print);
