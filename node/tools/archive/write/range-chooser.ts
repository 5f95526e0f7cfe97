// Finds the range that an archiver writes next, and creates it if the cluster needs a new one. Each round reads the archive,
// asks the members (choose-cluster.ts), and carries out the step that choosing.ts decides. Listings cost as much as writes, so
// the pause between two rounds grows.

import { backoffMs } from "../../../lib/backoff.ts";
import { isAfterGap } from "../format/descent.ts";
import { encodeRecord, headIntervalMsOf, names } from "../format/format.ts";
import type { RangeRecord } from "../format/records.ts";
import type { Overview } from "../read/overview.ts";
import type { ListScope, RangeState } from "../read/spans.ts";
import { type EntrySource, isRejectedLogin, type MemberInfo, membersOf } from "../source/source.ts";
import { sleep } from "../time.ts";
import { type Candidate, newRangeOf, type Survey } from "./choose-cluster.ts";
import { contestedRangeOf, type Facts, hasNewEntries, isRestored, nextStep, type Step } from "./choosing.ts";
import type { Copies } from "./copies.ts";
import { backoff, type Problems, type ProblemsOptions } from "./problems.ts";
import { writeSettleMs } from "./range-writer.ts";
import { type ArchiveSettings, checkIntervalMsOf, deepCheckEvery } from "./session.ts";
import { ActivityWatch, type Intervals } from "./standby.ts";
import type { StorageProbe } from "./storage-probe.ts";

const pause = { firstMs: backoff.firstMs, factor: 1.5, maxMs: 15_000 };
/** While no member responds, the archiver tries them at this interval, and reads the archive only for its status. */
const offlinePause = { ...pause, maxMs: 2_000 };

export interface ChooserOptions extends ArchiveSettings, ProblemsOptions {
  readonly endpoints: readonly string[];
  readonly adoptedCluster: string | undefined;
  readonly source: EntrySource;
  readonly storage: StorageProbe;
  readonly problems: Problems;
  readonly copies: Copies;
  readonly refresh: (from: ListScope["from"]) => Promise<Overview>;
  readonly survey: () => Promise<Survey>;
  /** Returns whether the times of the source can be trusted. */
  readonly checkClock: () => Promise<boolean>;
  /** The range of the last session. */
  readonly written: RangeRecord | undefined;
  /** Returns the newest range that this process has seen. */
  readonly newest: () => RangeRecord | undefined;
  readonly onStep: (step: Step) => void;
  readonly onCreated: (record: RangeRecord) => void;
  readonly stop: AbortSignal;
}

export interface Choice {
  readonly range: RangeState;
  readonly member: MemberInfo;
}

/** Holds what an archiver has seen while it chooses one range. */
export class RangeChooser {
  readonly #options: ChooserOptions;
  readonly #intervals: Intervals;
  readonly #watch: ActivityWatch;
  #step: Step | undefined;
  /** The number of rounds since the phase last changed. */
  #rounds = 0;
  #onlineSinceMs: number | undefined;
  /** When the segments since the newest base snapshot were last listed. */
  #listedMs = Number.NEGATIVE_INFINITY;
  #settledId: string | undefined;
  /** Whether a member has responded between two surveys. If it fails in the survey, asking it more often is of no use. */
  #hasResponded = false;

  constructor(options: ChooserOptions) {
    this.#options = options;
    const { time, segmentIntervalMs, windowMs } = options;
    this.#intervals = { segmentIntervalMs, headIntervalMs: headIntervalMsOf(windowMs) };
    this.#watch = new ActivityWatch(time, this.#intervals);
  }

