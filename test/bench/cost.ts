// The CPU time per request of two or more programs, precisely enough to judge a change of a hot path.
//
//   npm run bench -- cost --kinds OTHER_CHECKOUT,built [--only put,get,list,txn] [--rounds 8] [--in-flight 16] [--size 1]
//                         [--keys 20000] [--quick]
//
// `--kinds` takes the names in contenders.ts, and the ratios are relative to the first. `built,built` shows the noise.
// The members are warmed up, and then take turns (turns.ts). They are replaced after every second round, because two
// processes of one program differ a little for as long as they live. Requests go to the leader without TLS, and reads are
// linearizable. `--quick` shortens the warm-up to a tenth, which is too little for a comparison.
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
    quick: { type: "boolean", default: false },
  },
});
const keyCount = Number(args.keys);
const roundCount = Number(args.rounds);
const roundsPerStart = 2;
/** A prime, so that consecutive requests go to distant keys. */
const keyStride = 7_919;

interface Workload {
  readonly name: string;
  readonly method: "Put" | "Range" | "Txn";
  /** V8 needs about 25,000 requests to compile a path, and fewer if an earlier workload shares most of it. */
  readonly warmUp: number;
  readonly request: (keyIndex: number) => InputMessage;
}

const put = (bytes: number) => (i: number) => ({ key: bulkKey(i), value: bulkValue(i, bytes) });
const list = (count: number) => (i: number) => ({ key: bulkKey(i), range_end: bulkKey(i + count) });

/** They run in this order on one store. Large puts are last, because they leave the most background work. */
const workloads: readonly Workload[] = [
  { name: "put of 256 B", method: "Put", warmUp: 25_000, request: put(256) },
  { name: "get of an existing key", method: "Range", warmUp: 25_000, request: (i) => ({ key: bulkKey(i) }) },
  {
    name: "get of a missing key",
    method: "Range",
    warmUp: 15_000,
    request: (i) => ({ key: `${bulkKey(i)}x` }),
  },
  { name: "list of 10 keys", method: "Range", warmUp: 25_000, request: list(10) },
  { name: "list of 500 keys", method: "Range", warmUp: 2_000, request: list(500) },
  {
    name: "list that counts 1,000 keys",
    method: "Range",
    warmUp: 4_000,
    request: (i) => ({ ...list(1_000)(i), count_only: true }),
  },
  {
    name: "txn of 10 keys",
    method: "Txn",
    warmUp: 8_000,
    request: (i) => ({
      success: Array.from({ length: 10 }, (_, n) => ({ request_put: put(256)((i * 10 + n) % keyCount) })),
    }),
  },
  { name: "put of 4 kB", method: "Put", warmUp: 10_000, request: put(4_096) },
];

const contenders = contendersOf(args.kinds);
const rows = workloads
  .filter(({ name }) => args.only.split(",").some((part) => name.includes(part)))
  .map(({ request, ...workload }) => ({
    ...workload,
    requests: Array.from({ length: keyCount }, (_, i) =>
      encode(`${workload.method}Request`, request((i * keyStride) % keyCount)),
    ),
    /** The cost of each contender in each round. */
    rounds: [] as Cost[][],
  }));
if (rows.length === 0) throw new Error(`--only is "${args.only}", which is part of no workload's name`);
type Row = (typeof rows)[number];

async function measure(
  clusters: readonly Cluster[],
  { method, warmUp, requests }: Row,
  rounds: number,
): Promise<Cost[][]> {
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
  return takeTurns(players, { warmUpRequests: warmUp / (args.quick ? 10 : 1), rounds }).finally(() => {
    for (const client of clients) client.close();
  });
}

/** Measures every row on new members. `isReversed` reverses the order in which the contenders start and play. */
async function startAndMeasure(rounds: number, isReversed: boolean): Promise<void> {
  const inOrder = <T>(all: readonly T[]) => (isReversed ? all.toReversed() : [...all]);
  const clusters: Cluster[] = [];
  try {
    for (const contender of inOrder(contenders)) {
      const cluster = await startCluster(contender, { size: Number(args.size) });
      clusters.push(cluster);
      const client = new TestClient((await leaderOf(cluster)).endpoint);
      await fill(client, keyCount, 256).finally(() => client.close());
      suspend(cluster);
    }
    for (const row of rows) row.rounds.push(...(await measure(clusters, row, rounds)).map(inOrder));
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
for (let done = 0; done < roundCount; done += roundsPerStart) {
  console.log(`${done} of ${roundCount} rounds`);
  await startAndMeasure(Math.min(roundsPerStart, roundCount - done), (done / roundsPerStart) % 2 === 1);
}
console.log(
  "\nMedians of the rounds, with the lowest and highest. A ratio is the median of the rounds' ratios.",
);
rows.forEach(print);
