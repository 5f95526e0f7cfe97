// An archive of a real etcd: what the archivers add to etcd's CPU time, and whether one keeps up under a memory limit.
//
//   npm run bench -- etcd-archive [--only cpu|load] [--turns N] [--keys N] [--rate N] [--seconds N] [--limit MIB]
//
// Both parts use three members with mTLS, and the bundle. They need root.
// cpu: the load of an ordinary day, and then none. An archiver runs beside each member, and is suspended in every other turn.
// load: puts of 2 kB at a fixed rate on a store with --keys of them. One archiver starts under that load, with a memory limit,
// and writes to a local S3 server with zstd and age. The archive is then rehearsed against the cluster.

import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { parseArgs } from "node:util";
import { newIdentity } from "../../node/lib/age.ts";
import { assert, must } from "../../node/lib/assert.ts";
import { exitProcess } from "../../node/lib/exit-process.ts";
import { freePort } from "../../node/lib/testing/scratch.ts";
import { Running } from "../e2e/support/command.ts";
import { inMebibytes, peakAnonymous } from "../e2e/support/memory.ts";
import { bundledProgram } from "../tools/bundle.ts";
import type { Cluster } from "../tools/cluster.ts";
import { etcdctl } from "../tools/etcdctl.ts";
import type { Member } from "../tools/member.ts";
import { MemoryGroup } from "../tools/memory-group.ts";
import { startMinio } from "../tools/minio.ts";
import { contenderOf, startCluster } from "./contenders.ts";
import { startLoad } from "./kubernetes.ts";
import { watchEverything } from "./ordinary-day.ts";
import { preciseCpuSecondsOf, preciseCpuSecondsOfAll } from "./process.ts";
import { largeQuotaFlags } from "./workloads.ts";

const { values: args } = parseArgs({
  options: {
    only: { type: "string" },
    turns: { type: "string", default: "40" },
    keys: { type: "string", default: "500000" },
    rate: { type: "string", default: "1000" },
    seconds: { type: "string", default: "120" },
    limit: { type: "string", default: "128" },
  },
});
const timeoutMs = 3_600_000;
/** A turn is shorter than the 5 s after which a suspended archiver would discard its time marks. */
const turn = { leadInMs: 500, measuredMs: 2_000 };
const ordinaryRate = 100;

function startArchive(words: readonly string[], env = {}, prefix: readonly string[] = []): Running {
  const [program = "", ...rest] = [...prefix, process.execPath, bundledProgram(), "archive", ...words];
  return new Running([program, ...rest], { env, timeoutMs });
}

function sourceFlagsOf(cluster: Cluster, { dataDir, clientUrl }: Member): readonly string[] {
  return ["--etcd-data-dir", dataDir, "--endpoints", clientUrl, ...cluster.tls.clientFlags];
}

async function measureCpu(dir: string): Promise<void> {
  await using stops = new AsyncDisposableStack();
  const cluster = await startCluster(contenderOf("etcd"), { isSecure: true });
  stops.defer(() => cluster.stop());
  const { processes, tls } = cluster;
  for (const { clientUrl } of processes) stops.defer(await watchEverything(clientUrl, tls.clientFlags));
  const loadFlags = ["--pods=20000", "--value-bytes=4096", `--rate=${ordinaryRate}`, "--in-flight=12"];
  const load = await startLoad(processes, [...loadFlags, ...tls.clientFlags]);
  stops.defer(() => load.end());
  const archivers = processes.map((one) =>
    startArchive(["run", join(dir, "cpu"), ...sourceFlagsOf(cluster, one)]),
  );
  for (const { child } of archivers) stops.defer(() => void child.kill("SIGKILL"));
  await Promise.any(archivers.map((one) => one.printed("stored a base snapshot")));
  await load.put(20 * ordinaryRate);
  const archiverPid = must(archivers[0]?.child.pid, "the archiver runs");
  const compare = async (name: string, run: (durationMs: number) => Promise<unknown>) => {
    const seconds = { with: 0, without: 0, archiver: 0 };
    for (let i = 0; i < 2 * Number(args.turns); i++) {
      const side = i % 2 === 0 ? "with" : "without";
      for (const { child } of archivers) child.kill(side === "with" ? "SIGCONT" : "SIGSTOP");
      await run(turn.leadInMs);
      seconds[side] -= await preciseCpuSecondsOfAll(processes);
      seconds.archiver -= await preciseCpuSecondsOf(archiverPid);
      await run(turn.measuredMs);
      seconds[side] += await preciseCpuSecondsOfAll(processes);
      seconds.archiver += await preciseCpuSecondsOf(archiverPid);
    }
    const msPerSecond = (total: number) =>
      ((total * 1e6) / (Number(args.turns) * turn.measuredMs)).toFixed(1);
    console.log(
      `${name}: CPU of an etcd member ${msPerSecond(seconds.without / 3)} ms/s without and ${msPerSecond(seconds.with / 3)} ` +
        `with archivers (${(seconds.with / seconds.without).toFixed(3)} times); of an archiver ${msPerSecond(seconds.archiver)} ms/s`,
    );
  };
  await compare("ordinary day", (durationMs) => load.put((durationMs * ordinaryRate) / 1000));
  await compare("idle", sleep);
}

