// Transactions of ten puts from etcd's `benchmark` tool, on one member that has compiled its code and has all the keys.
// The contenders take turns (turns.ts).
import { must } from "../../node/lib/assert.ts";
import type { Cluster } from "../tools/cluster.ts";
import { type Contender, startCluster } from "./contenders.ts";
import { preciseCpuSecondsOfAll } from "./process.ts";
import { type Figure, figuresOf } from "./table.ts";
import { suspend, whileResumed } from "./turns.ts";
import { largeQuotaFlags, sendTxnsOfTenPuts } from "./workloads.ts";

/** The tool starts at the first key each time, and needs this many transactions to reach the last. */
const turnTxns = 10_000;
const warmUpRounds = 3;

/** Returns the figures of each contender for all rounds. `divisor` divides the number of requests. */
export async function measureWarmTxns(
  contenders: readonly Contender[],
  rounds: number,
  divisor: number,
): Promise<Figure[][]> {
  await using stops = new AsyncDisposableStack();
  const players: { readonly cluster: Cluster; readonly figures: Figure[] }[] = [];
  for (const contender of contenders) {
    const cluster = await startCluster(contender, { size: 1, flags: largeQuotaFlags });
    stops.defer(() => cluster.stop());
    suspend(cluster);
    players.push({ cluster, figures: [] });
  }
  for (let round = -warmUpRounds; round < rounds; round++) {
    for (const { cluster, figures } of players) {
      const member = must(cluster.processes[0], "the cluster has a member");
      const cpuBefore = await preciseCpuSecondsOfAll([member]);
      const result = await whileResumed(cluster, () => sendTxnsOfTenPuts(member, turnTxns / divisor));
      const cpuSeconds = (await preciseCpuSecondsOfAll([member])) - cpuBefore;
      const measures = { "calls/s": result.callsPerSecond, "CPU us/call": (cpuSeconds * 1e6) / result.calls };
      if (round >= 0) figures.push(...figuresOf("txn of 10 puts, warm", measures));
    }
  }
  return players.map(({ figures }) => figures);
}
