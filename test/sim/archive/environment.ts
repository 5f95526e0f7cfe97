// The simulated environment of one seed: clusters, endpoints, a bucket, and real archivers that run on virtual time.

import { setImmediate } from "node:timers/promises";
import { hexId } from "../../../node/lib/ids.ts";
import type { Logger } from "../../../node/lib/log.ts";
import { SeededRandom } from "../../../node/lib/random.ts";
import { Archive } from "../../../node/tools/archive/archive.ts";
import { Archiver } from "../../../node/tools/archive/archiver.ts";
import { sleep, type Time } from "../../../node/tools/archive/time.ts";
import { Scheduler } from "../scheduler.ts";
import { connectionTo, History, type HistoryOrigin, type Member } from "./cluster.ts";
import { type Bucket, MemoryStore } from "./storage.ts";

const epochMs = Date.UTC(2026, 0, 1);

/** A host that runs an archiver, with that archiver's flags. */
export interface Host {
  readonly name: string;
  /** The members behind each endpoint. */
  readonly endpoints: ReadonlyMap<string, () => readonly Member[]>;
  offsetMs: number;
  adopted: History | undefined;
  process: Process | undefined;
}

export interface Process {
  readonly archiver: Archiver;
  readonly incarnation: number;
  readonly startedMs: number;
  readonly stopping: AbortController;
}

export class SimEnvironment {
  readonly random: SeededRandom;
  readonly windowMs: number;
  readonly baseIntervalMs: number;
  readonly segmentIntervalMs: number;
  readonly bucket: Bucket;
  readonly histories: History[] = [];
  readonly hosts: Host[] = [];
  /** The cluster that the user cares about. */
  main: History;
  /** One in N storage requests fails, or kills its process; 0 disables the fault. */
  readonly odds = { failure: 0, kill: 0 };
  isStorageDown = false;
  /** When the last fault began or was repaired. It is infinite while one lasts. */
  faultMs = Number.NEGATIVE_INFINITY;
  readonly failures: string[] = [];
  readonly counts = new Map<string, number>();
  readonly #scheduler = new Scheduler();
  readonly #print: ((line: string) => void) | undefined;
  #incarnationCount = 0;

  constructor(seed: number, hooks: Pick<Bucket, "onWrite" | "onRemove">, print?: (line: string) => void) {
    this.random = new SeededRandom(seed);
    this.#print = print;
    // An idle archiver writes four times per window, so only a long window leaves it silent for long.
    this.windowMs = this.chance(6) ? this.between(80_000, 120_000) : this.between(20_000, 40_000);
    this.baseIntervalMs = this.between(10_000, 20_000);
    this.segmentIntervalMs = this.between(1_000, 3_000);
    const lockMs = this.chance(5) ? this.between(5_000, 90_000) : 0;
    this.bucket = {
      files: new Map(),
      trueMs: () => this.trueMs,
      isExclusive: !this.chance(4),
      lockMs,
      ...hooks,
    };
    this.main = this.create({ clusterId: 1n, size: this.chance(2) ? 3 : 1, revision: 1 });
    for (let i = 0; i < 400; i++) this.main.append("write");
  }

