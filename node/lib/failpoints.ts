/// <reference lib="es2024.sharedmemory" />
// Failpoints: named places at which a fault test crashes, delays or fails the process. The names are etcd's. The code
// calls `failpoints.active?.reach(...)`, which costs one property read in a process without failpoints.
//
// One worker thread holds the settings (member/failpoints/failpoint-worker.ts). The other threads share memory with it:
// one flag per failpoint, and a mailbox through which a thread that reaches an enabled failpoint requests its action.
// The thread blocks until the response, so this also works in threads whose event loop never runs.

import { getEnvironmentData, setEnvironmentData } from "node:worker_threads";

/** The failpoint names, sorted as the HTTP API lists them. The spelling is etcd's, including its typos. */
export const failpointNames = [
  "afterCommit",
  "afterStartDBTxn",
  "afterWritebackBuf",
  "applyAfterOpenSnapshot",
  "applyBeforeOpenSnapshot",
  "beforeApplyOneConfChange",
  "beforeApplyOneEntryNormal",
  "beforeCheckpointInLeaseRenew",
  "beforeCommit",
  "beforeSendWatchResponse",
  "beforeStartDBTxn",
  "beforeWritebackBuf",
  "commitAfterPreCommitHook",
  "commitBeforePreCommitHook",
  "compactAfterAcquiredBatchTxLock",
  "compactAfterCommitBatch",
  "compactAfterCommitScheduledCompact",
  "compactAfterSetFinishedCompact",
  "compactBeforeCommitBatch",
  "compactBeforeCommitScheduledCompact",
  "compactBeforeSetFinishedCompact",
  "defragBeforeCopy",
  "defragBeforeRename",
  "defragOpenFileError",
  "defragdbFail",
  "raftAfterApplySnap",
  "raftAfterSave",
  "raftAfterSaveSnap",
  "raftAfterWALRelease",
  "raftBeforeApplySnap",
  "raftBeforeFollowerSend",
  "raftBeforeLeaderSend",
  "raftBeforeSave",
  "raftBeforeSaveSnap",
  "raftBeforeWALSaveSnaphot",
  "snapDBDirSyncError",
  "walAfterSync",
  "walBeforeSync",
] as const;

export type FailpointName = (typeof failpointNames)[number];

/** The action for a thread that has reached a failpoint. For a panic, the thread gets no response. */
export interface FailpointEffect {
  readonly sleepMs: number;
  /** The value of a gofail `return(value)` action; undefined for other actions. */
  readonly value?: string | number | boolean | undefined;
}

const noEffect: FailpointEffect = { sleepMs: 0 };
const failpointIndexes: ReadonlyMap<string, number> = new Map(failpointNames.map((name, i) => [name, i]));

/** Indexes into the shared integer array. One flag per failpoint is stored from index `firstFlagSlot` on. */
const lockSlot = 0;
const requestSlot = 1;
const respondedSlot = 2;
const responseLengthSlot = 3;
const firstFlagSlot = 4;
const slotCount = firstFlagSlot + failpointNames.length;
const responseBytesMax = 4096;

/** The memory that all threads of the process share. */
export class FailpointMemory {
  readonly buffer: SharedArrayBuffer;
  readonly #integers: Int32Array;
  readonly #response: Uint8Array;

  constructor(buffer = new SharedArrayBuffer(slotCount * 4 + responseBytesMax)) {
    this.buffer = buffer;
    this.#integers = new Int32Array(buffer, 0, slotCount);
    this.#response = new Uint8Array(buffer, slotCount * 4);
  }

  flag(name: FailpointName, isSet: boolean): void {
    Atomics.store(this.#integers, firstFlagSlot + failpointIndex(name), isSet ? 1 : 0);
  }

  isFlagged(name: FailpointName): boolean {
    return Atomics.load(this.#integers, firstFlagSlot + failpointIndex(name)) === 1;
  }

  /** Requests the action for a failpoint, and blocks until the response. A lock allows one request at a time. */
  query(name: FailpointName): FailpointEffect {
    const integers = this.#integers;
    while (Atomics.compareExchange(integers, lockSlot, 0, 1) !== 0) Atomics.wait(integers, lockSlot, 1);
    Atomics.store(integers, respondedSlot, 0);
    Atomics.store(integers, requestSlot, failpointIndex(name) + 1);
    Atomics.notify(integers, requestSlot);
    Atomics.wait(integers, respondedSlot, 0);
    const length = Atomics.load(integers, responseLengthSlot);
    const effect = JSON.parse(Buffer.from(this.#response.slice(0, length)).toString()) as FailpointEffect;
    Atomics.store(integers, lockSlot, 0);
    Atomics.notify(integers, lockSlot);
    return effect;
  }

  /** Resolves when a thread has reached a failpoint and waits for `respond`. */
  async nextRequest(): Promise<FailpointName> {
    for (;;) {
      const number = Atomics.exchange(this.#integers, requestSlot, 0);
      const name = failpointNames[number - 1];
      if (name !== undefined) return name;
      await Atomics.waitAsync(this.#integers, requestSlot, 0).value;
    }
  }

  respond(effect: FailpointEffect): void {
    const bytes = Buffer.from(JSON.stringify(effect));
    this.#response.set(bytes);
    Atomics.store(this.#integers, responseLengthSlot, bytes.length);
    Atomics.store(this.#integers, respondedSlot, 1);
    Atomics.notify(this.#integers, respondedSlot);
  }
}

/** The longest string allowed in a gofail `return(value)` action, so that every response fits in the shared buffer. */
export const returnValueLengthMax = 500;

export class Failpoints {
  readonly #memory: FailpointMemory;

  constructor(memory: FailpointMemory) {
    this.#memory = memory;
  }

  /** Executes the failpoint; a sleep action blocks this thread. Returns the value of a gofail `return(value)` action. */
  reach(name: FailpointName): string | number | boolean | undefined {
    const { sleepMs, value } = this.check(name);
    if (sleepMs > 0) Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, sleepMs);
    return value;
  }

  /** Like `reach`, but returns the sleep duration to a caller that must not block its thread. */
  check(name: FailpointName): FailpointEffect {
    return this.#memory.isFlagged(name) ? this.#memory.query(name) : noEffect;
  }
}

const environmentDataKey = "etcdlike-failpoints";

/** The failpoints of this thread; undefined unless the process was started with them. */
export const failpoints: { active: Failpoints | undefined } = { active: inheritedFailpoints() };

/** Activates the failpoints in this thread, and in every thread that it starts from now on. */
export function activateFailpoints(memory: FailpointMemory): void {
  setEnvironmentData(environmentDataKey, memory.buffer);
  failpoints.active = inheritedFailpoints();
}

function inheritedFailpoints(): Failpoints | undefined {
  const buffer = getEnvironmentData(environmentDataKey);
  return buffer instanceof SharedArrayBuffer ? new Failpoints(new FailpointMemory(buffer)) : undefined;
}

function failpointIndex(name: FailpointName): number {
  return failpointIndexes.get(name) as number;
}
