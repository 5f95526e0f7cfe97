// Bulk loads the `key` bucket and the key index of a new store. The records arrive in revision order, which is the
// order of their bucket, so their pages are written immediately. Their index entries are sorted by user key, on disk if
// necessary, and become the two index trees at the end. Tests compare the result with a store that applied the history.

import { fdatasync } from "node:fs";
import { promisify } from "node:util";
import { attachmentKey, partsOfAttachmentKey } from "../../core/lease/record.ts";
import {
  chunkBytesMax,
  endings,
  headKeyOf,
  indexKeyOf,
  rootTable,
  scratchHistoryKey,
  textOf,
  userKeyEnd,
} from "../../core/mvcc/index/index-key.ts";
import { decodeVersion, scratchVersion } from "../../core/mvcc/index/version.ts";
import { checkRecordKey, versionOfRecord } from "../../core/mvcc/record-import.ts";
import { type Revision, recordKey } from "../../core/mvcc/revision.ts";
import { emptyBytes, equalBytes } from "../../lib/bytes.ts";
import { type LeaseId, noLease } from "../../lib/ids.ts";
import { GarbageLimit } from "../../lib/memory/garbage.ts";
import { fitToMemory, mebibyte } from "../../lib/memory-limit.ts";
import { nodeDisk } from "../../storage/disk.ts";
import { ExternalSort } from "../../storage/external-sort.ts";
import { seedOf } from "../../storage/lmdb/envelope.ts";
import { dataFileName, Environment } from "../../storage/lmdb/environment.ts";
import { availableBytesAt, fatalOfFailedWrite } from "../../storage/lmdb/errors.ts";
import { BulkFile } from "../../storage/lmdb/page-writing/bulk-file.ts";
import type { TreeWriter } from "../../storage/lmdb/page-writing/tree-writer.ts";
import { KeyValueScan } from "../../wire/hot-kv.ts";

/** The number of bytes between syncs of the store file, so that a WAL fsync never waits behind much unsynced data. */
const syncIntervalBytes = fitToMemory(16 * mebibyte);
const sortBufferBytes = fitToMemory(8 * mebibyte);
const crcSeeds = { key: seedOf("key"), index: seedOf("index"), history: seedOf("index_history") };
const sync = promisify(fdatasync);

/** A bulk-loaded record for which the caller still has to attach a lease or write an index entry. */
export interface RemainingRecord {
  readonly recordKey: Uint8Array;
  /** The lease to attach the key to. If absent, the key is very long and has no index entry yet. */
  readonly attachment?: { readonly lease: LeaseId; readonly key: Uint8Array };
}

/** Bulk loads the revisions and the key index of a new store. All methods throw a FatalError when the disk fails. */
export class RevisionLoad {
  readonly #path: string;
  readonly #onProgress: (() => Promise<void>) | undefined;
  readonly #file: BulkFile;
  readonly #records: TreeWriter;
  /** Every key version, under its `index_history` key: sorted by user key, newest first. */
  readonly #versions: ExternalSort;
  readonly #longKeys: ExternalSort;
  readonly #attachments: ExternalSort;
  readonly #garbage = new GarbageLimit();
  #lastRevision = { main: 0, sub: -1 };
  #syncedBytes = 0;
  #keyCount = 0;
  /** The sync that runs while more pages are written. It resolves with its error, if any. */
  #syncing: Promise<unknown> | undefined;

  private constructor(dir: string, onProgress: (() => Promise<void>) | undefined) {
    this.#path = `${dir}/${dataFileName}`;
    this.#onProgress = onProgress;
    this.#file = new BulkFile(nodeDisk, this.#path);
    this.#records = this.#file.tree("key");
    this.#versions = new ExternalSort(nodeDisk, `${dir}/versions.tmp`, sortBufferBytes);
    this.#longKeys = new ExternalSort(nodeDisk, `${dir}/long-keys.tmp`, sortBufferBytes / 8);
    this.#attachments = new ExternalSort(nodeDisk, `${dir}/attachments.tmp`, sortBufferBytes / 2);
  }

  /** Creates an empty store in the empty directory. */
  static async begin(dir: string, onProgress?: () => Promise<void>): Promise<RevisionLoad> {
    try {
      const environment = new Environment(dir);
      await new Promise<void>((done) => environment.close(done));
      return new RevisionLoad(dir, onProgress);
    } catch (error) {
      throw failureOf(error, dir);
    }
  }

  /** The main revision of the last record. */
  get revision(): Revision {
    return this.#lastRevision.main;
  }

  /** After `finish`, the number of keys that exist, except the very long ones. */
  get keyCount(): number {
    return this.#keyCount;
  }

  /** True when enough bytes are unsynced that the caller must await `pause` before it adds more records. */
  get needsPause(): boolean {
    return this.#file.bytes - this.#syncedBytes >= syncIntervalBytes;
  }

