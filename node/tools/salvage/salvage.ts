// Recovers the data of a stopped member of etcdlike or etcd, whose files may be damaged. It starts from a *base*, which is
// a state of a store or nothing, and applies the entries that the WAL has after it. It tries every base until one gives the
// member's exact state. Otherwise ranking.ts chooses, and every loss is reported. The member's files are only read, and
// never through LMDB or bbolt, which trust them. docs/internals/salvage.md gives an overview of the files.
//
// Entries that the member did not know to be committed are applied too. A lost leader may have acknowledged them, and
// if it did not, their clients got no response, so either outcome is allowed.
//
// The sweeps in test/damage damage real directories, and compare the results with what the undamaged member served.

import { must } from "../../lib/assert.ts";
import { isFaultOfData } from "../../lib/fatal.ts";
import type { NodeId } from "../../lib/ids.ts";
import type { Replay } from "../archive/restore/replay.ts";
import { attempt, type Job, type Outcome } from "./attempt.ts";
import type { Base } from "./base.ts";
import { uncheckedValues } from "./base-losses.ts";
import { candidateOf } from "./candidate.ts";
import { HistoryError } from "./history-checks.ts";
import type { Losses } from "./losses.ts";
import { mayHavePeers } from "./peers.ts";
import { baseOf, idOf, nameOf, type Plan, plansOf } from "./plans.ts";
import { isUndisturbed } from "./position.ts";
import { type Candidate, choose } from "./ranking.ts";
import { Scans } from "./scans.ts";
import { Source, type SourceOptions } from "./source.ts";
import type { State } from "./state.ts";
import { v2Losses } from "./v2-keys.ts";
import { reportDoubtfulPosition } from "./wal/apply.ts";

export interface SalvageOptions extends SourceOptions, Pick<Job, "withStore"> {
  /** The user's choice among the candidates of an AmbiguityError. */
  readonly base?: string | undefined;
  /** Called when a base does not give the exact state. */
  readonly onSkip?: (skipped: {
    readonly base: string;
    readonly basis: string;
    readonly reason: string;
  }) => void;
}

export interface Salvaged {
  readonly replay: Replay;
  /** The name of the base. */
  readonly basis: string;
  /** The criterion by which it was preferred, unless it is exact or the only one. */
  readonly reason: string | undefined;
  readonly losses: Losses;
  /** The last applied entry. `term` is undefined if the WAL does not have it. */
  readonly position: { readonly term: number | undefined; readonly index: number; readonly revision: number };
  /** The ID of the member whose data this is. Undefined if the WAL does not have it. */
  readonly memberId: NodeId | undefined;
  readonly mayHavePeers: boolean;
  /** True if the WAL ends with an incomplete record, which is left out. */
  readonly isTorn: boolean;
  /** False if records come from etcd's store. */
  readonly hasChecksums: boolean;
  /** Yields the keys whose value shows no damage, but has a disk block whose loss need not show. */
  unverifiedKeys(): Iterable<Uint8Array>;
}

/** Thrown if several bases give different results, and nothing in the files says which is right. */
export class AmbiguityError extends Error {
  readonly candidates: readonly Pick<Candidate, "base" | "revision" | "keyCount" | "lossCount">[];

  constructor(candidates: readonly Candidate[]) {
    const choices = candidates.map(
      ({ base, revision, keyCount, lossCount }) =>
        `--base ${base} (${keyCount} keys at revision ${revision}, with ${lossCount} losses)`,
    );
    super(
      `the files allow ${choices.length} different results, and nothing in them says which is right. Choose one: ${choices.join(", or ")}`,
    );
    this.candidates = candidates.map(({ base, revision, keyCount, lossCount }) => ({
      base,
      revision,
      keyCount,
      lossCount,
    }));
  }
}

type Use<T> = (salvaged: Salvaged) => T | Promise<T>;

interface Inexact extends Candidate, Pick<Outcome, "isBehind" | "doubt"> {
  readonly plan: Plan;
  /** True if it would be exact, but for its position in the WAL. */
  readonly isComplete: boolean;
}

type Trial<T> =
  /** `use` has run, and `result` is settled. */
  | { readonly kind: "exact"; readonly result: Promise<T> }
  | { readonly kind: "inexact"; readonly candidate: Inexact }
  | { readonly kind: "failed"; readonly error: Error }
  | { readonly kind: "inapplicable" };

