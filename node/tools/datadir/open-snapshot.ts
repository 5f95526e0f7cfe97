// Opens a snapshot, detecting its format from its content rather than its name: a bbolt file or a copy of etcdlike's
// store, possibly compressed or archived, or the data directory of a stopped etcdlike member. Every command that reads
// snapshots uses this file.

import { existsSync, statSync } from "node:fs";
import { constants, inflateRawSync } from "node:zlib";
import { findEtcdStore, readEtcdStore } from "../../datadir/etcd-store.ts";
import { summaryOfStore } from "../../datadir/read-store.ts";
import { isStaleStore, staleNoteName } from "../../datadir/stale-store.ts";
import { readStoreCopy, rejectIfRolledBack } from "../../datadir/store-copy.ts";
import { StoreMetadata } from "../../datadir/store-metadata.ts";
import { contentsOfBolt, summaryOf } from "../../datadir/store-summary.ts";
import { decrypted, KeyError } from "../../lib/age.ts";
import { fileKindOf, lmdbKind, sniffBytes, wrongFormatText } from "../../lib/file-kind.ts";
import { createUnnamedFile } from "../../lib/files/scratch.ts";
import { describeSystemError } from "../../lib/text/system-errors.ts";
import { BoltError } from "../../storage/bbolt/format.ts";
import { BoltReader, hasBoltMagic, notBoltReason } from "../../storage/bbolt/reader.ts";
import { type FileRange, openRange, StoredSnapshot } from "../../storage/bbolt/snapshot-file.ts";
import { dataDirPaths, lockForReading } from "../../storage/data-dir.ts";
import { type DiskFile, nodeDisk } from "../../storage/disk.ts";
import { rejectIfDiverged } from "../../storage/diverged-mark.ts";
import { dbPath, originalDbName } from "../../storage/lmdb/db-link.ts";
import { dataFileName } from "../../storage/lmdb/environment.ts";
import { hasLmdbMagic } from "../../storage/lmdb/pages/data-file.ts";
import { readStoreFile } from "../../storage/lmdb/pages/file-reader.ts";
import { findLiveStore } from "../../storage/lmdb/store-dir.ts";
import { formatName } from "../../storage/lmdb/store-format.ts";
import {
  type ArchivedFile,
  blocksOf,
  type Compression,
  decompress,
  readAt,
  tarFiles,
  zipFiles,
} from "./archives.ts";
import { writeBuckets } from "./export-data-dir.ts";

export interface SnapshotInput {
  readonly path: string;
  readonly scratchDir: string;
  /** The private keys for a file that is encrypted with age. */
  readonly identities?: readonly string[] | undefined;
}

/** The maximum nesting of packed formats; a tar.gz in a zip has 3. It stops the recursion if an archive contains itself. */
const layersMax = 4;

/**
 * Calls `use` with the snapshot and closes it afterwards. Unpacked data is kept in unlinked files in `scratchDir`, so
 * even a killed command leaves nothing behind. If the file is not a snapshot, the error names its actual format.
 */
export async function withSnapshot<T>(
  { path, scratchDir, identities = [] }: SnapshotInput,
  use: (file: StoredSnapshot) => T | Promise<T>,
): Promise<T> {
  const files = new OpenFiles(scratchDir, identities);
  try {
    if (existsSync(dataDirPaths(path).member))
      return await use(new StoredSnapshot(storeOfDataDir(path, files)));
    const stat = statSync(path, { throwIfNoEntry: false });
    if (stat?.isFIFO() || stat?.isSocket() || stat?.isCharacterDevice()) {
      throw new Error(`${path} is a pipe or a device, not a file: save the snapshot to a file first`);
    }
    const range = await unpack(files.open(path), path, files, layersMax);
    rejectStaleFile(path);
    return await use(new StoredSnapshot(range));
  } finally {
    files.close();
  }
}

/** Throws if the file is a stale member/snap/db. Any other problem is reported when the file is read. */
export function rejectStaleFile(path: string): void {
  using file = new StoredSnapshot(path);
  const index = hasLmdbMagic(file) ? lmdbIndexOf(path) : boltIndexOf(file);
  if (index === undefined || !isStaleStore(path, index)) return;
  throw new Error(
    `${path} is stale: its data directory has a newer store, and every write after index ${index} is missing ` +
      'from this file. Use "etcdctl snapshot save" on a running member, or name the data directory of a stopped one ' +
      "instead of this file. To use the old data anyway, copy this file alone to another directory",
  );
}

