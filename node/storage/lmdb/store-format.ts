// A store's FORMAT file, which says which versions of this program can read the store. The format is 2.0 while the
// store has key index updates that are not merged into the index yet (postponed changes), and 1.0 otherwise. So an
// earlier release rejects a store in which it would find stale key versions, and opens it once the updates are merged.
// Stopping a member merges them.

import { textOf, utf8 } from "../../lib/bytes.ts";
import { FatalError } from "../../lib/fatal.ts";
import { type Disk, readWhole, writeWhole } from "../disk.ts";

export const formatName = "FORMAT";

export type StoreFormat = typeof plain | typeof postponing;
const plain = 1;
const postponing = 2;

export function formatOf({ hasPostponed }: { readonly hasPostponed: boolean }): StoreFormat {
  return hasPostponed ? postponing : plain;
}

/** Durably writes the format into the directory of a store. */
export function writeFormat(disk: Disk, dir: string, format: StoreFormat = plain): void {
  writeWhole(disk, dir, formatName, contentOf(format));
}

function contentOf(format: StoreFormat): Uint8Array {
  return utf8(`etcdlike-store ${format}.0\n`);
}

/** Throws a FatalError for a format that this version does not know. */
export function readFormat(disk: Disk, dir: string): StoreFormat {
  const file = `${dir}/${formatName}`;
  const text = textOf(readWhole(disk, file) ?? new Uint8Array(0));
  const major = /^etcdlike-store ([0-9]{1,9})\.[0-9]{1,9}\n$/.exec(text)?.[1];
  if (major === undefined) {
    const message = `${file} does not contain a store format: ${JSON.stringify(text)}`;
    throw new FatalError("STORE_DAMAGED", message, { file, offset: 0 });
  }
  const format = Number(major);
  if (format === plain || format === postponing) return format;
  // This is not corruption: another version of this program wrote the store. Replacing the member would lose good data.
  const message = `${file} says store format ${major}, but this version supports only ${plain} and ${postponing}`;
  throw new FatalError("UNKNOWN_ENTRY", message, { file });
}

/** Keeps the FORMAT file up to date while flushes are written. */
export class FormatKeeper {
  readonly #disk: Disk;
  readonly #dir: string;
  #format: StoreFormat;

  constructor(disk: Disk, dir: string) {
    this.#disk = disk;
    this.#dir = dir;
    // A store that is still being built has no such file yet.
    this.#format = disk.stat(`${dir}/${formatName}`) === undefined ? plain : readFormat(disk, dir);
  }

  /** Must be called before a flush after which the store has postponed changes. */
  beforeFlush(hasPostponed: boolean): void {
    if (hasPostponed) this.#change(postponing);
  }

  /** Must be called after each durable flush. */
  afterFlush(hasPostponed: boolean): void {
    if (!hasPostponed) this.#change(plain);
  }

  #change(format: StoreFormat): void {
    if (format === this.#format) return;
    writeFormat(this.#disk, this.#dir, format);
    this.#format = format;
  }
}
