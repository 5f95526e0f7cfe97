// Keeps an archive up to date with a cluster. The archiver is stateless: at each start it reads where the archive ends,
// and finds the cluster that continues it (range-chooser.ts). It then runs a session for that range (session.ts) until
// no member can continue the range. Member and storage failures are retried, and show up as lag.

import { must } from "../../../lib/assert.ts";
import type { Archive } from "../format/archive.ts";
import { names } from "../format/format.ts";
import type { RangeRecord } from "../format/records.ts";
import {
  damageOf,
  emptyOverview,
  type Overview,
  overviewOf,
  type Row,
  rowsOf,
  rowsUpTo,
} from "../read/overview.ts";
import type { ListScope, RangeState } from "../read/spans.ts";
import { EntrySource, type SourceOptions } from "../source/source.ts";
import { clockToleranceMs, sleep } from "../time.ts";
import { lostBaseOf } from "./bases.ts";
import { survey } from "./choose-cluster.ts";
import { Copies } from "./copies.ts";
import { finalProblemOf } from "./final-check.ts";
import { backoff, Problems, type ProblemsOptions } from "./problems.ts";
import { type Choice, RangeChooser } from "./range-chooser.ts";
import { ReadBackTask } from "./read-back-task.ts";
import {
  type ArchiveSettings,
  type BaseNeeds,
  replacedText,
  runSession,
  type Session,
  type SessionOptions,
} from "./session.ts";
import { StorageProbe } from "./storage-probe.ts";

export interface ArchiverOptions
  extends ArchiveSettings,
    ProblemsOptions,
    Pick<SourceOptions, "endpoints" | "ranked" | "connect" | "traits"> {
  /** The cluster ID from --adopt-cluster. That cluster is archived even if the location belongs to another cluster. */
  readonly adoptedCluster: string | undefined;
}

export interface ArchiverState {
  /** The archive's state as of the last check. */
  readonly overview: Overview;
  /** The restorable time intervals, oldest first. */
  readonly rows: readonly Row[];
  /** The archive range that the archiver writes, or stands by for. */
  readonly current: RangeRecord | undefined;
  /** Whether the archiver leaves `current` to another one. */
  readonly isStandby: boolean;
  /** Whether the newest archived state can be restored. Undefined if its files exist, but have not been read back yet. */
  readonly isRestorable: boolean | undefined;
  /** The age of the latest restorable point in time. */
  readonly lagMs: number;
  /** The Unix time at which the archiver last found a missing or damaged file. */
  readonly lastDamageMs: number | undefined;
  /** Set to the connected cluster's ID while the archiver rejects it, because another cluster owns the location. */
  readonly foreignCluster: string | undefined;
  /** Whether the archiver has once reached its storage and a member that it may archive. */
  readonly isReady: boolean;
  /** Whether the archiver has stopped at an entry that it does not understand. */
  readonly hasUnknownEntry: boolean;
  /** The error messages of the failures that are being retried. */
  readonly problems: readonly string[];
}

export class Archiver {
  readonly #options: ArchiverOptions;
  readonly #source: EntrySource;
  readonly #storage: StorageProbe;
  readonly #problems: Problems;
  readonly #startedMs: number;
  readonly #writerId: string;
  readonly #copies = new Copies();
  readonly #needs: BaseNeeds = { base: false };
  /** The archive for changes. It is pinned to the directory in which the archiver has chosen its range. */
  #archive: Archive;
  #readBack: ReadBackTask | undefined;
  /** Aborted when `run` returns. The read-back outlasts a stop, because the result depends on it. */
  readonly #ended = new AbortController();
  #isReady = false;
  /** The ID of the last range that this process has created. */
  #ownRangeId: string | undefined;
  #overview = emptyOverview;
  /** Why a stop would leave entries unstored. Only a session that has stored them clears it. */
  #unstoredReason: string | undefined = "this archiver has not begun to write";
  #lastRefresh: Promise<unknown> = Promise.resolve();
  #session: Session | undefined;
  /** The newest range that this process has seen. Kept even if the storage becomes empty, as after an unmount. */
  #newestRange: RangeRecord | undefined;
  #lastDamageMs: number | undefined;
  #foreignCluster: string | undefined;

  constructor(options: ArchiverOptions) {
    this.#options = options;
    this.#archive = options.archive;
    this.#problems = new Problems(options);
    this.#startedMs = options.time.nowMs();
    this.#writerId = options.newId();
    const onFailure = (error: Error | undefined) => this.#problems.report("member", error);
    this.#storage = new StorageProbe(options);
    this.#source = new EntrySource({ ...options, storageClock: () => this.#storage.clock, onFailure });
  }

