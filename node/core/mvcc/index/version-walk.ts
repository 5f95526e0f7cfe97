// Visits the keys that exist at one revision, in key order, across the tables of the index.

import type { BackendReader, Cursor } from "../../../lib/backend.ts";
import { compareBytes, concatBytes, emptyBytes, equalBytes, successor } from "../../../lib/bytes.ts";
import { type Revision, readUint64 } from "../revision.ts";
import {
  bucketOf,
  chunkBytesMax,
  endings,
  indexKey,
  indexKeyOf,
  type KeyLocation,
  rootTable,
  type Table,
  tableEnd,
  textOf,
  userKeyEnd,
} from "./index-key.ts";
import { olderVersionAt } from "./key-index.ts";
import { decodeVersion, isTombstoneVersion, mainOfVersion, type Version } from "./version.ts";

export interface WalkRange {
  readonly start: Uint8Array;
  /** The exclusive end key, or undefined for no upper bound. */
  readonly end: Uint8Array | undefined;
  readonly revision: Revision;
}

/** Leaves out the empty key. No client can read or write it, but a revision bump stores it, as in etcd. */
export function ofClientKeys<Range extends Pick<WalkRange, "start">>(range: Range): Range {
  return range.start.length > 0 ? range : { ...range, start: Uint8Array.of(0) };
}

/** A range for a walk that visits the newest version of every key in the index, including tombstones. */
type HeadsRange = Omit<WalkRange, "revision"> & { readonly revision: "any" };

/** The state of the walk in one index table. `start` and `end` omit the key prefix that leads to this table. */
interface Frame {
  readonly table: Table;
  /**
   * The part of the user keys that the link to this table represents. The concatenated chunks of all frames are the
   * common prefix of the keys in the innermost frame.
   */
  readonly chunk: Uint8Array;
  readonly start: Uint8Array;
  readonly end: Uint8Array | undefined;
  /** If the range's start or end key is longer than one chunk, the link to the table that holds the rest of that key. */
  readonly startLink: Uint8Array | undefined;
  readonly endLink: Uint8Array | undefined;
  readonly cursor: Cursor;
}

/**
 * Visits keys one by one; the first call of `next` moves to the first key. The walk is done in slices. After `pause`,
 * and after a `next` that used up the slice's entries, it has no open cursor. Writes may happen then, and the following
 * `next` seeks to its position again. This code runs for every key of a range.
 */
export class VersionWalk {
  readonly #reader: BackendReader;
  readonly #end: Uint8Array | undefined;
  readonly #revision: Revision;
  readonly #visitsTombstones: boolean;
  readonly #frames: Frame[] = [];
  /** The key at which a paused walk resumes; undefined while cursors are open. */
  #resumeKey: Uint8Array | undefined;
  #entriesLeft = Number.POSITIVE_INFINITY;
  /**
   * True once the current batch has visited a key. Every batch visits at least one key, even if following the links
   * between index tables has used up its budget, so that the walk always advances.
   */
  #hasVisitedKey = false;
  #isDone = false;
  /** The current version. It is decoded lazily, because walks that only count never need it. */
  #version: Version | undefined;
  #versionBytes: Uint8Array = emptyBytes;
  #entryKey: Uint8Array = emptyBytes;
  #terminatorOffset = 0;

  constructor(reader: BackendReader, range: WalkRange | HeadsRange) {
    this.#reader = reader;
    this.#end = range.end;
    this.#revision = range.revision === "any" ? Number.MAX_SAFE_INTEGER : range.revision;
    this.#visitsTombstones = range.revision === "any";
    this.#resumeKey = range.start;
    this.#isDone = range.end !== undefined && compareBytes(range.start, range.end) >= 0;
  }

  /** True when all keys were visited. */
  get isDone(): boolean {
    return this.#isDone;
  }

  /** Returns the current key's version at the revision. */
  get version(): Version {
    this.#version ??= decodeVersion(this.#versionBytes);
    return this.#version;
  }

