// The queue between the main thread and the WAL worker: a ring buffer of commands in shared memory. One thread adds
// commands and the other takes them, without locks. A command has a 16-byte header (kind, body length, one number) and
// a body that is padded to 8 bytes. It never wraps around the end of the ring. Positions count units of 8 bytes, modulo
// 2^32. Whenever the queue is empty, the next command goes to the start of the ring, so that the ring's resident memory
// is only the largest backlog so far.
//
// Only the thread that holds the write lock writes to the WAL. The worker holds it whenever it is awake. While it
// sleeps with an empty queue, and before it has started, the main thread may briefly take the lock.

import { assert } from "../../lib/assert.ts";

export const commandKinds = {
  /** Fills the end of the ring when the next command does not fit there. */
  filler: 0,
  /** The number is the entry's index, the body a raftpb.Entry. */
  entry: 1,
  /** The body is a raftpb.HardState. */
  hardState: 2,
  /** The number is the ID of the request to complete; the same holds for `snapshot` and `install`. */
  sync: 3,
  /** The body is the release index as a float64, then a raftpb.Snapshot. */
  snapshot: 4,
  close: 5,
  /** The number is the kind of a large command, whose number and body arrive as a separate message. */
  large: 6,
  /** The body is a length as a float64, a raftpb.HardState of that length, then a raftpb.Snapshot. */
  install: 7,
} as const;

const unitBytes = 8;
const headBytes = 16;
const publishedSlot = 0;
const consumedSlot = 1;
const lockSlot = 2;
/** The position that maps to the start of the ring. It changes only while the queue is empty. */
const originSlot = 3;
const controlBytes = 16;

/** The holder of the WAL write lock. Shared memory starts zeroed, so the worker holds the lock first. */
const holders = { worker: 0, none: 1, main: 2 } as const;

export interface QueueMemory {
  readonly control: SharedArrayBuffer;
  readonly ring: SharedArrayBuffer;
}

export function createQueueMemory(ringBytes: number): QueueMemory {
  // Positions wrap at 2^32, so the size of the ring must divide that.
  assert(
    Number.isInteger(Math.log2(ringBytes)) && ringBytes >= 1024,
    "the size of the ring must be a power of two and at least 1024",
    {
      ringBytes,
    },
  );
  return { control: new SharedArrayBuffer(controlBytes), ring: new SharedArrayBuffer(ringBytes) };
}

/** The side of the main thread. */
export class QueueSender {
  readonly #control: Int32Array;
  readonly #bytes: Uint8Array;
  readonly #view: DataView;
  readonly #units: number;
  /** The position after the last command. It is ahead of the published position while commands are being added. */
  #position = 0;

  constructor(memory: QueueMemory) {
    this.#control = new Int32Array(memory.control);
    this.#bytes = new Uint8Array(memory.ring);
    this.#view = new DataView(memory.ring);
    this.#units = memory.ring.byteLength / unitBytes;
  }

