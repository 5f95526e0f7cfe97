/// <reference lib="es2024.sharedmemory" />
// Failpoints: named places at which a test of failures ends, delays or fails what the process does. The names are
// etcd's. Places call `failpoints.active?.reach(...)`, which costs one property read in a process without failpoints.
//
// One thread knows what is set for which point (member/failpoints/failpoint-worker.ts). The others share memory with
// it: a flag a point, and a mailbox in which a thread that reaches a flagged point asks what to do. It waits for the
// answer, so this also works in threads whose event loop never runs.

import { getEnvironmentData, setEnvironmentData } from "node:worker_threads";

/** Sorted, as they are listed. The spelling is etcd's, with its mistakes. */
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

/** The order for the thread that reached a point. A point that ends the process is never answered. */
export interface FailpointOrder {
  readonly sleepMs: number;
  /** The value of a "return" term; undefined for other terms. */
  readonly value?: string | number | boolean | undefined;
}

const goOn: FailpointOrder = { sleepMs: 0 };
const numbers: ReadonlyMap<string, number> = new Map(failpointNames.map((name, i) => [name, i]));

/** Positions in the shared integers. The flags of the points follow. */
const lock = 0;
const question = 1;
const answered = 2;
const answerLength = 3;
const flags = 4;
const integersCount = flags + failpointNames.length;
const answerBytesMax = 4096;

/** The memory that all threads of the process share. */
export class FailpointMemory {
  readonly buffer: SharedArrayBuffer;
  readonly #integers: Int32Array;
  readonly #answer: Uint8Array;

  constructor(buffer = new SharedArrayBuffer(integersCount * 4 + answerBytesMax)) {
    this.buffer = buffer;
    this.#integers = new Int32Array(buffer, 0, integersCount);
    this.#answer = new Uint8Array(buffer, integersCount * 4);
  }

  flag(name: FailpointName, isSet: boolean): void {
    Atomics.store(this.#integers, flags + numberOf(name), isSet ? 1 : 0);
  }

  isFlagged(name: FailpointName): boolean {
    return Atomics.load(this.#integers, flags + numberOf(name)) === 1;
  }

  /** Asks what to do at the point, and waits for the answer. One thread asks at a time. */
  ask(name: FailpointName): FailpointOrder {
    const integers = this.#integers;
    while (Atomics.compareExchange(integers, lock, 0, 1) !== 0) Atomics.wait(integers, lock, 1);
    Atomics.store(integers, answered, 0);
    Atomics.store(integers, question, numberOf(name) + 1);
    Atomics.notify(integers, question);
    Atomics.wait(integers, answered, 0);
    const length = Atomics.load(integers, answerLength);
    const order = JSON.parse(Buffer.from(this.#answer.slice(0, length)).toString()) as FailpointOrder;
    Atomics.store(integers, lock, 0);
    Atomics.notify(integers, lock);
    return order;
  }

  /** Resolves when a thread has reached a point and waits for `answer`. */
  async nextQuestion(): Promise<FailpointName> {
    for (;;) {
      const number = Atomics.exchange(this.#integers, question, 0);
      const name = failpointNames[number - 1];
      if (name !== undefined) return name;
      await Atomics.waitAsync(this.#integers, question, 0).value;
    }
  }

  answer(order: FailpointOrder): void {
    const bytes = Buffer.from(JSON.stringify(order));
    this.#answer.set(bytes);
    Atomics.store(this.#integers, answerLength, bytes.length);
    Atomics.store(this.#integers, answered, 1);
    Atomics.notify(this.#integers, answered);
  }
}

/** The longest text that a "return" term may hold, so that every answer fits. */
export const returnedCharactersMax = 500;

export class Failpoints {
  readonly #memory: FailpointMemory;

  constructor(memory: FailpointMemory) {
    this.#memory = memory;
  }

  /** Does what is set for the point; a sleep stops this thread. Returns the value of a "return" term. */
  reach(name: FailpointName): string | number | boolean | undefined {
    const { sleepMs, value } = this.order(name);
    if (sleepMs > 0) Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, sleepMs);
    return value;
  }

  /** As `reach`, for a caller that sleeps by itself, without stopping its thread. */
  order(name: FailpointName): FailpointOrder {
    return this.#memory.isFlagged(name) ? this.#memory.ask(name) : goOn;
  }
}

const dataKey = "etcdlike-failpoints";

/** The failpoints of this thread; undefined unless the process was started with them. */
export const failpoints: { active: Failpoints | undefined } = { active: inherited() };

/** Makes the failpoints active in this thread and in all that it starts from now on. */
export function activateFailpoints(memory: FailpointMemory): void {
  setEnvironmentData(dataKey, memory.buffer);
  failpoints.active = inherited();
}

function inherited(): Failpoints | undefined {
  const buffer = getEnvironmentData(dataKey);
  return buffer instanceof SharedArrayBuffer ? new Failpoints(new FailpointMemory(buffer)) : undefined;
}

function numberOf(name: FailpointName): number {
  return numbers.get(name) as number;
}
