// The simulated environment of one seed: clusters, endpoints, a bucket, and real archivers that run on virtual time.

import { setImmediate } from "node:timers/promises";
import { hexId } from "../../../node/lib/ids.ts";
import type { Logger } from "../../../node/lib/log.ts";
import { SeededRandom } from "../../../node/lib/random.ts";
import type { EtcdMember } from "../../../node/tools/archive/etcd/etcd-member.ts";
import { WalSource } from "../../../node/tools/archive/etcd/wal-source.ts";
import { Archive } from "../../../node/tools/archive/format/archive.ts";
import { sleep, type Time } from "../../../node/tools/archive/time.ts";
import { Archiver } from "../../../node/tools/archive/write/archiver.ts";
import { type SegmentLimit, segmentLimitIn } from "../../../node/tools/archive/write/bases.ts";
import { Scheduler } from "../scheduler.ts";
import { connectionTo, History, type HistoryOrigin, type Member } from "./cluster.ts";
import { type Bucket, MemoryStore } from "./storage.ts";

const epochMs = Date.UTC(2026, 0, 1);
/** As in run-command.ts. */
const shutdownMs = 20_000;

/** Where the archivers get the entries: from the Archive service of etcdlike, or from the WAL of etcd. */
export type Source = "service" | "wal";

/** The member of etcd on an archiver's host. */
export interface LocalEtcd {
  /** The history of the member that has last told the archiver its peers. */
  readonly greeted: History | undefined;
  /** Returns the poller for a new process. */
  open(time: Time): EtcdMember;
  /** Called when the poller ends the process. */
  onExit(error: Error): void;
}

/** A host that runs an archiver, with that archiver's flags. */
export interface Host {
  readonly name: string;
  /** The members behind each endpoint. */
  readonly endpoints: ReadonlyMap<string, () => readonly Member[]>;
  readonly etcd: LocalEtcd | undefined;
  offsetMs: number;
  /** Until this true time, none of the archiver's timers run. */
  pausedUntilMs: number;
  adopted: History | undefined;
  process: Process | undefined;
}

export interface Process {
  readonly archiver: Archiver;
  readonly incarnation: number;
  readonly startedMs: number;
  readonly stopping: AbortController;
  /** Resolves with the archiver's result after a stop. */
  readonly running: Promise<Error | undefined>;
}

export class SimEnvironment {
  readonly random: SeededRandom;
  readonly windowMs: number;
  readonly baseIntervalMs: number;
  readonly segmentIntervalMs: number;
  readonly segmentLimit: SegmentLimit;
  /** How long a due base snapshot can wait for its archiver's turn. */
  readonly baseDelayMs: number;
  readonly bucket: Bucket;
  readonly histories: History[] = [];
  readonly hosts: Host[] = [];
  /** The history that an archiver of etcd had last seen when it drew each ID. Its ranges name no data directory. */
  readonly historiesById = new Map<string, History | undefined>();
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

  constructor(
    { seed, source }: { readonly seed: number; readonly source: Source },
    hooks: Pick<Bucket, "onWrite" | "onRemove">,
    print?: (line: string) => void,
  ) {
    this.random = new SeededRandom(seed);
    this.#print = print;
    if (source === "service") {
      // An idle archiver writes four times per window, so only a long window leaves it silent for long.
      this.windowMs = this.chance(6) ? this.between(80_000, 120_000) : this.between(20_000, 40_000);
      this.baseIntervalMs = this.between(10_000, 20_000);
      this.baseDelayMs = 0;
    } else {
      // Each of three archivers gets a quarter of the interval as its turn, which must suffice for a base snapshot.
      this.windowMs = this.between(40_000, 50_000);
      this.baseIntervalMs = this.between(30_000, 40_000);
      this.baseDelayMs = this.baseIntervalMs / 2;
    }
    this.segmentIntervalMs = this.between(1_000, 3_000);
    // With some seeds, constant writes call for a base snapshot before the interval is over.
    const earlyCount = Math.ceil((0.75 * this.baseIntervalMs) / this.segmentIntervalMs);
    this.segmentLimit = { ...segmentLimitIn({ scheme: "s3" }), ...(seed % 7 === 0 && { count: earlyCount }) };
    const lockMs = this.chance(5) ? this.between(5_000, 90_000) : 0;
    this.bucket = {
      files: new Map(),
      isVolume: seed % 3 !== 0,
      trueMs: () => this.trueMs,
      isExclusive: !this.chance(4),
      lockMs,
      ...hooks,
    };
    const size = source === "wal" ? 0 : this.chance(2) ? 3 : 1;
    this.main = this.create({ clusterId: 1n, size, revision: 1 });
    for (let i = 0; i < 400 && size > 0; i++) this.main.append("write");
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
    if (origin.size > 0) this.after(this.random.below(2_000), write);
    return history;
  }

