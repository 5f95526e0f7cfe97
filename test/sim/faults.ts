// The faults of a run: which are enabled, when they are injected, and how often each occurred.

import type { FatalReason } from "../../node/lib/fatal.ts";
import type { Random } from "../../node/lib/random.ts";
import type { SimDisk } from "./disk.ts";
import { type FaultName, faultNames, type Settings } from "./settings.ts";
import type { Trace } from "./trace.ts";

const crashKinds = ["kill", "powerCut", "powerCutInCall"] as const;
const otherEnds = ["stop", "diskError", "diskFull", "storeError"] as const;
export type EndKind = (typeof crashKinds)[number] | (typeof otherEnds)[number];

/** Longer than the request timeout, so that some requests time out. */
export const slowLogMsMax = 9_000;
/** The maximum number of modifying disk operations before an armed fault fires. */
const callsMax = 30;
const callsAtBootMax = 12;

type DiskFault = "diskError" | "diskFull";
const codes = { diskError: "EIO", diskFull: "ENOSPC" } as const;
const reasons = { diskError: "IO_ERROR", diskFull: "DISK_FULL", storeError: "IO_ERROR" } as const;

export interface FaultPorts {
  readonly settings: Settings;
  readonly disk: SimDisk;
  readonly trace: Trace;
  readonly random: Random;
  /** The random stream for durations. */
  readonly timeRandom: Random;
}

export class Faults {
  readonly fired = new Map<FaultName, number>(faultNames.map((name) => [name, 0]));
  readonly #ports: FaultPorts;
  /** The event numbers at which the member is crashed or stopped, in descending order. */
  readonly #plan: { readonly at: number; readonly kinds: readonly EndKind[] }[];
  #hasEnded = false;
  #armed: DiskFault | "storeError" | undefined;
  #failuresSeen = 0;

  constructor(ports: FaultPorts) {
    this.#ports = ports;
    this.#plan = drawPlan(ports.settings, ports.random);
  }

  /** Ends fault injection. */
  end(): void {
    this.#hasEnded = true;
    this.disarm();
  }

  get hasEnded(): boolean {
    return this.#hasEnded;
  }

  isOn(fault: FaultName): boolean {
    return !this.#hasEnded && this.#ports.settings.faults.has(fault);
  }

  fire(fault: FaultName, times = 1): void {
    if (times > 0) this.#ports.trace.note("fault", fault);
    this.fired.set(fault, (this.fired.get(fault) ?? 0) + times);
  }

  /** Whether any planned crashes or stops remain. */
  get hasPlan(): boolean {
    return this.#plan.length > 0;
  }

  /** Returns how the current incarnation ends, if its planned end is due. */
  takePlanned(step: number): EndKind | undefined {
    const next = this.#plan.at(-1);
    if (next === undefined || step < next.at) return undefined;
    this.#plan.pop();
    return next.kinds[this.#ports.random.below(next.kinds.length)];
  }

  /** Schedules a power cut before a random upcoming disk operation. */
  armPowerCut(): void {
    this.#ports.disk.cutPowerAfter(this.#ports.random.below(callsMax));
  }

  /** Makes a random upcoming disk operation, or the next store flush, fail. */
  arm(kind: DiskFault | "storeError"): void {
    this.#armed = kind;
    if (kind !== "storeError") this.#ports.disk.failAfter(this.#ports.random.below(callsMax), codes[kind]);
  }

  /** Sometimes schedules a power cut or a disk error for the time when the WAL is opened. */
  armAtBoot(): void {
    const { disk, random } = this.#ports;
    if (this.isOn("powerCutAtBoot") && random.below(3) === 0) {
      disk.cutPowerAfter(random.below(callsAtBootMax));
    }
    const kind = (["diskError", "diskFull"] as const).find((name) => this.isOn(name));
    if (kind === undefined || random.below(6) > 0) return;
    this.#armed = kind;
    disk.failAfter(random.below(callsAtBootMax), codes[kind]);
  }

  disarm(): void {
    this.#armed = undefined;
    this.#ports.disk.failAfter(Number.POSITIVE_INFINITY, "EIO");
    this.#ports.disk.cutPowerAfter(Number.POSITIVE_INFINITY);
  }

  /** The exit reason that the member must report for the armed fault. */
  get reason(): FatalReason | undefined {
    return this.#armed === undefined ? undefined : reasons[this.#armed];
  }

  /** Reports whether a disk operation has failed since the last call. */
  takeDiskFailure(): boolean {
    const { failures } = this.#ports.disk;
    if (failures === this.#failuresSeen) return false;
    this.#failuresSeen = failures;
    if (this.#armed !== undefined) this.fire(this.#armed);
    return true;
  }

  /** Whether the flush that is about to finish fails instead. */
  takeStoreError(): boolean {
    if (this.#armed !== "storeError") return false;
    this.fire("storeError");
    return true;
  }

  /** Cuts the power, which discards unsynced data. */
  cutPower(): void {
    const { disk, random } = this.#ports;
    const { writes, torn, names } = disk.crash(random, {
      writes: this.isOn("lostWrites"),
      torn: this.isOn("tornWrites"),
      names: this.isOn("lostNames"),
    });
    this.fire("lostWrites", writes);
    this.fire("tornWrites", torn);
    this.fire("lostNames", names);
  }

  /** Returns the duration of a WAL write or sync. */
  logStepMs(): number {
    const { timeRandom } = this.#ports;
    if (!this.isOn("slowLog") || timeRandom.below(50) > 0) return timeRandom.below(2_000) / 1000;
    this.fire("slowLog");
    return timeRandom.below(timeRandom.below(5) === 0 ? slowLogMsMax : 500);
  }

  /** Returns the duration of a store flush. */
  flushMs(): number {
    const { timeRandom } = this.#ports;
    if (!this.isOn("slowFlush") || timeRandom.below(10) > 0) return timeRandom.below(5_000) / 1000;
    this.fire("slowFlush");
    return timeRandom.below(2_000);
  }
}

function drawPlan(
  { events, crashes, faults }: Settings,
  random: Random,
): { readonly at: number; readonly kinds: readonly EndKind[] }[] {
  const drawStep = (): number => 20 + random.below(events - 20);
  const on = crashKinds.filter((kind) => faults.has(kind));
  const kinds: readonly EndKind[] = on.length > 0 ? on : ["kill"];
  const plan = Array.from({ length: crashes }, () => ({ at: drawStep(), kinds }));
  for (const kind of otherEnds) {
    if (!faults.has(kind)) continue;
    for (let count = 1 + random.below(2); count > 0; count--) plan.push({ at: drawStep(), kinds: [kind] });
  }
  return plan.sort((a, b) => b.at - a.at);
}
