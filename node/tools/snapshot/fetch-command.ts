// The command `snapshot fetch`.

import { createReadStream, lstatSync, renameSync } from "node:fs";
import { dirname, join } from "node:path";
import { buffer } from "node:stream/consumers";
import { fileKindOf, sniffBytes } from "../../lib/file-kind.ts";
import { createScratchDir } from "../../lib/files/scratch.ts";
import { BoltError } from "../../storage/bbolt/format.ts";
import { BoltReader, notBoltReason } from "../../storage/bbolt/reader.ts";
import { StoredSnapshot } from "../../storage/bbolt/snapshot-file.ts";
import { hasLmdbMagic } from "../../storage/lmdb/pages/data-file.ts";
import type { Command, Context } from "../command.ts";
import { withSnapshot } from "../datadir/open-snapshot.ts";
import { FileStore } from "../object-store/file-store.ts";
import { serversOf, storageFlags } from "../object-store/flags.ts";
import type { Chunks } from "../object-store/store.ts";
import { type Digest, Digester, endsWithOwnDigest } from "./digest.ts";
import { identitiesOf } from "./flags.ts";
import { plainBlocksOf } from "./plain-copy.ts";
import { recordDamage } from "./record.ts";
import { type Result, resultFlag, withJsonResult } from "./result.ts";
import {
  type ChosenSnapshot,
  damageOf,
  rethrowAsDamage,
  selectionFlags,
  selectSnapshot,
  warningOfReplacedFile,
} from "./selection.ts";
import { locationHelp } from "./stored-commands.ts";
import { digestFault, fetchTo } from "./verify.ts";

export const fetchCommand: Command = {
  synopsis: "LOCATION --out FILE [flags]",
  summary: "Downloads a snapshot as it is stored, or unpacked for etcdutl.",
  details: `If the file is damaged according to --sha256, its manifest or its own checksum, the command fails. Except with --unpack, it keeps the file as FILE.damaged.\n${locationHelp}`,
  wordCount: [1, 1],
  flags: {
    out: { value: "FILE", help: "path to write the snapshot to" },
    unpack: { help: "decrypt and decompress the file, so that etcdutl can read it" },
    ...selectionFlags,
    "scratch-dir": {
      value: "DIR",
      help: "directory for the temporary files of --unpack (default: that of --out)",
    },
    "age-identity": { value: "FILE", help: "file with the age private key, for --unpack" },
    ...resultFlag,
    ...storageFlags,
  },
  run: withJsonResult(async (context) => {
    const { given } = context;
    const chosen = await selectSnapshot(context);
    const fetchFile = given.isSet("unpack") ? fetchUnpacked : fetchAsStored;
    const out = given.required("out");
    if (lstatSync(out, { throwIfNoEntry: false }) !== undefined) throw existsError(out);
    return fetchFile(context, chosen, out);
  }),
};

async function fetchAsStored(context: Context, chosen: ChosenSnapshot, out: string): Promise<Result> {
  const digester = new Digester();
  await writeOutput(context, out, digester.through(chosen.store.read())).catch(rethrowAsDamage(chosen));
  const digest = digester.result();
  const fault = await faultOf(chosen, out, digest);
  if (fault !== undefined) renameSync(out, `${out}.damaged`);
  const result = await resultOf(context, chosen, digest, fault);
  if (fault !== undefined) return { ...result, keptAs: `${out}.damaged` };
  const kind = await kindOf(out);
  if (kind?.packing !== undefined)
    context.log.info(`the file is ${kind.name}; pass --unpack for a file that etcdutl can read`, { out });
  return result;
}

async function fetchUnpacked(context: Context, chosen: ChosenSnapshot, out: string): Promise<Result> {
  const identities = identitiesOf(context);
  using scratch = createScratchDir(context.given.value("scratch-dir") || dirname(out));
  const scratchDir = scratch.path;
  const path = join(scratchDir, "snapshot");
  const digest = await fetchTo(chosen.store, path).catch(rethrowAsDamage(chosen));
  const result = await resultOf(context, chosen, digest, await faultOf(chosen, path, digest));
  if ("error" in result) return result;
  const hasChecksum = await withSnapshot({ path, scratchDir, identities }, async (file) => {
    if (file.hasDigest) file.verifyDigest();
    else checkLength(file);
    await writeOutput(context, out, plainBlocksOf(file));
    return file.hasDigest;
  }).catch((cause: Error) => {
    // The temporary file is gone when the message is read.
    throw new Error(cause.message.replaceAll(path, chosen.artifact.uri), { cause });
  });
  if (!hasChecksum) context.log.warn("the file has no checksum, so etcdutl needs --skip-hash-check", { out });
  return result;
}

/** The file gets its name only when it is complete, because a part of it could pass for a backup. */
async function writeOutput({ given }: Context, out: string, chunks: Chunks): Promise<void> {
  if (!(await new FileStore(out, serversOf(given)).write(chunks))) throw existsError(out);
}

async function kindOf(path: string) {
  return fileKindOf(await buffer(createReadStream(path, { end: sniffBytes - 1 })));
}

/** The checksum of a compressed or encrypted snapshot can be checked only by --unpack. */
async function contentFault(path: string, digest: Digest): Promise<string | undefined> {
  using file = new StoredSnapshot(path);
  if ((await kindOf(path))?.packing !== undefined || hasLmdbMagic(file)) return undefined;
  if (file.hasDigest) {
    const isIntact = await endsWithOwnDigest(path, digest);
    return isIntact ? undefined : "the snapshot is damaged: it does not match the SHA-256 at its end";
  }
  const reason = notBoltReason(file);
  if (reason !== undefined) return `the file is ${reason}`;
  try {
    checkLength(file);
    return undefined;
  } catch (error) {
    if (error instanceof BoltError) return error.message;
    throw error;
  }
}

/** Throws BoltError if the file is truncated, which also removes its checksum. */
function checkLength(file: StoredSnapshot): void {
  new BoltReader(file);
}

async function faultOf(chosen: ChosenSnapshot, path: string, digest: Digest): Promise<string | undefined> {
  const expected = chosen.sha256 ?? chosen.manifest?.sha256;
  if (expected === undefined) return contentFault(path, digest);
  const fault = digestFault(digest, expected)?.message;
  const isReplaced =
    fault !== undefined && chosen.sha256 === undefined && (await endsWithOwnDigest(path, digest));
  return isReplaced ? undefined : fault;
}

function existsError(out: string): Error {
  return new Error(`--out ${out} exists`);
}

/** The result describes the stored file, and has an error if that is damaged. */
async function resultOf(
  context: Context,
  chosen: ChosenSnapshot,
  digest: Digest,
  fault: string | undefined,
): Promise<Result> {
  const artifact = { ...chosen.artifact, ...digest };
  if (fault === undefined) {
    const warning = await warningOfReplacedFile(context, chosen, digest);
    return { artifact, ...chosen.skipped, ...warning, ...(chosen.skipsNewer && { isPartial: true }) };
  }
  const isDamaged = await recordDamage(chosen.store, { digest }, context.log);
  return { artifact, error: fault, ...(isDamaged && damageOf(chosen)) };
}
