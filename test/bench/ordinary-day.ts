// What most clusters do all day: nothing, or about 100 writes a second on a store of 20,000 keys. All contenders run at
// once, and take turns with the others suspended, so that a change in the machine's speed affects them equally.
import { execFileSync, spawn } from "node:child_process";
import { readFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { setTimeout as sleep } from "node:timers/promises";
import type { Cluster } from "../tools/cluster.ts";
import { toolPath } from "../tools/toolchain.ts";
import { type Contender, startCluster } from "./contenders.ts";
import { startLoad } from "./kubernetes.ts";
import { quantile } from "./load.ts";
import { largestMemoryOf, preciseCpuSecondsOfAll } from "./process.ts";
import { type Figure, figuresOf } from "./table.ts";
import { resume, suspend, whileResumed } from "./turns.ts";

const keyCount = 20_000;
const putsPerSecond = 100;
/** Members drop a peer stream that has been silent for 5 s, so no cluster may be suspended for that long. */
const pausePuts = 400;
/** The timers that became due during a suspension all run at its end. These first puts of a turn are not measured. */
const leadInPuts = 40;
const turnsPerRound = 2;
const warmUpRounds = 3;
/** After a load, both programs have background work for a while. */
const settleMs = 30_000;
const idleRoundMs = 5_000;

interface Player {
  readonly cluster: Cluster;
  /** Sends puts at the fixed rate, and resolves with their latencies. Rejects when one fails. */
  readonly put: (count: number) => Promise<number[]>;
  readonly figures: Figure[];
}

interface Shape {
  readonly size: number;
  readonly valueBytes: number;
  /** With mTLS, and a `prev_kv` watcher on each member. */
  readonly isSecure: boolean;
}

/** Starts a cluster of each contender and writes every key. `work` gets them suspended, and adds to their figures. */
async function withPlayers(
  contenders: readonly Contender[],
  { size, valueBytes, isSecure }: Shape,
  work: (players: readonly Player[]) => Promise<void>,
): Promise<Figure[][]> {
  await using stops = new AsyncDisposableStack();
  const players: Player[] = [];
  for (const contender of contenders) {
    const cluster = await startCluster(contender, { size, isSecure });
    stops.defer(() => cluster.stop());
    const tlsFlags = isSecure ? cluster.tls.clientFlags : [];
    for (const { clientUrl } of isSecure ? cluster.processes : [])
      stops.defer(await watchEverything(clientUrl, tlsFlags));
    const flags = [`--pods=${keyCount}`, `--value-bytes=${valueBytes}`, `--rate=${putsPerSecond}`];
    const load = await startLoad(cluster.processes, [...flags, "--in-flight=12", ...tlsFlags]);
    stops.defer(() => load.end());
    players.push({ cluster, put: load.put, figures: [] });
  }
  for (const { cluster } of players) suspend(cluster);
  await work(players);
  return players.map(({ figures }) => figures);
}

/** Returns a function that stops the watcher, and throws if it has exited before. */
export async function watchEverything(url: string, tlsFlags: readonly string[]): Promise<() => void> {
  const args = [
    "watch",
    "--prefix",
    "",
    "--prev-kv",
    "--write-out=protobuf",
    `--endpoints=${url}`,
    ...tlsFlags,
  ];
  const child = spawn(await toolPath("etcdctl"), args, { stdio: "ignore" });
  return () => {
    if (child.exitCode !== null) throw new Error("a watcher has exited");
    child.kill();
  };
}

/** Three members with mTLS: puts of 4 kB with a `prev_kv` watcher on each member, and then no requests. */
export function measureOrdinaryCluster(
  contenders: readonly Contender[],
  rounds: number,
): Promise<Figure[][]> {
  const count = Math.min(Math.floor(pausePuts / Math.max(1, contenders.length - 1)) - leadInPuts, 250);
  return withPlayers(contenders, { size: 3, valueBytes: 4_096, isSecure: true }, async (players) => {
    for (let round = -warmUpRounds; round < rounds; round++) {
      const totals = players.map((player) => ({ ...player, cpuSeconds: 0, latencies: [] as number[] }));
      for (let turn = 0; turn < turnsPerRound; turn++) {
        for (const total of totals) {
          await whileResumed(total.cluster, async () => {
            await total.put(leadInPuts);
            total.cpuSeconds -= await preciseCpuSecondsOfAll(total.cluster.processes);
            total.latencies.push(...(await total.put(count)));
            total.cpuSeconds += await preciseCpuSecondsOfAll(total.cluster.processes);
          });
        }
      }
      for (const { cluster, figures, cpuSeconds, latencies } of round < 0 ? [] : totals) {
        const sorted = latencies.sort((a, b) => a - b);
        figures.push(
          ...figuresOf("ordinary day, 3 members, 100 puts/s of 4 kB", {
            "CPU us/call": (cpuSeconds * 1e6) / latencies.length,
            "median ms": quantile(sorted, 0.5),
            "p99 ms": quantile(sorted, 0.99),
            "private MiB": (await largestMemoryOf(cluster.processes)).anonymousMib,
          }),
        );
      }
    }
    await measureIdle(players, "ordinary day, 3 members, idle", rounds);
  });
}

/** Nothing is suspended here, because timers would then run more often in relation to the measured time. */
async function measureIdle(players: readonly Player[], workload: string, rounds: number): Promise<void> {
  for (const { cluster } of players) resume(cluster);
  await sleep(settleMs);
  for (let round = 0; round < rounds; round++) {
    const before = await cpuSecondsOfEach(players);
    await sleep(idleRoundMs);
    for (const [i, after] of (await cpuSecondsOfEach(players)).entries()) {
      const msPerSecond = ((after - Number(before[i])) * 1e6) / idleRoundMs;
      players[i]?.figures.push(...figuresOf(workload, { "CPU ms/s": msPerSecond }));
    }
  }
}

function cpuSecondsOfEach(players: readonly Player[]): Promise<number[]> {
  return Promise.all(players.map(({ cluster }) => preciseCpuSecondsOfAll(cluster.processes)));
}

/** One member: what each put costs at the block device, and then no requests. */
export function measureOrdinaryMember(
  contenders: readonly Contender[],
  rounds: number,
  valueBytes: number,
): Promise<Figure[][]> {
  const count = 500;
  return withPlayers(contenders, { size: 1, valueBytes, isSecure: false }, async (players) => {
    for (let round = -warmUpRounds; round < rounds; round++) {
      for (const { cluster, put, figures } of players) {
        const before = deviceWrites();
        await whileResumed(cluster, () => put(count));
        const after = deviceWrites();
        if (round < 0) continue;
        figures.push(
          ...figuresOf(`ordinary day, 1 member, 100 puts/s of ${valueBytes} bytes`, {
            "device writes/call": (after.count - before.count) / count,
            "device kB/call": (after.bytes - before.bytes) / count / 1000,
          }),
        );
      }
    }
    if (valueBytes === 4_096) await measureIdle(players, "ordinary day, 1 member, idle", rounds);
  });
}

/**
 * Returns the writes of the block device that holds the temporary directory, after a sync. Any other writer counts too.
 * /proc/PID/io would count whole large folios.
 */
function deviceWrites(): { readonly count: number; readonly bytes: number } {
  execFileSync("sync", ["--file-system", tmpdir()]);
  const device = execFileSync("findmnt", ["-no", "MAJ:MIN", "--target", tmpdir()], {
    encoding: "utf8",
  }).trim();
  const [, , , , count, , sectors] = readFileSync(`/sys/dev/block/${device}/stat`, "utf8")
    .trim()
    .split(/\s+/);
  return { count: Number(count), bytes: Number(sectors) * 512 };
}
