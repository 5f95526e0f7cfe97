// Reads and writes data directories. The store's file and the WAL are preallocated, so their trailing zeros are neither
// kept in memory nor written to disk.
import {
  closeSync,
  fstatSync,
  mkdirSync,
  openSync,
  readSync,
  rmSync,
  truncateSync,
  writeFileSync,
} from "node:fs";
import { dirname, join } from "node:path";
import { dataFilesIn } from "../../tools/data-file.ts";

/** The unit in which a disk loses or damages data. */
export const blockBytes = 4096;

export interface SparseFile {
  /** The beginning of the file. Only zeros follow it. */
  readonly bytes: Buffer;
  readonly sizeBytes: number;
}

/** The files of a data directory, by relative path. */
export type Files = ReadonlyMap<string, SparseFile>;

/** No file of the corpus has data after this many zeros. */
const zeros = Buffer.alloc(1 << 20);

export function readSparse(path: string): SparseFile {
  const descriptor = openSync(path, "r");
  try {
    const chunks: Buffer[] = [];
    for (;;) {
      const buffer = Buffer.allocUnsafe(zeros.length);
      const chunk = buffer.subarray(0, readSync(descriptor, buffer));
      if (chunk.equals(zeros.subarray(0, chunk.length))) break;
      chunks.push(chunk);
    }
    return { bytes: Buffer.concat(chunks), sizeBytes: fstatSync(descriptor).size };
  } finally {
    closeSync(descriptor);
  }
}

export function writeSparse(path: string, { bytes, sizeBytes }: SparseFile): void {
  mkdirSync(dirname(path), { recursive: true, mode: 0o700 });
  writeFileSync(path, bytes);
  truncateSync(path, sizeBytes);
}

export function readDataDir(dir: string): Files {
  return new Map(dataFilesIn(dir).map((path) => [path, readSparse(join(dir, path))]));
}

/** Replaces the directory. */
export function writeDataDir(dir: string, files: Files): void {
  rmSync(dir, { recursive: true, force: true });
  for (const [path, file] of files) writeSparse(join(dir, path), file);
}

/** Returns a block of a file's beginning, filled up with zeros. */
export function blockOf(bytes: Buffer, block: number): Buffer {
  const part = bytes.subarray(block * blockBytes, (block + 1) * blockBytes);
  return part.length === blockBytes ? part : Buffer.concat([part], blockBytes);
}

/** Returns the integers in [start, end). */
export function range(start: number, end: number): number[] {
  return Array.from({ length: end - start }, (_, i) => start + i);
}
