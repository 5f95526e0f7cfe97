// Finds the versions of each user key. The index is on disk, in buckets that etcd does not have.
//
// The newest version of a key, its head, is stored under the key itself, so a put and a single-key read are point
// lookups. Older versions are in a separate bucket, newest first, and only compaction removes them. A read at revision
// R takes the head, or the first older version at or below R. So reads cost the same at every revision, and nothing is
// kept in memory. This file does not know records, transactions or when to compact. It is tested against a sorted array
// of versions.

import type { Backend, BackendReader } from "../../../lib/backend.ts";
import { assertStored } from "../../../lib/fatal.ts";
import { type Revision, readUint64, subMax, writeUint64 } from "../revision.ts";
import {
  bucketOf,
  chunkBytesMax,
  endings,
  historyEnd,
  historyKey,
  indexKey,
  indexKeyOf,
  type KeyLocation,
  rootTable,
  scratchHistoryKey,
  type Table,
  tableEnd,
  tableStart,
} from "./index-key.ts";
import { decodeVersion, type RecordId, scratchVersion, type Version } from "./version.ts";

/** The key in `index_chunks` that stores the next table ID. It sorts before all tables. IDs are never reused. */
const nextTableKey = new Uint8Array(8);
const tableIdBytes = 8;

/** Returns where a key is indexed, or undefined for a long key whose table does not exist yet. */
export function findLocation(reader: BackendReader, key: Uint8Array): KeyLocation | undefined {
  if (key.length <= chunkBytesMax)
    return { bucket: "index", headKey: indexKeyOf(rootTable, key, endings.head) };
  let table: Table = rootTable;
  let start = 0;
  while (key.length - start > chunkBytesMax) {
    const end = start + chunkBytesMax;
    const link = reader.get(bucketOf(table), indexKey(table, key, { start, end }, endings.link));
    if (link === undefined) return undefined;
    table = readUint64(link, 0);
    start = end;
  }
  return {
    bucket: bucketOf(table),
    headKey: indexKey(table, key, { start, end: key.length }, endings.head),
  };
}

/** Returns a key's newest version, which may be a tombstone. Undefined if the key never existed or was compacted. */
export function headOf(reader: BackendReader, location: KeyLocation): Version | undefined {
  const bytes = reader.get(location.bucket, location.headKey);
  return bytes === undefined ? undefined : decodeVersion(bytes);
}

/** Returns the newest version at or below the revision, which may be a tombstone. */
export function versionAt(
  reader: BackendReader,
  location: KeyLocation,
  revision: Revision,
): Version | undefined {
  const head = headOf(reader, location);
  return head === undefined || head.main <= revision ? head : olderVersionAt(reader, location, revision);
}

/** Like `versionAt`, for a key whose newest version is above the revision. */
export function olderVersionAt(
  reader: BackendReader,
  location: KeyLocation,
  revision: Revision,
): Version | undefined {
  const cursor = reader.cursor("index_history", {
    start: historyKey(location, revision, subMax),
    end: historyEnd(location),
  });
  const older = cursor.next() ? decodeVersion(cursor.value) : undefined;
  cursor.close();
  return older;
}

/** Returns a key's version at the revision, or undefined when the key does not exist then. */
export function liveVersionAt(
  reader: BackendReader,
  key: Uint8Array,
  revision: Revision,
): Version | undefined {
  const location = findLocation(reader, key);
  const version = location === undefined ? undefined : versionAt(reader, location, revision);
  return version === undefined || version.isTombstone ? undefined : version;
}

/**
 * Says whether a stored version has been replaced by a newer one. Full scans check this first: most keys have only one
 * version, and `index_history` is small enough to stay in the page cache when `index` is not.
 */
export function isSuperseded(
  reader: BackendReader,
  location: KeyLocation,
  main: Revision,
  sub: number,
): boolean {
  return reader.get("index_history", scratchHistoryKey(location, main, sub)) !== undefined;
}

