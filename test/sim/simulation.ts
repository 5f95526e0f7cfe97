// Runs one seed: the whole member except sockets and threads, in one process, on virtual time, with random faults and
// with every guarantee checked continuously. In the first phase anything may fail. Then the faults end, and the member
// must make progress and be consistent. The seed determines everything that happens.
// Long: the faults, clients and checks of one run read each other's state at every event.

import { describe } from "../../node/core/watch/testing/watch-testing.ts";
import { assert } from "../../node/lib/assert.ts";
import type { FatalError } from "../../node/lib/fatal.ts";
import { FatalError as Fatal } from "../../node/lib/fatal.ts";
import { nodeId } from "../../node/lib/ids.ts";
import { SeededRandom } from "../../node/lib/random.ts";
import type { MemoryImage } from "../../node/storage/testing/memory-engine.ts";
import type { OpenedLog } from "../../node/storage/wal/open-log.ts";
import { codecs } from "../../node/wire/codecs.ts";
import { AlarmAction, AlarmType } from "../../node/wire/rpc.ts";
import { type GuaranteeName, Guarantees } from "./cluster/checks/guarantees.ts";
import { LeaseLedger } from "./cluster/checks/leases.ts";
import { Oracle, type Step } from "./cluster/checks/oracle.ts";
import { keyText, textOfKeyValue } from "./cluster/checks/text.ts";
import { Clients, putOperation } from "./cluster/clients/clients.ts";
import { Load } from "./cluster/clients/load.ts";
import { WatchClient } from "./cluster/clients/watchers.ts";
import { type CoveragePoint, coveragePoints } from "./coverage.ts";
import { type DiskCall, PowerCut, SimDisk } from "./disk.ts";
import { Faults, slowLogMsMax } from "./faults.ts";
import { Incarnation, openFiles, ttlSecondsMin } from "./incarnation.ts";
import type { Mutant } from "./mutants.ts";
import { Scheduler } from "./scheduler.ts";
import { drawSettings, type FaultName, type Settings, settingsText } from "./settings.ts";
import { Trace } from "./trace.ts";

export interface RunOptions {
  readonly seed: number;
  readonly events: number;
  readonly switched?: ReadonlySet<FaultName>;
  readonly mutant?: Mutant;
  /** Prints the trace as it grows. */
  readonly print?: (line: string) => void;
}

export interface RunResult {
  readonly seed: number;
  readonly events: number;
  readonly crashes: number;
  readonly trace: string;
  readonly fired: ReadonlyMap<FaultName, number>;
  readonly checked: ReadonlyMap<GuaranteeName, number>;
  readonly reached: ReadonlyMap<CoveragePoint, number>;
}

/** The virtual time for the member to settle after the faults: the longest lease TTL plus possible delays. */
const settleMs = 16_000;
const progressMsMax = 5_000;
const longPauseMs = 310_000;
const noIncarnation = 0;

/** Throws GuaranteeViolation, or AssertionFailure when an invariant in the member fails. */
export function runSeed(options: RunOptions): RunResult {
  return new Simulation(options).run();
}

class Simulation {
  readonly #seed: number;
  readonly #settings: Settings;
  readonly #mutant: Mutant | undefined;
  readonly #scheduler = new Scheduler();
  readonly #trace: Trace;
  readonly #guarantees = new Guarantees();
  readonly #reached = new Map<CoveragePoint, number>(coveragePoints.map((name) => [name, 0]));
  readonly #oracle = new Oracle(this.#guarantees, ttlSecondsMin);
  readonly #ledger = new LeaseLedger(this.#guarantees);
  // Separate random streams, so that a change to one component does not affect the others.
  readonly #faultRandom: SeededRandom;
  readonly #timeRandom: SeededRandom;
  readonly #memberRandom: SeededRandom;
  readonly #load: Load;
  readonly #clients: Clients;
  readonly #watchers: WatchClient[];
  readonly #disk: SimDisk;
  #image: MemoryImage | undefined;
  #incarnation: Incarnation | undefined;
  #incarnations = 0;
  #crashes = 0;
  /** True while an armed fault waits for its disk operation. The incarnation ends whether or not the fault fires. */
  #isEndDue = false;
  /** The highest index that any incarnation has applied. */
  #appliedOnce = 0;
  readonly #requestIds = new Set<bigint>();
  readonly #faults: Faults;