  /** Copies the next record. Throws an Error when it is malformed or out of order. */
  add(key: Uint8Array, value: Uint8Array): void {
    const kv = this.#parseRecord(key, value);
    const version = versionOfRecord(key, kv);
    const { main, sub } = this.#lastRevision;
    if (version.main < main || (version.main === main && version.sub <= sub))
      throw this.#recordError(`its revision ${version.main}.${version.sub} is not above ${main}.${sub}`);
    this.#lastRevision = version;
    try {
      this.#records.addRecord(key, value, crcSeeds.key);
      if (kv.keyEnd - kv.keyStart > chunkBytesMax) {
        this.#longKeys.add(key, emptyBytes);
        return;
      }
      const place = { bucket: "index", headKey: indexKeyOf(rootTable, kv.key, endings.head) } as const;
      this.#versions.add(scratchHistoryKey(place, version.main, version.sub), scratchVersion(version));
    } catch (error) {
      throw failureOf(error, this.#path);
    }
  }

  /** Waits for the previous sync, and starts the next one. */
  async pause(): Promise<void> {
    await this.#waitForSync();
    this.#syncedBytes = this.#file.bytes;
    this.#syncing = sync(this.#file.descriptor).catch((error: unknown) => error);
    this.#garbage.check();
    await this.#onProgress?.();
  }

  /** Writes the key index after the last record. LMDB can open the store afterwards. */
  async finish(): Promise<void> {
    const steps = this.#writeIndex();
    while (!this.#guardIo(() => steps.next().done)) await this.pause();
    await this.#waitForSync();
    this.#guardIo(() => this.#file.finish());
  }

  /** After `finish`, yields the very long keys in revision order, then the lease attachments in bucket order. */
  *remaining(): Generator<RemainingRecord> {
    const longKeys = this.#guardIo(() => this.#longKeys.sorted());
    while (longKeys.next()) yield { recordKey: longKeys.key.slice() };
    const attachments = this.#guardIo(() => this.#attachments.sorted());
    while (attachments.next()) {
      const { id, revision } = partsOfAttachmentKey(attachments.key);
      yield { recordKey: revision, attachment: { lease: id, key: attachments.value } };
    }
  }

  /** Closes the files, and removes the temporary ones. */
  async close(): Promise<void> {
    await this.#syncing;
    this.#file.close();
    for (const sort of [this.#versions, this.#longKeys, this.#attachments]) sort.close();
  }

  /** Writes the two index trees. Yields whenever the caller has to await `pause`. */
  *#writeIndex(): Generator<void> {
    const heads = this.#file.tree("index");
    const history = this.#file.tree("index_history");
    const versions = this.#versions.sorted();
    const lastKey = new Uint8Array(2 * chunkBytesMax + 2);
    let lastBytes = 0;
    while (versions.next()) {
      const headKey = headKeyOf(versions.key);
      if (headKey.length === lastBytes && equalBytes(headKey, lastKey.subarray(0, lastBytes))) {
        history.addRecord(versions.key, versions.value, crcSeeds.history);
      } else {
        heads.addRecord(headKey, versions.value, crcSeeds.index);
        this.#noteHead(headKey, versions.value);
        lastKey.set(headKey);
        lastBytes = headKey.length;
      }
      if (this.needsPause) yield;
    }
    this.#versions.close();
  }

  #noteHead(headKey: Uint8Array, head: Uint8Array): void {
    const { lease, main, sub, version } = decodeVersion(head);
    // Neither a deletion nor the record of a bump has a version.
    if (version > 0) this.#keyCount++;
    if (lease === noLease) return;
    const key = textOf(rootTable, headKey, userKeyEnd(rootTable, headKey));
    this.#attachments.add(attachmentKey(lease, recordKey(main, sub, false)), key);
  }

  async #waitForSync(): Promise<void> {
    const error = await this.#syncing;
    if (error !== undefined) throw failureOf(error, this.#path);
  }

  #guardIo<T>(work: () => T): T {
    try {
      return work();
    } catch (error) {
      throw failureOf(error, this.#path);
    }
  }

  #parseRecord(key: Uint8Array, value: Uint8Array): KeyValueScan {
    try {
      checkRecordKey(key);
      return new KeyValueScan(value);
    } catch (cause) {
      throw this.#recordError(cause instanceof Error ? cause.message : String(cause), cause);
    }
  }

  #recordError(reason: string, cause?: unknown): Error {
    const text = `cannot read the record after revision ${this.revision} in the bucket "key": ${reason}`;
    return new Error(text, { cause });
  }
}

function failureOf(error: unknown, path: string): Error {
  return fatalOfFailedWrite(error, path, { flushBytes: 0, availableBytes: availableBytesAt(path) });
}
