// Keeps an archive up to date with a cluster. It has no state of its own: at each start it reads where the archive ends, and
// finds the cluster that continues it (choose-cluster.ts). Then it runs a session for that range (session.ts), until no member
// continues the range any more. Failures of members and of the storage are retried, and show as lag.

import type { Logger } from "../../lib/log.ts";
import { isRejectedCredentials, type Probe } from "../object-store/store.ts";
import { newRangeOf, type Option, survey } from "./choose-cluster.ts";
import { encodeRecord, names, type RangeRecord } from "./format.ts";
import { damageOf, type Overview, overviewOf, type Row, rowsOf } from "./overview.ts";
import { settleMs } from "./range-writer.ts";
import { type Part, runSession, type Session, type Settings } from "./session.ts";
import { type Connection, EntrySource, isRejectedLogin, membersOf } from "./source.ts";
import type { Depth } from "./spans.ts";
import { clockToleranceMs, type Offset, offsetOf, sleep } from "./time.ts";

const retryMs = { first: 250, most: 5_000 };
/** An endpoint that does not respond may be the archived cluster's, so no other cluster takes its place before this time. */
const patienceMs = 30_000;
/** The timeline of a busy cluster is written more often than this. */
const activeMs = 10_000;
const sameWarningEveryMs = 60_000;

export interface ArchiverOptions extends Settings {
  readonly endpoints: readonly string[];
  readonly connect: (endpoint: string) => Connection;
  /** The ID of a cluster that may be archived although the location belongs to another. */
  readonly adoptedCluster: string | undefined;
  /** Returns 32 random hexadecimal digits. */
  readonly newId: () => string;
  readonly log: Logger;
  /** The members or the storage have rejected the credentials. Retrying cannot help, but a new process may get new ones. */
  readonly onRejected: (error: Error) => void;
}

export interface ArchiverState {
  /** As of the last check. */
  readonly overview: Overview;
  /** What can be restored, oldest first. */
  readonly rows: readonly Row[];
  /** The range that is being written. */
  readonly current: RangeRecord | undefined;
  /** Whether the newest archived state can be restored. */
  readonly isRestorable: boolean;
  /** The age of the newest moment that can be restored. */
  readonly lagMs: number;
  /** When damage was last found, in Unix time. */
  readonly lastDamageMs: number | undefined;
  /** The ID of the cluster at the endpoints, while it is not archived because the location belongs to another. */
  readonly foreignCluster: string | undefined;
  /** The failures that are being retried. */
  readonly problems: readonly string[];
}

export class Archiver {
  readonly #options: ArchiverOptions;
  readonly #source: EntrySource;
  readonly #problems = new Map<Part, { readonly text: string; readonly loggedMs: number }>();
  readonly #startedMs: number;
  readonly #wanted = { base: false };
  #overview: Overview = { ranges: [], unreadable: [], lastNumber: 0 };
  #reading: Promise<unknown> = Promise.resolve();
  #storage: (Probe & { readonly clock: Offset }) | undefined;
  #session: Session | undefined;
  /** The newest range that this process has seen. It still counts if the location is emptied, as by unmounting it. */
  #newest: RangeRecord | undefined;
  #lastDamageMs: number | undefined;
  #foreignCluster: string | undefined;

  constructor(options: ArchiverOptions) {
    this.#options = options;
    this.#startedMs = options.time.nowMs();
    const onFailure = (error: Error | undefined) => this.#note("member", error);
    this.#source = new EntrySource({ ...options, storageClock: () => this.#storage?.clock, onFailure });
  }