function lmdbIndexOf(path: string): number | undefined {
  try {
    return readStoreFile(nodeDisk, path, (reader) => StoreMetadata.of(reader).appliedIndex);
  } catch {
    // The conversion reports the damage.
    return undefined;
  }
}

function boltIndexOf(file: StoredSnapshot): number | undefined {
  if (file.hasDigest) return undefined;
  try {
    return summaryOf(contentsOfBolt(new BoltReader(file))).index;
  } catch (error) {
    // Ignore damage here. The command reports it later, so that errors come in the same order as in etcdutl.
    if (error instanceof BoltError) return undefined;
    throw error;
  }
}

/** Removes compression, encryption and archive layers. `label` names the content in errors, as in "s.db in b.zip". */
async function unpack(range: FileRange, label: string, files: OpenFiles, layers: number): Promise<FileRange> {
  const head = readAt(range, 0, sniffBytes);
  const kind = fileKindOf(head);
  if (kind?.packing === undefined) {
    if (hasLmdbMagic(new StoredSnapshot(range))) {
      rejectIfRolledBack(range, label);
      return convertStore(range, label, files);
    }
    const reason = notBoltReason(new StoredSnapshot(range));
    if (reason !== undefined) throw new Error(`${label} is ${reason}`);
    if (!hasCrlfOnly(range)) return range;
    throw new Error(
      `${label} is a snapshot whose line feeds were converted to CRLF, as by "kubectl exec -t" or a transfer in text ` +
        "mode: copy it again as binary data",
    );
  }
  const message = `${label} is ${wrongFormatText(kind, "an etcd snapshot")}`;
  if (layers === 0) throw new Error(message);
  if (kind.packing === "age" && !files.canDecrypt) throw new KeyError(`${message}, or pass --age-identity`);
  const { packing } = kind;
  const attempt = async <T>(read: () => T | Promise<T>): Promise<T> => {
    try {
      return await read();
    } catch (error) {
      if (error instanceof Error && "syscall" in error) throw files.unpackError(label, error);
      if (error instanceof KeyError) throw new KeyError(`${label} cannot be decrypted: ${error.message}`);
      const why = (error as Error).message;
      throw new Error(`${label} is ${kind.name}, but cannot be unpacked: ${why}; ${kind.advice}`);
    }
  };
  if (packing !== "tar" && packing !== "zip") {
    const read = () => (packing === "age" ? files.decrypt(range) : files.decompress(range, packing));
    return unpack(await attempt(read), `the content of ${label}`, files, layers - 1);
  }
  const listed = await attempt(() =>
    (packing === "tar" ? tarFiles(range) : zipFiles(range)).map((one) => ({ ...one, ...classify(one) })),
  );
  const { name, range: data, compression } = pickSnapshot(listed, `${label} is ${kind.name}`);
  const content = compression === undefined ? data : await attempt(() => files.decompress(data, compression));
  return unpack(content, `${name} in ${label}`, files, layers - 1);
}

/** Detects an LF-to-CRLF conversion. An intact file has many bare LFs, since each KeyValue begins with 0x0a. */
function hasCrlfOnly(range: FileRange): boolean {
  if ([0, 32].includes(range.bytes % 512)) return false;
  const text = readAt(range, 0, 1 << 20).toString("latin1");
  return text.includes("\r\n") && !/[^\r]\n/.test(text);
}

interface FileTraits {
  readonly isStore: boolean;
  readonly isPacked: boolean;
}

function classify({ range, compression }: ArchivedFile): FileTraits {
  const stored = readAt(range, 0, sniffBytes);
  const head =
    compression === undefined ? stored : inflateRawSync(stored, { finishFlush: constants.Z_SYNC_FLUSH });
  const kind = fileKindOf(head);
  return { isStore: hasBoltMagic(head) || kind === lmdbKind, isPacked: kind?.advice !== undefined };
}