/** Writes the key index. Reads use the standalone functions of this file. */
export class KeyIndex {
  readonly #backend: Backend;

  constructor(backend: Backend) {
    this.#backend = backend;
  }

  /** Returns where a key is indexed, and creates the tables that a long key needs. */
  ensureLocation(key: Uint8Array): KeyLocation {
    if (key.length <= chunkBytesMax) {
      return { bucket: "index", headKey: indexKeyOf(rootTable, key, endings.head) };
    }
    let table: Table = rootTable;
    let start = 0;
    while (key.length - start > chunkBytesMax) {
      const end = start + chunkBytesMax;
      const linkKey = indexKey(table, key, { start, end }, endings.link);
      let link = this.#backend.get(bucketOf(table), linkKey);
      if (link === undefined) {
        link = this.#takeTableId();
        this.#backend.put(bucketOf(table), linkKey, link);
      }
      table = readUint64(link, 0);
      start = end;
    }
    return {
      bucket: bucketOf(table),
      headKey: indexKey(table, key, { start, end: key.length }, endings.head),
    };
  }

  /**
   * Stores `next` as the newest version, and moves the previous newest version, `head`, to `index_history`. This runs
   * for every change.
   */
  push(location: KeyLocation, head: Version | undefined, next: Version): void {
    if (head !== undefined) {
      const key = scratchHistoryKey(location, head.main, head.sub);
      this.#backend.put("index_history", key, scratchVersion(head));
    }
    this.#backend.put(location.bucket, location.headKey, scratchVersion(next));
  }

  /** Removes a version that is not the newest. */
  removeOlder(location: KeyLocation, version: RecordId): void {
    this.#backend.delete("index_history", historyKey(location, version.main, version.sub));
  }

  /** Removes a key's only remaining version, and any index tables that become empty. */
  removeLast(key: Uint8Array, location: KeyLocation): void {
    const older = olderVersionAt(this.#backend, location, Number.MAX_SAFE_INTEGER);
    assertStored(older === undefined, "the newest version was removed before an older one", {
      main: older?.main,
    });
    this.#backend.delete(location.bucket, location.headKey);
    if (key.length > chunkBytesMax) this.#pruneTables(key);
  }

  #takeTableId(): Uint8Array {
    const bytes = this.#backend.get("index_chunks", nextTableKey);
    const table = bytes === undefined ? rootTable + 1 : readUint64(bytes, 0);
    const next = new Uint8Array(tableIdBytes);
    writeUint64(next, 0, table + 1);
    this.#backend.put("index_chunks", nextTableKey, next);
    const link = new Uint8Array(tableIdBytes);
    writeUint64(link, 0, table);
    return link;
  }

  /** Removes the links along a long key, from the innermost table outwards, up to the first table that is not empty. */
  #pruneTables(key: Uint8Array): void {
    const links: { readonly table: Table; readonly linkKey: Uint8Array; readonly child: Table }[] = [];
    let table: Table = rootTable;
    for (let start = 0; key.length - start > chunkBytesMax; start += chunkBytesMax) {
      const linkKey = indexKey(table, key, { start, end: start + chunkBytesMax }, endings.link);
      const link = this.#backend.get(bucketOf(table), linkKey);
      assertStored(link !== undefined, "the key index has no links for a long key", { table });
      const child = readUint64(link, 0);
      links.push({ table, linkKey, child });
      table = child;
    }
    for (const { table: parent, linkKey, child } of links.reverse()) {
      if (!this.#isEmpty(child)) return;
      this.#backend.delete(bucketOf(parent), linkKey);
    }
  }

  #isEmpty(table: Table): boolean {
    const end = tableEnd(table);
    const cursor = this.#backend.cursor(bucketOf(table), {
      start: tableStart(table),
      ...(end === undefined ? {} : { end }),
    });
    const isEmpty = !cursor.next();
    cursor.close();
    return isEmpty;
  }
}
