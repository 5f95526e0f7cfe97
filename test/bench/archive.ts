// A continuous archive under load: its lag, its CPU cost on the source member, and the speed and memory of a restore.
//
//   npm run bench -- archive [--entries N] [--rate N] [--s3] [--packed] [--random-keys] [--limit MIB]
//                            [--member built|etcdlike]
//
// Three members get puts of 1 kB at a fixed rate, and a follower feeds an archive in a directory, or with `--s3` on a local S3
// server. `--packed` compresses and encrypts it. The cost is the CPU of that follower relative to the other one, divided by the
// same ratio without an archiver. The restores replay a tenth of the entries, and then all. With `--limit` (root), the archiver
// and the restores have that memory limit. The puts go through 100,000 keys in order, or with `--random-keys` in a scattered order.

import { randomBytes } from "node:crypto";
import { mkdirSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { parseArgs } from "node:util";
import { newIdentity } from "../../node/lib/age.ts";
import { assert, must } from "../../node/lib/assert.ts";
import { utf8 } from "../../node/lib/bytes.ts";
import { exitProcess } from "../../node/lib/exit-process.ts";
import { configureCollector } from "../../node/lib/memory/garbage.ts";
import { freePort } from "../../node/lib/testing/scratch.ts";
import { Archive } from "../../node/tools/archive/format/archive.ts";
import { findPoint } from "../../node/tools/archive/read/points.ts";
import { withReplay } from "../../node/tools/archive/restore/replay.ts";
import { openStore, parseDir } from "../../node/tools/object-store/location.ts";
import { codecs } from "../../node/wire/codecs.ts";
import { Running } from "../e2e/support/command.ts";
import { inMebibytes, memoryOf } from "../e2e/support/memory.ts";
import { commandOf } from "../tools/member.ts";
import { MemoryGroup } from "../tools/memory-group.ts";
import { startMinio } from "../tools/minio.ts";
import { CallClient } from "./calls.ts";
import { leaderOf } from "./cluster.ts";
import { contenderOf, startCluster } from "./contenders.ts";
import { preciseCpuSecondsOf } from "./process.ts";
import { largeQuotaFlags } from "./workloads.ts";

const { values: args } = parseArgs({
  options: {
    entries: { type: "string", default: "900000" },
    rate: { type: "string", default: "5000" },
    s3: { type: "boolean", default: false },
    "random-keys": { type: "boolean", default: false },
    limit: { type: "string" },
    packed: { type: "boolean", default: false },
    member: { type: "string", default: "built" },
  },
});
const [entryCount, rate] = [Number(args.entries), Number(args.rate)];
const keyCount = 100_000;
const keyStep = args["random-keys"] ? 7919 : 1;
const tickMs = 10;
const timeoutMs = 3_600_000;

const contender = contenderOf(args.member);
const { program } = contender;
const dir = mkdtempSync(join(tmpdir(), "archive-bench-"));
const group = args.limit === undefined ? undefined : new MemoryGroup(Number(args.limit) << 20);
const minio = args.s3 ? await startMinio() : undefined;
const cluster = await startCluster(contender, { flags: largeQuotaFlags });
const { identity, recipient } = await newIdentity();
const env = {
  AWS_ACCESS_KEY_ID: minio?.accessKey ?? "",
  AWS_SECRET_ACCESS_KEY: minio?.secretKey ?? "",
  ETCDLIKE_AGE_IDENTITY: identity,
};
const uri = minio === undefined ? join(dir, "archive") : `s3://${minio.bucket}/archive`;

async function startCommand(word: string, ...flags: readonly string[]): Promise<Running> {
  const [node = "", ...bin] = [...(group?.prefix ?? []), ...(await commandOf({ kind: "etcdlike", program }))];
  const locationArgs = [uri, `--s3-endpoint=${minio?.endpoint ?? ""}`, "--s3-path-style"];
  return new Running([node, ...bin, "archive", word, ...locationArgs, ...flags], { env, timeoutMs });
}

/** Samples rarely, because the load needs all of the CPU. */
async function peakAnonymous(pid: number, during: Promise<unknown>): Promise<number> {
  let peak = 0;
  const timer = setInterval(async () => {
    peak = Math.max(peak, (await memoryOf(pid).catch(() => undefined))?.anonymous || 0);
  }, 200);
  await during.finally(() => clearInterval(timer));
  return peak;
}

/** Returns the revision of the base snapshot. */
async function measureArchiving(): Promise<number> {
  const leader = await leaderOf(cluster);
  const [source, other] = cluster.members.flatMap(({ process }) =>
    process === undefined || process === leader ? [] : [process],
  );
  assert(source !== undefined && other !== undefined, "there are two followers");
  const client = await CallClient.open(leader.endpoint, "/etcdserverpb.KV/Put");
  const values = Array.from({ length: 4_096 }, () => utf8(randomBytes(768).toString("base64")));
  let written = 0;
  const request = () =>
    codecs.PutRequest.encode(
      codecs.PutRequest.create({
        key: utf8(`key/${String((written * keyStep) % keyCount).padStart(6, "0")}`),
        value: values[written++ % values.length] as Uint8Array,
      }),
    );
  const write = async (count: number) => {
    const cpu = () => Promise.all([preciseCpuSecondsOf(source.pid), preciseCpuSecondsOf(other.pid)]);
    const [before, startedMs] = [await cpu(), performance.now()];
    for (let done = 0; done < count;) {
      const due = Math.min(count, Math.ceil(((performance.now() - startedMs) * rate) / 1000)) - done;
      await Promise.all([sleep(tickMs), due > 0 && client.run(due, 256, request)]);
      done += due;
    }
    const after = await cpu();
    return {
      ratio: (after[0] - before[0]) / (after[1] - before[1]),
      rate: (count * 1000) / (performance.now() - startedMs),
    };
  };
  await write(10 * rate);
  const without = await write(20 * rate);
  const port = await freePort();
  const packing = args.packed ? ["--compression=zstd", `--age-recipient=${recipient}`] : [];
  const archiver = await startCommand(
    "run",
    "--endpoints",
    source.clientUrl,
    `--listen=127.0.0.1:${port}`,
    ...packing,
  );
  await archiver.printed("stored a base snapshot");
  const baseRevision = written + 1;
  let lagSecondsMax = 0;
  const watching = setInterval(async () => {
    const { lagSeconds } = (await (await fetch(`http://127.0.0.1:${port}/status`)).json()) as {
      lagSeconds: number;
    };
    lagSecondsMax = Math.max(lagSecondsMax, lagSeconds);
  }, 250);
  const pid = must(archiver.child.pid, "the archiver runs");
  const earlyPeak = await peakAnonymous(pid, write(entryCount / 10));
  const writing = write(entryCount - entryCount / 10);
  const latePeak = await peakAnonymous(pid, writing);
  clearInterval(watching);
  await sleep(1_000);
  archiver.child.kill("SIGTERM");
  assert((await archiver.finished).code === 0, "the archiver stops", { log: archiver.stderr });
  const archived = await writing;
  console.log(`writes per second:             ${archived.rate.toFixed(0)}`);
  console.log(`largest lag:                   ${lagSecondsMax.toFixed(1)} s`);
  console.log(`CPU of the feeding member:     ${(archived.ratio / without.ratio).toFixed(3)} times`);
  console.log(
    `archiver's anonymous memory:   ${inMebibytes(earlyPeak)} in the first tenth, ${inMebibytes(latePeak)} later`,
  );
  return baseRevision;
}

async function measureRestore(baseRevision: number, count: number): Promise<void> {
  const revision = baseRevision + count;
  const out = join(dir, "restored.db");
  const startedMs = performance.now();
  const restore = await startCommand(
    "restore",
    `--to-revision=${revision}`,
    "--bump-revision=0",
    "--out",
    out,
  );
  const peak = await peakAnonymous(
    must(restore.child.pid, "the restore runs"),
    restore.printed("Restored revision"),
  );
  const seconds = (performance.now() - startedMs) / 1000;
  await restore.finished;
  rmSync(out);
  console.log(
    `restore of ${count} entries:  ${seconds.toFixed(1)} s in all, ${inMebibytes(peak)} of anonymous memory`,
  );
}

/** Times only the replay, from its first segment to its last, including download and decryption. */
async function measureReplay(baseRevision: number): Promise<void> {
  Object.assign(process.env, env);
  configureCollector();
  const archive = new Archive(
    await openStore(
      parseDir(uri, { s3: { endpoint: minio?.endpoint, region: "us-east-1", isPathStyle: true } }),
    ),
  );
  const point = await findPoint(archive, { kind: "revision", revision: baseRevision + entryCount });
  const directory = join(dir, "replay");
  mkdirSync(directory);
  let startedMs: number | undefined;
  const onRevision = () => {
    startedMs ??= performance.now();
    return false;
  };
  const workspace = { directory, identities: [identity], onProgress() {} };
  const tookMs = await withReplay(
    { archive, point, workspace },
    ({ flushed }) => flushed.then(() => performance.now() - (startedMs ?? 0)),
    onRevision,
  );
  console.log(
    `replay:                        ${((entryCount * 1000) / tookMs).toFixed(0)} entries per second`,
  );
}

try {
  const baseRevision = await measureArchiving();
  await cluster.stop();
  for (const count of [entryCount / 10, entryCount]) await measureRestore(baseRevision, count);
  await measureReplay(baseRevision);
} finally {
  await Promise.all([cluster.stop(), minio?.stop()]);
  group?.remove();
  rmSync(dir, { recursive: true, force: true });
}
exitProcess(0);
