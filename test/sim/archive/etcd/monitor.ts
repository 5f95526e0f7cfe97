// Watches the files that the archivers of etcd write, and the health of their machines (rules 6 to 9).

import { equalBytes, textOf } from "../../../../node/lib/bytes.ts";
import {
  decodeBase,
  decodeRange,
  decodeSegment,
  marksOf,
  names,
  rangeNumberOf,
} from "../../../../node/tools/archive/format/format.ts";
import type { Mark } from "../../../../node/tools/archive/format/records.ts";
import { unpackEntries } from "../../../../node/wire/packed-entries.ts";
import type { Committed, History } from "../cluster.ts";
import type { Process, SimEnvironment } from "../environment.ts";
import type { Model } from "../model.ts";
import type { File } from "../storage.ts";
import type { Deployment } from "./deployment.ts";
import type { Machine } from "./machine.ts";
import type { Member } from "./member.ts";

const sampleIntervalMs = 250;
/** The model's usual time for a commit to reach a member's store and a Status response. */
const latencyMs = 80;
/** The archiver polls every 100 ms. It sends a busy member no Status request, so the last commit waits for the next poll. */
const markDelayMs = 2 * 100 + latencyMs;
/** The archiver trusts a member's times for this long after its last read barrier. */
const lagMsMax = 5_000;
/** A healthy archiver stores an entry within its segment interval and a few requests. */
const archivedMs = 10_000;
/** The archiver exits after it has missed eight read barriers, one each second. */
const staleMsMax = 15_000;
/** An election does not make a member unhealthy. */
const electionMs = 2_500;

export class Monitor {
  readonly #env: SimEnvironment;
  readonly #model: Model;
  readonly #deployment: Deployment;
  readonly #archivedIndexes = new Map<History, number>();
  /** The times at which a member lagged behind its cluster, or an archiver was paused. */
  readonly #interruptionsMs: number[] = [];
  /** The processes that have caught up with the newest range, and have run beside a healthy member since. */
  readonly #covering = new Map<Machine, Process>();
  readonly #staleSince = new Map<Process, number>();
  readonly #seenRanges = new Set<string>();
  /** The IDs of the members whose WAL a segment of each history was read from. */
  readonly #sources = new Map<History, Set<string>>();
  readonly #clockOffsetsMs = new Map<Machine, number>();
  /** When a snapshot last failed or a clock last jumped. Retries can coincide, and a jump can make a base due. */
  #extraBaseMs = Number.NEGATIVE_INFINITY;
  #isStandstillExpected = false;

  constructor(env: SimEnvironment, model: Model, deployment: Deployment) {
    this.#env = env;
    this.#model = model;
    this.#deployment = deployment;
    this.#sampleRegularly();
  }

  /** Returns the highest index of the history that any file has named. */
  archivedIndexOf(history: History): number {
    return this.#archivedIndexes.get(history) ?? 0;
  }

  /** Returns how long after its commit a restore by time may lack the entry. */
  markDelayMsOf({ trueMs }: Committed): number {
    const isInterrupted = this.#interruptionsMs.some((one) => Math.abs(one - trueMs) <= 2 * sampleIntervalMs);
    return markDelayMs + (isInterrupted ? lagMsMax : 0);
  }

  /** Ends the checks of rule 7, because the archivers have a reason to stop. */
  expectStandstill(): void {
    this.#isStandstillExpected = true;
  }

  /** Call this after the model has seen the file. */
  onWrite(name: string, file: File): void {
    this.sample();
    if (name === names.range(rangeNumberOf(name))) this.#onRange(name, file);
    const info = this.#model.infos.get(file);
    if (info === undefined) return;
    this.#noteArchived(info.history, info.index);
    if (info.kind === "segment") this.#onSegment(name, file, info.history);
    else this.#onBase(name, file, info.history);
  }

