// The WAL's write position, in memory that two threads share. The WAL worker saves it before it sleeps and loads it
// when it wakes. In between, the main thread may append at that position (small-appends.ts).

import { nodeId } from "../../lib/ids.ts";
import type { HardState } from "../../wire/raft.ts";
import type { DiskFile } from "../disk.ts";
import { emptyHardState } from "./replay.ts";
import type { Segment } from "./segments.ts";

const fieldBytes = 8;
const fieldCount = 11;

export type WalEndMemory = SharedArrayBuffer;

/** The WAL's shared write position. Only the thread that holds the WAL write lock may call `load` and `save`. */
export class WalEnd {
  readonly memory: WalEndMemory;
  /** The file descriptor of the last segment, which is valid in all threads of the process. */
  file: DiskFile = -1;
  segment: Segment = { sequence: 0, firstIndex: 0 };
  /** The offset of the next write. */
  offset = 0;
  /** The offset up to which the segment is preallocated with zeros. */
  preallocatedEnd = 0;
  crc = 0;
  /** True from a write until the next sync. */
  isDirty = false;
  lastIndex = 0;
  hardState: HardState = emptyHardState;
  readonly #view: DataView;

  constructor(memory: WalEndMemory = new SharedArrayBuffer(fieldCount * fieldBytes)) {
    this.memory = memory;
    this.#view = new DataView(memory);
  }

  load(): void {
    this.file = this.#read(0);
    const [sequence, firstIndex] = [this.#read(1), this.#read(2)];
    if (sequence !== this.segment.sequence) this.segment = { sequence, firstIndex };
    this.offset = this.#read(3);
    this.preallocatedEnd = this.#read(4);
    this.crc = this.#read(5);
    this.isDirty = this.#read(6) === 1;
    this.lastIndex = this.#read(7);
    const vote = nodeId(this.#view.getBigUint64(10 * fieldBytes));
    this.hardState = { term: this.#read(8), commit: this.#read(9), vote };
  }

  save(): void {
    this.#write(0, this.file);
    this.#write(1, this.segment.sequence);
    this.#write(2, this.segment.firstIndex);
    this.#write(3, this.offset);
    this.#write(4, this.preallocatedEnd);
    this.#write(5, this.crc);
    this.#write(6, this.isDirty ? 1 : 0);
    this.#write(7, this.lastIndex);
    this.#write(8, this.hardState.term);
    this.#write(9, this.hardState.commit);
    this.#view.setBigUint64(10 * fieldBytes, this.hardState.vote);
  }

  #read(field: number): number {
    return this.#view.getFloat64(field * fieldBytes);
  }

  #write(field: number, value: number): void {
    this.#view.setFloat64(field * fieldBytes, value);
  }
}