  addHost(endpoints: Host["endpoints"], etcd?: LocalEtcd): Host {
    const host = {
      name: `archiver ${this.hosts.length + 1}`,
      endpoints,
      etcd,
      offsetMs: 0,
      pausedUntilMs: 0,
      adopted: undefined,
      process: undefined,
    };
    this.hosts.push(host);
    this.start(host);
    return host;
  }

  /** Kills the archiver for good. */
  removeHost(host: Host): void {
    this.kill(host);
    this.hosts.splice(this.hosts.indexOf(host), 1);
  }

  /** Returns a reader of the bucket whose requests take time. */
  slowArchive(delayMsMax: number): Archive {
    const time = this.#timeOf(0, { offsetMs: 0, pausedUntilMs: 0 });
    return new Archive(new MemoryStore(this.bucket, () => sleep(time, this.random.below(delayMsMax))));
  }

  start(host: Host): void {
    if (host.process !== undefined || !this.hosts.includes(host)) return;
    const incarnation = ++this.#incarnationCount;
    const time = this.#timeOf(incarnation, host);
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
    const etcd = host.etcd?.open(time);
    const local = etcd && new WalSource(etcd, log);
    const archiver = new Archiver({
      archive: new Archive(new MemoryStore(this.bucket, transmit)),
      packing: { compression: "none", recipients: [] },
      ...{ windowMs, baseIntervalMs, segmentIntervalMs, time, log, endpoints: [...host.endpoints.keys()] },
      segmentLimit: this.segmentLimit,
      traits: local,
      connect: (endpoint) =>
        local?.connect() ??
        connectionTo(endpoint, this.pick(host.endpoints.get(endpoint)?.() ?? []), time, this.random),
      adoptedCluster: host.adopted && hexId(host.adopted.origin.clusterId),
      newId: () => {
        const id = this.random.bits32().toString(16);
        this.historiesById.set(id, host.etcd?.greeted);
        return id;
      },
      onRejected: (error) => this.fail("archiver", `exits: ${error.message}`),
    });
    const stopping = new AbortController();
    this.trace(`${host.name} starts`);
    const running = archiver
      .run(stopping.signal)
      .catch((error: Error) => void this.fail("archiver", `crashes: ${error.stack}`));
    host.process = { archiver, incarnation, startedMs: this.trueMs, stopping, running };
    etcd?.run(new AbortController().signal).catch(async (error: Error) => {
      this.trace(`${host.name} exits: ${error.message}`);
      host.etcd?.onExit(error);
      stopping.abort();
      await Promise.race([running, sleep(time, shutdownMs)]);
      if (isAlive()) this.restart(host, this.between(500, 5_000));
    });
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

  #timeOf(incarnation: number, host: Pick<Host, "offsetMs" | "pausedUntilMs">): Time {
    const clock = this.#scheduler.clock(incarnation, () => 0);
    const isAlive = () =>
      incarnation === 0 || this.hosts.some(({ process }) => process?.incarnation === incarnation);
    return {
      nowMs: clock.nowMs,
      wallMs: () => this.trueMs + host.offsetMs,
      after: (delayMs, fn) => {
        const run = () => {
          if (host.pausedUntilMs > this.trueMs) timer = clock.after(host.pausedUntilMs - this.trueMs, run);
          else if (isAlive()) fn();
        };
        let timer = clock.after(delayMs, run);
        return { cancel: () => timer.cancel() };
      },
    };
  }
}
