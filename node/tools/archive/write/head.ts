// Reads and replaces the head of a range. The head cannot be replaced conditionally, so its writer reads it first.

import type { Archive } from "../format/archive.ts";
import { decodeHead, encodeRecord, names } from "../format/format.ts";
import type { HeadRecord, RangeRecord } from "../format/records.ts";

export interface HeadOptions {
  readonly archive: Archive;
  readonly range: RangeRecord;
  /** Whether the archiver reaches its member. */
  readonly isConnected: () => boolean;
}

/** Returns undefined if the head is missing, unreadable or of another range. */
export async function readHead({ archive, range }: HeadOptions): Promise<HeadRecord | undefined> {
  const name = names.head(range.number);
  const head = await archive
    .read(name)
    .then((bytes) => bytes && decodeHead(bytes, name))
    .catch(() => undefined);
  return head?.rangeId === range.id ? head : undefined;
}

/** Rejects with the storage's error. */
export async function replaceHead({ archive, range }: HeadOptions, head: HeadRecord): Promise<void> {
  await archive.at(names.head(range.number)).replace(encodeRecord(head));
}

/**
 * Whether a range without a head has been deleted with its cluster. A head without its range counts as the loss of the newest
 * state. That is right while the cluster runs, as on an unmounted volume, where the head also reserves the range's number.
 */
export async function isDeleted({ archive, range, isConnected }: HeadOptions): Promise<boolean> {
  return !isConnected() && !(await archive.at(names.range(range.number)).exists());
}