  constructor({ seed, events, switched = new Set(), mutant, print }: RunOptions) {
    this.#seed = seed;
    this.#mutant = mutant;
    const stream = (number: number): SeededRandom => new SeededRandom(seed * 16 + number);
    this.#settings = drawSettings(stream(0), events, switched);
    this.#faultRandom = stream(1);
    this.#timeRandom = stream(2);
    this.#memberRandom = stream(3);
    this.#load = new Load(stream(4), this.#settings);
    this.#trace = new Trace(() => this.#scheduler.nowUs, print);
    const observe = ({ kind, path, bytes }: DiskCall): void => {
      this.#trace.note(`disk ${kind} ${path}`, bytes);
      if (kind === "rename") this.#reach(path.endsWith(".snap") ? "snapshots saved" : "segments begun");
      if (kind === "unlink" && path.endsWith(".wal")) this.#reach("segments released");
    };
    this.#disk = mutant?.createDisk?.(observe) ?? new SimDisk(observe);
    this.#faults = new Faults({
      settings: this.#settings,
      disk: this.#disk,
      trace: this.#trace,
      random: this.#faultRandom,
      timeRandom: this.#timeRandom,
    });
    this.#clients = new Clients({
      load: this.#load,
      scheduler: this.#scheduler,
      trace: this.#trace,
      guarantees: this.#guarantees,
      oracle: this.#oracle,
      ledger: this.#ledger,
      syncOracle: () => this.#syncOracle(),
      reach: (point) => this.#reach(point),
    });
    this.#watchers = Array.from({ length: this.#settings.clients }, (_, i) => this.#newWatcher(i));
  }

  run(): RunResult {
    const { events } = this.#settings;
    this.#trace.note("seed", String(this.#seed));
    this.#trace.note("settings", settingsText(this.#settings));
    this.#boot();
    for (let i = 0; i < this.#settings.clients; i++) this.#clientLater();
    if (this.#faults.isOn("pause")) this.#pauseLater();
    while (this.#trace.steps < events || this.#faults.hasPlan || this.#isEnding()) {
      assert(this.#trace.steps < events * 10, "a run ends", { seed: this.#seed });
      this.#endIfPlanned();
      this.#step();
    }
    this.#settle();
    return {
      seed: this.#seed,
      events: this.#trace.steps,
      crashes: this.#crashes,
      trace: this.#trace.digest(),
      fired: this.#faults.fired,
      checked: this.#guarantees.checked,
      reached: this.#reached,
    };
  }

  /** Reports whether the current incarnation is about to end. */
  #isEnding(): boolean {
    return this.#isEndDue || this.#incarnation?.hasFailed === true || this.#incarnation?.isStopping === true;
  }

  #step(): void {
    const event = this.#scheduler.next();
    assert(event !== undefined, "an event is always scheduled");
    const isDead = event.incarnation !== noIncarnation && event.incarnation !== this.#incarnation?.number;
    if (isDead) return;
    this.#trace.step(event.kind);
    try {
      event.run();
    } catch (error) {
      if (!(error instanceof PowerCut)) throw error;
      this.#faults.fire("powerCutInCall");
      this.#endIncarnation("power");
      return;
    }
    this.#afterEvent();
  }

  #afterEvent(): void {
    const incarnation = this.#incarnation;
    if (incarnation === undefined) return;
    this.#syncOracle();
    const { appliedIndex, committedIndex } = incarnation.replica;
    if (incarnation.hasLongEntry) this.#reach("entries applied in several turns");
    this.#guarantees.check(
      "appliedIsCommitted",
      appliedIndex <= committedIndex,
      () => `applied ${appliedIndex}, committed ${committedIndex}`,
    );
    if (appliedIndex > 0) {
      this.#guarantees.check(
        "committedIsDurable",
        committedIndex <= incarnation.syncedIndex,
        () => `committed ${committedIndex}, synced ${incarnation.syncedIndex}`,
      );
    }
    if (this.#faults.takeDiskFailure()) {
      this.#guarantees.check(
        "diskFailureIsFatal",
        incarnation.hasFailed,
        () => "a disk operation failed, but the member keeps running",
      );
    }
  }

  /** Advances the oracle to the member's applied index, and checks the result of each entry. */
  #syncOracle(): void {
    const incarnation = this.#incarnation;
    if (incarnation === undefined) return;
    this.#oracle.advanceTo(incarnation.replica.appliedIndex, (step) => {
      this.#onFirstApply(step);
      this.#checkRevision(incarnation, step);
    });
  }

  #onFirstApply({ index, request, response }: Step): void {
    if (index <= this.#appliedOnce) return;
    this.#appliedOnce = index;
    if (request?.header === undefined) return;
    const { ID } = request.header;
    const isClients =
      request.put !== undefined ||
      request.txn !== undefined ||
      request.deleteRange !== undefined ||
      request.leaseGrant !== undefined;
    const isSent = this.#clients.takeSent(request) || !isClients;
    this.#guarantees.check(
      "eachEntryIsOneRequest",
      isSent && !this.#requestIds.has(ID),
      () => `entry ${index} is of no request, or of one that was there before`,
    );
    this.#requestIds.add(ID);
    const isDone = response?.startsWith("@") === true;
    if (!isDone) return;
    if (request.leaseRevoke !== undefined) this.#ledger.revoked(request.leaseRevoke.ID);
    if (request.leaseCheckpoint !== undefined) this.#reach("lease checkpoints");
    if (request.compaction !== undefined) this.#reach("compactions");
    if (request.leaseGrant !== undefined) {
      const ttl = this.#oracle.model.leases.get(request.leaseGrant.ID) ?? 0;
      this.#ledger.granted(request.leaseGrant.ID, ttl, this.#scheduler.nowMs);
    }
  }

  /** Checks that the store's events at an entry's revision equal the model's changes, in order. */
  #checkRevision({ replica }: Incarnation, { index, request, changes }: Step): void {
    const revision = changes[0]?.modRevision;
    if (revision === undefined || revision < replica.store.compactRevision) return;
    const { revisions } = replica.store.history.readEvents(revision, {
      revisionsMax: 1,
      bytesMax: 1,
      eventsMax: Number.POSITIVE_INFINITY,
    });
    const [found] = revisions;
    const actual = found?.events.map(({ type, kv }) =>
      type === "put" ? `put ${textOfKeyValue(kv)}` : `delete ${textOfKeyValue(kv)}`,
    );
    const expected = changes.map((change) =>
      change.version > 0
        ? `put ${keyText(change)}`
        : `delete ${keyText({ ...change, createRevision: 0, lease: 0n })}`,
    );
    this.#guarantees.equal(
      request?.leaseRevoke === undefined ? "eachRevisionIsOneWrite" : "leasesDeleteOnlyAttachedKeys",
      `${found?.revision} ${actual?.join(" ")}`,
      `${revision} ${expected.join(" ")}`,
      () => `entry ${index}`,
    );
  }

  // Starting and stopping the member.

  #bootLater(): void {
    this.#scheduler.at(1 + this.#timeRandom.below(2_000), {
      incarnation: noIncarnation,
      kind: "boot",
      run: () => this.#boot(),
    });
  }

  #boot(): void {
    const opened = this.#open();
    if (opened === undefined) {
      this.#bootLater();
      return;
    }
    const number = ++this.#incarnations;
    this.#oracle.survived(opened.contents, {
      index: this.#clients.seenIndex,
      applied: this.#oracle.appliedIndex,
    });
    const incarnation = this.#newIncarnation(number, opened);
    this.#guarantees.check(
      "storeIsNotAheadOfTheLog",
      incarnation.bootIndex <= opened.contents.hardState.commit,
      () =>
        `the store holds index ${incarnation.bootIndex}, the log commits ${opened.contents.hardState.commit}`,
    );
    if (opened.repaired !== undefined) this.#reach("torn tails repaired");
    if (incarnation.bootIndex < opened.contents.hardState.commit) this.#reach("starts with a WAL to replay");
    if (incarnation.replica.store.isInterrupted) this.#reach("entries cut short by a crash");
    this.#incarnation = incarnation;
    this.#oracle.restart(incarnation.bootIndex, (step) => this.#onFirstApply(step));
    this.#oracle.compareStores(incarnation.replica, incarnation.engine);
    this.#trace.note("boot", `${number} from ${incarnation.bootIndex}`);
    incarnation.start(() => this.#guarantees.check("bootSucceeds", true, () => ""));
  }

  /** Opens the WAL. Returns undefined if a fault prevented that. */
  #open(): OpenedLog | undefined {
    this.#faults.armAtBoot();
    try {
      return openFiles(this.#disk, this.#settings);
    } catch (error) {
      if (error instanceof PowerCut) {
        this.#faults.fire("powerCutAtBoot");
        this.#faults.cutPower();
        return undefined;
      }
      if (!(error instanceof Fatal)) throw error;
      const isInjected = this.#faults.takeDiskFailure();
      this.#guarantees.check("bootSucceeds", isInjected, () => `${error.reason}: ${error.message}`);
      this.#guarantees.equal("diskFailureIsFatal", error.reason, this.#faults.reason, () => error.message);
      this.#disk.kill();
      return undefined;
    } finally {
      this.#faults.disarm();
    }
  }

  #newIncarnation(number: number, opened: OpenedLog): Incarnation {
    try {
      return new Incarnation(number, opened, this.#image, {
        settings: this.#settings,
        scheduler: this.#scheduler,
        disk: this.#disk,
        mutant: this.#mutant,
        random: this.#memberRandom,
        logStepMs: () => this.#faults.logStepMs(),
        flushMs: () => this.#faults.flushMs(),
        takeStoreError: () => this.#faults.takeStoreError(),
        onAppend: (entry) => this.#oracle.append(entry),
        onOwnProposal: ({ leaseRevoke }) => {
          if (leaseRevoke === undefined) return;
          this.#reach("leases expired");
          this.#ledger.expiring(leaseRevoke.ID, this.#scheduler.nowMs);
        },
        onFatal: (error) => this.#onFatal(error),
      });
    } catch (error) {
      if (!(error instanceof Fatal)) throw error;
      this.#guarantees.check("bootSucceeds", false, () => `${error.reason}: ${error.message}`);
      throw error;
    }
  }

  /** Handles a fatal error: the process exits a moment later. */
  #onFatal(error: FatalError): void {
    this.#guarantees.equal("diskFailureIsFatal", error.reason, this.#faults.reason, () => error.message);
    const incarnation = this.#incarnation;
    assert(incarnation !== undefined, "only a running member can fail");
    incarnation.hasFailed = true;
    this.#scheduler.at(this.#faultRandom.below(20), {
      incarnation: incarnation.number,
      kind: "exit",
      run: () =>
        this.#endIncarnation(
          this.#faults.isOn("powerCut") && this.#faultRandom.below(2) === 0 ? "power" : "kill",
        ),
    });
  }

  #endIncarnation(how: "kill" | "power"): void {
    const incarnation = this.#incarnation;
    assert(incarnation !== undefined, "the member is running");
    this.#trace.note("end", how);
    this.#syncOracle();
    for (const watcher of this.#watchers) watcher.disconnect(this.#oracle.model);
    const losesFlush = this.#faults.isOn("lostFlush") && this.#faultRandom.below(2) === 0;
    const image = incarnation.engine.image();
    const imageWithFlush = incarnation.engine.imageWithFlushUnderWay();
    this.#image = losesFlush ? image : imageWithFlush;
    if (losesFlush && incarnation.engine.isFlushing) this.#faults.fire("lostFlush");
    if (how === "power") this.#faults.cutPower();
    else this.#disk.kill();
    this.#forgetIncarnation(incarnation);
    if (!incarnation.hasFailed) {
      this.#crashes++;
      this.#reach("crashes");
    }
    this.#bootLater();
  }

  #forgetIncarnation(incarnation: Incarnation): void {
    this.#faults.disarm();
    this.#isEndDue = false;
    this.#scheduler.endIncarnation(incarnation.number);
    this.#incarnation = undefined;
  }

  // Faults.

  #reach(point: CoveragePoint): void {
    this.#reached.set(point, (this.#reached.get(point) ?? 0) + 1);
  }

  #endIfPlanned(): void {
    const incarnation = this.#incarnation;
    if (incarnation === undefined || this.#isEnding()) return;
    const kind = this.#faults.takePlanned(this.#trace.steps);
    if (kind === undefined) return;
    this.#trace.note("planned", kind);
    switch (kind) {
      case "kill":
        this.#faults.fire("kill");
        this.#endIncarnation("kill");
        break;
      case "powerCut":
        this.#faults.fire("powerCut");
        this.#endIncarnation("power");
        break;
      case "powerCutInCall":
        this.#faults.armPowerCut();
        this.#endLater(incarnation, "power");
        break;
      case "diskError":
      case "diskFull":
      case "storeError":
        this.#faults.arm(kind);
        this.#endLater(incarnation, "kill");
        break;
      case "stop":
        this.#stop(incarnation);
        break;
    }
  }

  /** Ends the incarnation after a timeout, because an armed fault may never reach its disk operation. */
  #endLater(incarnation: Incarnation, how: "kill" | "power"): void {
    this.#isEndDue = true;
    const run = (): void => {
      if (!incarnation.hasFailed) this.#endIncarnation(how);
    };
    this.#scheduler.at(3_000, { incarnation: incarnation.number, kind: "end", run });
  }

  #stop(incarnation: Incarnation): void {
    this.#faults.fire("stop");
    for (const watcher of this.#watchers) watcher.disconnect(this.#oracle.model);
    if (!incarnation.isReady) {
      this.#endIncarnation("kill");
      return;
    }
    const { appliedIndex } = incarnation.replica;
    incarnation.stop(() => this.#stopped(incarnation, appliedIndex));
  }

  #stopped(incarnation: Incarnation, appliedIndex: number): void {
    this.#syncOracle();
    this.#image = incarnation.engine.image();
    this.#guarantees.check(
      "stopLosesNothing",
      incarnation.flushedIndex >= appliedIndex,
      () => `stopped at index ${appliedIndex}, the store holds ${incarnation.flushedIndex}`,
    );
    // Entries that were committed during the shutdown are only in the WAL.
    if (incarnation.flushedIndex === incarnation.replica.appliedIndex)
      this.#oracle.compareStores(incarnation.replica, incarnation.engine);
    // Everything is synced, so even a power cut loses nothing.
    if (this.#faults.isOn("powerCut")) this.#faults.cutPower();
    else this.#disk.kill();
    this.#forgetIncarnation(incarnation);
    const opened = this.#open();
    if (opened !== undefined) {
      const last = opened.contents.snapshot.index + opened.contents.entries.length;
      this.#guarantees.check(
        "stopLosesNothing",
        last >= appliedIndex && opened.contents.hardState.commit >= appliedIndex,
        () => `stopped at index ${appliedIndex}, the log ends at ${last}`,
      );
    }
    this.#bootLater();
  }

  #pauseLater(): void {
    this.#scheduler.at(this.#timeRandom.below(6_000), {
      incarnation: noIncarnation,
      kind: "pause",
      run: () => {
        if (this.#faults.hasEnded) return;
        this.#faults.fire("pause");
        const isLong = this.#timeRandom.below(8) === 0;
        this.#scheduler.pause(isLong ? longPauseMs : 50 + this.#timeRandom.below(4_000));
        this.#pauseLater();
      },
    });
  }

  // Clients.

  #clientLater(): void {
    const { thinkMs } = this.#settings;
    // Occasionally a client idles, so that leases expire and the member becomes quiet.
    const restMs = this.#timeRandom.below(100) === 0 ? this.#timeRandom.below(4_000) : 0;
    const delayMs = restMs + this.#timeRandom.below(2 * thinkMs * 1000) / 1000;
    this.#scheduler.at(delayMs, {
      incarnation: noIncarnation,
      kind: "client",
      run: () => this.#clientActs(),
    });
  }

  #clientActs(): void {
    if (this.#faults.hasEnded) return;
    this.#clientLater();
    const incarnation = this.#incarnation;
    if (incarnation === undefined || !incarnation.isReady || incarnation.isStopping) return;
    if (this.#load.chance(85)) this.#trace.note("call", this.#clients.act(incarnation));
    else {
      const number = this.#load.below(this.#watchers.length);
      const watcher = this.#watchers[number] as WatchClient;
      this.#syncOracle();
      this.#trace.note(
        `watcher ${number}`,
        watcher.act(incarnation.replica, this.#oracle.model, this.#scheduler.nowMs),
      );
    }
  }

  #newWatcher(number: number): WatchClient {
    return new WatchClient({
      load: this.#load,
      guarantees: this.#guarantees,
      reach: (point) => this.#reach(point),
      readLater: (read) => {
        const incarnation = this.#incarnation;
        assert(incarnation !== undefined, "only a running member tells its watchers");
        const delayMs = this.#timeRandom.below(this.#timeRandom.below(20) === 0 ? 3_000 : 30);
        this.#scheduler.at(delayMs, { incarnation: incarnation.number, kind: "watch", run: read });
      },
      onResponse: (response) => {
        this.#trace.note(`watcher ${number}`, describe(response));
        this.#clients.saw(this.#incarnation?.replica.appliedIndex ?? 0, response.revision);
      },
    });
  }

  // The final phase: without faults, the member must recover completely.

  #settle(): void {
    this.#faults.end();
    this.#runUntil(() => this.#incarnation?.isReady === true && !this.#incarnation.isStopping, 60_000);
    const incarnation = this.#incarnation;
    assert(incarnation !== undefined, "the member is up");
    this.#guarantees.check("bootSucceeds", incarnation.isReady, () => "the member does not get ready");
    // A slow WAL step that began earlier may still be in progress.
    if (this.#settings.faults.has("slowLog")) this.#runUntil(() => false, slowLogMsMax);
    const lowered = { action: AlarmAction.DEACTIVATE, memberID: nodeId(1), alarm: AlarmType.NOSPACE };
    this.#clients.propose(incarnation, { alarm: codecs.AlarmRequest.create(lowered) });
    let isWritten = false;
    this.#clients.propose(incarnation, putOperation("k00", "settled"), () => {
      isWritten = true;
    });
    this.#runUntil(() => isWritten, progressMsMax);
    this.#guarantees.check("progressAfterFaults", isWritten, () => `no write in ${progressMsMax} ms`);
    this.#runUntil(() => false, settleMs);
    this.#syncOracle();
    this.#guarantees.equal(
      "leasesAreRevokedEventually",
      this.#shortLeases().join(),
      "",
      () => `leases left after ${settleMs} ms`,
    );
    for (const watcher of this.#watchers) watcher.drain();
    for (const watcher of this.#watchers) watcher.check(this.#oracle.model, true);
    let isStopped = false;
    incarnation.stop(() => {
      isStopped = true;
    });
    this.#runUntil(() => isStopped, 60_000);
    this.#guarantees.check("stopLosesNothing", isStopped, () => "the member does not stop");
    this.#oracle.compareStores(incarnation.replica, incarnation.engine);
  }

  /** Returns the remaining leases that should have expired, since no client has kept them alive. */
  #shortLeases(): bigint[] {
    return [...this.#oracle.model.leases].filter(([, ttl]) => ttl * 1000 < settleMs).map(([id]) => id);
  }

  #runUntil(isDone: () => boolean, ms: number): void {
    const endMs = this.#scheduler.nowMs + ms;
    this.#scheduler.at(ms, { incarnation: noIncarnation, kind: "end of wait", run: () => {} });
    while (!isDone() && this.#scheduler.nowMs < endMs) this.#step();
  }
}
