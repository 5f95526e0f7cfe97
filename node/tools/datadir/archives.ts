// Reads the formats in which backup jobs pack snapshots: it lists the files in tar and zip archives, and decompresses
// gzip, zstd and deflate as streams. File names from an archive are never used as paths on disk.

import { Readable } from "node:stream";
import { pipeline } from "node:stream/promises";
import { createGunzip, createInflateRaw, createZstdDecompress } from "node:zlib";
import type { FileRange } from "../../storage/bbolt/snapshot-file.ts";
import { nodeDisk } from "../../storage/disk.ts";

export type Compression = "gzip" | "zstd" | "deflate";

export interface ArchivedFile {
  readonly name: string;
  readonly range: FileRange;
  readonly compression: Compression | undefined;
}

const blockBytes = 1 << 20;
/** The maximum number of files in a tar or zip file. A snapshot backup has a few, and a data directory has dozens. */
const filesMax = 10_000;

/** Reads `count` bytes at a position within the range, or fewer at the end of the range. */
export function readAt({ file, start, bytes }: FileRange, position: number, count: number): Buffer {
  const target = Buffer.alloc(Math.max(0, Math.min(count, bytes - position)));
  return target.subarray(0, nodeDisk.pread(file, target, start + position));
}

function subrange(whole: FileRange, position: number, bytes: number): FileRange {
  const isInside = position >= 0 && bytes >= 0 && position + bytes <= whole.bytes;
  if (!isInside) throw new Error("it is truncated");
  return { file: whole.file, start: whole.start + position, bytes };
}

function readAll(whole: FileRange, position: number, count: number): Buffer {
  return readAt(subrange(whole, position, count), 0, count);
}

/** Passes the decompressed bytes to `write`. Rejects with zlib's error, or with the error that `write` throws. */
export async function decompress(
  range: FileRange,
  compression: Compression,
  write: (bytes: Uint8Array) => void,
): Promise<void> {
  const create = { gzip: createGunzip, zstd: createZstdDecompress, deflate: createInflateRaw }[compression];
  for (const part of compression === "zstd" ? zstdFrames(range) : [range]) {
    const blocks = Readable.from(blocksOf(part), { highWaterMark: 1 });
    await pipeline(blocks, create({ chunkSize: blockBytes }), async (output: AsyncIterable<Uint8Array>) => {
      for await (const bytes of output) write(bytes);
    });
  }
}

export function* blocksOf(range: FileRange): Generator<Uint8Array> {
  for (let at = 0; at < range.bytes; at += blockBytes) yield readAt(range, at, blockBytes);
}

/** Splits zstd data into frames (RFC 8878, 3.1). Node's decoder stops after one, but parallel compressors write many. */
function* zstdFrames(range: FileRange): Generator<FileRange> {
  for (let start = 0; start < range.bytes;) {
    const header = readAll(range, start, 8);
    const isSkippable = header.readUInt32LE(0) >>> 4 === 0x184d2a5;
    if (isSkippable) {
      start += 8 + header.readUInt32LE(4);
      continue;
    }
    const flags = header.readUInt8(4);
    const isSingleSegment = (flags & 0x20) !== 0;
    const sizeBytes = flags >> 6 === 0 ? Number(isSingleSegment) : 1 << (flags >> 6);
    const dictionaryBytes = (1 << (flags & 3)) >> 1;
    let end = start + 5 + Number(!isSingleSegment) + dictionaryBytes + sizeBytes;
    for (let isLast = false; !isLast;) {
      const block = readAll(range, end, 3).readUIntLE(0, 3);
      const isRunOfOneByte = (block & 6) === 2;
      end += 3 + (isRunOfOneByte ? 1 : block >> 3);
      isLast = (block & 1) === 1;
    }
    if ((flags & 4) !== 0) end += 4;
    yield subrange(range, start, end - start);
    start = end;
  }
}