  get trueMs(): number {
    return epochMs + Math.floor(this.#scheduler.nowMs);
  }

  between(least: number, most: number): number {
    return least + this.random.below(most - least + 1);
  }

  /** Returns true with a probability of 1 in `count`. */
  chance(count: number): boolean {
    return count > 0 && this.random.below(count) === 0;
  }

  pick<T>(items: readonly T[]): T | undefined {
    return items[this.random.below(items.length)];
  }

  count(what: string): void {
    this.counts.set(what, (this.counts.get(what) ?? 0) + 1);
  }

  trace(text: string): void {
    this.#print?.(`${new Date(this.trueMs).toISOString().slice(14)} ${text}`);
  }

  fail(rule: string, text: string): void {
    this.trace(`FAILED ${rule}: ${text}`);
    this.failures.push(`${rule}: ${text}`);
  }

  after(delayMs: number, run: () => void): void {
    this.#scheduler.at(delayMs, { incarnation: 0, kind: "world", run });
  }

  async runFor(durationMs: number): Promise<void> {
    let isOver = false;
    this.after(durationMs, () => {
      isOver = true;
    });
    while (!isOver && this.failures.length === 0) {
      this.#scheduler.next()?.run();
      // Let all promise callbacks of the event run before virtual time advances.
      await setImmediate();
    }
  }

  create(origin: Omit<HistoryOrigin, "number">): History {
    const history = new History({ ...origin, number: this.histories.length + 1 }, () => this.trueMs);
    this.histories.push(history);
    this.trace(
      `history ${history.origin.number} of cluster ${origin.clusterId}, from ${origin.parent?.origin.number}, at revision ${origin.revision}`,
    );
    const write = () => {
      if (history.hasQuorum) history.append(this.chance(8) ? "request" : "write");
      if (history.endedMs > this.trueMs)
        this.after(this.chance(30) ? this.between(10_000, 70_000) : this.random.below(2_500), write);
    };
    this.after(this.random.below(2_000), write);
    return history;
  }

  addHost(endpoints: Host["endpoints"]): Host {
    const host = {
      name: `archiver ${this.hosts.length + 1}`,
      endpoints,
      offsetMs: 0,
      adopted: undefined,
      process: undefined,
    };
    this.hosts.push(host);
    this.start(host);
    return host;
  }

  /** Returns a reader of the bucket whose requests take time. */
  slowArchive(delayMsMax: number): Archive {
    const time = this.#timeOf(0, () => 0);
    return new Archive(new MemoryStore(this.bucket, () => sleep(time, this.random.below(delayMsMax))));
  }

  start(host: Host): void {
    if (host.process !== undefined) return;
    const incarnation = ++this.#incarnationCount;
    const time = this.#timeOf(incarnation, () => host.offsetMs);
    const isAlive = () => host.process?.incarnation === incarnation;
    const transmit = async (isChange: boolean) => {
      if (isChange && this.chance(this.odds.kill)) {
        this.count("kill during a write");
        this.restart(host, this.random.below(3_000));
      }
      // Most reads take no time, which makes a seed twice as fast.
      if (isChange || !isAlive() || this.chance(8))
        await sleep(time, 1 + this.random.below(isChange ? 200 : 100));
      if (this.isStorageDown || this.chance(this.odds.failure))
        throw new Error("the storage does not respond");
    };
    const line = (message: string, fields?: object) =>
      this.#print && this.trace(`${host.name}: ${message} ${JSON.stringify(fields ?? {})}`);
    const log: Logger = { debug: line, info: line, warn: line, error: line };
    const { windowMs, baseIntervalMs, segmentIntervalMs } = this;
    const archiver = new Archiver({
      archive: new Archive(new MemoryStore(this.bucket, transmit)),
      packing: { compression: "none", recipients: [] },
      ...{ windowMs, baseIntervalMs, segmentIntervalMs, time, log, endpoints: [...host.endpoints.keys()] },
      connect: (endpoint) =>
        connectionTo(endpoint, this.pick(host.endpoints.get(endpoint)?.() ?? []), time, this.random),
      adoptedCluster: host.adopted && hexId(host.adopted.origin.clusterId),
      newId: () => this.random.bits32().toString(16),
      onRejected: (error) => this.fail("archiver", `exits: ${error.message}`),
    });
    const stopping = new AbortController();
    host.process = { archiver, incarnation, startedMs: this.trueMs, stopping };
    this.trace(`${host.name} starts`);
    archiver.run(stopping.signal).catch((error: Error) => this.fail("archiver", `crashes: ${error.stack}`));
  }

  kill(host: Host): void {
    if (host.process === undefined) return;
    this.trace(`${host.name} is killed`);
    this.#scheduler.endIncarnation(host.process.incarnation);
    host.process = undefined;
  }

  restart(host: Host, delayMs: number): void {
    this.kill(host);
    this.after(delayMs, () => this.start(host));
  }

  #timeOf(incarnation: number, offsetMs: () => number): Time {
    const clock = this.#scheduler.clock(incarnation, () => 0);
    const isAlive = () =>
      incarnation === 0 || this.hosts.some(({ process }) => process?.incarnation === incarnation);
    return {
      nowMs: clock.nowMs,
      wallMs: () => this.trueMs + offsetMs(),
      after: (delayMs, fn) => clock.after(delayMs, () => isAlive() && fn()),
    };
  }
}