  /** Notes the state of each machine. Call this after a fault, which may be over before the next sample. */
  sample(): void {
    const env = this.#env;
    const { machines, cluster } = this.#deployment;
    const isStorageHealthy =
      !env.isStorageDown && env.odds.failure === 0 && this.#model.lossMs < env.trueMs - env.windowMs;
    if (machines.some((machine) => this.#isInterrupted(machine))) this.#interruptionsMs.push(env.trueMs);
    for (const machine of machines) {
      const { member, host, isStale } = machine;
      const process = host?.process;
      const isServed =
        member.isServing && env.trueMs - cluster.ledMs <= electionMs && !this.#isImpaired(machine);
      const isRunning = process !== undefined && !process.stopping.signal.aborted;
      const hasJumped = (host?.offsetMs ?? 0) !== (this.#clockOffsetsMs.get(machine) ?? 0);
      this.#clockOffsetsMs.set(machine, host?.offsetMs ?? 0);
      if (hasJumped || machine.failsSnapshots) this.#extraBaseMs = env.trueMs;
      // A jump of the clock discards a read barrier.
      if (isRunning) this.#checkStale(machine, process, { isStale: isServed && !hasJumped && isStale });
      const isHealthy = isRunning && isServed && isStorageHealthy && !isStale && host?.offsetMs === 0;
      if (!isHealthy || this.#covering.get(machine) !== process) this.#covering.delete(machine);
      if (isHealthy && !this.#covering.has(machine) && this.#hasCaughtUp(process))
        this.#covering.set(machine, process);
    }
    for (const machine of this.#covering.keys())
      if (!machines.includes(machine)) this.#covering.delete(machine);
  }

  #sampleRegularly(): void {
    this.sample();
    this.#checkProgress();
    this.#env.after(sampleIntervalMs, () => this.#sampleRegularly());
  }

  #isImpaired({ member, host }: Machine): boolean {
    const { isIsolated, lagMs, diskMs } = member.faults;
    // A member's reads and writes also wait for a quorum of its peers.
    const isSlow = ({ faults }: Member) => faults.lagMs + faults.diskMs > 0;
    const isAway = ({ faults, isServing }: Member) => faults.isIsolated || !isServing;
    const { members } = member.cluster;
    const hasSlowQuorum =
      members.some(isSlow) && members.filter((one) => isSlow(one) || isAway(one)).length > 1;
    return (
      isIsolated || lagMs + diskMs > 0 || hasSlowQuorum || (host?.pausedUntilMs ?? 0) >= this.#env.trueMs
    );
  }

  #isInterrupted(machine: Machine): boolean {
    const { member } = machine;
    const due = member.cluster.history.log[member.storeIndex];
    const isBehind = due !== undefined && due.trueMs < this.#env.trueMs - latencyMs;
    return this.#isImpaired(machine) || !member.isServing || member.cluster.leader === undefined || isBehind;
  }

  #hasCaughtUp({ archiver, startedMs }: Process): boolean {
    const env = this.#env;
    const { current, problems, isRestorable, rows } = archiver.state;
    const isNewest = current !== undefined && current.id === [...this.#seenRanges].at(-1);
    if (!isNewest || !isRestorable || problems.length > 0 || this.#model.historyOf(current.id) !== env.main)
      return false;
    const last = rows.at(-1);
    const isRecent =
      last !== undefined && last.last.timeMs > Math.max(startedMs, this.#interruptionsMs.at(-1) ?? 0) + 1_000;
    return isRecent && Math.abs(env.trueMs - last.last.timeMs) < 1_500;
  }

  #checkStale({ host }: Machine, process: Process, { isStale }: { readonly isStale: boolean }): void {
    const { trueMs } = this.#env;
    const sinceMs = isStale ? (this.#staleSince.get(process) ?? trueMs) : undefined;
    if (sinceMs === undefined) this.#staleSince.delete(process);
    else if (trueMs - sinceMs <= staleMsMax) this.#staleSince.set(process, sinceMs);
    else this.#env.fail("rule 8", `${host?.name} has read a stale WAL for ${trueMs - sinceMs} ms`);
  }

  /** This covers the last write of an idle cluster, which no HardState in the WAL commits. */
  #checkProgress(): void {
    const env = this.#env;
    const next = env.main.log[this.archivedIndexOf(env.main)];
    if (next === undefined || next.trueMs > env.trueMs - archivedMs) return;
    this.#failIfCovered(`entry ${next.index} is not archived after ${archivedMs} ms`);
  }

  #failIfCovered(text: string): void {
    const [machine] = this.#covering.keys();
    if (machine !== undefined && !this.#isStandstillExpected)
      this.#env.fail("rule 7", `${machine.host?.name} runs beside a healthy member, but ${text}`);
  }

  #noteArchived(history: History, index: number): void {
    this.#archivedIndexes.set(history, Math.max(index, this.archivedIndexOf(history)));
  }

  #onRange(name: string, file: File): void {
    const { id, reason, lastIndex, anchor, members } = decodeRange(file.bytes, name);
    if (this.#seenRanges.has(id)) return;
    this.#env.trace(`    ${JSON.stringify({ reason, lastIndex, anchor })}`);
    this.#seenRanges.add(id);
    const history = this.#model.historyOf(id) as History;
    this.#noteArchived(history, lastIndex);
    this.#env.count(`etcd: range: ${reason}`);
    if (this.#isUnknownSplit(history, members))
      this.#env.count("etcd: unknown member of a split restored cluster");
    else this.#failIfCovered(`${name} begins, with the reason "${reason}"`);
  }

  /** A known limit: a member that was never archived, and is forced out of a restored cluster, looks like another restore. */
  #isUnknownSplit(history: History, members: readonly string[]): boolean {
    const { main } = this.#env;
    const isSplit = history.origin.parent === main && main.origin.parent !== undefined;
    return isSplit && !members.some((member) => this.#sources.get(main)?.has(member));
  }

  #onSegment(name: string, file: File, history: History): void {
    const { header, body } = decodeSegment(file.bytes, name);
    const { lastIndex, completeMs, marks, period } = header;
    this.#env.trace(`    ${JSON.stringify({ lastIndex, completeMs, marks, period })}`);
    const sources = this.#sources.get(history) ?? new Set();
    for (const directory of header.wal?.directories ?? []) sources.add(directory.split(":")[0] as string);
    this.#sources.set(history, sources);
    for (const entry of unpackEntries(body)) {
      const committed = history.log[entry.index - 1];
      if (committed?.term !== entry.term || !equalBytes(committed.data, entry.data))
        this.#env.fail(
          "rule 6",
          `${name} has entry ${entry.index} of term ${entry.term}, which its history has not committed`,
        );
      else if (this.#deployment.cluster.kindOf(committed) === "unknown")
        this.#env.fail("rule 6", `${name} has the unknown entry ${entry.index}`);
    }
    for (const mark of marksOf(header)) this.#checkMark(name, mark, history);
    if (header.sequence > 1 && period.sequence === header.sequence) {
      this.#env.count("etcd: new clock period");
      this.#failIfCovered(`${name} begins a clock period`);
    }
  }

  /** A replay rejects a segment whose mark does not fit. */
  #checkMark(name: string, { index, revision, isLowerBound }: Mark, history: History): void {
    const actual = history.log[index - 1]?.revision ?? 0;
    this.#env.count(`etcd: ${isLowerBound ? "mark with a lower bound" : "exact mark"}`);
    if (isLowerBound ? revision > actual : revision !== actual)
      this.#env.fail(
        "rule 6",
        `${name} gives entry ${index} revision ${revision}, but it has revision ${actual}`,
      );
  }

  #onBase(name: string, file: File, history: History): void {
    const env = this.#env;
    const { mark, rangeId } = decodeBase(file.bytes, name);
    const snapshot = env.bucket.files.get(name.replace("json", "db"));
    const isAsWritten = snapshot !== undefined && !this.#model.damaged.has(snapshot);
    if (isAsWritten && textOf(snapshot.bytes) !== `${history.origin.number} ${mark.index}`)
      env.fail(
        "rule 6",
        `${name} belongs to history ${history.origin.number}, but holds "${textOf(snapshot.bytes)}"`,
      );
    this.#checkMark(name, mark, history);
    const sinceMs = env.trueMs - env.baseIntervalMs / 2;
    const recent = this.#model.present.filter(
      (one) => one.kind === "base" && one.rangeId === rangeId && one.writtenMs > sinceMs,
    );
    if (recent.length > 1 && this.#model.lossMs < 0 && this.#extraBaseMs < sinceMs)
      env.fail("rule 9", `${name} is the third base within half an interval`);
    // Without faults, not even a second archiver asks its member for a snapshot.
    const senders = this.#deployment.machines.filter(({ lastSnapshotMs }) => lastSnapshotMs > sinceMs);
    if (senders.length > 1 && env.faultMs < env.trueMs - 2 * env.baseIntervalMs)
      env.fail("rule 9", `${senders.length} members have sent a snapshot for ${name}`);
  }
}