  /** Returns the current key, as a new array on each call. */
  key(): Uint8Array {
    const frame = this.#frames[this.#frames.length - 1] as Frame;
    const text = textOf(frame.table, this.#entryKey, this.#terminatorOffset);
    if (this.#frames.length === 1) return text;
    return concatBytes([...this.#frames.map(({ chunk }) => chunk), text]);
  }

  /** Returns the current key like `key`, but as a view of the index if possible. The caller must not change it. */
  keyView(): Uint8Array {
    const isPlain = this.#frames.length === 1 && this.#entryKey.indexOf(0) === this.#terminatorOffset;
    return isPlain ? this.#entryKey.subarray(0, this.#terminatorOffset) : this.key();
  }

  /** The table of the current key. */
  get table(): Table {
    return (this.#frames[this.#frames.length - 1] as Frame).table;
  }

  /** The index location of the current key's newest version. */
  get location(): KeyLocation {
    return { bucket: bucketOf(this.table), headKey: this.#entryKey };
  }

  /** Deducts the caller's own work, measured in index entries, from the budget that `allow` set. */
  spend(entries: number): void {
    this.#entriesLeft -= entries;
  }

  /** Sets the budget for the next batch: `next` visits about this many index entries before it returns false. */
  allow(entriesMax: number): void {
    this.#entriesLeft = entriesMax;
  }

  /** The remaining budget of the current batch, in index entries. It can be slightly below zero. */
  get entriesLeft(): number {
    return this.#entriesLeft;
  }

  /** Moves to the next key that exists at the revision. Returns false at the end, or when the budget is used up. */
  next(): boolean {
    if (this.#isDone) return false;
    if (this.#resumeKey !== undefined) {
      const start = this.#resumeKey;
      this.#resumeKey = undefined;
      this.#hasVisitedKey = false;
      this.#push(rootTable, emptyBytes, start, this.#end);
    }
    for (;;) {
      const frame = this.#frames[this.#frames.length - 1];
      if (frame === undefined) {
        this.#isDone = true;
        return false;
      }
      if (!frame.cursor.next()) {
        frame.cursor.close();
        this.#frames.pop();
        continue;
      }
      this.#entriesLeft--;
      const key = frame.cursor.key;
      const end = userKeyEnd(frame.table, key);
      if (key[end + 1] === endings.link) {
        this.#descend(frame, key, end);
        continue;
      }
      this.#entryKey = key;
      this.#terminatorOffset = end;
      if (this.#entriesLeft < 0 && this.#hasVisitedKey) {
        this.#stopAt(this.key());
        return false;
      }
      this.#hasVisitedKey = true;
      if (this.#isLive(frame, key)) return true;
    }
  }

  /**
   * Closes the cursors, so that writes may happen. Returns the key at which the following `next` resumes, or undefined
   * when all keys were visited.
   */
  pause(): Uint8Array | undefined {
    if (this.#isDone) return undefined;
    if (this.#resumeKey === undefined) this.#stopAt(successor(this.key()));
    return this.#resumeKey;
  }

  /** Pauses the walk, and returns another one over the live keys that are left. */
  copy(): VersionWalk {
    const start = this.pause();
    const end = start === undefined ? emptyBytes : this.#end;
    return new VersionWalk(this.#reader, { start: start ?? emptyBytes, end, revision: this.#revision });
  }

  /** Stops the walk early. */
  finish(): void {
    this.#closeAll();
    this.#isDone = true;
  }

  /** Says whether the key at the frame's cursor exists at the walk's revision. */
  #isLive(frame: Frame, headKey: Uint8Array): boolean {
    const head = frame.cursor.value;
    if (mainOfVersion(head) <= this.#revision) {
      this.#versionBytes = head;
      this.#version = undefined;
      return this.#visitsTombstones || !isTombstoneVersion(head);
    }
    this.#entriesLeft--;
    const location = { bucket: bucketOf(frame.table), headKey };
    this.#version = olderVersionAt(this.#reader, location, this.#revision);
    return this.#version !== undefined && !this.#version.isTombstone;
  }

  #stopAt(resume: Uint8Array): void {
    this.#closeAll();
    this.#resumeKey = resume;
  }

  #closeAll(): void {
    for (const frame of this.#frames) frame.cursor.close();
    this.#frames.length = 0;
  }

  #push(table: Table, chunk: Uint8Array, start: Uint8Array, end: Uint8Array | undefined): void {
    const first = { start: 0, end: chunkBytesMax };
    const startLink = start.length > chunkBytesMax ? indexKey(table, start, first, endings.link) : undefined;
    const isEndAfterLink = end !== undefined && end.length > chunkBytesMax;
    let endKey = tableEnd(table);
    if (end !== undefined) {
      endKey = isEndAfterLink
        ? indexKey(table, end, first, endings.afterLink)
        : indexKeyOf(table, end, endings.none);
    }
    const endLink = isEndAfterLink ? indexKey(table, end, first, endings.link) : undefined;
    const startKey = startLink ?? indexKeyOf(table, start, endings.none);
    const cursor = this.#open(table, startKey, endKey);
    this.#frames.push({ table, chunk, start, end, startLink, endLink, cursor });
  }

  #descend(frame: Frame, link: Uint8Array, end: number): void {
    const child = readUint64(frame.cursor.value, 0);
    const chunk = textOf(frame.table, link, end);
    const isStart = frame.startLink !== undefined && equalBytes(link, frame.startLink);
    const isEnd = frame.endLink !== undefined && equalBytes(link, frame.endLink);
    const childStart = isStart ? frame.start.subarray(chunkBytesMax) : emptyBytes;
    const childEnd = isEnd ? frame.end?.subarray(chunkBytesMax) : undefined;
    this.#push(child, chunk, childStart, childEnd);
  }

  #open(table: Table, start: Uint8Array, end: Uint8Array | undefined): Cursor {
    return this.#reader.cursor(bucketOf(table), end === undefined ? { start } : { start, end });
  }
}
