// Keeps an archive up to date with a cluster. It has no state of its own: at each start it reads where the archive ends.
// Three loops run for a range: one gets entries (source.ts), one stores them (range-writer.ts), and one takes base snapshots
// and applies the retention. Failures of members and of the storage are retried, and show as lag.

import { randomBytes } from "node:crypto";
import { setTimeout as sleep } from "node:timers/promises";
import { type ClusterAccess, RequestError } from "../../client/member-client.ts";
import type { Logger } from "../../lib/log.ts";
import type { Packing } from "../packing.ts";
import { type Archive, type Catalog, emptyTailOf, type Range, type Tail } from "./archive.ts";
import { isBaseDue, takeBase } from "./bases.ts";
import { ArchiveError, encodeRecord, type LogPosition, names, type RangeRecord } from "./format.ts";
import { overviewOf, type Recoverable, recoverableOf } from "./points.ts";
import { RangeWriter } from "./range-writer.ts";
import { prune } from "./retention.ts";
import { type Batch, type Break, EntrySource } from "./source.ts";

const retryMs = { first: 250, most: 5_000 };
/** A failed base snapshot is expensive for the member. */
const baseRetryMs = { first: 1_000, most: 300_000 };
const reopenMs = 250;
const pruneEveryMsMax = 3_600_000;
const sameWarningEveryMs = 60_000;

export interface ArchiverOptions {
  readonly archive: Archive;
  readonly cluster: ClusterAccess;
  readonly packing: Packing;
  /** The recovery window. */
  readonly windowMs: number;
  readonly baseIntervalMs: number;
  readonly segmentIntervalMs: number;
  readonly log: Logger;
  /** A member or the storage has rejected the credentials. Retrying cannot help, but a new process may get new ones. */
  readonly onRejected: (error: Error) => void;
}

export interface ArchiverState {
  /** Oldest first. */
  readonly ranges: readonly Recoverable[];
  /** The range that is being written. */
  readonly current: RangeRecord | undefined;
  /** Everything that was committed before this time can be restored; undefined if nothing can. */
  readonly completeMs: number | undefined;
  /** The failures that are being retried. */
  readonly problems: readonly string[];
}

type Part = "member" | "storage" | "base snapshot" | "retention";

interface Session {
  range: Range;
  readonly writer: RangeWriter;
}

export class Archiver {
  readonly #options: ArchiverOptions;
  readonly #source: EntrySource;
  readonly #problems = new Map<Part, { readonly text: string; readonly loggedMs: number }>();
  #ranges: readonly Recoverable[] = [];
  #session: Session | undefined;
  /** A range that cannot be continued; with `lastIndex`, only as long as it ends there. */
  #broken: (Break & { readonly rangeId: string; readonly lastIndex?: number }) | undefined;

  constructor(options: ArchiverOptions) {
    this.#options = options;
    this.#source = new EntrySource(options.cluster, (error) => this.#note("member", error));
  }

