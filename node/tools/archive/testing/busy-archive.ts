// Writes the archive of a cluster under constant writes, with the default segment interval, without waiting for it. The
// cluster begins with the base snapshot of format-1/. It writes with transactions and compacts every five minutes, as kube-apiserver does.

import { hash } from "node:crypto";
import { readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import { utf8 } from "../../../lib/bytes.ts";
import { nodeDisk, withoutSyncs } from "../../../storage/disk.ts";
import { codecs } from "../../../wire/codecs.ts";
import { packEntries } from "../../../wire/packed-entries.ts";
import type { Entry } from "../../../wire/raft.ts";
import { CompareTarget, type InternalRaftRequest, type TxnRequest } from "../../../wire/rpc.ts";
import { writeBuckets, writeNewFile } from "../../datadir/export-data-dir.ts";
import { FileStore } from "../../object-store/file-store.ts";
import type { Packed } from "../../snapshot/packing.ts";
import { Archive, emptyTailOf, type Tail, tailAfter } from "../format/archive.ts";
import { encodeRecord, encodeSegment, names, storedMarkOf } from "../format/format.ts";
import { legacyDefaults } from "../format/legacy.ts";
import type { BaseRecord, Mark, Period, RangeRecord } from "../format/records.ts";
import { findPoint } from "../read/points.ts";
import { type Replay, requestOf, withReplay } from "../restore/replay.ts";

export const segmentIntervalMs = 3_000;
const markIntervalMs = 100;
const markCount = segmentIntervalMs / markIntervalMs;
const segmentsPerCompaction = 100;
/** A prime, which scatters the writes over the keys. */
const keyStep = 7_919;

export interface BusyArchiveOptions {
  /** An empty directory for temporary files. */
  readonly directory: string;
  readonly write: (name: string, bytes: Uint8Array) => void;
  readonly packed: Packed;
  readonly pack: (bytes: Uint8Array) => Uint8Array | Promise<Uint8Array>;
  /** Segment N has the writes up to N intervals after this time. */
  readonly startMs: number;
  readonly segmentCount: number;
  readonly segmentsPerBase: number;
  readonly writeCountOf: (sequence: number) => number;
  readonly keyCount: number;
  readonly valueBytes: number;
  /** The segments that begin a clock period, as after a restart of etcd's archiver, and how far the clock has jumped. */
  readonly jumpsMs: ReadonlyMap<number, number>;
}

export async function writeBusyArchive(options: BusyArchiveOptions): Promise<void> {
  const archive = new Archive(new FileStore(join(import.meta.dirname, "format-1/")));
  const point = await findPoint(archive, { kind: "revision", revision: 2 });
  const workspace = { directory: options.directory, identities: [], onProgress() {} };
  await withReplay({ archive, point, workspace }, async (replay) => {
    const range = { ...point.range, parent: null, startedMs: options.startMs };
    options.write(names.range(range.number), encodeRecord(range));
    const writer = new Writer(options, replay, range);
    for (let count = 0; count < options.segmentCount; count++) {
      if (count % options.segmentsPerBase === 0) await writer.addBase();
      await writer.addSegment();
    }
  });
}

class Writer {
  readonly #options: BusyArchiveOptions;
  readonly #replay: Replay;
  readonly #range: RangeRecord;
  readonly #modRevisions = new Map<number, number>();
  #tail: Tail;
  #period: Period;
  #timeMs: number;

  constructor(options: BusyArchiveOptions, replay: Replay, range: RangeRecord) {
    this.#options = options;
    this.#replay = replay;
    this.#range = range;
    this.#tail = emptyTailOf(range);
    this.#timeMs = options.startMs;
    this.#period = this.#nextPeriod();
  }

  async addBase(): Promise<void> {
    const { directory, write, pack, packed } = this.#options;
    const path = join(directory, "snapshot.db");
    await this.#replay.complete();
    writeNewFile(withoutSyncs(nodeDisk), path, (file) => writeBuckets(this.#replay.backend, file));
    const plain = readFileSync(path);
    rmSync(path);
    const bytes = await pack(plain);
    const { sequence, checksum, totalBytes, coveredMs } = this.#tail;
    const base: BaseRecord = {
      ...legacyDefaults,
      ...packed,
      rangeId: this.#range.id,
      mark: this.#mark(),
      sequence: sequence + 1,
      previous: checksum,
      totalBytes,
      coveredMs,
      period: this.#period,
      minLeaseTtlSeconds: 2,
      sha256: hash("sha256", bytes),
      snapshotBytes: plain.length,
    };
    write(names.snapshot(this.#range.number, base), bytes);
    write(names.base(this.#range.number, base), encodeRecord(base));
  }

  async addSegment(): Promise<void> {
    const { write, pack, packed, writeCountOf, jumpsMs } = this.#options;
    const before = this.#tail;
    const sequence = before.sequence + 1;
    this.#timeMs += jumpsMs.get(sequence) ?? 0;
    if (jumpsMs.has(sequence)) this.#period = this.#nextPeriod();
    const entries: Entry[] = [];
    const marks: Mark[] = [];
    const [writeCount, startMs] = [writeCountOf(sequence), this.#timeMs];
    if (sequence % segmentsPerCompaction === 0 && writeCount > 0) {
      const revision = this.#replay.store.currentRevision - 1;
      entries.push(await this.#apply({ compaction: { revision, physical: false } }));
    }
    for (let count = 1; count <= writeCount; count++) {
      entries.push(await this.#apply({ txn: this.#nextWrite() }));
      this.#timeMs = startMs + Math.ceil((count * markCount) / writeCount) * markIntervalMs;
      if (marks.at(-1)?.timeMs === this.#timeMs) marks.pop();
      marks.push(this.#mark());
    }
    this.#timeMs = startMs + segmentIntervalMs;
    const body = packEntries(entries);
    const header = {
      ...packed,
      rangeId: this.#range.id,
      sequence,
      previous: before.checksum,
      firstIndex: before.lastIndex + 1,
      lastIndex: this.#replay.index,
      anchor: null,
      entryBytes: body.length,
      totalBytes: before.totalBytes + body.length,
      marks: marks.map(storedMarkOf),
      lastMark: this.#mark(),
      completeMs: this.#timeMs,
      coveredMs: sequence * segmentIntervalMs,
      period: this.#period,
      keyCount: null,
    };
    const { bytes, checksum } = encodeSegment(header, [await pack(body)]);
    write(names.segment(this.#range.number, sequence), bytes);
    this.#tail = tailAfter({ header, checksum });
  }

  /** A quarter of the value is random, so that it compresses about as a Kubernetes object does. */
  #nextWrite(): TxnRequest {
    const { keyCount, valueBytes } = this.#options;
    const revision = this.#replay.store.currentRevision + 1;
    const number = (revision * keyStep) % keyCount;
    const key = utf8(`key/${String(number).padStart(7, "0")}`);
    const random = hash("shake128", `${revision}`, {
      outputEncoding: "buffer",
      outputLength: valueBytes >> 2,
    });
    const value = Buffer.alloc(valueBytes, random);
    const targetUnion = { case: "modRevision", value: this.#modRevisions.get(number) ?? 0 } as const;
    this.#modRevisions.set(number, revision);
    return codecs.TxnRequest.create({
      compare: [codecs.Compare.create({ key, target: CompareTarget.MOD, targetUnion })],
      success: [{ request: { case: "requestPut", value: codecs.PutRequest.create({ key, value }) } }],
      failure: [{ request: { case: "requestRange", value: codecs.RangeRequest.create({ key }) } }],
    });
  }

  async #apply(request: Partial<InternalRaftRequest>): Promise<Entry> {
    const index = this.#replay.index + 1;
    const header = { ID: BigInt(index), username: "", authRevision: 0 };
    const data = codecs.InternalRaftRequest.encode(codecs.InternalRaftRequest.create({ header, ...request }));
    const entry: Entry = { type: "EntryNormal", term: 2, index, data };
    await this.#replay.apply(entry, requestOf(entry, "the new segment"));
    return entry;
  }

  #mark(): Mark {
    return { timeMs: this.#timeMs, index: this.#replay.index, revision: this.#replay.store.currentRevision };
  }

  #nextPeriod(): Period {
    const { timeMs: sinceMs, index, revision } = this.#mark();
    const { sequence, completeMs: previousUntilMs } = this.#tail;
    return { sequence: sequence + 1, index, sinceMs, revision, skewMs: 0, previousUntilMs };
  }
}
