// How long `archive log` for the last hour and an undo's preview take on a week of segments, with zstd and age, in a mock of
// S3 with 20 ms of latency.
//
//   npm run bench -- archive-replay [--segments N] [--writes N] [--keys N] [--value-bytes N] [--member NAME,...]
//
// Both commands ask for a time just before a base snapshot, so they replay the `--segments` segments since the one before it,
// and `log` an hour more. An archiver allows 1,200, or 4 per MiB of a store above 300 MiB; 0.6.0 allowed 28,800. Each of them has
// `--writes` transactions. Neither command reads the earlier segments, so they are nearly empty, until the keys are created.

import { createCipheriv, hkdfSync } from "node:crypto";
import { mkdtempDisposableSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { zstdCompressSync } from "node:zlib";
import { Decrypter, Encrypter } from "age-encryption";
import { newIdentity } from "../../node/lib/age.ts";
import { assert, must } from "../../node/lib/assert.ts";
import { exitProcess } from "../../node/lib/exit-process.ts";
import { decodeBase } from "../../node/tools/archive/format/format.ts";
import { segmentIntervalMs, writeBusyArchive } from "../../node/tools/archive/testing/busy-archive.ts";
import { segmentLimitIn } from "../../node/tools/archive/write/bases.ts";
import { Running } from "../e2e/support/command.ts";
import { inMebibytes } from "../e2e/support/memory.ts";
import { commandOf } from "../tools/member.ts";
import { type Contender, contenderOf, contendersOf, withCluster } from "./contenders.ts";
import { type DistantBucket, startDistantBucket } from "./distant-bucket.ts";
import { cpuSecondsOfExitedChildren } from "./process.ts";

const { values: args } = parseArgs({
  options: {
    segments: { type: "string", default: `${segmentLimitIn({ scheme: "s3" }).count}` },
    writes: { type: "string", default: "30" },
    keys: { type: "string", default: "100000" },
    "value-bytes": { type: "string", default: "1800" },
    member: { type: "string", default: "built" },
  },
});
const [segmentsPerBase, writeCount, keyCount] = [
  Number(args.segments),
  Number(args.writes),
  Number(args.keys),
];
const segmentsPerHour = 3_600_000 / segmentIntervalMs;
/** The newest base snapshot follows this segment. */
const lastBase = Math.ceil((7 * 24 * segmentsPerHour) / segmentsPerBase) * segmentsPerBase;
const firstReplayed = lastBase - segmentsPerBase + 1;
const segmentCount = lastBase + segmentsPerHour - 1;
const startMs = Date.UTC(2026, 0, 1);
const hourAgo = new Date(startMs + (lastBase - 1) * segmentIntervalMs).toISOString();
const keysPerSegment = 1_000;
const { identity, recipient } = await newIdentity();

/** All files get the same header and key, which saves a minute. A reader keeps nothing of one file for the next. */
async function newPacker(): Promise<(bytes: Uint8Array) => Uint8Array> {
  const [encrypter, decrypter] = [new Encrypter(), new Decrypter()];
  encrypter.addRecipient(recipient);
  decrypter.addIdentity(identity);
  const head = (await encrypter.encrypt("")).subarray(0, -16);
  const fileKey = await decrypter.decryptHeader(head);
  const key = new Uint8Array(hkdfSync("sha256", fileKey, head.subarray(-16), "payload", 32));
  const chunkBytes = 64 << 10;
  return (bytes) => {
    const plain = zstdCompressSync(bytes);
    const parts = [head];
    for (let start = 0; start < plain.length; start += chunkBytes) {
      const nonce = Buffer.alloc(12);
      nonce.writeUInt32BE(start / chunkBytes, 7);
      nonce[11] = Number(start + chunkBytes >= plain.length);
      const cipher = createCipheriv("chacha20-poly1305", key, nonce);
      parts.push(
        cipher.update(plain.subarray(start, start + chunkBytes)),
        cipher.final(),
        cipher.getAuthTag(),
      );
    }
    return Buffer.concat(parts);
  };
}

async function writeWeek(directory: string): Promise<ReadonlyMap<string, Uint8Array>> {
  const files = new Map<string, Uint8Array>();
  const pack = await newPacker();
  const packedNothing = pack(new Uint8Array());
  const firstCreating = firstReplayed - Math.ceil(keyCount / keysPerSegment);
  const writeCountOf = (sequence: number) => {
    if (sequence >= firstCreating) return sequence >= firstReplayed ? writeCount : keysPerSegment;
    // Base snapshots at the same index would have the same name.
    return sequence % segmentsPerBase === 1 ? 1 : 0;
  };
  await writeBusyArchive({
    ...{ directory, startMs, segmentCount, segmentsPerBase, keyCount },
    valueBytes: Number(args["value-bytes"]),
    writeCountOf,
    packed: { compression: "zstd", encryption: "age" },
    pack: (bytes) => (bytes.length === 0 ? packedNothing : pack(bytes)),
    write: (name, bytes) => files.set(name, bytes),
    jumpsMs: new Map(),
  });
  return files;
}

/** Prints the figures of one command, and returns its output. */
async function measure(
  contender: Contender,
  bucket: DistantBucket,
  words: readonly string[],
): Promise<string> {
  const [node = "", ...bin] = await commandOf(contender);
  const env = { ...bucket.env, ETCDLIKE_AGE_IDENTITY: identity };
  const [requests, cpu, startedMs] = [
    bucket.requestCount(),
    await cpuSecondsOfExitedChildren(),
    performance.now(),
  ];
  const { code, stdout, stderr } = await new Running([node, ...bin, ...words, bucket.flag], {
    env,
    timeoutMs: 3_600_000,
  }).finished;
  assert(code === 0, "the command succeeds", { stderr });
  const figures = [
    `${((performance.now() - startedMs) / 1000).toFixed(1)} s`,
    `${((await cpuSecondsOfExitedChildren()) - cpu).toFixed(1)} s of CPU`,
    `${bucket.requestCount() - requests} requests`,
  ];
  console.log(`${contender.name}, ${words[0] === "undo" ? "undo" : "log"}: ${figures.join(", ")}`);
  return stdout;
}

async function measureBoth(contender: Contender, bucket: DistantBucket): Promise<void> {
  const log = await measure(contender, bucket, ["archive", "log", bucket.uri, `--since=${hourAgo}`]);
  assert(log.split("\n").length > segmentsPerHour * writeCount, "the log has the hour's changes");
  await withCluster(contenderOf("built"), { size: 1 }, async ({ members }) => {
    const preview = await measure(contender, bucket, [
      ...["undo", `--archive=${bucket.uri}`, `--to-time=${hourAgo}`, "--prefix=key/0000", "--dry-run"],
      ...[`--endpoints=${members[0]?.process?.clientUrl}`, "--allow-other-cluster"],
    ]);
    assert(preview.includes(`\n${Math.min(keyCount, 1_000)} to create`), "the preview has the prefix's keys");
  });
}

{
  using scratch = mkdtempDisposableSync(join(tmpdir(), "archive-bench-"));
  const files = await writeWeek(scratch.path);
  using bucket = await startDistantBucket(files, { directory: scratch.path, latencyMs: 20 });
  const bases = [...files].filter(([name]) => /^bases.*json$/.test(name));
  const [name, bytes] = must(bases.at(-2), "there is a base snapshot to replay from");
  const size = inMebibytes(decodeBase(bytes, name).snapshotBytes);
  console.log(`${segmentCount} segments, and ${bases.length} base snapshots of up to ${size}`);
  for (const contender of contendersOf(args.member)) await measureBoth(contender, bucket);
}
exitProcess(0);
