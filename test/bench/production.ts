// The most common production setup: three members with mTLS for clients and peers, and few requests in flight. The
// members are not warmed up, because they restart with every rolling update.
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { TestCa } from "../../node/network/tls/testing/test-ca.ts";
import { loopback, type Member, type MemberOptions, start } from "../tools/member.ts";
import { freePorts } from "../tools/ports.ts";
import { toolPath } from "../tools/toolchain.ts";
import type { Contender } from "./contenders.ts";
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
  const prefix = syncDelayMs === 0 ? [] : [await toolPath("slow-sync"), `${syncDelayMs}ms`];
  const shape = `3 members, mTLS${syncDelayMs === 0 ? "" : `, syncs delayed by ${syncDelayMs} ms`}`;
  const dir = await mkdtemp(join(tmpdir(), "production-test-"));
  const ca = await TestCa.create(dir);
  const { certFile, keyFile } = await ca.issue({ name: "member", hosts: [loopback] });
  const tlsFlags = ["", "peer-"].flatMap((side) => [
    ...[`--${side}cert-file=${certFile}`, `--${side}key-file=${keyFile}`],
    ...[`--${side}trusted-ca-file=${ca.caFile}`, `--${side}client-cert-auth`],
  ]);
  const started = await startMembers({ ...contender, prefix }, tlsFlags);
  const members = started.flatMap((one) => (one.status === "fulfilled" ? [one.value] : []));
  try {
    for (const one of started) if (one.status === "rejected") throw one.reason;
    const count = Math.ceil(requestCount / divisor);
    const common = [`--cacert=${ca.caFile}`, `--cert=${certFile}`, `--key=${keyFile}`, `--total=${count}`];
    const put = ["put", "--key-size=16", `--key-space-size=${count}`, "--val-size=2048", ...common];
    return [
      ...figuresOf(`${shape}, put of 2 kB, 4 x 4`, await measure(members, put, count)),
      ...figuresOf(`${shape}, range, 4 x 4`, await measure(members, ["range", "one", ...common], count)),
    ];
  } finally {
    await Promise.all(members.map((member) => member.kill()));
    await Promise.all(members.map((member) => member.stop()));
    await rm(dir, { recursive: true, force: true });
  }
}

async function startMembers(options: MemberOptions, tlsFlags: readonly string[]) {
  const allPorts = [await freePorts(), await freePorts(), await freePorts()];
  const initialCluster = allPorts.map(({ peer }, i) => `m${i}=${urlOf(peer)}`).join(",");
  return Promise.allSettled(
    allPorts.map((ports, i) => {
      const flags = [
        ...[`--name=m${i}`, `--initial-cluster=${initialCluster}`, ...tlsFlags],
        ...["listen-client", "advertise-client"].map((name) => `--${name}-urls=${urlOf(ports.client)}`),
        ...["listen-peer", "initial-advertise-peer"].map((name) => `--${name}-urls=${urlOf(ports.peer)}`),
      ];
      return start({ ...options, ports, flags });
    }),
  );
}

function urlOf(port: number): string {
  return `https://${loopback}:${port}`;
}

async function measure(members: readonly Member[], args: readonly string[], count: number) {
  const endpoint = members.map(({ ports }) => urlOf(ports.client)).join(",");
  const before = await cpuSecondsOfAll(members);
  const { callsPerSecond, p99Ms, slowestMs } = await benchmark({ endpoint }, args, count, concurrency);
  const spent = (await cpuSecondsOfAll(members)) - before;
  const { residentMib, anonymousMib } = await largestMemoryOf(members);
  return {
    "calls/s": callsPerSecond,
    "p99 ms": p99Ms,
    "slowest ms": slowestMs,
    "CPU us/call": (spent * 1e6) / count,
    "resident MiB": residentMib,
    "private MiB": anonymousMib,
  };
}