/** Picks the snapshot among the other files that backup jobs add. Throws if there are several snapshots. */
function pickSnapshot(all: readonly (ArchivedFile & FileTraits)[], what: string): ArchivedFile {
  const baseNames = all.map(({ name }) => name.slice(name.lastIndexOf("/") + 1));
  if (
    baseNames.includes("CURRENT") &&
    baseNames.some((name) => name === dataFileName || name === formatName)
  ) {
    throw new Error(
      `${what} with a data directory of etcdlike: extract it, and start a member on that directory or name the ` +
        "directory instead of this file",
    );
  }
  if (baseNames.includes(staleNoteName)) {
    throw new Error(
      `${what} with the stale member/snap/db of a takeover: extract it, and read ${staleNoteName}`,
    );
  }
  const current = all.filter((_, i) => baseNames[i] !== originalDbName);
  const stores = current.filter(({ isStore }) => isStore);
  const candidates =
    stores.length > 0 ? stores : current.filter(({ isPacked }) => isPacked || all.length === 1);
  const [only] = candidates;
  if (only !== undefined && candidates.length === 1) return only;
  const shown = only === undefined ? all : candidates;
  const names = [...shown.slice(0, 5).map(({ name }) => name), ...(shown.length > 5 ? ["..."] : [])].join(
    ", ",
  );
  if (only === undefined) throw new Error(`${what} without an etcd snapshot (it has ${names || "no files"})`);
  throw new Error(`${what} with several possible snapshots (${names}): extract the one that you want`);
}

/** Converts a stopped member's store to bbolt. Like a copy of member/snap/db, this last resort ignores the WAL. */
function storeOfDataDir(dataDir: string, files: OpenFiles): FileRange {
  const { member } = dataDirPaths(dataDir);
  const etcdPath = findEtcdStore(member);
  const etcdError = new Error(
    `read ${dataDir}: is a directory; the store in it is ${etcdPath ?? dbPath(member)}`,
  );
  if (findLiveStore(member, 0) === undefined) throw etcdError;
  rejectIfDiverged(member);
  const unlock = lockForReading(dataDir);
  try {
    const generation = findLiveStore(member, 0) as string;
    const { index } = summaryOfStore(generation);
    if (etcdPath !== undefined && indexOfEtcd(etcdPath) > index) throw etcdError;
    const path = `${generation}/${dataFileName}`;
    return convertStore(files.open(path), path, files);
  } finally {
    unlock();
  }
}

/** Converts an LMDB store to bbolt. The result has no checksum, like a copy of etcd's store. */
function convertStore(store: FileRange, label: string, files: OpenFiles): FileRange {
  const file = files.create();
  return { file, start: 0, bytes: readStoreCopy(store, label, (reader) => writeBuckets(reader, file)) };
}

function indexOfEtcd(path: string): number {
  try {
    return readEtcdStore(path).index;
  } catch (error) {
    if (error instanceof BoltError) return 0;
    throw error;
  }
}

/** The open files of one snapshot: the file that the user named, and temporary files. */
class OpenFiles {
  readonly #scratchDir: string;
  readonly #files: DiskFile[] = [];

  readonly #identities: readonly string[];

  constructor(scratchDir: string, identities: readonly string[]) {
    this.#scratchDir = scratchDir;
    this.#identities = identities;
  }

  get canDecrypt(): boolean {
    return this.#identities.length > 0;
  }

  open(path: string): FileRange {
    const range = openRange(path);
    this.#files.push(range.file);
    return range;
  }

  create(): DiskFile {
    const file = createUnnamedFile(this.#scratchDir);
    this.#files.push(file);
    return file;
  }

  decompress(range: FileRange, compression: Compression): Promise<FileRange> {
    return this.#writeTemp((write) => decompress(range, compression, write));
  }

  decrypt(range: FileRange): Promise<FileRange> {
    return this.#writeTemp(async (write) => {
      for await (const block of decrypted(blocksOf(range), this.#identities)) write(block);
    });
  }

  async #writeTemp(fill: (write: (block: Uint8Array) => void) => Promise<void>): Promise<FileRange> {
    const file = this.create();
    let bytes = 0;
    await fill((block) => {
      nodeDisk.pwrite(file, block, bytes);
      bytes += block.length;
    });
    return { file, start: 0, bytes };
  }

  unpackError(label: string, cause: Error): Error {
    return new Error(`cannot unpack ${label} in ${this.#scratchDir}: ${describeSystemError(cause)}`, {
      cause,
    });
  }

  close(): void {
    for (const file of this.#files) nodeDisk.close(file);
  }
}