/** Calls `use` with the recovered store. Rejects with an AmbiguityError, or with an Error if nothing can be recovered. */
export async function withSalvagedStore<T>(options: SalvageOptions, use: Use<T>): Promise<T> {
  const source = new Source(options);
  let scans: Scans | undefined;
  try {
    scans = new Scans(source.stores);
    return await new Search(options, source, scans).run(use);
  } finally {
    scans?.close();
    source.close();
  }
}

class Search {
  readonly #options: SalvageOptions;
  readonly #source: Source;
  readonly #scans: Scans;
  readonly #job: Job;
  readonly #candidates: Inexact[] = [];
  /** Why a state gave no result. The key is undefined for the WAL alone. */
  readonly #errors = new Map<State | undefined, Error>();

  constructor(options: SalvageOptions, source: Source, scans: Scans) {
    this.#options = options;
    this.#source = source;
    this.#scans = scans;
    const { newest } = scans;
    // Our follower writes a .snap file before it has installed a leader's snapshot.
    const trustsStore = newest?.state.hasChecksums && newest.table.index !== undefined;
    const snapIndex = trustsStore ? 0 : (source.snapFiles[0]?.index ?? 0);
    this.#job = {
      wal: source.wal,
      writes: source.writes,
      newest,
      snapIndex,
      scratchDir: options.scratchDir,
      withStore: options.withStore,
    };
  }

  async run<T>(use: Use<T>): Promise<T> {
    for (const plans of plansOf(this.#source, this.#scans.newest?.state)) {
      for (const plan of plans) {
        const trial = await this.#try(plan, use);
        if (trial.kind === "exact") return trial.result;
        this.#record(plan, trial);
        // The state's other plans cannot reach a later revision.
        if (trial.kind === "inexact" && !trial.candidate.isBehind) break;
      }
    }
    const { plan, reason } = this.#choose();
    const result = await this.#withOutcome(plan, async (base, outcome) => {
      this.#reportDoubt(outcome);
      return { value: await use(this.#salvagedOf(plan, base, outcome, reason)) };
    });
    return must(result, "a base is built the same way each time").value;
  }

  async #try<T>(plan: Plan, use: Use<T>): Promise<Trial<T>> {
    const judge = async (base: Base | undefined, outcome: Outcome): Promise<Trial<T>> => {
      const isComplete = this.#isComplete(base, outcome);
      const { isBehind, doubt } = outcome;
      const candidate =
        isComplete && doubt === undefined
          ? undefined
          : {
              ...candidateOf(base, outcome, this.#job),
              base: idOf(plan),
              plan,
              isBehind,
              isComplete,
              doubt,
            };
      if (candidate === undefined || this.#isConfirmed(candidate)) {
        // An error of `use` is no fault of the base, so it must not reach the handler below.
        const result = (async () => use(this.#salvagedOf(plan, base, outcome, undefined)))();
        await Promise.allSettled([result]);
        return { kind: "exact", result };
      }
      if ((base?.isIntact ?? true) && doubt === undefined) this.#scans.fillNewestFrom(outcome.replay.backend);
      this.#reportDoubt(outcome);
      return { kind: "inexact", candidate: { ...candidate, lossCount: outcome.losses.count } };
    };
    try {
      return (await this.#withOutcome(plan, judge, (base) => this.#canWin(base))) ?? { kind: "inapplicable" };
    } catch (error) {
      if (!isFaultOfData(error)) throw error;
      return { kind: "failed", error };
    }
  }

  /** Resolves with undefined if the plan does not apply to its state, or if its base is not wanted. */
  async #withOutcome<T>(
    plan: Plan,
    use: (base: Base | undefined, outcome: Outcome) => Promise<T>,
    isWanted: (base: Base) => boolean = () => true,
  ): Promise<T | undefined> {
    if (plan.state === undefined) return attempt(undefined, this.#job, (outcome) => use(undefined, outcome));
    const base = baseOf(plan, {
      source: this.#source,
      scans: this.#scans,
      scratchDir: this.#options.scratchDir,
    });
    try {
      if (base === undefined || !isWanted(base)) return undefined;
      return await attempt(base, this.#job, (outcome) => use(base, outcome));
    } finally {
      base?.close();
    }
  }

  /** Adds the losses that follow from a position in the WAL which nothing has confirmed. */
  #reportDoubt(outcome: Outcome): void {
    if (outcome.doubt !== undefined)
      reportDoubtfulPosition({ ...outcome, wal: this.#source.wal }, outcome.doubt);
  }

  /** False if the ranking's first criterion would exclude the base, which saves loading it. */
  #canWin({ state, lacksUnknownKeys }: Base): boolean {
    return state.isCommitted || !lacksUnknownKeys || !this.#candidates.some(({ isCommitted }) => isCommitted);
  }

  /** Says whether the result has everything that any other base could give. */
  #isComplete(base: Base | undefined, { replay, revision, isBehind, isContradicted }: Outcome): boolean {
    const isWhole = base === undefined || (base.isIntact && base.index !== undefined);
    const isNewest = !isBehind && this.#candidates.every((other) => revision >= other.revision);
    return isWhole && isNewest && !isContradicted && replay.index >= this.#source.wal.lastIndex;
  }

  /**
   * An earlier state confirms the position of the last commit if both lead to the same result. That does not count if pages
   * are out of order, because bbolt reuses them in a cycle, so that all trees can be off by the same number of entries.
   */
  #isConfirmed({ isComplete, digest, doubt }: Inexact): boolean {
    const { newest } = this.#scans;
    const last = this.#candidates.find(({ plan }) => plan.state === newest?.state);
    if (newest === undefined || last === undefined || !isUndisturbed(newest.state, newest)) return false;
    // Two commits that share their tree would both be ahead.
    const isIndependent = !last.doubt?.mayBeAhead || last.doubt.revision !== doubt?.revision;
    return isComplete && last.isComplete && digest === last.digest && isIndependent;
  }

  #record(plan: Plan, trial: Exclude<Trial<unknown>, { kind: "exact" }>): void {
    const skip = (reason: string) =>
      this.#options.onSkip?.({ base: idOf(plan), basis: nameOf(plan), reason });
    if (trial.kind === "inexact") {
      const { revision, keyCount, lossCount } = trial.candidate;
      this.#candidates.push(trial.candidate);
      this.#errors.delete(plan.state);
      skip(`it has ${keyCount} keys at revision ${revision}, with ${lossCount} losses`);
    } else if (trial.kind === "failed") {
      // The WAL and the store both have checksums, so their difference is no damage.
      const isOtherHistory = plan.start === "wal" && trial.error instanceof HistoryError;
      if (isOtherHistory && this.#scans.newest?.state.hasChecksums) throw trial.error;
      // A failed rewind only shows that its anchor was wrong.
      if (plan.start !== "rewound") this.#errors.set(plan.state, trial.error);
      skip(trial.error.message);
    }
  }

  #choose(): { readonly plan: Plan; readonly reason: string | undefined } {
    const { from, base } = this.#options;
    const error = this.#errors.get(this.#scans.newest?.state);
    const { best, reason } = choose(this.#candidates);
    const [first] = best;
    if (first === undefined)
      throw (
        error ??
        this.#errors.get(undefined) ??
        new Error(`${from} has no readable store, and no WAL from its first entry`)
      );
    if (first.isBehind && error instanceof HistoryError) throw error;
    if (base !== undefined) return { plan: this.#chosenByUser(base).plan, reason: "is chosen by --base" };
    if (best.length > 1) throw new AmbiguityError(best);
    return { plan: first.plan, reason };
  }

  #chosenByUser(base: string): Inexact {
    const chosen = this.#candidates.find((candidate) => candidate.base === base);
    if (chosen !== undefined) return chosen;
    const expected = this.#candidates.map((candidate) => candidate.base).join(", ");
    throw new Error(`--base ${base} names no result of these files: expected one of ${expected}`);
  }

  #salvagedOf(plan: Plan, base: Base | undefined, outcome: Outcome, reason: string | undefined): Salvaged {
    const { wal } = this.#source;
    const { replay, revision, losses } = outcome;
    // A member of etcdlike has rejected or dropped the v2 data when it took over.
    if (!this.#scans.newest?.state.hasChecksums) for (const loss of v2Losses(this.#source)) losses.add(loss);
    return {
      replay,
      basis: nameOf(plan),
      reason,
      losses,
      position: { term: wal.termAt(replay.index), index: replay.index, revision },
      memberId: wal.ownId,
      mayHavePeers: mayHavePeers(replay, wal, base),
      isTorn: wal.isTorn,
      hasChecksums: base?.state.hasChecksums ?? true,
      *unverifiedKeys() {
        for (const { key, damage } of base === undefined ? [] : uncheckedValues(base, replay))
          if (damage === null) yield key;
      },
    };
  }
}
