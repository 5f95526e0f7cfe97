// The load of a Kubernetes cluster, whose Pods have 15 kB. The client in go/ sends it.
import { spawn } from "node:child_process";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { createInterface } from "node:readline";
import { parseDurationMs } from "../../node/common/cli/times.ts";
import { must } from "../../node/lib/assert.ts";
import type { Member } from "../tools/member.ts";
import { toolPath } from "../tools/toolchain.ts";
import { type Contender, startCluster, withCluster } from "./contenders.ts";
import { storedObjects } from "./kubernetes-objects.ts";
import { benchmark } from "./load.ts";
import { cpuSecondsOfAll, largestMemoryOf } from "./process.ts";
import { type Figure, figuresOf } from "./table.ts";
import { largeQuotaFlags } from "./workloads.ts";

/** The writes of one period. */
export interface LoadReport {
  readonly requests: number;
  readonly seconds: number;
  readonly p99Ms: number;
  /** The longest time between two responses. */
  readonly pauseMs: number;
}

export interface RunningLoad {
  /** Waits for the end of the next period. Rejects if the client has failed. */
  next(): Promise<LoadReport>;
  /** With `--value-bytes`, sends this many puts, and resolves with their latencies in milliseconds. */
  put(count: number): Promise<number[]>;
  /** Waits for the client to exit. Rejects if a request has failed or a watch has missed a revision. */
  end(): Promise<void>;
}

/** Starts the client with the flags of go/main.go, and waits until it watches every member. */
export async function startLoad(members: readonly Member[], flags: readonly string[]): Promise<RunningLoad> {
  const endpoints = `--endpoints=${members.map(({ endpoint }) => endpoint).join(",")}`;
  const child = spawn(await toolPath("kubernetes-load"), [endpoints, ...flags], {
    stdio: ["pipe", "pipe", "inherit"],
  });
  const closed = once(child, "close");
  const lines = createInterface(child.stdout)[Symbol.asyncIterator]();
  const next = async () => JSON.parse(must((await lines.next()).value, "the load has failed"));
  await next();
  return {
    next,
    put(count) {
      child.stdin.write(`${count}\n`);
      return next();
    },
    async end() {
      child.stdin.end();
      const [code] = await closed;
      if (code !== 0) throw new Error(`the load exited with ${code}`);
    },
  };
}

/** One round of two periods on a new cluster. Each period has three compactions and three lists. */
export async function measurePods(contender: Contender, periodSeconds: number): Promise<Figure[]> {
  const flags = [
    ...[`--objects=${await storedObjects()}`, `--period=${periodSeconds}s`, "--periods=2"],
    ...["compact", "list"].map((work) => `--${work}-every=${periodSeconds / 3}s`),
  ];
  return withCluster(
    contender,
    { isSecure: true, flags: largeQuotaFlags },
    async ({ processes: members, tls }) => {
      const load = await startLoad(members, [...flags, ...tls.clientFlags]);
      const figures: Figure[] = [];
      for (const period of ["first minute", "steady state"]) {
        const before = await cpuSecondsOfAll(members);
        const { requests, seconds, p99Ms } = await load.next();
        const cpuSeconds = (await cpuSecondsOfAll(members)) - before;
        figures.push(
          ...figuresOf(`Kubernetes load, ${period}`, {
            "calls/s": requests / seconds,
            "CPU us/call": (cpuSeconds * 1e6) / requests,
            "p99 ms": p99Ms,
            "compacting ms": Math.max(0, ...members.flatMap(compactionTimesOf)),
            "private MiB": (await largestMemoryOf(members)).anonymousMib,
          }),
        );
      }
      await load.end();
      return figures;
    },
  );
}

/** Returns the duration of each compaction that the member has finished, in milliseconds. */
export function compactionTimesOf({ logFile }: Member): number[] {
  const lines = readFileSync(logFile, "utf8").matchAll(/finished scheduled compaction.*"took":"([^"]+)"/g);
  return [...lines].map(([, took = ""]) => must(parseDurationMs(took), "the log has a duration"));
}

const putCount = 30_000;
const compaction = ["--compact-interval=10s", "--compact-index-delta=1000"];
const putRows = [
  { name: "puts of 15 kB", flags: [], isWatched: false },
  { name: "puts of 15 kB, compactions", flags: compaction, isWatched: false },
  { name: "puts of 15 kB, compactions, watchers", flags: compaction, isWatched: true },
];

/** Sends puts with etcd's benchmark tool. Each row starts a new cluster without TLS. */
export async function measureLargeValues(contender: Contender, divisor: number): Promise<Figure[]> {
  const count = putCount / divisor;
  const put = ["put", "--key-size=16", "--key-space-size=10000", "--val-size=15000", `--total=${count}`];
  const figures: Figure[] = [];
  for (const { name, flags, isWatched } of putRows) {
    const cluster = await startCluster(contender);
    try {
      const members = cluster.processes;
      const watchers = isWatched ? await startLoad(members, ["--in-flight=0"]) : undefined;
      const endpoint = members.map((member) => member.endpoint).join(",");
      const before = await cpuSecondsOfAll(members);
      const concurrency = { connections: 4, streams: 8 };
      const { callsPerSecond, p50Ms, p99Ms } = await benchmark(
        { endpoint },
        [...put, ...flags],
        count,
        concurrency,
      );
      const { anonymousMib } = await largestMemoryOf(members);
      await watchers?.end();
      const cpuUs = (((await cpuSecondsOfAll(members)) - before) * 1e6) / count;
      figures.push(
        ...figuresOf(name, {
          "calls/s": callsPerSecond,
          "CPU us/call": cpuUs,
          "median ms": p50Ms,
          "p99 ms": p99Ms,
          "private MiB": anonymousMib,
        }),
      );
    } finally {
      await cluster.stop();
    }
  }
  return figures;
}
