// Keeps an archive up to date with a cluster. The archiver is stateless: at each start it reads where the archive ends,
// and finds the cluster that continues it (choose-cluster.ts). It then runs a session for that range (session.ts) until
// no member can continue the range. Member and storage failures are retried, and show up as lag.

import { must } from "../../../lib/assert.ts";
import { backoffMs } from "../../../lib/backoff.ts";
import { hasLostPeers } from "../etcd/directories.ts";
import type { Archive } from "../format/archive.ts";
import { isAfterGap } from "../format/descent.ts";
import { encodeRecord, names } from "../format/format.ts";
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
import { lastRangesOf } from "../read/timelines.ts";
import { EntrySource, isRejectedLogin, membersOf, type SourceOptions } from "../source/source.ts";
import { clockToleranceMs, sleep } from "../time.ts";
import { lostBaseOf } from "./bases.ts";
import { type Candidate, newRangeOf, survey } from "./choose-cluster.ts";
import { finalProblemOf } from "./final-check.ts";
import { OtherWriters, type Writers } from "./other-writers.ts";
import { backoff, Problems, type ProblemsOptions } from "./problems.ts";
import { writeSettleMs } from "./range-writer.ts";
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
import { Turn } from "./turns.ts";

/** The wait before archiving another cluster while an endpoint, possibly of the archived cluster, does not respond. */
const takeoverDelayMs = 30_000;
/** How often an archiver that leaves the archive to others looks whether they still write it. */
const yieldingIntervalMs = 3_000;
/** While an archiver chooses a range, it checks a doubtful clock again after this many attempts. */
const clockCheckAttempts = 20;

export interface ArchiverOptions
  extends ArchiveSettings,
    ProblemsOptions,
    Pick<SourceOptions, "endpoints" | "ranked" | "connect" | "local"> {
  /** The cluster ID from --adopt-cluster. That cluster is archived even if the location belongs to another cluster. */
  readonly adoptedCluster: string | undefined;
}

export interface ArchiverState {
  /** The archive's state as of the last check. */
  readonly overview: Overview;
  /** The restorable time intervals, oldest first. */
  readonly rows: readonly Row[];
  /** The archive range that the archiver is currently writing. */
  readonly current: RangeRecord | undefined;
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
  /** What has been seen of other archivers since the restored cluster with this identity appeared. */
  #watched: { readonly identity: string; readonly others: OtherWriters } | undefined;

