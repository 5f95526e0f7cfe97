// The ways in which the sweep damages a data directory.

import { type Random, SeededRandom } from "../../node/lib/random.ts";
import { pageBytes } from "../../node/storage/lmdb/pages/page-size.ts";
import { type Files, type Fixture, storeFile } from "./fixture.ts";

const blockBytes = 4096;

export interface Damage {
  readonly kind:
    | "zeros"
    | "noise"
    | "another block"
    | "bit flip"
    | "earlier block"
    | "earlier page"
    | "torn copy"
    | "zeroed end";
  readonly path: string;
  readonly offset: number;
  readonly bytes: Uint8Array;
}

/** A disk that has lost a write returns intact data of an earlier state, which a read cannot always recognize. */
export function isLostWrite({ kind }: Damage): boolean {
  return kind.startsWith("earlier");
}

export function damagedFile({ files }: Pick<Fixture, "files">, { path, offset, bytes }: Damage): Buffer {
  const file = Buffer.from(files.get(path) as Buffer);
  file.set(bytes, offset);
  return file;
}

/** Returns the damages that change something, with `flipCount` bit flips among them. */
export function damagesOf(fixture: Fixture, seed: number, flipCount: number): Damage[] {
  const random = new SeededRandom(seed);
  const blocks = blocksOf(fixture.files);
  const store = fixture.files.get(storeFile) as Buffer;
  const damages = blockDamages(fixture.files, random);
  const structure = structureOffsets(store);
  for (let i = 0; i < flipCount; i++) {
    // Most bytes are values or free space, so every other flip is aimed at the bytes that have no checksum.
    const block = pick(random, blocks);
    const [path, offset] =
      i % 2 === 0
        ? [block.path, block.offset + random.below(block.bytes.length)]
        : [storeFile, pick(random, pick(random, structure))];
    const byte = fixture.files.get(path)?.[offset] as number;
    damages.push({ kind: "bit flip", path, offset, bytes: Uint8Array.of(byte ^ (1 << random.below(8))) });
  }
  for (const kind of ["earlier block", "earlier page"] as const)
    damages.push(...lostWrites(storeFile, store, fixture.earlier, kind));
  return damages.filter(
    ({ path, offset, bytes }) =>
      !fixture.files
        .get(path)
        ?.subarray(offset, offset + bytes.length)
        .equals(bytes),
  );
}

export function blocksOf(files: Files): { path: string; offset: number; bytes: Buffer }[] {
  return [...files].flatMap(([path, file]) => {
    // A WAL segment is allocated ahead. One block after its records stands for the rest.
    const end = path.endsWith(".wal")
      ? Math.min(file.length, file.findLastIndex((byte) => byte !== 0) + 1 + blockBytes)
      : file.length;
    return Array.from({ length: Math.ceil(end / blockBytes) }, (_, i) => {
      const offset = i * blockBytes;
      return { path, offset, bytes: file.subarray(offset, offset + blockBytes) };
    });
  });
}

/** Zeroes each block, fills it with noise, and overwrites it with another block. */
export function blockDamages(files: Files, random: Random): Damage[] {
  const blocks = blocksOf(files);
  const damages: Damage[] = [];
  for (const { path, offset, bytes } of blocks) {
    // Another half of a page in the same position fits best. The halves of free pages are earlier content, see below.
    const others = blocks.filter(
      (other) => other.bytes.length >= bytes.length && !bytes.equals(other.bytes.subarray(0, bytes.length)),
    );
    const alike = others.filter(
      (other) =>
        other.path === path &&
        Math.abs(other.offset - offset) % pageBytes === 0 &&
        Math.abs(other.offset - offset) <= 4 * pageBytes,
    );
    const donor = pick(random, alike.length > 0 && random.below(2) === 0 ? alike : others);
    damages.push(
      { kind: "zeros", path, offset, bytes: new Uint8Array(bytes.length) },
      { kind: "noise", path, offset, bytes: Uint8Array.from(bytes, () => random.below(256)) },
      { kind: "another block", path, offset, bytes: donor.bytes.subarray(0, bytes.length) },
    );
  }
  return damages;
}

/** Gives each block or page of a store the content from before its last write. */
export function lostWrites(
  path: string,
  store: Buffer,
  earlier: readonly Buffer[],
  kind: "earlier block" | "earlier page",
): Damage[] {
  const length = kind === "earlier block" ? blockBytes : pageBytes;
  const damages: Damage[] = [];
  for (let offset = 0; offset < store.length; offset += length) {
    const versions = earlier.map((file) => file.subarray(offset, offset + length));
    const bytes = versions.findLast(
      (old) => old.length === length && !old.equals(store.subarray(offset, offset + length)),
    );
    if (bytes !== undefined) damages.push({ kind, path, offset, bytes });
  }
  return damages;
}

/** Returns, for each page, the offsets of its header and of its nodes' headers, keys and first bytes of data. */
function structureOffsets(store: Buffer): number[][] {
  const range = (start: number, count: number): number[] =>
    Array.from({ length: count }, (_, i) => start + i);
  const pages = [range(0, 160), range(pageBytes, 160)];
  for (let start = 2 * pageBytes; start < store.length; start += pageBytes) {
    if (store.readUInt32LE(start) !== start / pageBytes) continue;
    const count = (store.readUInt16LE(start + 18) & 3) === 0 ? 0 : store.readUInt16LE(start + 20) / 2;
    pages.push(range(start, 24 + 2 * count));
    const nodes = range(0, count).flatMap((i) => {
      const node = start + 24 + store.readUInt16LE(start + 24 + 2 * i);
      const keyEnd = node + 8 + store.readUInt16LE(node + 6);
      const isUnchecked = store.readUInt16LE(node + 4) !== 0 || keyEnd === node + 16;
      return [
        ...range(node, Math.min(keyEnd - node, 28)),
        ...range(keyEnd, isUnchecked ? Math.min(48, start + pageBytes - keyEnd) : 0),
      ];
    });
    if (count > 0) pages.push(nodes);
  }
  return pages;
}

function pick<T>(random: Random, items: readonly T[]): T {
  return items[random.below(items.length)] as T;
}
