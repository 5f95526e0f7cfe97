// Keeps an artifact as a file. It is written under a temporary name, synced, and linked to its own if that is free.

import { randomBytes } from "node:crypto";
import { createReadStream } from "node:fs";
import { link, mkdir, open, readdir, rename, rmdir, stat, unlink } from "node:fs/promises";
import { basename, dirname, join } from "node:path";
import { nodeDisk, syncParent } from "../../storage/disk.ts";
import { refuseStaleFile } from "../datadir/open-snapshot.ts";
import {
  type ArtifactStore,
  isUnlistable,
  MissingArtifact,
  type Pieces,
  type Probe,
  type StoredFile,
  StoreError,
  unfinishedMsMax,
} from "./store.ts";

const partSuffix = ".part";
const partPattern = /\.[0-9a-f]{16}\.part$/;
const blockBytes = 1 << 20;
const linkUnknown = ["EPERM", "ENOTSUP", "EOPNOTSUPP", "ENOSYS"];

export class FileStore implements ArtifactStore {
  readonly #path: string;
  readonly #cleansUp: boolean;

  /**
   * With `cleansUp`, every write first removes what killed attempts have left, which reads the whole folder. Stores from
   * `extendedBy` skip that, because an archive writes many files to a folder and calls `removeUnfinished` instead.
   */
  constructor(path: string, cleansUp = true) {
    this.#path = path;
    this.#cleansUp = cleansUp;
  }

  async exists(): Promise<boolean> {
    return (await sizeOf(this.#path).catch(failed)) !== undefined;
  }

  write(pieces: Pieces): Promise<boolean> {
    return this.#writePart(pieces, (part) => this.#publish(part)).catch(failed);
  }

  replace(bytes: Uint8Array): Promise<void> {
    return this.#writePart([bytes], async (part) => {
      await rename(part, this.#path);
      syncParent(nodeDisk, this.#path);
    }).catch(failed);
  }

  async modifiedMs(): Promise<number> {
    return (await stat(this.#path).catch(failed)).mtimeMs;
  }

  list(): AsyncGenerator<StoredFile> {
    return filesBelow(this.#path, "", (name) => !name.endsWith(partSuffix));
  }

  extendedBy(suffix: string): FileStore {
    return new FileStore(this.#path + suffix, false);
  }

  async #writePart<T>(pieces: Pieces, publish: (part: string) => Promise<T>): Promise<T> {
    const folder = dirname(this.#path);
    await mkdir(folder, { recursive: true });
    if (this.#cleansUp) await this.#removeParts();
    // Two archivers may write the same file, and in containers they can have the same process id.
    const part = `${this.#path}.${randomBytes(8).toString("hex")}${partSuffix}`;
    try {
      const file = await open(part, "wx", 0o640);
      try {
        for await (const piece of pieces) await file.writeFile(piece);
        await file.sync();
      } finally {
        await file.close();
      }
      return await publish(part);
    } finally {
      await unlink(part).catch(ignoreMissing);
    }
  }

  async *read(): AsyncGenerator<Uint8Array> {
    if (!(await this.exists())) throw new MissingArtifact(this.#path);
    try {
      // The copy could no longer be recognised.
      refuseStaleFile(this.#path);
      yield* createReadStream(this.#path, { highWaterMark: blockBytes });
    } catch (cause) {
      // Retention may have deleted the file meanwhile.
      if ((await sizeOf(this.#path).catch(failed)) === undefined)
        throw new MissingArtifact(this.#path, { cause });
      failed(cause);
    }
  }

  async remove({ isPermanent } = { isPermanent: false }): Promise<void> {
    // A folder that is not empty stays.
    if (this.#path.endsWith("/")) return rmdir(this.#path).catch(() => {});
    await unlink(this.#path).catch(ignoreMissing).catch(failed);
    if (isPermanent) await this.#removeParts().catch(failed);
  }

  async removeUnfinished(): Promise<void> {
    let nowMs: number | undefined;
    try {
      for await (const { name, modifiedMs } of filesBelow(this.#path, "", (one) => partPattern.test(one))) {
        // A file server has its own clock, which only a new file shows.
        nowMs ??= await this.extendedBy("clock")
          .#writePart([], async (part) => (await stat(part)).mtimeMs)
          .catch(failed);
        if (nowMs - modifiedMs > unfinishedMsMax) await unlink(join(this.#path, name)).catch(() => {});
      }
    } catch (error) {
      if (!isUnlistable(error as Error)) throw error;
    }
  }

  probe(): Promise<Probe> {
    return this.#writePart([], async (part) => {
      const isExclusive = (await this.#link(part)) === "linked" && (await this.#link(part)) === "exists";
      await unlink(this.#path).catch(() => {});
      return { isExclusive, modifiedMs: (await stat(part)).mtimeMs };
    }).catch(failed);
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
      // Some file systems have no links, such as those of Windows servers.
      if (linkUnknown.some((code) => isCode(error, code))) return "unsupported";
      throw error;
    }
  }

  /** Removes what killed attempts have left. If somebody else is writing this file now, that attempt fails. */
  async #removeParts(): Promise<void> {
    const folder = dirname(this.#path);
    const names = await readdir(folder).catch((error: unknown) => {
      // A drop folder lets this user create files, but not list them.
      if (!isCode(error, "EACCES")) ignoreMissing(error);
      return [];
    });
    const own = names.filter(
      (name) => name.startsWith(`${basename(this.#path)}.`) && name.endsWith(partSuffix),
    );
    for (const name of own) await unlink(join(folder, name)).catch(ignoreMissing);
    // A scheduled upload has a new name every time.
    for (const name of names.filter((one) => partPattern.test(one))) {
      const found = await stat(join(folder, name)).catch(ignoreMissing);
      if (found !== undefined && Date.now() - found.mtimeMs > unfinishedMsMax)
        await unlink(join(folder, name)).catch(() => {});
    }
  }
}

/** Follows no symbolic links, so that it ends. */
async function* filesBelow(
  folder: string,
  prefix: string,
  isWanted: (name: string) => boolean,
): AsyncGenerator<StoredFile> {
  const entries = await readdir(join(folder, prefix), { withFileTypes: true }).catch((error: unknown) => {
    // Retention may delete a subfolder meanwhile.
    if (prefix === "" || !isCode(error, "ENOENT")) failed(error);
    return [];
  });
  for (const entry of entries) {
    const name = prefix + entry.name;
    // At the root of a volume, lost+found is readable for root only.
    if (entry.isDirectory() && entry.name !== "lost+found") yield* filesBelow(folder, `${name}/`, isWanted);
    if (!entry.isFile() || !isWanted(name)) continue;
    // Retention may delete a file meanwhile.
    const found = await stat(join(folder, name)).catch(ignoreMissing).catch(failed);
    if (found !== undefined) yield { name, sizeBytes: found.size, modifiedMs: found.mtimeMs };
  }
}

async function sizeOf(path: string): Promise<number | undefined> {
  try {
    return (await stat(path)).size;
  } catch (error) {
    ignoreMissing(error);
    return undefined;
  }
}

/** Throws the StoreError for an error of the file system. Other errors, such as those of the bytes' source, pass through. */
function failed(cause: unknown): never {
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