  /** The number of bytes that the worker has not taken yet. */
  get queuedBytes(): number {
    return ((this.#position - Atomics.load(this.#control, consumedSlot)) | 0) * unitBytes;
  }

  /** The largest body that fits into the ring. A larger command is sent as a separate message. */
  get bodyBytesMax(): number {
    return this.#bytes.length / 4;
  }

  /** The memory of the ring. The body of a command is written here, at the offset that `put` returns. */
  get bytes(): Uint8Array {
    return this.#bytes;
  }

  /** Reserves space for a command and writes its header. Returns the offset for the body, or -1 when the ring is full. */
  put(kind: number, number: number, bodyBytes: number): number {
    const units = commandUnits(bodyBytes);
    const queued = (this.#position - Atomics.load(this.#control, consumedSlot)) | 0;
    if (queued === 0) Atomics.store(this.#control, originSlot, this.#position);
    const at = unitOf(this.#position, this.#control, this.#units);
    const filler = at + units > this.#units ? this.#units - at : 0;
    if (filler + units > this.#units - queued) return -1;
    if (filler >= headBytes / unitBytes)
      this.#writeHead(at, commandKinds.filler, 0, filler * unitBytes - headBytes);
    const start = filler > 0 ? 0 : at;
    this.#writeHead(start, kind, number, bodyBytes);
    this.#position = (this.#position + filler + units) | 0;
    return start * unitBytes + headBytes;
  }

  /** Makes all commands visible to the worker without waking it. If it is awake, it takes them soon. */
  expose(): void {
    Atomics.store(this.#control, publishedSlot, this.#position);
  }

  /** Makes all commands visible to the worker, and wakes it. */
  publish(): void {
    this.expose();
    Atomics.notify(this.#control, publishedSlot);
  }

  /** Tries to take the WAL write lock. Returns false while the worker is busy. */
  tryLock(): boolean {
    // Check the queue before the lock: the worker holds the lock until it has executed the last command that it took.
    if (Atomics.load(this.#control, consumedSlot) !== this.#position) return false;
    return Atomics.compareExchange(this.#control, lockSlot, holders.none, holders.main) === holders.none;
  }

  unlock(): void {
    Atomics.store(this.#control, lockSlot, holders.none);
    Atomics.notify(this.#control, lockSlot);
  }

  #writeHead(unit: number, kind: number, number: number, bodyBytes: number): void {
    const offset = unit * unitBytes;
    this.#view.setUint32(offset, kind, true);
    this.#view.setUint32(offset + 4, bodyBytes, true);
    this.#view.setFloat64(offset + 8, number, true);
  }
}

/** The worker's side. It exposes one command at a time; bodies are valid until `free`. */
export class QueueReceiver {
  /** The memory of the ring. */
  readonly view: DataView;
  readonly #control: Int32Array;
  readonly #bytes: Uint8Array;
  readonly #units: number;
  #position = 0;
  #published = 0;
  kind: number = commandKinds.filler;
  number = 0;
  /** The position of the current command's body in the ring. */
  bodyStart = 0;
  bodyEnd = 0;

  constructor(memory: QueueMemory) {
    this.#control = new Int32Array(memory.control);
    this.#bytes = new Uint8Array(memory.ring);
    this.view = new DataView(memory.ring);
    this.#units = memory.ring.byteLength / unitBytes;
  }

  get body(): Uint8Array {
    return this.#bytes.subarray(this.bodyStart, this.bodyEnd);
  }

  /** Returns the space of all taken commands to the sender. Their bodies must not be read any more. */
  free(): void {
    Atomics.store(this.#control, consumedSlot, this.#position);
  }

  /** Moves to the next command, or returns false when there is none. This runs for every command. */
  next(): boolean {
    for (;;) {
      this.#published = Atomics.load(this.#control, publishedSlot);
      if (this.#position === this.#published) return false;
      const at = unitOf(this.#position, this.#control, this.#units);
      const left = this.#units - at;
      // The rest of the ring is too short for a header, so the sender has skipped it.
      if (left < headBytes / unitBytes) {
        this.#position = (this.#position + left) | 0;
        continue;
      }
      const offset = at * unitBytes;
      this.kind = this.view.getUint32(offset, true);
      const bodyBytes = this.view.getUint32(offset + 4, true);
      this.#position = (this.#position + commandUnits(bodyBytes)) | 0;
      if (this.kind === commandKinds.filler) continue;
      this.number = this.view.getFloat64(offset + 8, true);
      this.bodyStart = offset + headBytes;
      this.bodyEnd = this.bodyStart + bodyBytes;
      return true;
    }
  }

  /**
   * Sleeps until something is published. Call this only when `next` has returned false. The worker releases the write
   * lock while it sleeps.
   */
  wait(): void {
    Atomics.store(this.#control, lockSlot, holders.none);
    Atomics.wait(this.#control, publishedSlot, this.#published);
    // The main thread may have taken the lock meanwhile.
    while (Atomics.compareExchange(this.#control, lockSlot, holders.none, holders.worker) !== holders.none) {
      Atomics.wait(this.#control, lockSlot, holders.main);
    }
  }
}

/** Maps a position to its unit offset in a ring of `units` units. */
function unitOf(position: number, control: Int32Array, units: number): number {
  return ((position - (control[originSlot] as number)) >>> 0) % units;
}

function commandUnits(bodyBytes: number): number {
  return (headBytes + Math.ceil(bodyBytes / unitBytes) * unitBytes) / unitBytes;
}
