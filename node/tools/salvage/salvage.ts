// Recovers the data of a stopped member of etcdlike or etcd, whose files may be damaged. It starts from a *base*, which is
// a state of a store or nothing, and applies the entries that the WAL has after it. It tries every base until one gives the
// member's exact state. Otherwise it takes the best, and reports every loss. The member's files are only read, and never
// through LMDB or bbolt, which trust them.
//
// Entries that the member did not know to be committed are applied too. A lost leader may have acknowledged them, and
// if it did not, their clients got no response, so either outcome is allowed.
//
// The sweeps in test/damage damage each block of real directories, and compare the results with the originals.

import { existsSync, mkdirSync, rmSync } from "node:fs";
import { join } from "node:path";
import { revisionValue } from "../../core/mvcc/revision.ts";
import { must } from "../../lib/assert.ts";
import type { Backend } from "../../lib/backend.ts";
import { FatalError } from "../../lib/fatal.ts";
import type { NodeId } from "../../lib/ids.ts";
import { dataDirPaths } from "../../storage/data-dir.ts";
import { nodeDisk } from "../../storage/disk.ts";
import { isLocked, rejectIfEtcdRuns } from "../../storage/etcd-lock.ts";
import type { Replay } from "../archive/replay.ts";
import { attempt, type Base, HistoryError, type Job, type Replayed, type Scanned } from "./attempt.ts";
import { type State, type Store, snapFileIndex, storesIn } from "./bases.ts";
import { type Loss, Rebuild, type Unverified } from "./rebuild.ts";
import { type RecordTable, ranks } from "./record-table.ts";
import { findRewind } from "./rewind.ts";
import { mayHavePeers } from "./wal-entries.ts";
import { WalScan } from "./wal-scan.ts";

export interface SalvageOptions extends Pick<Job, "withStore"> {
  /** The member's data directory. */
  readonly from: string;
  /** Its WAL directory, if that is not inside. */
  readonly walDir?: string | undefined;
  /** An empty directory. The caller removes it. */
  readonly scratchDir: string;
  readonly onLoss: (loss: Loss) => void;
  /** Called when a base is not used, with its name and the reason. */
  readonly onSkip?: (basis: string, reason: string) => void;
}

export interface Salvaged {
  readonly replay: Replay;
  /** The name of the base. */
  readonly basis: string;
  /** The last applied entry. `term` is undefined if the WAL does not have it. */
  readonly position: { readonly term: number | undefined; readonly index: number; readonly revision: number };
  /** The ID of the member whose data this is. Undefined if the WAL does not have it. */
  readonly memberId: NodeId | undefined;
  readonly mayHavePeers: boolean;
  /** True if the WAL ends with an incomplete record, which is left out. */
  readonly isTorn: boolean;
  /** The current values in which the loss of a block would not show. Undefined if all data had checksums. */
  readonly unverified: Iterable<Unverified> | undefined;
}

/** Where a replay begins: before the store's newest revisions, at the end of its tree, or after all records in its file. */
const starts = ["rewound", "tree", "file"] as const;

/** Says how to build a base. Undefined stands for the empty store. */
type Choice = { readonly state: State; readonly start: (typeof starts)[number] } | undefined;

/** The outcome of a base that does not give the exact state. `index` is undefined if the base has lost it. */
interface Trial extends Pick<Replayed, "revision" | "isBehind"> {
  readonly choice: Choice;
  readonly index: number | undefined;
  /** True if unknown keys are lost, which counts as one loss. */
  readonly isVague: boolean;
  readonly lossCount: number;
}

/** Calls `use` with the recovered store, after all losses are reported. Rejects with an Error if nothing can be chosen. */
export async function withSalvagedStore<T>(
  options: SalvageOptions,
  use: (salvaged: Salvaged) => T | Promise<T>,
): Promise<T> {
  const { member, wal: inside } = dataDirPaths(options.from);
  const walDir = options.walDir ?? inside;
  if (!existsSync(member)) throw new Error(`${options.from} is not a data directory: it has no ${member}`);
  if (existsSync(`${member}/lock`) && isLocked(`${member}/lock`))
    throw new Error(`a member is running on ${options.from}: stop it first`);
  rejectIfEtcdRuns(nodeDisk, walDir);
  const search = new Search(options, new WalScan(walDir));
  try {
    search.open(member);
    return await search.run(use);
  } finally {
    search.close();
  }
}

class Search {
  readonly #options: SalvageOptions;
  readonly #wal: WalScan;
  readonly #stores: Store[] = [];
  #newest: Scanned | undefined;
  /** The scan of one other state. */
  #other: Scanned | undefined;
  #best: Trial | undefined;
  readonly #errors = new Map<State | undefined, Error>();
  #pathCount = 0;
  #snapIndex = 0;

