// What most clusters do all day: nothing, or about 100 writes a second on a store of 20,000 keys.
import { execFileSync, spawn } from "node:child_process";
import { readFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { setTimeout as sleep } from "node:timers/promises";
import { start } from "../tools/member.ts";
import { toolPath } from "../tools/toolchain.ts";
import { type Contender, withCluster } from "./contenders.ts";
import { benchmark } from "./load.ts";
import { largestMemoryOf, preciseCpuSecondsOfAll } from "./process.ts";
import { type Figure, figuresOf } from "./table.ts";

const keyCount = 20_000;
const putsPerSecond = 100;
const measuredSeconds = 40;
/** After a load, both programs have background work for a while. */
const settleMs = 30_000;

/** Sends puts with etcd's benchmark tool. Each method rejects when a request fails. */
class Writer {
  readonly #target: { readonly endpoint: string };
  readonly #args: readonly string[];

  constructor(endpoints: readonly string[], valueBytes: number, tlsFlags: readonly string[] = []) {
    this.#target = { endpoint: endpoints.join() };
    this.#args = [
      "put",
      "--key-size=16",
      `--key-space-size=${keyCount}`,
      `--val-size=${valueBytes}`,
      ...tlsFlags,
    ];
  }

  /** Writes every key, and then warms up at the measured rate. */
  async prepare(seconds: number): Promise<void> {
    const args = [...this.#args, "--sequential-keys", `--total=${keyCount}`];
    await benchmark(this.#target, args, keyCount, { connections: 3, streams: 4 });
    await this.update(seconds);
  }

  /** Updates random keys at the fixed rate. */
  update(seconds: number) {
    const count = putsPerSecond * seconds;
    const args = [...this.#args, `--total=${count}`, `--rate=${putsPerSecond}`];
    return benchmark(this.#target, args, count, { connections: 3, streams: 1 });
  }
}

/** Three members with mTLS: puts of 4 kB with a `prev_kv` watcher on each member, and then no requests. */
export function measureOrdinaryCluster(contender: Contender, divisor: number): Promise<Figure[]> {
  return withCluster(contender, { isSecure: true }, async ({ processes: members, tls: { clientFlags } }) => {
    const seconds = Math.ceil(measuredSeconds / divisor);
    const endpoints = members.map(({ clientUrl }) => clientUrl);
    const etcdctl = await toolPath("etcdctl");
    const watch = ["watch", "--prefix", "", "--prev-kv", "--write-out=protobuf", ...clientFlags];
    const watchers = endpoints.map((url) =>
      spawn(etcdctl, [...watch, `--endpoints=${url}`], { stdio: "ignore" }),
    );
    try {
      const writer = new Writer(endpoints, 4_096, clientFlags);
      await writer.prepare(seconds / 2);
      const beforePuts = await preciseCpuSecondsOfAll(members);
      const { calls, p50Ms, p99Ms } = await writer.update(seconds);
      const putSeconds = (await preciseCpuSecondsOfAll(members)) - beforePuts;
      const { anonymousMib } = await largestMemoryOf(members);
      if (watchers.some(({ exitCode }) => exitCode !== null)) throw new Error("a watcher has exited");
      await sleep(settleMs / divisor);
      const beforeIdle = await preciseCpuSecondsOfAll(members);
      await sleep(seconds * 500);
      const idleSeconds = (await preciseCpuSecondsOfAll(members)) - beforeIdle;
      return [
        ...figuresOf("ordinary day, 3 members, idle", { "CPU ms/s": (idleSeconds * 2_000) / seconds }),
        ...figuresOf("ordinary day, 3 members, 100 puts/s of 4 kB", {
          "CPU us/call": (putSeconds * 1e6) / calls,
          "median ms": p50Ms,
          "p99 ms": p99Ms,
          "private MiB": anonymousMib,
        }),
      ];
    } finally {
      for (const watcher of watchers) watcher.kill();
    }
  });
}

/** Returns the writes of the block device that holds the temporary directory, after a sync. Any other writer counts too. */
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

/** One member: what each put costs at the block device. /proc/PID/io would count whole large folios. */
export async function measureDeviceWrites(
  contender: Contender,
  valueBytes: number,
  divisor: number,
): Promise<Figure[]> {
  const seconds = Math.ceil(measuredSeconds / divisor);
  const member = await start(contender);
  try {
    const writer = new Writer([member.endpoint], valueBytes);
    await writer.prepare(seconds / 2);
    const before = deviceWrites();
    const { calls } = await writer.update(seconds);
    const after = deviceWrites();
    return figuresOf(`ordinary day, 1 member, 100 puts/s of ${valueBytes} bytes`, {
      "device writes/call": (after.count - before.count) / calls,
      "device kB/call": (after.bytes - before.bytes) / calls / 1000,
    });
  } finally {
    await member.stop();
  }
}