  get state(): ArchiverState {
    const overview = this.#overview;
    const { record, writer } = this.#session ?? {};
    const range = record
      ? overview.ranges.find((one) => one.record.id === record.id)
      : overview.ranges.at(-1);
    const isRestorable = range?.isRestorable === true;
    const rows = [...rowsOf(overview.ranges)];
    const at = rows.findLastIndex((row) => row.range === range);
    const [row, tail] = [rows[at], writer?.tail];
    // The writer knows what has been added since the last check.
    if (isRestorable && row !== undefined && tail?.period?.sequence === row.period.sequence) {
      const revision = Math.max(row.last.revision, tail.lastMark?.revision ?? 0);
      const last = { timeMs: Math.max(row.last.timeMs, tail.completeMs), revision };
      rows[at] = { ...row, last, span: { ...row.span, keyCount: tail.keyCount } };
    }
    const lastMs = (rows[at] ?? rows.at(-1))?.last.timeMs;
    const lagMs = lastMs === undefined ? undefined : this.#source.nowMs - lastMs;
    return {
      ...{ overview, rows, current: record, isRestorable, lastDamageMs: this.#lastDamageMs },
      // A time in the future proves nothing.
      lagMs:
        lagMs === undefined || lagMs < -clockToleranceMs
          ? this.#options.time.nowMs() - this.#startedMs
          : Math.max(0, lagMs),
      foreignCluster: this.#foreignCluster,
      problems: [...this.#problems.values()].map(({ text }) => text),
    };
  }

  /** After `stop` is aborted, resolves when the last entries are stored. That may be never, so the caller bounds it. */
  async run(stop: AbortSignal): Promise<void> {
    const { archive, time, newId, log } = this.#options;
    try {
      this.#storage = await this.#retrying(async () => {
        const askedMs = time.nowMs();
        const probe = await archive.at(`ranges/probe-${newId()}`).probe();
        return { ...probe, clock: offsetOf(time, probe.modifiedMs, askedMs) };
      }, stop);
      const { isExclusive } = this.#storage;
      if (!isExclusive)
        log.warn("the storage ignores conditional writes; run only one archiver for this location");
      for (;;) {
        const { range, hello } = await this.#open(stop);
        await runSession(
          {
            ...{ ...this.#options, source: this.#source, isExclusive },
            overview: () => this.#overview,
            refresh: (from) => this.#refresh(from),
            isSuperseded: async (signal) => (await this.#survey(signal)).options[0]?.kind === "continued",
            note: (part, error) => this.#note(part, error),
            isConnected: () => !this.#problems.has("member"),
            retrying: (request) => this.#retrying(request, undefined),
            wanted: this.#wanted,
            onFork: (text) => {
              this.#wanted.base = true;
              this.#reportDamage([text]);
            },
            onStart: (session) => {
              const { id, number, timeline } = session.record;
              const fields = { range: number, timeline, "after-index": session.writer.tail.lastIndex };
              if (this.#session?.record.id !== id) log.info("archiving", fields);
              this.#session = session;
            },
          },
          { range, hello },
          stop,
        );
        await sleep(time, retryMs.first, stop);
      }
    } catch (error) {
      if (!stop.aborted) throw error;
    }
  }

  /** Returns a range and a member that continues it. Starts a new range if the best cluster at the endpoints needs one. */
  async #open(stop: AbortSignal) {
    const { time, onRejected, endpoints } = this.#options;
    let waitingSinceMs: number | undefined;
    for (let attempts = 0; ; attempts++) {
      await this.#retrying(() => this.#refresh("base"), stop);
      const { options, failures } = await this.#survey(stop);
      const [best] = options;
      const rejections = failures.filter(isRejectedLogin);
      const isSilent = best === undefined && rejections.length === 0;
      waitingSinceMs = isSilent ? undefined : (waitingSinceMs ?? time.nowMs());
      const isPatient = failures.length > 0 && time.nowMs() - (waitingSinceMs ?? 0) < patienceMs;
      const verdict = best && this.#verdictOn(best, isPatient);
      this.#foreignCluster = verdict === "reject" ? best?.hello.clusterId : undefined;
      this.#note("cluster", verdict === "reject" ? best && this.#foreignError(best) : undefined);
      this.#note("member", verdict === "archive" ? undefined : (rejections[0] ?? failures[0]));
      if (best !== undefined && verdict === "archive") {
        if (best.range !== undefined && best.obstacle === undefined)
          return { range: best.range, hello: best.hello };
        await this.#startRange(best, options, stop);
        if (attempts < 3) continue;
      } else if (rejections[0] !== undefined && (!isPatient || rejections.length === endpoints.length)) {
        onRejected(rejections[0]);
      }
      await sleep(time, Math.min(retryMs.first * 1.5 ** attempts, isSilent ? 2_000 : retryMs.most), stop);
    }
  }

  #verdictOn(option: Option, isPatient: boolean): "archive" | "wait" | "reject" {
    const {
      kind,
      hello: { clusterId },
    } = option;
    const isFree =
      this.#overview.ranges.length === 0 &&
      clusterId === ((this.#session?.record ?? this.#newest)?.clusterId ?? clusterId);
    if (isFree || clusterId === this.#options.adoptedCluster || kind === "continued" || kind === "gap")
      return "archive";
    if (kind === "foreign" || this.#isCopy(option)) return "reject";
    return isPatient ? "wait" : "archive";
  }

  /** Whether a restored cluster's original is still being archived by another process, as after a recovery drill. */
  #isCopy({ kind, range, hello }: Option): boolean {
    const lastMs = range?.tail?.completeMs ?? 0;
    const isRecent = Math.abs((hello.greeting?.nowMs ?? 0) - lastMs) < activeMs;
    return kind === "restored" && isRecent && range?.record.id !== this.#session?.record.id;
  }

  #survey(stop: AbortSignal) {
    const { endpoints, adoptedCluster: adopted } = this.#options;
    const { record, writer } = this.#session ?? {};
    // A lost segment may come back, as with an unmounted volume, so its number is never used again.
    const ranges = this.#overview.ranges.map((range) =>
      range.record.id === record?.id && range.lastSequence < (writer?.tail.sequence ?? 0)
        ? { ...range, tail: undefined }
        : range,
    );
    return survey(this.#source, { endpoints, overview: { ...this.#overview, ranges }, adopted }, stop);
  }

  #foreignError({ kind, hello: { endpoint, clusterId, revision } }: Option): Error {
    const owner = this.#newest?.clusterId;
    const other =
      owner === clusterId
        ? `cluster ${clusterId} has started again empty`
        : `the location belongs to cluster ${owner}`;
    const what = kind === "restored" ? "it is a copy of a cluster that is still being archived here" : other;
    return new Error(
      `not archiving ${endpoint} (cluster ${clusterId}, revision ${revision}): ${what}. Restore the cluster, use another ` +
        `location, or consent with --adopt-cluster ${clusterId}`,
    );
  }

  /** Does nothing if another archiver is faster, or if the storage fails. The caller reads the archive again. */
  async #startRange(option: Option, others: readonly Option[], stop: AbortSignal): Promise<void> {
    const { archive, time, newId, log } = this.#options;
    const peers = others.filter(
      ({ hello, kind }) => hello.clusterId === option.hello.clusterId && kind === option.kind,
    );
    const members = [...new Set(peers.flatMap(({ hello }) => membersOf(hello)))];
    const lastNumber = Math.max(this.#overview.lastNumber, this.#newest?.number ?? 0);
    const record = newRangeOf(
      option,
      { ...this.#overview, lastNumber },
      { id: newId(), startedMs: time.wallMs(), members },
    );
    const isWritten = await archive
      .at(names.range(record.number))
      .write([encodeRecord(record)])
      .catch((error: Error) => this.#note("storage", error));
    if (isWritten !== true) return;
    const fields = {
      range: record.number,
      timeline: record.timeline,
      cluster: record.clusterId,
      reason: option.obstacle,
    };
    if (record.reason === "gap")
      log.warn("the archive has a gap; starting a new range with a base snapshot", fields);
    else if (record.reason === "first" || record.parent !== null) log.info("starting a new timeline", fields);
    else
      log.warn(
        "starting a new timeline that is not known to descend from the others, so retention keeps them",
        fields,
      );
    if (this.#storage?.isExclusive === false) await sleep(time, settleMs, stop);
  }

  /** Reads the overview. Reads take turns, so that an older result never replaces a newer one. */
  #refresh(from: Depth["from"]): Promise<Overview> {
    const read = async () => {
      const before = this.#overview;
      const overview = await overviewOf(this.#options.archive, from, before);
      const lost = lostBaseOf(before, overview);
      const known = new Set(damageOf(before));
      const found = [...new Set([...lost, ...damageOf(overview)])].filter((text) => !known.has(text));
      if (lost.length > 0) this.#wanted.base = true;
      if (found.length > 0) this.#reportDamage(found);
      this.#overview = overview;
      this.#newest = overview.ranges.at(-1)?.record ?? this.#newest;
      return overview;
    };
    const result = this.#reading.then(read, read);
    this.#reading = result;
    return result;
  }

  #reportDamage(texts: readonly string[]): void {
    this.#lastDamageMs = this.#options.time.wallMs();
    this.#options.log.error("the archive is damaged", { problems: texts.slice(0, 10) });
  }

  async #retrying<T>(request: () => Promise<T>, stop: AbortSignal | undefined): Promise<T> {
    for (let failures = 0; ; failures++) {
      try {
        const result = await request();
        this.#note("storage", undefined);
        return result;
      } catch (error) {
        this.#note("storage", error as Error);
        await sleep(this.#options.time, Math.min(retryMs.first * 2 ** failures, retryMs.most), stop);
      }
    }
  }

  #note(part: Part, error: Error | undefined): void {
    const { log, time, onRejected } = this.#options;
    const known = this.#problems.get(part);
    if (error === undefined) {
      if (this.#problems.delete(part)) log.info("recovered from a failure", { part });
      return;
    }
    // A bucket's lock may reject deletions and overwrites.
    if (part !== "retention" && isRejectedCredentials(error)) onRejected(error);
    const isLogged = known !== undefined && time.nowMs() - known.loggedMs < sameWarningEveryMs;
    if (!isLogged) log.warn("failed; retrying", { part, error: error.message });
    this.#problems.set(part, { text: error.message, loggedMs: isLogged ? known.loggedMs : time.nowMs() });
  }
}

/** Names the archive's newest base if it is gone. Retention never deletes it, and the records that name it may be lost too. */
function lostBaseOf(before: Overview, after: Overview): readonly string[] {
  const range = before.ranges.at(-1);
  const base = range?.bases.at(-1);
  if (range === undefined || base === undefined || after.lastNumber > range.record.number) return [];
  const name = names.base(range.record.number, base);
  return after.ranges.at(-1)?.baseFiles.some((file) => file.name === name) ? [] : [`${name} is missing`];
}
