// A store's FORMAT file, which says which versions of this program can read the store. The format is 2.0 while the
// store has key index updates that are not merged into the index yet (postponed changes), and 1.0 otherwise. So an
// earlier release rejects a store in which it would find stale key versions, and opens it once the updates are merged.
// Stopping a member merges them.

import { textOf, utf8 } from "../../lib/bytes.ts";
import { FatalError } from "../../lib/fatal.ts";
import { type Disk, readWhole, writeAtomically } from "../disk.ts";

export const formatName = "FORMAT";

export type StoreFormat = typeof baseFormat | typeof unmergedIndexFormat;
const baseFormat = 1;
const unmergedIndexFormat = 2;

export function formatOf({ hasPostponed }: { readonly hasPostponed: boolean }): StoreFormat {
  return hasPostponed ? unmergedIndexFormat : baseFormat;
}

/** Durably writes the format into the directory of a store. */
export function writeFormat(disk: Disk, dir: string, format: StoreFormat = baseFormat): void {
  writeAtomically(disk, dir, formatName, contentOf(format));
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
  if (format === baseFormat || format === unmergedIndexFormat) return format;
  // This is not corruption: another version of this program wrote the store. Replacing the member would lose good data.
  const message = `${file} says store format ${major}, but this version supports only ${baseFormat} and ${unmergedIndexFormat}`;
  throw new FatalError("UNKNOWN_ENTRY", message, { file });
}

/** Keeps the FORMAT file up to date while flushes are written. */
export class FormatFile {
  readonly #disk: Disk;
  readonly #dir: string;
  #format: StoreFormat;

  constructor(disk: Disk, dir: string) {
    this.#disk = disk;
    this.#dir = dir;
    // A store that is still being built has no FORMAT file yet.
    this.#format = disk.stat(`${dir}/${formatName}`) === undefined ? baseFormat : readFormat(disk, dir);
  }

  /** Raises FORMAT to 2.0 before a flush that leaves unmerged key index updates in the store. */
  beforeFlush(hasPostponed: boolean): void {
    if (hasPostponed) this.#change(unmergedIndexFormat);
  }

  /** Lowers FORMAT to 1.0 after a durable flush that leaves no unmerged key index updates. */
  afterFlush(hasPostponed: boolean): void {
    if (!hasPostponed) this.#change(baseFormat);
  }

  #change(format: StoreFormat): void {
    if (format === this.#format) return;
    writeFormat(this.#disk, this.#dir, format);
    this.#format = format;
  }
}
