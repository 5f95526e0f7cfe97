// Finds a place for etcd's snapshot when the user has named none. A container may have no writable directory at all.

import { stat, statfs } from "node:fs/promises";
import { freemem, tmpdir } from "node:os";
import { memoryLimitBytes } from "../../lib/memory-limit.ts";
import { nearestDirectory } from "../datadir/snapshot-restore.ts";
import { checkSpaceIn, createScratchFile, type ScratchFile } from "./scratch-file.ts";
import { ScratchError, type SpooledSnapshot, type SpoolOptions } from "./spool.ts";

export type ScratchPlace = Pick<SpoolOptions, "scratchDir" | "createFile">;

/** The `f_type` of a tmpfs on Linux. */
const tmpfsType = 0x01021994;
/** The share of the free memory that a snapshot may take. etcd may run on the same host. */
const memoryShareMax = 1 / 4;

/** Returns the places in the order of preference. The destination comes last, because it may be a slow network volume. */
export function defaultScratchPlaces(
  destinationDir: string | undefined,
  snapshotBytes: number,
): readonly ScratchPlace[] {
  const createFile = async (dir: string) => {
    // The temporary file must not take the space that the stored file needs.
    if (
      destinationDir !== undefined &&
      (await stat(dir)).dev === (await stat(nearestDirectory(destinationDir))).dev
    )
      await checkSpaceIn(dir, 2 * snapshotBytes);
    return createInSystemDir(dir);
  };
  const systemDirs = [...new Set([tmpdir(), "/var/tmp"])];
  return [
    ...systemDirs.map((scratchDir) => ({ scratchDir, createFile })),
    { scratchDir: "memory", createFile: async () => memoryFile() },
    ...(destinationDir === undefined ? [] : [{ scratchDir: destinationDir }]),
  ];
}

/** Tries the places until one can hold the snapshot. If none can, rejects with the reason for each. */
export async function spoolInFirstUsable(
  places: readonly ScratchPlace[],
  spool: (place: ScratchPlace) => Promise<SpooledSnapshot>,
): Promise<SpooledSnapshot> {
  const reasons: string[] = [];
  for (const place of places) {
    try {
      return await spool(place);
    } catch (error) {
      if (!(error instanceof ScratchError)) throw error;
      reasons.push(...error.reasons);
    }
  }
  throw new ScratchError(reasons);
}

/** Does not create the directory. The files of a tmpfs take memory, whatever size it reports. */
async function createInSystemDir(dir: string): Promise<ScratchFile> {
  const { type } = await statfs(dir);
  const file = await createScratchFile(dir);
  if (type !== tmpfsType) return file;
  const budget = new MemoryBudget();
  return {
    async checkSpace(bytes) {
      budget.check(bytes);
      await file.checkSpace(bytes);
    },
    append(bytes) {
      budget.usedBytes += bytes.length;
      return file.append(bytes);
    },
    read: () => file.read(),
    readAt: (target, position) => file.readAt(target, position),
    close: () => file.close(),
  };
}

function memoryFile(): ScratchFile {
  const budget = new MemoryBudget();
  let chunks: Uint8Array[] = [];
  return {
    checkSpace: async (bytes) => budget.check(bytes),
    async append(bytes) {
      budget.usedBytes += bytes.length;
      chunks.push(bytes);
    },
    async *read() {
      yield* chunks;
    },
    readAt(target, position) {
      let [chunkStart, readBytes] = [0, 0];
      for (const chunk of chunks) {
        const start = Math.max(0, position - chunkStart);
        const part = chunk.subarray(start, start + target.length - readBytes);
        target.set(part, readBytes);
        readBytes += part.length;
        chunkStart += chunk.length;
      }
      return readBytes;
    },
    close() {
      chunks = [];
    },
  };
}

class MemoryBudget {
  usedBytes = 0;
  readonly #bytesMax = Math.floor(Math.min(freemem(), memoryLimitBytes()) * memoryShareMax);

  check(moreBytes: number): void {
    const bytes = this.usedBytes + moreBytes;
    if (bytes > this.#bytesMax)
      throw new Error(`${bytes} bytes are needed, but only ${this.#bytesMax} bytes of memory may be used`);
  }
}
