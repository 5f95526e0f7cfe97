// The most common production setup: three members with mTLS for clients and peers, and few requests in flight. The
// members are not warmed up, because they restart with every rolling update.
import type { Cluster } from "../tools/cluster.ts";
import { loopback } from "../tools/member.ts";
import { toolPath } from "../tools/toolchain.ts";
import { type Contender, withCluster } from "./contenders.ts";
import { benchmark } from "./load.ts";
import { cpuSecondsOfAll, largestMemoryOf } from "./process.ts";
import { type Figure, figuresOf } from "./table.ts";

const requestCount = 40_000;
const concurrency = { connections: 4, streams: 4 };

/** One round on a new cluster, whose syncs take `syncDelayMs` longer. Rejects when a request fails. */
export async function measureProduction(
  contender: Contender,
  divisor: number,
  syncDelayMs = 0,
): Promise<Figure[]> {
  // etcd opens no file with O_DSYNC, so its writes need no detour.
  const writes = `SLOW_SYNC_WRITES=${Number(contender.kind === "etcdlike")}`;
  const prefix = syncDelayMs === 0 ? [] : ["env", writes, await toolPath("slow-sync"), `${syncDelayMs}ms`];
  const hosts = Array.from({ length: 3 }, () => ({ address: loopback, prefix }));
  const shape = `3 members, mTLS${syncDelayMs === 0 ? "" : `, syncs delayed by ${syncDelayMs} ms`}`;
  return withCluster(contender, { isSecure: true, hosts }, async (cluster) => {
    const count = Math.ceil(requestCount / divisor);
    const common = [...cluster.tls.clientFlags, `--total=${count}`];
    const put = ["put", "--key-size=16", `--key-space-size=${count}`, "--val-size=2048", ...common];
    return [
      ...figuresOf(`${shape}, put of 2 kB, 4 x 4`, await measure(cluster, put, count)),
      ...figuresOf(`${shape}, range, 4 x 4`, await measure(cluster, ["range", "one", ...common], count)),
    ];
  });
}

async function measure({ processes: members }: Cluster, args: readonly string[], count: number) {
  const endpoint = members.map(({ clientUrl }) => clientUrl).join(",");
  const before = await cpuSecondsOfAll(members);
  const { callsPerSecond, p50Ms, p99Ms, slowestMs } = await benchmark({ endpoint }, args, count, concurrency);
  const spent = (await cpuSecondsOfAll(members)) - before;
  const { residentMib, anonymousMib } = await largestMemoryOf(members);
  return {
    "calls/s": callsPerSecond,
    "median ms": p50Ms,
    "p99 ms": p99Ms,
    "slowest ms": slowestMs,
    "CPU us/call": (spent * 1e6) / count,
    "resident MiB": residentMib,
    "private MiB": anonymousMib,
  };
}