async function measureLoad(dir: string): Promise<void> {
  await using stops = new AsyncDisposableStack();
  const group = new MemoryGroup(Number(args.limit) << 20);
  stops.defer(() => group.remove());
  const minio = await startMinio();
  stops.defer(() => minio.stop());
  const cluster = await startCluster(contenderOf("etcd"), { isSecure: true, flags: largeQuotaFlags });
  stops.defer(() => cluster.stop());
  const { processes, tls } = cluster;
  const source = must(processes[0], "the cluster has a member");
  const rate = Number(args.rate);
  const loadFlags = [`--pods=${args.keys}`, "--value-bytes=2048", `--rate=${rate}`, "--in-flight=64"];
  const load = await startLoad(processes, [...loadFlags, ...tls.clientFlags]);
  stops.defer(() => load.end());
  const [{ Status }] = JSON.parse(
    await etcdctl(source.clientUrl, ...tls.clientFlags, "endpoint", "status", "-w", "json"),
  );
  console.log(`store: ${(Status.dbSize / 1e9).toFixed(2)} GB`);

  const { identity, recipient } = await newIdentity();
  const env = {
    AWS_ACCESS_KEY_ID: minio.accessKey,
    AWS_SECRET_ACCESS_KEY: minio.secretKey,
    ETCDLIKE_AGE_IDENTITY: identity,
  };
  const location = [
    `s3://${minio.bucket}/archive`,
    `--s3-endpoint=${minio.endpoint}`,
    "--s3-path-style",
    `--scratch-dir=${dir}`,
  ];
  const port = await freePort();
  const flags = ["--compression=zstd", `--age-recipient=${recipient}`, `--listen=127.0.0.1:${port}`];
  const archiver = startArchive(
    ["run", ...location, ...sourceFlagsOf(cluster, source), ...flags],
    env,
    group.prefix,
  );
  stops.defer(async () => void (archiver.child.kill("SIGKILL") && (await archiver.finished)));
  const phase = async (name: string, isOver: (seconds: number) => boolean) => {
    const startedMs = performance.now();
    const elapsedSeconds = () => (performance.now() - startedMs) / 1000;
    let [count, lagSecondsMax] = [0, 0];
    const writing = async () => {
      while (!isOver(elapsedSeconds())) {
        count += (await load.put(rate)).length;
        assert(archiver.child.exitCode === null && archiver.child.signalCode === null, "the archiver runs", {
          log: archiver.stderr,
        });
        void fetch(`http://127.0.0.1:${port}/status`)
          .then((response) => response.json() as Promise<{ lagSeconds: number }>)
          .then(
            ({ lagSeconds }) => {
              lagSecondsMax = Math.max(lagSecondsMax, lagSeconds);
            },
            () => {},
          );
      }
    };
    const peak = await peakAnonymous(must(archiver.child.pid, "the archiver runs"), writing());
    console.log(
      `${name}: ${elapsedSeconds().toFixed(0)} s, ${(count / elapsedSeconds()).toFixed(0)} writes/s, ` +
        `largest lag ${lagSecondsMax.toFixed(1)} s, ${inMebibytes(peak)} of anonymous memory`,
    );
  };
  await phase("until the first base snapshot", () => archiver.stderr.includes("stored a base snapshot"));
  await phase("afterwards", (seconds) => seconds >= Number(args.seconds));
  console.log(
    `warnings of the archiver: ${
      archiver.stderr
        .split("\n")
        .filter((line) => !/"level":"info"|^$/.test(line))
        .join("\n") || "none"
    }`,
  );

  const startedMs = performance.now();
  const rehearsal = startArchive(
    ["rehearse", ...location, "--endpoints", source.clientUrl, ...tls.clientFlags, "--check"],
    env,
  );
  const { code, stdout, stderr } = await rehearsal.finished;
  assert(code === 0, "the restored store has etcd's hash", { stdout, stderr });
  console.log(`rehearsal with an equal hash: ${((performance.now() - startedMs) / 1000).toFixed(0)} s`);
}

const dir = mkdtempSync(join(tmpdir(), "etcd-archive-bench-"));
try {
  if (args.only !== "load") await measureCpu(dir);
  if (args.only !== "cpu") await measureLoad(dir);
} finally {
  rmSync(dir, { recursive: true, force: true });
}
exitProcess(0);