  get state(): ArchiverState {
    const overview = this.#overview;
    const { record, writer } = this.#session ?? {};
    const range = this.#range;
    const isRestorable = range?.isRestorable === true && this.#readBack?.isIntact(range.record.id);
    const rows = overview.ranges.flatMap((one) =>
      one === range && one.isRestorable && writer !== undefined ? rowsUpTo(one, writer.tail) : rowsOf([one]),
    );
    const lastMs = (rows.findLast((row) => row.range === range) ?? rows.at(-1))?.last.timeMs;
    const lagMs = lastMs === undefined ? undefined : this.#source.nowMs - lastMs;
    return {
      ...{ overview, rows, current: record, isRestorable, lastDamageMs: this.#lastDamageMs },
      // A timestamp in the future does not prove that the archive is current, so the lag is then the uptime.
      lagMs:
        lagMs === undefined || lagMs < -clockToleranceMs
          ? this.#options.time.nowMs() - this.#startedMs
          : Math.max(0, lagMs),
      isStandby: writer?.role.isStandby === true,
      foreignCluster: this.#foreignCluster,
      isReady: this.#isReady,
      hasUnknownEntry: this.#problems.hasUnknownEntry,
      problems: this.#problems.texts,
    };
  }

  /** The range that is being written, or else the newest one. */
  get #range(): RangeState | undefined {
    const { ranges } = this.#overview;
    const id = this.#session?.record.id;
    return id === undefined ? ranges.at(-1) : ranges.find(({ record }) => record.id === id);
  }

  /**
   * Archives until `stop` is aborted and the last entries are stored. Storing may hang, so callers need a timeout. Resolves
   * with an Error unless the entries are stored, and were seen to be restorable.
   */
  async run(stop: AbortSignal): Promise<Error | undefined> {
    try {
      while (!stop.aborted) await this.#archiveUntilReplaced(stop);
    } catch (error) {
      if (!stop.aborted) throw error;
    }
    return this.#finalError().finally(() => this.#ended.abort());
  }