  get state(): ArchiverState {
    const { range, writer } = this.#session ?? {};
    const own =
      range !== undefined && writer !== undefined && range.bases.length > 0
        ? recoverableOf(range, writer.tail)
        : undefined;
    const ranges = [
      ...this.#ranges.filter(({ record }) => record.id !== range?.record.id),
      ...(own ? [own] : []),
    ];
    const completeMs =
      own === undefined ? ranges.at(-1)?.last.timeMs : Math.max(own.last.timeMs, writer?.completeMs ?? 0);
    return {
      ranges,
      current: range?.record,
      completeMs,
      problems: [...this.#problems.values()].map(({ text }) => text),
    };
  }

  /** After `stop` is aborted, resolves when the entries in memory are stored. That may be never, so the caller bounds it. */
  async run(stop: AbortSignal): Promise<void> {
    try {
      await this.#retrying(() => this.#readOverview(), stop);
      for (;;) {
        const now = await this.#source.start(stop);
        const opened = await this.#retrying(() => this.#open(now), stop);
        if (opened !== undefined) await this.#follow(opened, stop);
        await sleep(reopenMs, undefined, { signal: stop });
      }
    } catch (error) {
      if (!stop.aborted) throw error;
    }
  }

  /** Continues the cluster's last range, or starts a new one. Returns undefined if another archiver was faster. */
  async #open(
    now: LogPosition & { readonly clusterId: string },
  ): Promise<{ range: Range; tail: Tail } | undefined> {
    const { archive, log } = this.#options;
    const catalog = await archive.catalog();
    const range = catalog.ranges.findLast(({ record }) => record.clusterId === now.clusterId);
    let broken: Break | undefined;
    try {
      const tail = range && (await archive.tailOf(range));
      const { rangeId, lastIndex = tail?.lastIndex } = this.#broken ?? {};
      const isBroken = rangeId === range?.record.id && lastIndex === tail?.lastIndex;
      if (range !== undefined && tail !== undefined && !isBroken) return { range, tail };
      broken = range && this.#broken;
    } catch (error) {
      if (!(error instanceof ArchiveError)) throw error;
      broken = { reason: "gap", text: error.message };
    }
    const record = nextRange(catalog, now, broken?.reason === "gap" ? range?.record : undefined);
    if (!(await archive.at(names.range(record.number)).write([encodeRecord(record)]))) return undefined;
    const fields = {
      range: record.number,
      timeline: record.timeline,
      ...(broken && { reason: broken.text }),
    };
    if (record.reason === "gap")
      log.warn("the archive has a gap; starting a new range with a base snapshot", fields);
    else log.info("starting a new timeline", fields);
    await this.#readOverview();
    return { range: { record, bases: [] }, tail: emptyTailOf(record) };
  }

