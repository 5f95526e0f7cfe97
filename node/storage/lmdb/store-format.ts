// The file FORMAT of a store, which says which versions of this program can read it. While changes of the key index
// wait outside their places, the format is 2.0, and otherwise 1.0. So an earlier version refuses a store in which it
// would find old versions of keys, and opens it as soon as the changes are in their places. Stopping a member is enough
// for that.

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

/** Durably writes the format into the folder of a store. */
export function writeFormat(disk: Disk, folder: string, format: StoreFormat = plain): void {
  writeWhole(disk, folder, formatName, contentOf(format));
}

function contentOf(format: StoreFormat): Uint8Array {
  return utf8(`etcdlike-store ${format}.0\n`);
}

/** Throws a FatalError for a format that this version does not know. */
export function readFormat(disk: Disk, folder: string): StoreFormat {
  const file = `${folder}/${formatName}`;
  const text = textOf(readWhole(disk, file) ?? new Uint8Array(0));
  const major = /^etcdlike-store ([0-9]{1,9})\.[0-9]{1,9}\n$/.exec(text)?.[1];
  if (major === undefined) {
    const message = `${file} does not contain a store format: ${JSON.stringify(text)}`;
    throw new FatalError("STORE_DAMAGED", message, { file, offset: 0 });
  }
  const format = Number(major);
  if (format === plain || format === postponing) return format;
  // This is not damage: another version of this program wrote the store. Replacing the member would lose good data.
  const message = `${file} says store format ${major}, but this version supports only ${plain} and ${postponing}`;
  throw new FatalError("UNKNOWN_ENTRY", message, { file });
}

/** Keeps the file FORMAT right while flushes are written. */
export class FormatKeeper {
  readonly #disk: Disk;
  readonly #folder: string;
  #format: StoreFormat;

  constructor(disk: Disk, folder: string) {
    this.#disk = disk;
    this.#folder = folder;
    // A store that is still being built has no such file yet.
    this.#format = disk.stat(`${folder}/${formatName}`) === undefined ? plain : readFormat(disk, folder);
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
    writeFormat(this.#disk, this.#folder, format);
    this.#format = format;
  }
}
