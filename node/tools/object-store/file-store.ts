// Stores an artifact as a file. It is written under a temporary name, synced, and hard-linked to its final name.

import { randomBytes } from "node:crypto";
import { constants, createReadStream, rmSync, type Stats } from "node:fs";
import { link, lstat, readdir, rename, rmdir, stat, unlink } from "node:fs/promises";
import { basename, dirname, join, resolve } from "node:path";
import { ensurePrivateDir, openPrivateFile, type Sharing } from "../../lib/files/private-files.ts";
import { createScratchDir, isScratchName, removeAbandonedScratch } from "../../lib/files/scratch.ts";
import { onExit } from "../../lib/interruption.ts";
import { nodeDisk, syncParent } from "../../storage/disk.ts";
import { rejectStaleFile } from "../datadir/open-snapshot.ts";
import {
  type ArtifactStore,
  abandonedAfterMs,
  type Chunks,
  isUnlistable,
  MissingArtifact,
  type ProbeResult,
  ReplacedError,
  type StoredFile,
  StoreError,
} from "./store.ts";

const partSuffix = ".part";
const partPattern = /\.[0-9a-f]{16}\.part$/;
const blockBytes = 1 << 20;
const linkUnsupported = ["EPERM", "ENOTSUP", "EOPNOTSUPP", "ENOSYS"];

interface FileStoreOptions extends Sharing {
  /**
   * Is set for the files that are derived from a location: manifests, and the files of an archive. They are many, so their
   * writes neither list the directory nor take a lock. An archiver calls `removeUnfinished` instead.
   */
  readonly isDerived?: boolean;
  /** Rejects if the store must not be changed. See `pinned`. */
  readonly checkPin?: () => Promise<void>;
}

export class FileStore implements ArtifactStore {
  readonly #path: string;
  readonly #options: FileStoreOptions;

  constructor(path: string, options: FileStoreOptions = {}) {
    this.#path = path;
    this.#options = options;
  }