  /** Archives a range until it breaks. */
  async #follow({ range, tail }: { range: Range; tail: Tail }, stop: AbortSignal): Promise<void> {
    const { archive, packing, segmentIntervalMs, log } = this.#options;
    const { record } = range;
    const retrying = <T>(request: () => Promise<T>) => this.#retrying(request, undefined);
    const writer = new RangeWriter({ archive, range: record, tail, packing, segmentIntervalMs, retrying });
    const session: Session = { range, writer };
    if (this.#session?.range.record.id !== record.id) {
      log.info("archiving", {
        range: record.number,
        timeline: record.timeline,
        "after-index": tail.lastIndex,
      });
    }
    this.#session = session;
    const ending = new AbortController();
    const signal = AbortSignal.any([stop, ending.signal]);
    const untilAborted = (error: unknown): undefined => {
      if (!signal.aborted) throw error;
    };
    let { lastIndex } = tail;
    const take = (batch: Batch) => {
      ({ lastIndex } = batch);
      return writer.add(batch, signal);
    };
    const [broken, isIntact] = await Promise.all([
      this.#source
        .follow({ ...tail, clusterId: record.clusterId }, take, signal)
        .catch(untilAborted)
        .finally(() => writer.end()),
      writer.run().finally(() => ending.abort()),
      this.#takeBases(session, signal).catch(untilAborted),
      this.#pruneRegularly(session, ending, signal).catch(untilAborted),
    ]);
    stop.throwIfAborted();
    if (!isIntact)
      this.#broken = {
        reason: "gap",
        text: `segment ${writer.tail.sequence + 1} does not continue the range`,
        rangeId: record.id,
      };
    // The break does not count if another archiver has got further.
    else this.#broken = broken && { ...broken, rangeId: record.id, lastIndex };
  }

  async #takeBases(session: Session, stop: AbortSignal): Promise<never> {
    const { archive, packing, baseIntervalMs, windowMs, log } = this.#options;
    const { writer } = session;
    // Retention deletes whole bases with their segments, so a short window needs frequent ones.
    const intervalMs = Math.min(baseIntervalMs, windowMs);
    for (let failures = 0; ; ) {
      const { record, bases } = session.range;
      if (isBaseDue(bases.at(-1), writer.tail, intervalMs)) {
        const client = this.#source.connect();
        try {
          const base = await takeBase({ archive, range: record, writer, client, packing, stop });
          session.range = { record, bases: [...session.range.bases, base] };
          log.info("stored a base snapshot", { revision: base.mark.revision, bytes: base.snapshotBytes });
          this.#note("base snapshot", undefined);
          failures = 0;
        } catch (error) {
          stop.throwIfAborted();
          this.#note("base snapshot", error as Error);
          failures++;
        } finally {
          client.close();
        }
      }
      await sleep(Math.min(baseRetryMs.first * 2 ** failures, baseRetryMs.most), undefined, { signal: stop });
    }
  }

  async #pruneRegularly(session: Session, ending: AbortController, stop: AbortSignal): Promise<void> {
    const { archive, windowMs, log } = this.#options;
    const { number, id } = session.range.record;
    // The first run comes early, so that an archiver that restarts often still deletes.
    for (let waitMs = Math.min(60_000, windowMs / 4); ; waitMs = Math.min(pruneEveryMsMax, windowMs / 4)) {
      await sleep(waitMs, undefined, { signal: stop });
      try {
        // The window does not move on while nothing is archived, nor with a wrong clock on only one side.
        const nowMs = Math.min(Date.now(), session.writer.completeMs);
        const count = await prune(archive, { cutoffMs: nowMs - windowMs, nowMs, current: number, stop });
        if (count > 0) log.info("deleted files from before the recovery window", { files: count });
        const known = session.range.bases.length;
        const stored = (await archive.catalog()).ranges.find(({ record }) => record.id === id);
        // Somebody has emptied the location.
        if (stored === undefined) return ending.abort();
        if (session.range.bases.length === known) session.range = stored;
        await this.#readOverview();
        this.#note("retention", undefined);
      } catch (error) {
        stop.throwIfAborted();
        this.#note("retention", error as Error);
      }
    }
  }

  async #readOverview(): Promise<void> {
    this.#ranges = (await overviewOf(this.#options.archive)).ranges;
  }

  async #retrying<T>(request: () => Promise<T>, stop: AbortSignal | undefined): Promise<T> {
    for (let failures = 0; ; failures++) {
      try {
        const result = await request();
        this.#note("storage", undefined);
        return result;
      } catch (error) {
        this.#note("storage", error as Error);
        await sleep(Math.min(retryMs.first * 2 ** failures, retryMs.most), undefined, { signal: stop });
      }
    }
  }

  #note(part: Part, error: Error | undefined): void {
    const { log } = this.#options;
    const known = this.#problems.get(part);
    if (error === undefined) {
      if (this.#problems.delete(part)) log.info("recovered from a failure", { part });
      return;
    }
    if (part !== "retention" && isRejection(error)) this.#options.onRejected(error);
    const isLogged = known !== undefined && performance.now() - known.loggedMs < sameWarningEveryMs;
    if (!isLogged) log.warn("failed; retrying", { part, error: error.message });
    this.#problems.set(part, {
      text: error.message,
      loggedMs: isLogged ? known.loggedMs : performance.now(),
    });
  }
}

function isRejection(error: Error): boolean {
  if (error instanceof RequestError)
    return /authentication failed|permission denied|user name is empty/.test(error.details);
  const { name, $metadata } = Object(error.cause) as {
    readonly name?: string;
    readonly $metadata?: { readonly httpStatusCode?: number };
  };
  return name === "ExpiredToken" || [401, 403].includes($metadata?.httpStatusCode ?? 0);
}

/** `before` is the range that has ended with a gap. Without one, a new timeline starts. */
function nextRange(
  { ranges, lastNumber }: Catalog,
  now: LogPosition & { readonly clusterId: string },
  before: RangeRecord | undefined,
): RangeRecord {
  return {
    number: lastNumber + 1,
    id: randomBytes(16).toString("hex"),
    timeline: before?.timeline ?? Math.max(0, ...ranges.map(({ record }) => record.timeline)) + 1,
    reason: before !== undefined ? "gap" : lastNumber === 0 ? "first" : "restore",
    startedMs: Date.now(),
    ...now,
  };
}
