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
  /** Pads the end of the ring buffer when the next command does not fit there. */
  filler: 0,
  /** Appends an entry. The header's number is the entry's index, and the body is a raftpb.Entry. */
  entry: 1,
  /** Appends a HardState. The body is a raftpb.HardState. */
  hardState: 2,
  /** Requests an fsync. The header's number is the request ID, as it is for `snapshot` and `install`. */
  sync: 3,
  /** Saves a local snapshot. The body is the index for purging old segments (a float64), then a raftpb.Snapshot. */
  snapshot: 4,
  close: 5,
  /** Stands for an oversized command that arrives on the message port. The header's number is that command's kind. */
  large: 6,
  /** Installs a leader's snapshot. The body is a float64 length, a raftpb.HardState of that length, a raftpb.Snapshot. */
  install: 7,
  /** Only makes the worker respond, which it does not do for a HardState alone. */
  respond: 8,
} as const;

const unitBytes = 8;
const headerBytes = 16;
const publishedSlot = 0;
const consumedSlot = 1;
const lockSlot = 2;
/** The control slot with the queue position that maps to offset 0 of the ring. It changes only on an empty queue. */
const originSlot = 3;
/** The control slot that is 1 if the worker's current or last sleep has a timeout. */
const timedSlot = 4;
const controlBytes = 20;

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

/** The producer side of the WAL command queue, used by the main thread. */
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

  /** The number of queued bytes that the worker has not consumed yet. */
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
    const at = ringOffset(this.#position, this.#control, this.#units);
    const filler = at + units > this.#units ? this.#units - at : 0;
    if (filler + units > this.#units - queued) return -1;
    if (filler >= headerBytes / unitBytes)
      this.#writeHeader(at, commandKinds.filler, 0, filler * unitBytes - headerBytes);
    const start = filler > 0 ? 0 : at;
    this.#writeHeader(start, kind, number, bodyBytes);
    this.#position = (this.#position + filler + units) | 0;
    return start * unitBytes + headerBytes;
  }

  /** Like `publish`, but does not wake a worker whose sleep has a timeout. */
  publishSoon(): void {
    Atomics.store(this.#control, publishedSlot, this.#position);
    if (Atomics.load(this.#control, timedSlot) === 0) Atomics.notify(this.#control, publishedSlot);
  }

  /** Makes all commands visible to the worker, and wakes it. */
  publish(): void {
    Atomics.store(this.#control, publishedSlot, this.#position);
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

  #writeHeader(unit: number, kind: number, number: number, bodyBytes: number): void {
    const offset = unit * unitBytes;
    this.#view.setUint32(offset, kind, true);
    this.#view.setUint32(offset + 4, bodyBytes, true);
    this.#view.setFloat64(offset + 8, number, true);
  }
}

/** The consumer side of the queue, used by the WAL worker. It reads one command at a time; bodies last until `free`. */
export class QueueReceiver {
  /** The memory of the ring. */
  readonly bytes: Uint8Array;
  readonly #control: Int32Array;
  readonly #view: DataView;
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
    this.bytes = new Uint8Array(memory.ring);
    this.#view = new DataView(memory.ring);
    this.#units = memory.ring.byteLength / unitBytes;
  }

  get body(): Uint8Array {
    return this.bytes.subarray(this.bodyStart, this.bodyEnd);
  }

  /** Releases the ring space of all consumed commands to the sender. Their bodies must not be read afterwards. */
  free(): void {
    Atomics.store(this.#control, consumedSlot, this.#position);
  }

  /** Moves to the next command, or returns false when there is none. This runs for every command. */
  next(): boolean {
    for (;;) {
      this.#published = Atomics.load(this.#control, publishedSlot);
      if (this.#position === this.#published) return false;
      const at = ringOffset(this.#position, this.#control, this.#units);
      const left = this.#units - at;
      // The rest of the ring is too short for a header, so the sender has skipped it.
      if (left < headerBytes / unitBytes) {
        this.#position = (this.#position + left) | 0;
        continue;
      }
      const offset = at * unitBytes;
      this.kind = this.#view.getUint32(offset, true);
      const bodyBytes = this.#view.getUint32(offset + 4, true);
      this.#position = (this.#position + commandUnits(bodyBytes)) | 0;
      if (this.kind === commandKinds.filler) continue;
      this.number = this.#view.getFloat64(offset + 8, true);
      this.bodyStart = offset + headerBytes;
      this.bodyEnd = this.bodyStart + bodyBytes;
      return true;
    }
  }

  /** Sleeps without the WAL write lock, until it is woken or times out. Call it only after `next` has returned false. */
  wait(timeoutMs = Infinity): void {
    Atomics.store(this.#control, lockSlot, holders.none);
    Atomics.store(this.#control, timedSlot, Number(timeoutMs < Infinity));
    Atomics.wait(this.#control, publishedSlot, this.#published, timeoutMs);
    // The main thread may have taken the lock meanwhile.
    while (Atomics.compareExchange(this.#control, lockSlot, holders.none, holders.worker) !== holders.none) {
      Atomics.wait(this.#control, lockSlot, holders.main);
    }
  }
}

/** Converts a queue position to an offset in the ring buffer. Offset and ring size are counted in 8-byte units. */
function ringOffset(position: number, control: Int32Array, units: number): number {
  return ((position - (control[originSlot] as number)) >>> 0) % units;
}

function commandUnits(bodyBytes: number): number {
  return (headerBytes + Math.ceil(bodyBytes / unitBytes) * unitBytes) / unitBytes;
}