  async #finalError(): Promise<Error | undefined> {
    if (this.#problems.hasUnknownEntry)
      return this.unstoredError("the archiver has stopped at an unknown entry");
    if (this.#unstoredReason !== undefined) return this.unstoredError(this.#unstoredReason);
    const problem = await finalProblemOf({
      time: this.#options.time,
      written: must(this.#session, "a session has stored the entries").writer.tail,
      list: (stop) => this.#problems.withRetry(() => this.#refresh("base"), stop).then(() => this.#range),
      readBack: must(this.#readBack, "the read-back begins before the first session"),
    });
    if (problem !== undefined) return this.#errorWithProblems(problem);
    if (this.#problems.has("member"))
      this.#options.log.warn("no member responds, so only the entries that are known so far are stored");
    return undefined;
  }

  /** Returns the error for a stop that leaves entries unstored. */
  unstoredError(reason: string): Error {
    return this.#errorWithProblems(`the remaining entries were not stored: ${reason}`);
  }

  #errorWithProblems(text: string): Error {
    return new Error([text, ...this.#problems.texts].join("; "));
  }

  /** What was read in one directory must not be continued in another, so a mount or an unmount makes the archiver begin anew. */
  async #archiveUntilReplaced(stop: AbortSignal): Promise<void> {
    const { time, log, archive } = this.#options;
    await this.#problems.withRetry(() => this.#storage.run(), stop);
    const { isExclusive } = this.#storage;
    if (!isExclusive)
      log.warn("the storage ignores conditional writes; run only one archiver for this location");
    const replacement = new AbortController();
    const replaced = replacement.signal;
    replaced.addEventListener("abort", () => this.#onReplaced());
    this.#archive = await this.#problems.withRetry(() => archive.pinned(() => replacement.abort()), stop);
    this.#readBack = this.#newReadBack(AbortSignal.any([this.#ended.signal, replaced]));
    while (!replaced.aborted) {
      const choice = await this.#chooseRange(stop, replaced);
      if (choice !== undefined && !replaced.aborted) {
        const options = this.#sessionOptionsOf(choice.range.record, { isExclusive, replaced });
        const isLast = stop.aborted;
        const { reason, isComplete } = await runSession(options, choice, stop);
        this.#unstoredReason = isComplete ? undefined : reason;
        if (isComplete && stop.aborted) return;
        const { number: range, timeline } = choice.range.record;
        log.info("stopped writing the timeline", { range, timeline, reason });
        if (isLast) return;
      }
      // After a stop, one more attempt follows at once, because sessions also end in normal operation.
      await sleep(time, backoff.firstMs, stop).catch(() => {});
    }
  }

  /** The other directory may hold an intact archive, as from an earlier unmount, so no later check need find a fault. */
  #onReplaced(): void {
    this.#overview = emptyOverview;
    this.#unstoredReason = replacedText;
    this.#reportDamage([replacedText]);
  }

  #newReadBack(stop: AbortSignal): ReadBackTask {
    return new ReadBackTask({
      ...this.#options,
      archive: this.#archive,
      stop,
      report: (error) => this.#problems.report("read-back", error),
      refresh: () => this.#refresh("start"),
      onDamage: (texts, lostBase) => {
        const range = this.#range;
        const newest = range?.bases.at(-1);
        if (range && newest && names.base(range.record.number, newest) === lostBase) this.#needs.base = true;
        const unreported = texts.filter((text) => !damageOf(this.#overview).includes(text));
        if (unreported.length > 0) this.#reportDamage(unreported);
      },
    });
  }

  #sessionOptionsOf(
    range: RangeRecord,
    storage: Pick<SessionOptions, "isExclusive" | "replaced">,
  ): SessionOptions {
    return {
      ...this.#options,
      ...storage,
      archive: this.#archive,
      source: this.#source,
      overview: () => this.#overview,
      refresh: (from) => this.#refresh(from),
      isSuperseded: async (signal) => (await this.#survey(signal)).options[0]?.kind === "continued",
      report: (part, error) => this.#problems.report(part, error),
      isConnected: () => !this.#problems.has("member"),
      withRetry: (request) => this.#problems.withRetry(request, storage.replaced),
      needs: this.#needs,
      checkedFiles: () => this.#readBack?.checkedFilesOf(range.id),
      writerId: this.#writerId,
      isOwnRange: range.id === this.#ownRangeId,
      checkClock: (signal) => this.#checkClock(signal),
      onFork: (text) => {
        this.#needs.base = true;
        this.#reportDamage([text]);
      },
      onStart: (session) => {
        const { id, number, timeline } = session.record;
        const fields = { range: number, timeline, "after-index": session.writer.tail.lastIndex };
        if (this.#session?.record.id !== id) this.#options.log.info("archiving", fields);
        this.#session = session;
        this.#unstoredReason = "the timeline was still being written";
        if (this.#range !== undefined) this.#readBack?.onListed(this.#range);
      },
    };
  }

  /** Chooses the archive range to write and a member to stream from. Creates a new range if the cluster needs one. Gives up once `replaced` is aborted. */
  async #chooseRange(stop: AbortSignal, replaced: AbortSignal): Promise<Choice | undefined> {
    let unstoredReason: string | undefined;
    const chooser = new RangeChooser({
      ...this.#options,
      archive: this.#archive,
      source: this.#source,
      storage: this.#storage,
      problems: this.#problems,
      copies: this.#copies,
      refresh: (from) => this.#refresh(from),
      // The survey has its own timeouts, and must outlast a stop for the last session.
      survey: () => this.#survey(new AbortController().signal),
      checkClock: () => this.#checkClock(stop),
      written: this.#session?.record,
      newest: () => this.#newestRange,
      onStep: (step) => {
        // While no member responds, no further entries become known.
        if (step.phase === "offline") this.#unstoredReason = unstoredReason;
        this.#isReady ||= !["offline", "unauthorized", "foreign"].includes(step.phase);
        this.#foreignCluster = step.phase === "foreign" ? step.clusterId : undefined;
      },
      onCreated: ({ id }) => {
        this.#ownRangeId = id;
      },
      stop,
    });
    while (!replaced.aborted) {
      unstoredReason = this.#unstoredReason;
      this.#unstoredReason ??= "no timeline is being written";
      const choice = await chooser.round();
      if (choice !== undefined) return choice;
    }
    return undefined;
  }

  /**
   * Returns whether the times of the source can be trusted. If the clocks differ, the storage's is read again, because it
   * may have been corrected too.
   */
  async #checkClock(stop: AbortSignal): Promise<boolean> {
    if (!this.#source.traits.usesHostClock || !this.#storage.hasOddClock) return true;
    await this.#problems.withRetry(() => this.#storage.run(), stop);
    return !this.#storage.hasOddClock;
  }

  async #survey(stop: AbortSignal) {
    const { adoptedCluster: adopted } = this.#options;
    const endpoints = await this.#source.endpointsFrom(0);
    const { record, writer } = this.#session ?? {};
    // A missing segment may reappear, as when a volume is remounted, so its sequence number is never reused.
    const ranges = this.#overview.ranges.map((range) =>
      range.record.id === record?.id && range.lastSequence < (writer?.tail.sequence ?? 0)
        ? { ...range, tail: undefined }
        : range,
    );
    return survey(
      this.#source,
      { endpoints, archive: this.#archive, overview: { ...this.#overview, ranges }, adopted },
      stop,
    );
  }

  /** Rereads the overview. Reads are serialized, so that an older result never replaces a newer result. */
  #refresh(from: ListScope["from"]): Promise<Overview> {
    const read = async () => {
      const before = this.#overview;
      const overview = await overviewOf(this.#options.archive, { from, before, trustsMarkers: true });
      // A standby writes nothing, so it would otherwise take what it reads here back to the first directory.
      await this.#archive.noticeReplacement();
      const lost = lostBaseOf(before, overview, this.#session?.record.id);
      const known = new Set(damageOf(before));
      const found = [...new Set([...lost, ...damageOf(overview)])].filter((text) => !known.has(text));
      if (lost.length > 0) this.#needs.base = true;
      if (found.length > 0) this.#reportDamage(found);
      this.#overview = overview;
      this.#newestRange = overview.ranges.at(-1)?.record ?? this.#newestRange;
      if (from !== "end" && this.#range !== undefined) this.#readBack?.onListed(this.#range);
      return overview;
    };
    const result = this.#lastRefresh.then(read, read);
    this.#lastRefresh = result;
    return result;
  }

  #reportDamage(texts: readonly string[]): void {
    this.#lastDamageMs = this.#options.time.wallMs();
    this.#options.log.error("the archive is damaged", { problems: texts.slice(0, 10) });
  }
}