  constructor(options: ArchiverOptions) {
    this.#options = options;
    this.#archive = options.archive;
    this.#problems = new Problems(options);
    this.#startedMs = options.time.nowMs();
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
        log.info("stopped writing the range", { range: choice.range.record.number, reason });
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
        this.#unstoredReason = "the range was still being written";
        if (this.#range !== undefined) this.#readBack?.onListed(this.#range);
      },
    };
  }

  /** Chooses the archive range to write and a member to stream from. Creates a new range if the cluster needs one. Gives up once `replaced` is aborted. */
  // biome-ignore lint/complexity/noExcessiveCognitiveComplexity: One loop holds the choice of a range and all its retries.
  async #chooseRange(stop: AbortSignal, replaced: AbortSignal) {
    const { time, onRejected, endpoints, local } = this.#options;
    let waitingSinceMs: number | undefined;
    let awaitedId: string | undefined;
    const turn = local && new Turn(this.#options);
    this.#watched = undefined;
    for (let attempts = 0; !replaced.aborted; attempts++) {
      const unstoredReason = this.#unstoredReason;
      this.#unstoredReason ??= "no range is being written";
      if (attempts % clockCheckAttempts === 0) await this.#checkClock(stop);
      await this.#problems.withRetry(() => this.#refresh("base"), stop);
      // The survey has its own timeouts, and must outlast a stop for the last session. Every pause below ends with the stop.
      const { options, failures } = await this.#survey(new AbortController().signal);
      const [best] = options;
      const rejections = failures.filter(isRejectedLogin);
      const isOffline = best === undefined && rejections.length === 0;
      // While no member responds, no further entries become known.
      if (isOffline) this.#unstoredReason = unstoredReason;
      waitingSinceMs = isOffline ? undefined : (waitingSinceMs ?? time.nowMs());
      const mayWait = failures.length > 0 && time.nowMs() - (waitingSinceMs ?? 0) < takeoverDelayMs;
      const writers = this.#writersBeside(best);
      const verdict = best && this.#decide(best, mayWait, writers);
      if (verdict !== "archive") this.#problems.report("range", undefined);
      this.#isReady ||= verdict === "archive" || verdict === "wait";
      this.#foreignCluster = verdict === "reject" ? best?.member.clusterId : undefined;
      this.#problems.report(
        "cluster",
        verdict === "reject" ? best && foreignErrorOf(best, this.#newestRange) : undefined,
      );
      const isYielding = verdict === "archive" && best !== undefined && turn?.mustWait(best, this.#storage);
      this.#problems.report(
        "timeline",
        verdict === "wait" ? waitErrorOf(writers) : isYielding ? splitErrorOf(best) : undefined,
      );
      this.#problems.report("member", verdict === "archive" ? undefined : (rejections[0] ?? failures[0]));
      if (isYielding) {
        await sleep(
          time,
          backoffMs(attempts + 1, { ...backoff, factor: 1.5, maxMs: yieldingIntervalMs }),
          stop,
        );
        continue;
      }
      if (best !== undefined && verdict === "archive") {
        if (best.range !== undefined && best.blocker === undefined) {
          this.#problems.report("range", undefined);
          const { range, member } = best;
          // Without conditional writes, another archiver can still overwrite the record of a new range.
          const isSettled =
            this.#storage.isExclusive || range.lastSequence > 0 || range.record.id === awaitedId;
          if (isSettled) return { range, member };
          awaitedId = range.record.id;
          await sleep(time, writeSettleMs, stop);
          continue;
        }
        stop.throwIfAborted();
        await this.#startRange({ ...best, concurrent: writers.concurrent }, options);
        if (attempts < 3) continue;
      } else if (rejections[0] !== undefined && (!mayWait || rejections.length === endpoints.length)) {
        onRejected(rejections[0]);
      }
      const maxMs = isOffline ? 2_000 : backoff.maxMs;
      await sleep(time, backoffMs(attempts + 1, { ...backoff, factor: 1.5, maxMs }), stop);
    }
    return undefined;
  }

  #decide(option: Candidate, mayWait: boolean, writers: Writers): "archive" | "wait" | "reject" {
    const {
      kind,
      member: { clusterId },
    } = option;
    const isUnclaimed =
      this.#overview.ranges.length === 0 &&
      clusterId === ((this.#session?.record ?? this.#newestRange)?.clusterId ?? clusterId);
    if (isUnclaimed || kind === "continued" || kind === "gap") return "archive";
    const isAdopted = clusterId === this.#options.adoptedCluster;
    if (!isAdopted && (kind === "foreign" || isCopy(option, writers))) return "reject";
    return undecidedOf(writers).length > 0 || (mayWait && !isAdopted) ? "wait" : "archive";
  }

  /**
   * Returns whether the times of a local member can be trusted. If the clocks differ, the storage's is read again, because it
   * may have been corrected too.
   */
  async #checkClock(stop: AbortSignal): Promise<boolean> {
    if (this.#options.local === undefined || !this.#storage.hasOddClock) return true;
    await this.#problems.withRetry(() => this.#storage.run(), stop);
    return !this.#storage.hasOddClock;
  }

  /** Looks at the timelines that a restored cluster could replace. Any other candidate replaces none. */
  #writersBeside(option: Candidate | undefined): Writers {
    if (option?.kind !== "restored") return { active: [], concurrent: [] };
    const { clusterId, greeting } = option.member;
    const identity = `${clusterId} ${option.range?.record.timeline} ${option.fork?.revision}`;
    if (this.#watched?.identity !== identity) this.#watched = { identity, others: new OtherWriters() };
    // The archivers beside other members, or of a forced member's former peers, write the same range as this one did.
    const isShared = this.#options.local !== undefined || option.fork?.isForced === true;
    const ownId = isShared ? undefined : this.#session?.record.id;
    const ranges = lastRangesOf(this.#overview.ranges).filter(({ record }) => record.id !== ownId);
    const clocks = { memberMs: greeting.nowMs, monotonicMs: this.#options.time.nowMs() };
    return this.#watched.others.observe(ranges, clocks);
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

  /** Writes a new range's record. Does nothing if another archiver is first or the storage fails; the caller rereads. */
  async #startRange(option: Candidate, others: readonly Candidate[]): Promise<void> {
    const { time, newId, log } = this.#options;
    const peers = others.filter(
      ({ member, kind }) => member.clusterId === option.member.clusterId && kind === option.kind,
    );
    const members = [...new Set(peers.flatMap(({ member }) => membersOf(member)))];
    const lastNumber = Math.max(this.#overview.lastNumber, this.#newestRange?.number ?? 0);
    const record = newRangeOf(
      option,
      { ...this.#overview, lastNumber },
      { id: newId(), startedMs: time.wallMs(), members },
    );
    const isWritten = await this.#archive
      .create(names.range(record.number), [encodeRecord(record)])
      .catch((error: Error) => this.#problems.report("range", error));
    if (isWritten !== true) return;
    this.#ownRangeId = record.id;
    const fields = {
      range: record.number,
      timeline: record.timeline,
      cluster: record.clusterId,
      reason: option.blocker,
    };
    if (isAfterGap(record))
      log.warn("the archive has a gap; starting a new range with a base snapshot", fields);
    else if (record.reason === "first" || record.parent !== null) log.info("starting a new timeline", fields);
    else
      log.warn(
        "starting a new timeline that is not known to descend from the others, so retention keeps them",
        fields,
      );
  }

  /** Rereads the overview. Reads are serialized, so that an older result never replaces a newer result. */
  #refresh(from: ListScope["from"]): Promise<Overview> {
    const read = async () => {
      const before = this.#overview;
      const overview = await overviewOf(this.#options.archive, { from, before, trustsMarkers: true });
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

/** `newest` is the newest range of the location. */
function foreignErrorOf({ kind, member, fork }: Candidate, newest: RangeRecord | undefined): Error {
  const { endpoint, clusterId, revision } = member;
  const consent = `consent with --adopt-cluster ${clusterId}`;
  const reject = (reason: string, advice = `Restore the cluster, use another location, or ${consent}`) =>
    new Error(`not archiving ${endpoint} (cluster ${clusterId}, revision ${revision}): ${reason}. ${advice}`);
  if (fork?.isForced)
    return reject(
      "it was started with --force-new-cluster, but its former cluster is still being archived here",
      `Stop this member, or use another location. To keep it instead of that cluster, stop the other members and ${consent}`,
    );
  if (kind === "restored") return reject("it is a copy of a cluster that is still being archived here");
  if (newest?.clusterId !== clusterId) return reject(`the location belongs to cluster ${newest?.clusterId}`);
  return reject(`cluster ${clusterId} has started again empty, or its history differs from the archived one`);
}

/** Whether the candidate is a restored copy, as from a recovery drill, of a cluster that is still being archived. */
function isCopy({ range }: Candidate, { active, concurrent }: Writers): boolean {
  return active.some((timeline) => timeline === range?.record.timeline && concurrent.includes(timeline));
}

/** Returns the timelines whose archiver may be idle, or may have been killed. */
function undecidedOf({ active, concurrent }: Writers): readonly number[] {
  return active.filter((timeline) => !concurrent.includes(timeline));
}

/** A member that waits for the others is usually archived by them. That is not so if it has left their cluster. */
function splitErrorOf({ member, range }: Candidate): Error | undefined {
  if (range === undefined || !hasLostPeers(member, range)) return undefined;
  return new Error(
    "the member has none of its former peers left, and is not archived while another archiver writes their timeline",
  );
}

function waitErrorOf(writers: Writers): Error | undefined {
  const [timeline] = undecidedOf(writers);
  if (timeline === undefined) return undefined;
  return new Error(
    `the restored cluster is not archived yet: waiting to see whether another archiver still writes timeline ${timeline}`,
  );
}
