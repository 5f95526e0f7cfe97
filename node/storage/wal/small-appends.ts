// Writes and syncs small appends on the main thread of a member without peers, while the WAL worker sleeps. With few
// requests in flight, the round trip to the worker thread costs several times as much as the write. The main thread
// only writes to preallocated space; all other WAL work, such as creating segments, stays with the worker.

import type { LogAppend } from "../../core/replica/log-store.ts";
import { failpoints } from "../../lib/failpoints.ts";
import { raftCodecs } from "../../wire/raft-codec.ts";
import { type Disk, fatalOfDisk } from "../disk.ts";
import type { WrittenBatch } from "./batch-stats.ts";
import { recordTypes } from "./frame.ts";
import { FrameBuffer } from "./frame-buffer.ts";
import { segmentName } from "./segments.ts";
import { WalEnd, type WalEndMemory } from "./wal-end.ts";

/** The most entries written on the main thread. With more, it is better to serve requests while the worker writes. */
const entriesMax = 8;
const bytesMax = 128 * 1024;
/** The highest average fsync duration at which the main thread still writes, since an fsync blocks its event loop. */
const syncSecondsMax = 0.001;
/** A main-thread write and fsync that take longer than this send all appends to the worker for `backoffMs`. */
const stallThresholdMs = 20;
const backoffMs = 60_000;
/** The N of the moving average of fsync durations: the newest fsync has a weight of 1/N. */
const syncAverageWindow = 8;

export class SmallAppends {
  readonly #disk: Disk;
  readonly #directory: string;
  readonly #end = new WalEnd();
  readonly #frames = new FrameBuffer(0);
  /** The moving average of the WAL's fsync duration, on both the main thread and the worker. */
  #syncSeconds = 0;
  #backoffUntilMs = 0;

  constructor(disk: Disk, directory: string) {
    this.#disk = disk;
    this.#directory = directory;
  }

  /** The shared memory in which the worker stores the WAL's write position. */
  get endMemory(): WalEndMemory {
    return this.#end.memory;
  }

  /** Whether the append qualifies for a write on the main thread while the worker sleeps. */
  qualifies(append: LogAppend): boolean {
    return this.#syncSeconds <= syncSecondsMax && !this.#isBackingOff && isSmall(append);
  }

  get #isBackingOff(): boolean {
    return this.#backoffUntilMs > 0 && performance.now() < this.#backoffUntilMs;
  }

  /**
   * Writes the append, and syncs it if `syncs` is set. The caller must hold the write lock. Returns undefined, with
   * nothing written, if the file lacks preallocated space. Throws a FatalError when the disk fails.
   */
  write({ entries, hardState }: LogAppend, syncs: boolean): WrittenBatch | undefined {
    const end = this.#end;
    const frames = this.#frames;
    end.load();
    frames.clear();
    frames.crc = end.crc;
    // A sync mark asserts that all earlier bytes are durable, so it is omitted after an unsynced write.
    if (!end.isDirty) frames.addSyncMark(end.segment.sequence, end.offset);
    for (const entry of entries) frames.addEncoded(recordTypes.entry, raftCodecs.Entry, entry);
    if (hardState !== undefined) frames.addEncoded(recordTypes.state, raftCodecs.HardState, hardState);
    if (end.offset + frames.length > end.preallocatedEnd) return undefined;
    const startedAt = performance.now();
    const writtenAt = this.#guard(() => {
      // The failpoints are timed, so that a sleep counts as a stall of the disk.
      const points = failpoints.active;
      points?.reach("raftBeforeSave");
      this.#disk.pwrite(end.file, frames.bytes, end.offset);
      const at = performance.now();
      if (syncs) {
        points?.reach("walBeforeSync");
        this.#disk.fdatasync(end.file);
        points?.reach("walAfterSync");
      }
      points?.reach("raftAfterSave");
      return at;
    });
    const endedAt = performance.now();
    this.#backoffUntilMs = endedAt - startedAt > stallThresholdMs ? endedAt + backoffMs : 0;
    const syncSeconds = syncs ? (endedAt - writtenAt) / 1000 : undefined;
    if (syncSeconds !== undefined) this.onSynced(syncSeconds);
    end.offset += frames.length;
    end.crc = frames.crc;
    end.isDirty = !syncs;
    end.lastIndex = entries.at(-1)?.index ?? end.lastIndex;
    if (hardState !== undefined) end.hardState = hardState;
    end.save();
    return { bytes: frames.length, writeSeconds: (writtenAt - startedAt) / 1000, syncSeconds };
  }

  get #path(): string {
    return `${this.#directory}/${segmentName(this.#end.segment)}`;
  }

  #guard<T>(run: () => T): T {
    try {
      return run();
    } catch (error) {
      throw fatalOfDisk(error, this.#path);
    }
  }

  /** Records the duration of a WAL sync on either thread. */
  onSynced(seconds: number): void {
    this.#syncSeconds += (seconds - this.#syncSeconds) / syncAverageWindow;
  }
}

/** True if the append is within the entry and byte limits. Only entry data is counted, so the size is approximate. */
function isSmall({ entries }: LogAppend): boolean {
  if (entries.length > entriesMax) return false;
  let bytes = 0;
  for (const { data } of entries) bytes += data.length;
  return bytes <= bytesMax;
}
