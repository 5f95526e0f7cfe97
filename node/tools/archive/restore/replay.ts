// Rebuilds a cluster's store from an archive, in a temporary directory. It loads a base snapshot and applies the
// archived entries with the member's apply code, so keys, leases, users, alarms and compactions are reproduced exactly.

import { rm } from "node:fs/promises";
import { dirname, join } from "node:path";
import { pipeline } from "node:stream/promises";
import { Applier, type Operations } from "../../../core/apply/applier.ts";
import { type DecodedEntry, readEntry } from "../../../core/apply/entry.ts";
import { checkStoreVersion } from "../../../core/apply/store-version.ts";
import { Lessor } from "../../../core/lease/lessor.ts";
import { Members } from "../../../core/membership/members.ts";
import { Overlay } from "../../../core/mvcc/overlay/overlay.ts";
import { Store } from "../../../core/mvcc/store.ts";
import {
  type DurableState,
  readAppliedIndex,
  readDurableState,
  writeDurableState,
} from "../../../core/replica/durable-state.ts";
import { WatchHub } from "../../../core/watch/watch-hub.ts";
import { loadStore } from "../../../datadir/load/load-store.ts";
import type { Engine } from "../../../lib/backend.ts";
import { ensurePrivateDir, openPrivateFile } from "../../../lib/files/private-files.ts";
import type { NodeId } from "../../../lib/ids.ts";
import { GarbageLimit } from "../../../lib/memory/garbage.ts";
import { fitToMemory, mebibyte } from "../../../lib/memory-limit.ts";
import { SeededRandom } from "../../../lib/random.ts";
import { silentMetrics } from "../../../lib/silent-metrics.ts";
import { BoltReader } from "../../../storage/bbolt/reader.ts";
import { withGeneration } from "../../../storage/lmdb/build-generation.ts";
import { unpackEntries } from "../../../wire/packed-entries.ts";
import type { Entry } from "../../../wire/raft.ts";
import { raftCodecs } from "../../../wire/raft-codec.ts";
import { withSnapshot } from "../../datadir/open-snapshot.ts";
import { checkSpaceIn } from "../../snapshot/scratch-file.ts";
import { releaseChecksOf } from "../etcd/release-checks.ts";
import { type Archive, entriesOf } from "../format/archive.ts";
import { ArchiveError, marksOf, mayExceedLastMark, names, type Segment } from "../format/format.ts";
import type { Mark } from "../format/records.ts";
import type { Point } from "../read/points.ts";

const flushBytes = fitToMemory(16 * mebibyte);
const compactionSlice = { recordsMax: 1_000, bytesMax: 4 * mebibyte };

/** The directory and settings for building a temporary store. */
export interface Workspace {
  /** An empty directory. The caller removes it. */
  readonly directory: string;
  /** The age private keys for decryption. */
  readonly identities: readonly string[];
  /** Called frequently with a progress message. */
  readonly onProgress: (text: string) => void;
}

export interface RestoreJob {
  readonly archive: Archive;
  readonly point: Point;
  readonly workspace: Workspace;
}

/** A replayed entry that created a revision. */
export interface ReplayedEntry {
  readonly request: DecodedEntry;
  readonly store: Store;
  /** An upper bound on the time when the entry was applied; undefined if the archive has no timestamp for it. */
  readonly timeMs: number | undefined;
}

/**
 * Calls `use` with the store as of the restore point. Rejects with an ArchiveError if the archive is damaged.
 * `onRevision` can stop the replay early by returning true.
 */
export async function withReplay<T>(
  job: RestoreJob,
  use: (replay: Replay) => T | Promise<T>,
  onRevision?: (replayed: ReplayedEntry) => boolean,
): Promise<T> {
  try {
    return await replayTo(job, use, onRevision);
  } catch (error) {
    // Retention deletes a base snapshot's record before its other files.
    const record = job.archive.at(names.base(job.point.range.number, job.point.base));
    if (!(error instanceof ArchiveError) || (await record.exists())) throw error;
    const advice =
      "Its base snapshot was deleted while the command ran, as retention does: run the command again";
    throw new ArchiveError(`${error.message}. ${advice}`, { cause: error });
  }
}

