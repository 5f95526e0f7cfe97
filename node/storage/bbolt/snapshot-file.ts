// A snapshot file as `etcdctl snapshot save` writes it: a bbolt file, followed by the SHA-256 of all its bytes. A file
// that was copied from a data directory has no checksum.

import { createHash } from "node:crypto";
import { equalBytes } from "../../lib/bytes.ts";
import { type DiskFile, nodeDisk } from "../disk.ts";
import type { ByteSource } from "./reader.ts";

const digestBytes = 32;
/** All bbolt page sizes are multiples of 512 bytes, so a file's length shows whether a checksum follows its pages. */
const pageAlignmentBytes = 512;
const blockBytes = 1 << 20;

/** A part of an open file. */
export interface FileRange {
  readonly file: DiskFile;
  readonly start: number;
  readonly bytes: number;
}

/** Opens a whole file for reading. Throws the disk's error. */
export function openRange(path: string): FileRange {
  const stat = nodeDisk.stat(path);
  if (stat === undefined) throw new Error(`stat ${path}: no such file or directory`);
  if (stat.isDirectory) throw new Error(`read ${path}: is a directory`);
  return { file: nodeDisk.open(path, "readOnly"), start: 0, bytes: stat.bytes };
}

export class StoredSnapshot implements ByteSource {
  readonly #file: DiskFile;
  readonly #start: number;
  /** The length of the file without the checksum. */
  readonly bytes: number;
  readonly hasDigest: boolean;

  /** `source` is a path, or a part of a file that is open already. Throws the disk's error. */
  constructor(source: string | FileRange) {
    const { file, start, bytes } = typeof source === "string" ? openRange(source) : source;
    this.#file = file;
    this.#start = start;
    this.hasDigest = bytes > digestBytes && bytes % pageAlignmentBytes === digestBytes;
    this.bytes = this.hasDigest ? bytes - digestBytes : bytes;
  }

  read(target: Uint8Array, position: number): number {
    const wanted = Math.max(0, Math.min(target.length, this.bytes - position));
    return nodeDisk.pread(this.#file, target.subarray(0, wanted), this.#start + position);
  }

  /** Compares the content with the checksum. Throws an Error that names both when they differ. */
  verifyDigest(): void {
    const sha = createHash("sha256");
    const block = new Uint8Array(blockBytes);
    for (let position = 0; position < this.bytes;) {
      const read = this.read(block, position);
      if (read === 0) throw new Error(`the file ends at byte ${position}, expected ${this.bytes} bytes`);
      sha.update(block.subarray(0, read));
      position += read;
    }
    const found = sha.digest();
    const expected = new Uint8Array(digestBytes);
    nodeDisk.pread(this.#file, expected, this.#start + this.bytes);
    if (!equalBytes(found, expected)) {
      throw new Error(`expected sha256 [${expected.join(" ")}], got [${found.join(" ")}]`);
    }
  }

  close(): void {
    nodeDisk.close(this.#file);
  }

  [Symbol.dispose](): void {
    this.close();
  }
}