  /** Returns undefined after a pause, if another round is needed. Rejects when `stop` is aborted. */
  async round(): Promise<Choice | undefined> {
    const { time, stop, onRejected, checkClock } = this.#options;
    const isDeep = time.nowMs() - this.#listedMs >= deepCheckEvery * checkIntervalMsOf(this.#options);
    if (isDeep) await checkClock();
    const overview = await this.#read(isDeep ? "base" : "end");
    const facts = await this.#factsOf(overview);
    const step = nextStep(facts);
    this.#report(step, facts);
    if (step.phase === "continue") return this.#confirm(step, { isDeep });
    if (step.phase === "offline" && !this.#hasResponded) return this.#awaitMember();
    if (step.phase === "unauthorized" && step.isFinal) onRejected(step.error);
    if (step.phase === "start") {
      stop.throwIfAborted();
      await this.#start(step.candidate, facts, overview);
      if (this.#rounds < 3) return undefined;
    }
    // While the other archiver writes, its deadline moves with each round.
    const leftMs = "leftMs" in step && facts.activity?.quietMs !== 0 ? step.leftMs : Infinity;
    await sleep(time, Math.ceil(Math.min(this.#pauseMsOf(step), leftMs)), stop);
    return undefined;
  }

  #pauseMsOf({ phase }: Step): number {
    const isWaiting = phase === "standBy" || phase === "foreign" || phase === "offline";
    const maxMs = isWaiting ? Math.min(pause.maxMs, checkIntervalMsOf(this.#options)) : backoff.maxMs;
    return backoffMs(this.#rounds, { ...pause, maxMs });
  }

  async #read(from: ListScope["from"]): Promise<Overview> {
    const { problems, refresh, time, stop } = this.#options;
    let attempts = 0;
    const read = () => {
      attempts++;
      return refresh(from);
    };
    const overview = await problems.withRetry(read, stop);
    this.#watch.noteRead({ isAfterOutage: attempts > 1 });
    if (from === "base") this.#listedMs = time.nowMs();
    return overview;
  }

  async #factsOf({ ranges }: Overview): Promise<Facts> {
    const { time, endpoints, storage, source, written, survey } = this.#options;
    const surveyed = await survey();
    const [best] = surveyed.options;
    const isOnline = best !== undefined || surveyed.failures.some(isRejectedLogin);
    this.#onlineSinceMs = isOnline ? (this.#onlineSinceMs ?? time.nowMs()) : undefined;
    const newest = this.#options.newest();
    const owner = (written ?? newest)?.clusterId;
    const activity = best && this.#activityOf(best, ranges);
    const parent = best && isRestored(best) ? contestedRangeOf(best, ranges) : undefined;
    const members = best === undefined ? [] : peersOf(best, surveyed.options);
    return {
      ...surveyed,
      endpointCount: endpoints.length,
      onlineMs: time.nowMs() - (this.#onlineSinceMs ?? time.nowMs()),
      adoptedCluster: this.#options.adoptedCluster,
      isUnclaimed: ranges.length === 0 && (owner === undefined || owner === best?.member.clusterId),
      newest,
      activity,
      isCopy: parent !== undefined && (await this.#isCopy(members, { parent, ranges }, activity)),
      hasOddClock: source.traits.usesHostClock && storage.hasOddClock,
      ...this.#intervals,
    };
  }

  #activityOf(best: Candidate, ranges: readonly RangeState[]): Facts["activity"] {
    const { source, written, storage } = this.#options;
    const range = contestedRangeOf(best, ranges);
    if (range === undefined) return undefined;
    // An archiver that sees the whole cluster is as good as any other, and knows that the cluster it has archived is gone. That
    // does not hold for the former peers of a forced member.
    const seesAll = !source.traits.isOneMember && best.fork?.isForced !== true;
    if (seesAll && (!isRestored(best) || range.record.id === written?.id)) return undefined;
    const subject = isRestored(best)
      ? `${best.member.clusterId} ${best.fork?.revision}`
      : hasNewEntries(best.member, range);
    return this.#watch.observe(range, { subject: `${subject}`, storageMs: storage.nowMs });
  }

  async #isCopy(
    members: readonly MemberInfo[],
    { parent, ranges }: { readonly parent: RangeState; readonly ranges: readonly RangeState[] },
    activity: Facts["activity"],
  ): Promise<boolean> {
    const { archive, copies, problems, stop } = this.#options;
    const timeline = ranges.filter(({ record }) => record.timeline === parent.record.timeline);
    const isCopy =
      activity?.isRunning === true ||
      (await problems.withRetry(() => copies.has(archive, members, timeline), stop));
    // An archiver that may not write to the location cannot take it either.
    if (isCopy) await copies.add(archive, members, parent).catch(() => {});
    return isCopy;
  }

  #report(step: Step, { failures }: Facts): void {
    const { problems, log, onStep } = this.#options;
    const { phase } = step;
    const isNew = phase !== this.#step?.phase;
    if (isNew && step.phase === "standBy")
      log.info("waiting while another archiver may continue", { reason: step.reason });
    this.#rounds = isNew ? 1 : this.#rounds + 1;
    this.#step = step;
    this.#hasResponded &&= phase === "offline";
    const error = "error" in step ? step.error : undefined;
    const hasMember = phase === "standBy" || phase === "start" || phase === "continue";
    if (phase !== "start") problems.report("range", undefined);
    problems.report("cluster", phase === "foreign" ? error : undefined);
    problems.report("timeline", phase === "awaitParent" || phase === "standBy" ? error : undefined);
    problems.report("member", hasMember ? undefined : (failures.find(isRejectedLogin) ?? failures[0]));
    onStep(step);
  }

  /** Returns the choice once the session can rely on the range. */
  async #confirm(choice: Choice, { isDeep }: { readonly isDeep: boolean }): Promise<Choice | undefined> {
    const { storage, time, stop } = this.#options;
    const { record, lastSequence } = choice.range;
    // Without conditional writes, another archiver can still overwrite the record of a new range.
    if (!storage.isExclusive && lastSequence === 0 && record.id !== this.#settledId) {
      this.#settledId = record.id;
      await sleep(time, writeSettleMs, stop);
      return undefined;
    }
    if (isDeep) return choice;
    // The read-back needs a listing of all segments since the newest base snapshot.
    const range = (await this.#read("base")).ranges.find((one) => one.record.id === record.id);
    return range?.tail === undefined ? undefined : { range, member: choice.member };
  }

  /** Resolves when a member responds, or the archive's status is due. */
  async #awaitMember(): Promise<undefined> {
    const { source, endpoints, problems, time, stop } = this.#options;
    const untilMs = time.nowMs() + checkIntervalMsOf(this.#options);
    const responds = (endpoint: string) =>
      source.identify(endpoint, stop).then(
        () => true,
        (error: Error) => {
          if (!stop.aborted) problems.report("member", error);
          return isRejectedLogin(error);
        },
      );
    while (time.nowMs() < untilMs && !this.#hasResponded) {
      await sleep(time, backoffMs(this.#rounds++, offlinePause), stop);
      for (const endpoint of endpoints) this.#hasResponded ||= await responds(endpoint);
    }
    return undefined;
  }

  /** Writes a new range's record. Does nothing if another archiver is first or the storage fails; the next round rereads. */
  async #start(
    candidate: Candidate,
    { options, isCopy, activity }: Facts,
    overview: Overview,
  ): Promise<void> {
    const { archive, time, newId, log, problems, newest, onCreated } = this.#options;
    const members = [...new Set(peersOf(candidate, options).flatMap(membersOf))];
    const lastNumber = Math.max(overview.lastNumber, newest()?.number ?? 0);
    const parent = activity?.range ?? candidate.range;
    const record = newRangeOf(
      { ...candidate, concurrent: isCopy && parent ? [parent.record.timeline] : [] },
      { ...overview, lastNumber },
      { id: newId(), startedMs: time.wallMs(), members },
    );
    const isWritten = await archive
      .create(names.range(record.number), [encodeRecord(record)])
      .catch((error: Error) => problems.report("range", error));
    if (isWritten !== true) return;
    onCreated(record);
    const { number: range, timeline, clusterId: cluster } = record;
    const fields = { range, timeline, cluster, reason: candidate.blocker };
    if (isAfterGap(record)) log.warn("the archive has a gap; going on with a new base snapshot", fields);
    else if (record.reason === "first" || record.parent !== null) log.info("starting a new timeline", fields);
    else
      log.warn(
        "starting a new timeline that is not known to descend from the others, so retention keeps them",
        fields,
      );
  }
}

/** Returns the surveyed members of the candidate's cluster. */
function peersOf({ kind, member }: Candidate, options: readonly Candidate[]): readonly MemberInfo[] {
  return options
    .filter((one) => one.member.clusterId === member.clusterId && one.kind === kind)
    .map((one) => one.member);
}