  constructor(options: SalvageOptions, wal: WalScan) {
    this.#options = options;
    this.#wal = wal;
  }

  /** Finds the state with the newest data. If an applied index is lost, the revisions decide. */
  open(member: string): void {
    for (const store of storesIn(member, this.#wal)) {
      this.#stores.push(store);
      const [state, known] = [must(store.states[0], "a store has a state"), this.#newest?.table];
      if ((state.index ?? Infinity) <= (known?.index ?? -1)) continue;
      const table = this.#tableOf(state);
      const lead = (table.index ?? Number.NaN) - (known?.index ?? Number.NaN);
      const revisionLead = table.lastRevision(ranks.later) - (known?.lastRevision(ranks.later) ?? 0);
      if ((lead || revisionLead || (table.index ?? 0)) > 0)
        [this.#newest, this.#other] = [this.#other, this.#newest];
    }
    // Our follower writes that file before it has installed a leader's snapshot.
    if (!this.#newest?.state.hasChecksums || this.#newest.table.index === undefined)
      this.#snapIndex = snapFileIndex(member);
  }

  close(): void {
    for (const scanned of [this.#newest, this.#other]) scanned?.table.database.close();
    for (const store of this.#stores) store.close();
  }

  async run<T>(use: (salvaged: Salvaged) => T | Promise<T>): Promise<T> {
    const { from, onLoss } = this.#options;
    for (const choices of this.#choices()) {
      for (const choice of choices) {
        const outcome = await this.#try(choice, use);
        if (typeof outcome === "object") return outcome.result;
        if (outcome === "complete") break;
      }
    }
    const best = this.#best;
    const error = this.#errors.get(this.#newest?.state);
    if (best === undefined || (best.isBehind && error instanceof HistoryError))
      throw (
        error ??
        this.#errors.get(undefined) ??
        new Error(`${from} has no readable store, and no WAL from its first entry`)
      );
    const base = must(this.#baseOf(best.choice), "a base is built the same way each time");
    return this.#attempt(base, onLoss, async (replayed) => use(await this.#finish(base, replayed)));
  }

  /** Yields the choices for each state, in the order in which the states are trusted. */
  *#choices(): Generator<readonly Choice[]> {
    // The WAL's checksums form a chain, so they also detect stale blocks.
    if (this.#wal.isFromStart) yield [undefined];
    const isFirst = ({ states }: Store) => Number(states[0] === this.#newest?.state);
    for (const { states } of this.#stores.toSorted((a, b) => isFirst(b) - isFirst(a))) {
      for (const state of states.toSorted((a, b) => Number(b.isCommitted) - Number(a.isCommitted)))
        yield starts.map((start) => ({ state, start }));
    }
  }

  /** Calls `use` if the base gives the exact state. Otherwise says whether its result has all revisions of the files. */
  async #try<T>(choice: Choice, use: (salvaged: Salvaged) => T | Promise<T>) {
    const [newest, { onSkip }] = [this.#newest, this.#options];
    let [isChosen, lossCount] = [false, 0];
    const count = () => void lossCount++;
    try {
      const base = this.#baseOf(choice);
      if (base === undefined) return "failed";
      const isIntact = base.rebuild?.isIntact ?? true;
      return await this.#attempt(base, count, async (replayed) => {
        const { replay, revision, isBehind } = replayed;
        const index = base.rebuild && base.rebuild.index === undefined ? undefined : replay.index;
        isChosen =
          isIntact &&
          !isBehind &&
          (index ?? -1) >= this.#wal.lastIndex &&
          revision >= (this.#best?.revision ?? 0);
        if (isChosen) return { result: await use(await this.#finish(base, replayed)) };
        if (isIntact && newest !== undefined) fillGaps(newest.table, replay.backend);
        await replayed.complete(count);
        this.#errors.delete(choice?.state);
        const isVague = base.rebuild?.lacksUnknownKeys ?? false;
        const trial = { choice, revision, isBehind, index, isVague, lossCount };
        if (this.#best === undefined || this.#isBetter(trial, this.#best)) this.#best = trial;
        onSkip?.(base.name, `it reaches revision ${revision}, with ${lossCount} losses`);
        return isBehind ? "behind" : "complete";
      });
    } catch (error) {
      if (isChosen || !isFaultOfBase(error)) throw error;
      // The WAL and the store both have checksums, so their difference is no damage.
      if (choice === undefined && error instanceof HistoryError && newest?.state.hasChecksums) throw error;
      if (choice?.start !== "rewound") this.#errors.set(choice?.state, error);
      onSkip?.(nameOf(choice), error.message);
      return "failed";
    }
  }

  /** Prefers the newer result, then exact knowledge of what is lost, a replay that the records confirm, and fewer losses. */
  #isBetter(one: Trial, other: Trial): boolean {
    const [walEnd, last] = [this.#wal.lastIndex, this.#newest?.table.lastRevision(ranks.later) ?? 0];
    const isIndexLost = one.index === undefined || other.index === undefined;
    const scoresOf = ({ choice, revision, index, isVague, lossCount }: Trial): number[] => {
      // A replay onto incomplete data can create too many revisions.
      const reached = Math.min(revision, last);
      if (!isIndexLost)
        return [reached, index ?? 0, isVague ? Number(choice?.start === "rewound") : 2, -lossCount];
      // Without an index, a store may have later changes to leases and users than a replay that ends early.
      if (index !== undefined) return [revision, index === walEnd ? 1 : -1];
      return [reached, 0, walEnd > 0 ? -lossCount : 0];
    };
    const others = scoresOf(other);
    return (
      (scoresOf(one)
        .map((score, i) => score - (others[i] ?? 0))
        .find(Boolean) ?? 0) > 0
    );
  }

  /** Returns undefined if the choice does not apply to its state. */
  #baseOf(choice: Choice): Base | undefined {
    const name = nameOf(choice);
    if (choice === undefined) return { name };
    const { state, start } = choice;
    const table = this.#tableOf(state);
    const { index } = table;
    // An older state without an index may be that of an unfinished restore, which has the keys but no users.
    if (index === undefined && state !== this.#newest?.state && table.isComplete("meta")) return undefined;
    if (start === "file") return { name, state, rebuild: new Rebuild(table) };
    const isProven = state.hasChecksums && state.isLatest && index !== undefined;
    const revision = (table.gaps?.at(-1)?.first ?? 0) - 1;
    const hasLaterRecords = index !== undefined && revision >= table.lastRevision(ranks.current);
    const treeEnd = hasLaterRecords ? { revision, index } : undefined;
    const cut = start === "tree" ? treeEnd : isProven ? undefined : findRewind(table, this.#wal);
    return cut && { name, state, rebuild: new Rebuild(table, cut) };
  }

  #tableOf(state: State): RecordTable {
    const known = [this.#newest, this.#other].find((scanned) => scanned?.state === state);
    if (known !== undefined) return known.table;
    const path = join(this.#options.scratchDir, `records-${this.#pathCount++}`);
    const table = state.scan(path);
    // The file's space is freed when the database is closed.
    rmSync(path);
    this.#other?.table.database.close();
    this.#other = { state, table };
    return table;
  }

  async #attempt<T>(
    base: Base,
    onLoss: (loss: Loss) => void,
    use: (replayed: Replayed) => Promise<T>,
  ): Promise<T> {
    const { scratchDir, withStore } = this.#options;
    const directory = join(scratchDir, `attempt-${this.#pathCount++}`);
    mkdirSync(directory);
    try {
      const files = { wal: this.#wal, newest: this.#newest, snapIndex: this.#snapIndex };
      return await attempt(base, { ...files, withStore, directory, onLoss }, use);
    } finally {
      rmSync(directory, { recursive: true });
    }
  }

  async #finish({ name, state, rebuild }: Base, { replay, revision, complete }: Replayed): Promise<Salvaged> {
    const wal = this.#wal;
    await complete(this.#options.onLoss);
    return {
      replay,
      basis: name,
      position: { term: wal.termAt(replay.index), index: replay.index, revision },
      memberId: wal.ownId,
      mayHavePeers: mayHavePeers(replay, wal, rebuild),
      isTorn: wal.isTorn,
      unverified: state?.hasChecksums === false ? rebuild?.unverified(replay) : undefined,
    };
  }
}

function nameOf(choice: Choice): string {
  if (choice === undefined) return "the WAL";
  return `${choice.state.name}${choice.start === "rewound" ? ", with its newest revisions from the WAL" : ""}`;
}

/** A revision's record never changes, so the replay of an older base can supply those that a newer store has lost. */
function fillGaps(table: RecordTable, backend: Backend): void {
  if (table.isComplete("key")) return;
  const end = table.lastRevision(ranks.freed) + 1;
  for (const { first, last } of table.gaps ?? [{ first: 0, last: Infinity }]) {
    const cursor = backend.cursor("key", {
      start: revisionValue(first),
      end: revisionValue(Math.min(last + 1, end)),
    });
    while (cursor.next())
      if (table.find("key", cursor.key)?.rank !== ranks.current)
        table.add("key", cursor.key, { rank: ranks.unknown, position: 0 }, cursor.value);
    cursor.close();
  }
}

/** False for a failure of the disk, after which another base must not be taken for the best. */
function isFaultOfBase(error: unknown): error is Error {
  if (error instanceof FatalError)
    return !["DISK_FULL", "IO_ERROR", "ADDRESS_SPACE_FULL"].includes(error.reason);
  return error instanceof Error && !("syscall" in error) && !("errcode" in error);
}