async function replayTo<T>(
  { archive, point, workspace }: RestoreJob,
  use: (replay: Replay) => T | Promise<T>,
  onRevision: ((replayed: ReplayedEntry) => boolean) | undefined,
): Promise<T> {
  const { range, base, lastSequence, end } = point;
  const { identities, onProgress } = workspace;
  const path = join(workspace.directory, "base.db");
  // A command for an archive of etcd often runs on a member's host, whose disk it must not fill.
  const needSpace = (bytes: number) => base.wal && checkScratchSpace(workspace, bytes);
  await needSpace(2 * base.snapshotBytes);
  onProgress(`downloading the base snapshot of revision ${base.mark.revision}`);
  await pipeline(
    archive.snapshot(range, base, identities),
    (await openPrivateFile(path)).createWriteStream(),
  );
  return withSnapshotStore({ path, workspace, minTtlSeconds: base.minLeaseTtlSeconds }, async (replay) => {
    await rm(path);
    if (replay.index !== base.mark.index) {
      const name = names.snapshot(range.number, base);
      throw new ArchiveError(`${name} is misplaced: it holds the snapshot at index ${replay.index}`);
    }
    const isAtEnd = () =>
      end.index === undefined ? replay.store.currentRevision >= end.revision : replay.index >= end.index;
    let isDone = isAtEnd();
    let isEndUnknown = false;
    for await (const segment of isDone ? [] : archive.segmentsAfter(range, base, lastSequence)) {
      isEndUnknown = mayExceedLastMark(segment.header);
      if (segment.header.lastIndex <= replay.index) continue;
      const name = names.segment(range.number, segment.header.sequence);
      await needSpace(segment.header.entryBytes);
      const entries = await entriesOf(range, segment, identities);
      isDone = await replay.applySegment({ name, segment, entries }, { isAtEnd, onRevision });
      onProgress(
        `replayed ${replay.index - base.mark.index} entries, up to revision ${replay.store.currentRevision}`,
      );
      if (isDone) break;
    }
    if (!isDone && isEndUnknown && end.revision !== undefined) {
      const last = `its writes end with revision ${replay.store.currentRevision}`;
      throw new ArchiveError(`the archive does not hold revision ${end.revision}: ${last}`);
    }
    if (!isDone) throw new ArchiveError(`${names.segment(range.number, lastSequence + 1)} is missing`);
    return use(replay);
  });
}

/** Rejects with an Error unless `bytes` and a reserve for etcd are free. */
async function checkScratchSpace({ directory }: Workspace, bytes: number): Promise<void> {
  await checkSpaceIn(directory, bytes).catch((cause: Error) => {
    const advice = "Pass a directory with more free space in --scratch-dir";
    throw new Error(`cannot replay the archive in ${dirname(directory)}: ${cause.message}. ${advice}`, {
      cause,
    });
  });
}

/** Calls `use` with a temporary store that is loaded from a snapshot file. Rejects as `withSnapshot` does. */
export async function withSnapshotStore<T>(
  {
    path,
    workspace,
    minTtlSeconds = 0,
  }: { readonly path: string; readonly workspace: Workspace; readonly minTtlSeconds?: number },
  use: (replay: Replay) => T | Promise<T>,
): Promise<T> {
  const { directory, identities, onProgress } = workspace;
  onProgress("loading the snapshot");
  const load = (generation: string) =>
    withSnapshot({ path, scratchDir: directory, identities }, (file) => {
      if (file.hasDigest) file.verifyDigest();
      return loadStore(generation, new BoltReader(file), { complete() {} });
    });
  return withLoadedStore({ directory, load, minTtlSeconds }, use);
}

/** Calls `use` with a temporary store in `directory`, which `load` builds. */
export async function withLoadedStore<T>(
  options: { directory: string; load: (generation: string) => Promise<void>; minTtlSeconds: number },
  use: (replay: Replay) => T | Promise<T>,
): Promise<T> {
  const { directory, load, minTtlSeconds } = options;
  const generation = join(directory, "store");
  ensurePrivateDir(generation);
  await load(generation);
  let result: T | undefined;
  const work = async (engine: Engine) => {
    const replay = new Replay(engine, minTtlSeconds);
    try {
      result = await use(replay);
    } finally {
      await replay.flushed;
    }
  };
  // The store is never opened again, so it need not survive a crash.
  await withGeneration(generation, work, { syncs: false });
  await rm(generation, { recursive: true });
  return result as T;
}

/** A member's state machines, without Raft, clients or a clock. Leases are revoked only by replayed entries. */
export class Replay {
  readonly backend: Overlay;
  readonly store: Store;
  /** The cluster's members after the last applied segment entry. The backend has those of the base snapshot. */
  readonly memberIds: Set<NodeId>;
  readonly #applier: Applier;
  readonly #garbage = new GarbageLimit();
  readonly #base: DurableState | undefined;
  #index: number;
  #term: number;
  #flushed: Promise<void> = Promise.resolve();

