// Loads one base into a temporary store, applies the WAL, and checks the result against the records of the files.

import { isTombstoneKey, mainOf } from "../../core/mvcc/revision.ts";
import { emptyConfState } from "../../core/raft/conf-state.ts";
import { readDurableState, writeDurableState } from "../../core/replica/durable-state.ts";
import { loadStore, type StoreSource } from "../../datadir/load/load-store.ts";
import type { Backend } from "../../lib/backend.ts";
import { createScratchDir } from "../../lib/files/scratch.ts";
import { KeyValueScan } from "../../wire/hot-kv.ts";
import { type Replay, withLoadedStore } from "../archive/restore/replay.ts";
import { keepAuth } from "./auth.ts";
import type { Base } from "./base.ts";
import { lossesOfBase } from "./base-losses.ts";
import {
  checkNewestRecords,
  checkPosition,
  checkRedoneRecords,
  checkVersion,
  lossesByRecords,
} from "./history-checks.ts";
import { type Loss, Losses } from "./losses.ts";
import { type Doubt, doubtAbout } from "./position.ts";
import { type RecordTable, ranks } from "./record-table.ts";
import type { Scanned } from "./state.ts";
import { applyWal, reportUnappliedEntries } from "./wal/apply.ts";
import type { WalScan } from "./wal/scan.ts";
import type { WalWrites } from "./wal/writes.ts";

export interface Job {
  readonly wal: WalScan;
  readonly writes: WalWrites;
  /** The state with the newest data, with which every result must agree. */
  readonly newest: Scanned | undefined;
  /** The index of the newest Raft snapshot's file, which shows entries that a cut WAL no longer has. */
  readonly snapIndex: number;
  readonly scratchDir: string;
  /** Lets tests load the base into memory instead of LMDB. */
  readonly withStore?:
    | ((source: StoreSource, complete: (backend: Backend) => void) => typeof withLoadedStore)
    | undefined;
}

export interface Outcome {
  /** Its store is in the state that a snapshot would have. */
  readonly replay: Replay;
  /** The revision after the last entry. The deletion of lost keys adds further revisions. */
  readonly revision: number;
  /** True if the result lacks changes that the newest state has. */
  readonly isBehind: boolean;
  /** True if the replay has created a record that differs from the newest state's. */
  readonly isContradicted: boolean;
  /** Present if the base may not end at its applied index. That is not among the losses yet. */
  readonly doubt: Doubt | undefined;
  readonly losses: Losses;
}

/**
 * Calls `use` after the replay. Without a base, the replay begins with an empty store and the WAL's first entry. Rejects
 * with a HistoryError, or with the error that a malformed base causes.
 */
export async function attempt<T>(
  base: Base | undefined,
  job: Job,
  use: (outcome: Outcome) => Promise<T>,
): Promise<T> {
  if (base !== undefined) checkVersion(base);
  // The members show an archive which cluster the new one descends from.
  const source: StoreSource = base ?? {
    records: (bucket) => (bucket === "members" ? (job.newest?.table.records(bucket) ?? []) : []),
  };
  const complete = (backend: Backend) => prepare(backend, base);
  const load = (generation: string) => loadStore(generation, source, { complete });
  const withStore = job.withStore?.(source, complete) ?? withLoadedStore;
  using scratch = createScratchDir(job.scratchDir);
  const losses = new Losses(job.scratchDir);
  try {
    return await withStore({ directory: scratch.path, load, minTtlSeconds: 0 }, async (replay) =>
      use(await run({ ...job, base, replay, losses })),
    );
  } finally {
    losses.close();
  }
}

interface Run extends Job {
  readonly base: Base | undefined;
  readonly replay: Replay;
  readonly losses: Losses;
}

function prepare(backend: Backend, base: Base | undefined): void {
  const index = base?.index ?? 0;
  const stored = readDurableState(backend);
  if (stored?.index !== index)
    writeDurableState(backend, { index, term: 0, confState: stored?.confState ?? emptyConfState });
  if (base?.isIntact === false) keepAuth(backend, base.isAuthUnknown);
}

async function run(job: Run): Promise<Outcome> {
  const { base, replay, wal, newest, losses, snapIndex } = job;
  if (base !== undefined && !base.isRewound) checkPosition(base, replay, wal);
  const doubt = base && doubtAbout(base, replay.store.currentRevision, job.writes);
  await applyWal(job);
  if (base?.isRewound) checkRedoneRecords(base, replay, wal);
  if (newest !== undefined && newest.state !== base?.state) checkNewestRecords(newest, replay, wal);

  const revision = replay.store.currentRevision;
  const isBehind = isBehindNewest(job);
  let isContradicted = false;
  for (const loss of lossesOfReplay(job)) {
    losses.add(loss);
    isContradicted = true;
  }
  for (const loss of base === undefined ? [] : lossesOfBase(base, replay)) {
    losses.add(loss);
    await replay.flushIfLarge();
  }
  reportUnappliedEntries(job, { revision, isBehind, snapIndex });
  if (newest !== undefined && isBehind) {
    for (const loss of laterChanges(newest.table, revision)) losses.add(loss);
    keepAuth(replay.backend, newest.table.isAuthEnabled);
  }
  if (base?.hasHistory === false) replay.store.compact(revision);
  await replay.complete();
  return { replay, revision, isBehind, isContradicted, doubt, losses };
}

function isBehindNewest({ base, replay, newest }: Run): boolean {
  if (newest === undefined) return false;
  const knowsIndex = base === undefined || base.index !== undefined;
  if (knowsIndex && replay.index < (newest.table.index ?? 0)) return true;
  // The free pages of a restored etcd can have later revisions of the cluster that it was restored from.
  const hasRedoneLastCommit = base?.isRewound && base.state.isLatest && !base.state.hasChecksums;
  return (
    replay.store.currentRevision <
    newest.table.lastRevision(hasRedoneLastCommit ? ranks.current : ranks.later)
  );
}

/**
 * Compares all that the replay has created with the stored records, if the base may lack a key that an entry needed.
 * Otherwise the WAL's checksums count for more than a record without one.
 */
function lossesOfReplay({ base, replay, newest }: Run): Iterable<Loss> {
  if (base === undefined || newest === undefined || base.endRevision === Infinity) return [];
  const firstRevision = base.endRevision;
  if (base.lacksUnknownKeys)
    return lossesByRecords(base.table, replay, { firstRevision, rankMax: ranks.later });
  // An earlier state's page may have been reused for a version of itself from after a later compaction.
  const mayLackVersions =
    !base.state.hasChecksums && base.table.compactRevision < newest.table.compactRevision;
  return mayLackVersions
    ? lossesByRecords(newest.table, replay, { firstRevision, rankMax: ranks.current })
    : [];
}

function* laterChanges(table: RecordTable, lastRevision: number): Generator<Loss> {
  for (const row of table.rows("key", ranks.later, "DESC")) {
    const revision = mainOf(row.key);
    if (revision <= lastRevision) return;
    const text = `its ${isTombstoneKey(row.key) ? "deletion" : "change"} at revision ${revision} is lost`;
    yield { kind: "outdated", key: new KeyValueScan(table.valueOf("key", row)).key, text };
  }
}