  async exists(): Promise<boolean> {
    return (await statIfExists(this.#path)) !== undefined;
  }

  write(chunks: Chunks): Promise<boolean> {
    return this.#writePart(chunks, (part) => this.#publish(part)).catch(throwStoreError);
  }

  /** Manifests and heads hold no data. They stay shared, because a reader of the group may also update a manifest. */
  async replace(bytes: Uint8Array): Promise<void> {
    const wasShared = (((await statIfExists(this.#path))?.mode ?? 0) & constants.S_IRGRP) !== 0;
    const publish = async (part: string) => {
      await rename(part, this.#path);
      syncParent(nodeDisk, this.#path);
    };
    return this.#writePart([bytes], publish, wasShared ? { isGroupReadable: true } : this.#options).catch(
      throwStoreError,
    );
  }

  async modifiedMs(): Promise<number> {
    return (await stat(this.#path).catch(throwStoreError)).mtimeMs;
  }

  list(): AsyncGenerator<StoredFile> {
    return filesBelow(this.#path, "", (name) => !name.endsWith(partSuffix));
  }

  extendedBy(suffix: string): FileStore {
    return new FileStore(this.#path + suffix, { ...this.#options, isDerived: true });
  }

  async pinned(onReplaced: () => void): Promise<FileStore> {
    const identity = await identityOf(this.#path);
    const checkPin = async () => {
      if ((await identityOf(this.#path)) === identity) return;
      onReplaced();
      throw new ReplacedError(this.#path);
    };
    return new FileStore(this.#path, { ...this.#options, checkPin });
  }

  async checkPin(): Promise<void> {
    await this.#options.checkPin?.();
  }

  async #writePart<T>(
    chunks: Chunks,
    publish: (part: string) => Promise<T>,
    sharing: Sharing = this.#options,
  ): Promise<T> {
    const dir = dirname(this.#path);
    await this.checkPin();
    ensurePrivateDir(dir, this.#options);
    using scratch = this.#options.isDerived ? undefined : createScratchDir(dir);
    if (scratch !== undefined) await this.#removeParts();
    // The name is random, because two archivers in containers may write the same file and have the same PID.
    const name = `${basename(this.#path)}.${randomBytes(8).toString("hex")}${partSuffix}`;
    const part = join(scratch?.path ?? dir, name);
    using _ = onExit(() => rmSync(part, { force: true }));
    try {
      const file = await openPrivateFile(part, sharing);
      try {
        for await (const chunk of chunks) await file.writeFile(chunk);
        await file.sync();
      } finally {
        await file.close();
      }
      // After this check, another directory cannot get the file, because it lacks the part.
      await this.checkPin();
      return await publish(part);
    } finally {
      await unlink(part).catch(ignoreMissing);
    }
  }

  async *read(): AsyncGenerator<Uint8Array> {
    const found = await statIfExists(this.#path);
    if (found === undefined) throw new MissingArtifact(this.#path);
    try {
      // Reject an outdated etcd member/snap/db here, because a copy of it can no longer be recognized as outdated.
      rejectStaleFile(this.#path);
      // Most files are manifests and segments, for which a whole block would cost more than the read.
      const highWaterMark = found.isFile() ? Math.min(blockBytes, found.size + 1) : blockBytes;
      yield* createReadStream(this.#path, { highWaterMark });
    } catch (cause) {
      // Retention may have deleted the file meanwhile.
      if ((await statIfExists(this.#path)) === undefined) throw new MissingArtifact(this.#path, { cause });
      throwStoreError(cause);
    }
  }

  async remove({ isPermanent } = { isPermanent: false }): Promise<void> {
    await this.checkPin();
    // A directory that is not empty is kept.
    if (this.#path.endsWith("/")) return rmdir(this.#path).catch(() => {});
    await unlink(this.#path).catch(ignoreMissing).catch(throwStoreError);
    if (!isPermanent) return;
    removeAbandonedScratch(dirname(this.#path));
    await this.#removeParts().catch(throwStoreError);
  }

  async removeUnfinished(): Promise<void> {
    let nowMs: number | undefined;
    try {
      for await (const { name, modifiedMs } of filesBelow(this.#path, "", (one) => partPattern.test(one))) {
        // A network file server's clock may differ from this host's, so read it from a new file's mtime.
        nowMs ??= await this.extendedBy("clock")
          .#writePart([], async (part) => (await stat(part)).mtimeMs)
          .catch(throwStoreError);
        if (nowMs - modifiedMs > abandonedAfterMs) await unlink(join(this.#path, name)).catch(() => {});
      }
    } catch (error) {
      if (!isUnlistable(error as Error)) throw error;
    }
  }

  probe(): Promise<ProbeResult> {
    return this.#writePart([], async (part) => {
      const isExclusive = (await this.#link(part)) === "linked" && (await this.#link(part)) === "exists";
      await unlink(this.#path).catch(() => {});
      return { isExclusive, modifiedMs: (await stat(part)).mtimeMs };
    }).catch(throwStoreError);
  }

  async #publish(part: string): Promise<boolean> {
    const outcome = await this.#link(part);
    if (outcome === "exists") return false;
    if (outcome === "unsupported") {
      if (await this.exists()) return false;
      await rename(part, this.#path);
    }
    syncParent(nodeDisk, this.#path);
    return true;
  }

  async #link(part: string): Promise<"linked" | "exists" | "unsupported"> {
    try {
      await link(part, this.#path);
      return "linked";
    } catch (error) {
      if (isCode(error, "EEXIST")) return "exists";
      // Some file systems, such as SMB shares, do not support hard links.
      if (linkUnsupported.some((code) => isCode(error, code))) return "unsupported";
      throw error;
    }
  }

  /** Removes the partial files of killed writers. A concurrent write of the same file then fails. */
  async #removeParts(): Promise<void> {
    const dir = dirname(this.#path);
    const names = await readdir(dir).catch((error: unknown) => {
      // A write-only directory lets this user create files, but not list them.
      if (!isCode(error, "EACCES")) ignoreMissing(error);
      return [];
    });
    const parts = names.filter((name) => partPattern.test(name));
    const own = parts.filter((name) => name.replace(partPattern, "") === basename(this.#path));
    for (const name of own) await unlink(join(dir, name)).catch(ignoreMissing);
    // Also remove old partial files with other names, because a scheduled upload uses a new name every time.
    for (const name of parts) {
      const found = await stat(join(dir, name)).catch(ignoreMissing);
      if (found !== undefined && Date.now() - found.mtimeMs > abandonedAfterMs)
        await unlink(join(dir, name)).catch(() => {});
    }
  }
}

/**
 * Whether a directory is missing, or has only empty directories and partial files. A symbolic link counts as content, because
 * `list` does not follow it. So does a dangling link on the way to the directory, which may lead to a disk that is not mounted.
 */
export async function isUnusedDir(path: string): Promise<boolean> {
  const dir = resolve(path);
  if ((await statIfExists(dir)) === undefined) return !(await hasDanglingLink(dir));
  for (const entry of await readdir(dir, { withFileTypes: true }).catch(throwStoreError)) {
    const isUnused = entry.isDirectory()
      ? isUnlisted(entry.name) || (await isUnusedDir(join(dir, entry.name)))
      : entry.name.endsWith(partSuffix);
    if (!isUnused) return false;
  }
  return true;
}

/** These directories hold no artifacts, and other users cannot read them. The root of a volume has lost+found. */
function isUnlisted(name: string): boolean {
  return name === "lost+found" || isScratchName(name);
}

async function hasDanglingLink(path: string): Promise<boolean> {
  if ((await statIfExists(path)) !== undefined) return false;
  const link = await lstat(path).catch(ignoreMissing).catch(throwStoreError);
  return link !== undefined || hasDanglingLink(dirname(path));
}

/** Lists the files under `dir` recursively. Does not follow symbolic links, which could form a cycle. */
async function* filesBelow(
  dir: string,
  prefix: string,
  isWanted: (name: string) => boolean,
): AsyncGenerator<StoredFile> {
  const entries = await readdir(join(dir, prefix), { withFileTypes: true }).catch((error: unknown) => {
    // Retention may delete a subdirectory concurrently.
    if (prefix === "" || !isCode(error, "ENOENT")) throwStoreError(error);
    return [];
  });
  for (const entry of entries) {
    const name = prefix + entry.name;
    if (entry.isDirectory() && !isUnlisted(entry.name)) yield* filesBelow(dir, `${name}/`, isWanted);
    if (!entry.isFile() || !isWanted(name)) continue;
    // Retention may delete a file concurrently.
    const found = await statIfExists(join(dir, name));
    if (found !== undefined) yield { name, sizeBytes: found.size, modifiedMs: found.mtimeMs };
  }
}

/** Inode numbers can have 64 bits. */
async function identityOf(path: string): Promise<string | undefined> {
  const found = await stat(path, { bigint: true }).catch((error: unknown) =>
    isCode(error, "ENOENT") || isCode(error, "ENOTDIR") ? undefined : throwStoreError(error),
  );
  return found && `${found.dev}:${found.ino}`;
}

function statIfExists(path: string): Promise<Stats | undefined> {
  return stat(path).catch(ignoreMissing).catch(throwStoreError);
}

/** Rethrows a file system error as a StoreError. Other errors, such as those of the data source, pass through. */
function throwStoreError(cause: unknown): never {
  const { code = "", syscall, message } = cause as NodeJS.ErrnoException;
  if (syscall === undefined) throw cause;
  const reason = code === "ENOENT" ? "missing" : ["EACCES", "EROFS"].includes(code) ? "denied" : "failed";
  throw new StoreError(message, reason, { cause });
}

function ignoreMissing(error: unknown): undefined {
  if (!isCode(error, "ENOENT")) throw error;
}

function isCode(error: unknown, code: string): boolean {
  return (error as NodeJS.ErrnoException).code === code;
}
