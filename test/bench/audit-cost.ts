// What the audit log adds to the CPU time of a put, in all threads of all members. Only the member that receives a
// request logs it.
//
//   npm run bench -- audit-cost [--rounds 20] [--members 1] [--in-flight 64] [--outputs file,stdout,off] [--binary-keys]
//
// Each output is compared with a member without an audit log; `off` shows the noise. The two members take turns
// (turns.ts), and are replaced after every second round, because two processes differ a little for as long as they live.
import { hash } from "node:crypto";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { must } from "../../node/lib/assert.ts";
import { encode } from "../conformance/messages.ts";
import type { Cluster } from "../tools/cluster.ts";
import { CallClient } from "./calls.ts";
import { leaderOf } from "./cluster.ts";
import { contenderOf, startCluster } from "./contenders.ts";
import { metricOf } from "./process.ts";
import { summary } from "./table.ts";
import { type Player, suspend, takeTurns, whileResumed } from "./turns.ts";
import { largeQuotaFlags } from "./workloads.ts";

const { values: args } = parseArgs({
  options: {
    rounds: { type: "string", default: "20" },
    members: { type: "string", default: "1" },
    "in-flight": { type: "string", default: "64" },
    outputs: { type: "string", default: "file,stdout,off" },
    "binary-keys": { type: "boolean", default: false },
  },
});
const keyCount = 20_000;
const warmUpRequests = 60_000;
const roundsPerStart = 2;

/** A binary key has 32 bytes of a hash, most of which a line escapes. */
function keyOf(i: number): string | Uint8Array {
  const text = `/registry/pods/namespace-${i % 100}/pod-${i}`;
  return args["binary-keys"] ? hash("sha256", text, "buffer") : text;
}

const requests = Array.from({ length: keyCount }, (_, i) =>
  encode("PutRequest", { key: keyOf(i), value: "v".repeat(256) }),
);

function variablesOf(output: string, dir: string): Record<string, string> {
  if (output === "file") return { ETCD_AUDIT_LOG_OUTPUT: join(dir, "audit.log") };
  if (output === "stdout") return { ETCD_AUDIT_LOG_OUTPUT: "stdout" };
  if (output === "off") return {};
  throw new Error(`--outputs has "${output}", expected file, stdout or off`);
}

/** Returns the CPU time per put of a cluster for each set of variables, in each round. */
async function measure(variables: readonly Record<string, string>[]): Promise<number[][]> {
  const clusters: Cluster[] = [];
  const clients: CallClient[] = [];
  try {
    const players: Player[] = [];
    for (const env of variables) {
      const cluster = await startCluster(contenderOf("built"), {
        size: Number(args.members),
        flags: largeQuotaFlags,
        env,
      });
      clusters.push(cluster);
      const client = await CallClient.open((await leaderOf(cluster)).endpoint, "/etcdserverpb.KV/Put");
      clients.push(client);
      let sent = 0;
      const next = () => must(requests[sent++ % keyCount], "there is a request for each key");
      players.push({ cluster, send: (count) => client.run(count, Number(args["in-flight"]), next) });
      suspend(cluster);
    }
    const rounds = await takeTurns(players, { warmUpRequests, rounds: roundsPerStart });
    for (const cluster of clusters) await whileResumed(cluster, () => requireNoDrops(cluster));
    return rounds.map((costs) => costs.map(({ cpuMicrosPerRequest }) => cpuMicrosPerRequest));
  } finally {
    for (const client of clients) client.close();
    for (const cluster of clusters) await cluster.stop();
  }
}

/** A dropped line costs less than a written one, and would make the result too good. */
async function requireNoDrops(cluster: Cluster): Promise<void> {
  const dropped = await metricOf(await leaderOf(cluster), "etcdlike_audit_log_dropped_lines_total");
  if (dropped > 0) throw new Error(`the member dropped ${dropped} audit log lines`);
}

// A suspended member cannot react to Ctrl-C, but an exit of this process kills it.
for (const signal of ["SIGINT", "SIGTERM"]) process.once(signal, () => process.exit(130));
console.log("CPU µs per put: the median of the rounds, with the lowest and highest.");
for (const output of args.outputs.split(",")) {
  const rounds: { readonly off: number; readonly on: number }[] = [];
  while (rounds.length < Number(args.rounds)) {
    const dir = await mkdtemp(join(tmpdir(), "audit-cost-"));
    const isReversed = (rounds.length / roundsPerStart) % 2 === 1;
    const inOrder = <T>(pair: readonly T[]) => (isReversed ? pair.toReversed() : pair);
    const measured = await measure(inOrder([{}, variablesOf(output, dir)])).finally(() =>
      rm(dir, { recursive: true }),
    );
    for (const [off = 0, on = 0] of measured.map(inOrder)) rounds.push({ off, on });
  }
  const micros = (side: "off" | "on") =>
    summary(
      rounds.map((round) => round[side]),
      (value) => value.toFixed(2),
    );
  const ratio = summary(
    rounds.map(({ off, on }) => on / off),
    (value) => value.toFixed(3),
  );
  console.log(`${output.padEnd(8)}without ${micros("off")}, with ${micros("on")}, ratio ${ratio}`);
}
