// Records the members' votes, terms and WALs, as seen from outside, and checks the guarantees of Raft on them.

import { must } from "../../../../node/lib/assert.ts";
import { equalBytes } from "../../../../node/lib/bytes.ts";
import { hexId, type NodeId } from "../../../../node/lib/ids.ts";
import type { Entry } from "../../../../node/wire/raft.ts";
import type { Guarantees } from "./guarantees.ts";

interface Logged {
  readonly entry: Entry;
  isSynced: boolean;
}

export class History {
  /** The committed entries, by index. */
  readonly committed = new Map<number, Entry>();
  readonly #guarantees: Guarantees;
  readonly #leaders = new Map<number, NodeId>();
  /** The candidate voted for, by member and term. */
  readonly #votes = new Map<string, NodeId>();
  /** Every entry that any member has appended, by index and term. Logs share these objects. */
  readonly #entries = new Map<string, Entry>();
  /** Each member's WAL by index. It has no entries up to the member's snapshot. */
  readonly #logs = new Map<NodeId, (Logged | undefined)[]>();
  /** For each term, the highest index committed while that term was the newest with a leader. */
  readonly #committedByTerm = new Map<number, number>();
  /** The highest term that had a leader. */
  newestTerm = 0;

  constructor(guarantees: Guarantees) {
    this.#guarantees = guarantees;
  }

  /**
   * Records a leader, and returns true if it is new. Each term has at most one. A new leader's log holds every entry that
   * was committed before its term. A leader elected by delayed votes need not hold those of later terms.
   */
  leads(id: NodeId, term: number): boolean {
    const known = this.#leaders.get(term);
    this.#guarantees.equal("electionSafety", id, known ?? id, () => `the leader of term ${term}`);
    if (known !== undefined) return false;
    this.#leaders.set(term, id);
    this.newestTerm = Math.max(this.newestTerm, term);
    const log = this.#logOf(id);
    for (const [newestTerm, index] of this.#committedByTerm) {
      const isHeld = index < log.length && this.#isCommitted(log[index]?.entry);
      this.#guarantees.check(
        "leaderCompleteness",
        newestTerm >= term || isHeld,
        () => `${hexId(id)} leads term ${term} without entry ${index}, committed by term ${newestTerm}`,
      );
    }
    return true;
  }

  /** Records a sent vote. A member votes for at most one candidate per term, even across crashes. */
  voted(id: NodeId, term: number, candidate: NodeId): void {
    const known = this.#votes.get(`${id}/${term}`) ?? candidate;
    this.#votes.set(`${id}/${term}`, known);
    this.#guarantees.equal(
      "oneVotePerTerm",
      candidate,
      known,
      () => `the vote of ${hexId(id)} in term ${term}`,
    );
  }

  /** A member has opened its WAL. A crash may lose or restore other entries, but no committed one that was synced. */
  opened(id: NodeId, snapshotIndex: number, entries: readonly Entry[]): void {
    const before = this.#logs.get(id) ?? [];
    this.installed(id, snapshotIndex);
    const log = this.#logOf(id);
    for (const entry of entries) {
      const known = this.#entries.get(keyOf(entry));
      this.#guarantees.check("logMatching", known !== undefined, () => `${keyOf(entry)} was never appended`);
      log[entry.index] = { entry: this.#shared(id, entry), isSynced: true };
    }
    const index = before.findLastIndex(
      (one) => one?.isSynced && this.committed.get(one.entry.index) === one.entry,
    );
    this.#guarantees.check(
      "committedEntriesSurvive",
      index < log.length && this.#isCommitted(log[index]?.entry),
      () => `${hexId(id)} had synced entry ${index}, and its log now ends at ${log.length - 1}`,
    );
  }

  /** A member's log starts again after a snapshot. */
  installed(id: NodeId, snapshotIndex: number): void {
    this.#logs.set(id, new Array(snapshotIndex + 1));
  }

  /**
   * Records an entry, which replaces the log from its index on. A leader passes its applied index with its own entries,
   * because it may append a membership change only after it has applied the previous one in its log.
   */
  appended(id: NodeId, entry: Entry, leaderAppliedIndex?: number): void {
    const log = this.#logOf(id);
    log.length = entry.index;
    if (entry.type === "EntryConfChange" && leaderAppliedIndex !== undefined) {
      const before = log.findLastIndex((one) => one?.entry.type === "EntryConfChange");
      this.#guarantees.check(
        "oneChangeAtATime",
        before <= leaderAppliedIndex,
        () => `${hexId(id)} appends a change after entry ${before}, with ${leaderAppliedIndex} applied`,
      );
    }
    log.push({ entry: this.#shared(id, entry), isSynced: false });
  }

  synced(id: NodeId, { index, term }: Entry): void {
    const logged = this.#logOf(id)[index];
    if (logged?.entry.term === term) logged.isSynced = true;
  }

  /**
   * A member is the first to regard its entry at `index` as committed. A quorum of one of the `configurations` must have
   * synced the entry.
   */
  commit(id: NodeId, index: number, configurations: readonly (readonly NodeId[])[]): Entry {
    const { entry } = must(this.#logOf(id)[index], "only what was appended is committed", { index });
    const hasSynced = (voter: NodeId): boolean => {
      const logged = this.#logs.get(voter)?.[index];
      return logged?.entry === entry && logged.isSynced;
    };
    // Every member creates the entries of term 1 by itself.
    const isDurable = configurations.some((voters) => 2 * voters.filter(hasSynced).length > voters.length);
    this.#guarantees.check(
      "committedIsDurable",
      isDurable || entry.term === 1,
      () => `${hexId(id)} commits entry ${index}, which no quorum has synced`,
    );
    this.committed.set(index, entry);
    this.#committedByTerm.set(this.newestTerm, index);
    return entry;
  }

  /** Every member applies the same entry at an index. */
  applied(id: NodeId, index: number): void {
    this.#guarantees.check(
      "stateMachineSafety",
      this.#isCommitted(this.#logOf(id)[index]?.entry),
      () => `${hexId(id)} has applied another entry ${index} than others`,
    );
  }

  /** An undefined entry is part of a snapshot. */
  #isCommitted(entry: Entry | undefined): boolean {
    return entry === undefined || this.committed.get(entry.index) === entry;
  }

  #logOf(id: NodeId): (Logged | undefined)[] {
    return must(this.#logs.get(id), "the member has opened its log");
  }

  /** Entries of one index and term are the same in every log. */
  #shared(id: NodeId, entry: Entry): Entry {
    const known = this.#entries.get(keyOf(entry)) ?? { ...entry, data: new Uint8Array(entry.data) };
    this.#entries.set(keyOf(entry), known);
    this.#guarantees.check(
      "logMatching",
      known.type === entry.type && equalBytes(known.data, entry.data),
      () => `${hexId(id)} has another entry ${keyOf(entry)} than others`,
    );
    return known;
  }
}

function keyOf({ index, term }: Entry): string {
  return `${index}/${term}`;
}