  constructor(engine: Engine, minTtlSeconds: number) {
    const backend = new Overlay(engine, {
      changesMin: 1000,
      filterMissesMin: 1000,
      roundBytes: 4 * flushBytes,
    });
    checkStoreVersion(backend);
    const lessor = new Lessor(backend, { minTtlSeconds });
    const store = new Store(backend, { leases: lessor, hashesCompaction: () => false });
    const hub = new WatchHub({ history: store.history, random: new SeededRandom(0), onSyncWanted() {} });
    const members = new Members(backend);
    this.#applier = new Applier({
      store,
      lessor,
      members,
      hub,
      backend,
      nowMs: () => 0,
      metrics: silentMetrics,
    });
    this.memberIds = new Set(members.list().map(({ id }) => id));
    this.backend = backend;
    this.store = store;
    this.#base = readDurableState(backend);
    this.#index = readAppliedIndex(backend);
    this.#term = this.#base?.term ?? 0;
  }

  /** The Raft index of the last applied entry. */
  get index(): number {
    return this.#index;
  }

  get storageVersion(): string {
    return this.#applier.storageVersion;
  }

  /** Resolves when no backend commit is in progress. */
  get flushed(): Promise<void> {
    return this.#flushed;
  }

  /** Applies the entries after `index`. Resolves with true if the replay has reached its end. */
  async applySegment(
    {
      name,
      segment,
      entries,
    }: { readonly name: string; readonly segment: Segment; readonly entries: Uint8Array },
    {
      isAtEnd,
      onRevision,
    }: {
      readonly isAtEnd: () => boolean;
      readonly onRevision: ((replayed: ReplayedEntry) => boolean) | undefined;
    },
  ): Promise<boolean> {
    const { store } = this;
    const { wal } = segment.header;
    const checks = wal && releaseChecksOf(wal.version);
    this.#applier.checkedParts = checks;
    const marks = marksOf(segment.header);
    let next = 0;
    for (const entry of unpackEntries(entries)) {
      const { index } = entry;
      if (index <= this.#index) continue;
      if (index !== this.#index + 1)
        throw new ArchiveError(`${name} has entry ${index}, expected ${this.#index + 1}`);
      const before = store.currentRevision;
      const request = requestOf(entry, name);
      const isDenied = request && checks?.deniesReversedRange(request, this.#applier.auth);
      await this.apply(entry, isDenied ? undefined : request);
      this.noteMembers(entry);
      while ((marks[next]?.index ?? index) < index) next++;
      const mark = marks[next];
      if (mark?.index === index && !fitsMark(store.currentRevision, mark)) {
        const had = mark.isLowerBound ? `at least ${mark.revision}` : mark.revision;
        const revisions = `revision ${store.currentRevision}, but the cluster had ${had}`;
        const problem = `${name} does not fit the base snapshot: entry ${index} gives ${revisions}`;
        const cause = `The replay may differ from etcd ${wal?.version}. Earlier states, and those from the next base snapshot on, can be restored`;
        throw new ArchiveError(wal === undefined ? problem : `${problem}. ${cause}`);
      }
      const isNew = request !== undefined && store.currentRevision > before;
      if ((isNew && onRevision?.({ request, store, timeMs: mark?.timeMs })) || isAtEnd()) return true;
    }
    return false;
  }

  /** Updates `memberIds` if the entry is a configuration change. */
  noteMembers({ type, data }: Entry): void {
    const change = type === "EntryConfChange" ? raftCodecs.ConfChange.decode(data) : undefined;
    if (change?.type === "ConfChangeRemoveNode") this.memberIds.delete(change.nodeId);
    else if (change !== undefined) this.memberIds.add(change.nodeId);
  }

  /** Applies the next entry. `request` is its decoded content, if it has any. */
  async apply(
    { index, term }: Pick<Entry, "index" | "term">,
    request: Operations | undefined,
  ): Promise<void> {
    const begun = request && this.#applier.begin(request, index, isNeverAwaited);
    if (begun !== undefined && !("ok" in begun)) {
      for (this.#applier.budget.begin(); begun.next().done !== true; this.#applier.budget.begin()) {
        await this.flushIfLarge();
      }
    }
    this.#index = index;
    this.#term = term;
    if (request?.compaction !== undefined) await this.#finishCompaction();
    await this.flushIfLarge();
  }

  /** Brings the backend to the state that a snapshot would have. Membership is not replayed: a restore replaces it. */
  async complete(): Promise<void> {
    await this.#finishCompaction();
    if (this.#base !== undefined)
      writeDurableState(this.backend, { ...this.#base, index: this.#index, term: this.#term });
  }

  async #finishCompaction(): Promise<void> {
    while (this.store.compaction.runBatch(compactionSlice) !== "idle") {
      await this.flushIfLarge();
    }
  }

  /** Starts a backend commit if one is due. It runs in the store's thread while the next entries are applied. */
  async flushIfLarge(): Promise<void> {
    if (this.backend.activeBytes < flushBytes) return;
    await this.#flushed;
    this.#flushed = new Promise((done) => this.backend.flush(done));
    this.#garbage.check();
  }
}

function fitsMark(revision: number, mark: Mark): boolean {
  return mark.isLowerBound ? revision >= mark.revision : revision === mark.revision;
}

const isNeverAwaited = () => false;

export function requestOf(entry: Entry, name: string): DecodedEntry | undefined {
  try {
    return entry.type === "EntryNormal" && entry.data.length > 0 ? readEntry(entry) : undefined;
  } catch (cause) {
    throw new Error(`${name} needs a newer version of etcdlike: ${(cause as Error).message}`, { cause });
  }
}