/** Returns the regular files in a tar archive. Throws an Error that the caller prefixes with the archive's name. */
export function tarFiles(range: FileRange): readonly ArchivedFile[] {
  const files: ArchivedFile[] = [];
  // A GNU or pax extended header before a file holds the values that do not fit into the file's header.
  let extended: { name?: string | undefined; bytes?: string | undefined } = {};
  for (let at = 0; at < range.bytes;) {
    const header = readAll(range, at, 512);
    if (header[0] === 0) break;
    const type = header.toString("latin1", 156, 157);
    const ownBytes =
      header[124] === 0x80 ? header.readUIntBE(130, 6) : Number.parseInt(tarField(header, 124, 12), 8);
    const data = subrange(range, at + 512, Number(extended.bytes ?? ownBytes));
    const text = (): string => readAt(data, 0, 8192).toString();
    if (type === "S" || (type === "x" && text().includes(" GNU.sparse."))) {
      throw new Error("it holds a sparse file");
    }
    if (type === "0" || type === "\0") {
      const prefix = tarField(header, 257, 6) === "ustar" ? tarField(header, 345, 155) : "";
      const name = extended.name ?? [prefix, tarField(header, 0, 100)].filter(Boolean).join("/");
      addFile(files, { name, range: data, compression: undefined });
    }
    if (type === "L") extended = { name: text().replaceAll("\0", "") };
    else if (type !== "x") extended = {};
    else
      extended = { name: /^\d+ path=(.*)$/m.exec(text())?.[1], bytes: /^\d+ size=(\d+)$/m.exec(text())?.[1] };
    at += 512 + Math.ceil(data.bytes / 512) * 512;
  }
  return files;
}

function tarField(header: Buffer, start: number, bytes: number): string {
  return header.toString("utf8", start, start + bytes).split("\0")[0] as string;
}

/** A 32-bit field has this value when the real value is in a ZIP64 record. */
const zip64Marker = 0xffff_ffff;

/** Returns the files of a zip archive, from its central directory. Throws as `tarFiles` does. */
export function zipFiles(range: FileRange): readonly ArchivedFile[] {
  const files: ArchivedFile[] = [];
  for (let at = centralDirectoryOf(range); readAll(range, at, 4).toString("latin1") === "PK\x01\x02";) {
    const header = readAll(range, at, 46);
    const [nameBytes, extraBytes] = [header.readUInt16LE(28), header.readUInt16LE(30)];
    const name = readAll(range, at + 46, nameBytes).toString();
    const wide = zip64Values(readAll(range, at + 46 + nameBytes, extraBytes));
    const [, bytes = 0, offset = 0] = [24, 20, 42].map((position) => {
      const value = header.readUInt32LE(position);
      return value === zip64Marker ? wide.shift() : value;
    });
    at += 46 + nameBytes + extraBytes + header.readUInt16LE(32);
    if (name.endsWith("/")) continue;
    if ((header.readUInt16LE(8) & 1) !== 0) throw new Error("it is protected by a password");
    const method = header.readUInt16LE(10);
    if (method !== 0 && method !== 8) throw new Error("it uses another compression method than deflate");
    const local = readAll(range, offset, 30);
    const data = subrange(range, offset + 30 + local.readUInt16LE(26) + local.readUInt16LE(28), bytes);
    addFile(files, { name, range: data, compression: method === 8 ? "deflate" : undefined });
  }
  return files;
}

function centralDirectoryOf(range: FileRange): number {
  // The end-of-central-directory record has 22 bytes and a comment of up to 64 KiB, after a 20-byte ZIP64 locator.
  const tail = readAt(range, Math.max(0, range.bytes - 65_577), 65_577);
  const end = tail.lastIndexOf("PK\x05\x06", -22, "latin1");
  if (end < 0) throw new Error("it is truncated");
  const offset = tail.readUInt32LE(end + 16);
  if (offset !== zip64Marker || end < 20) return offset;
  return Number(readAll(range, Number(tail.readBigUInt64LE(end - 12)), 56).readBigUInt64LE(48));
}

function zip64Values(extra: Buffer): number[] {
  for (let at = 0; at + 4 <= extra.length; at += 4 + extra.readUInt16LE(at + 2)) {
    if (extra.readUInt16LE(at) !== 1) continue;
    const data = extra.subarray(at + 4, at + 4 + extra.readUInt16LE(at + 2));
    return Array.from({ length: data.length >> 3 }, (_, i) => Number(data.readBigUInt64LE(8 * i)));
  }
  return [];
}

function addFile(files: ArchivedFile[], file: ArchivedFile): void {
  if (files.length === filesMax) throw new Error(`it has more than ${filesMax} files`);
  files.push(file);
}
