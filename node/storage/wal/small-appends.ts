// Writes and syncs small appends on the main thread of a member without peers, while the log worker sleeps. With few calls
// in flight, waking a thread and being woken by it costs several times as much as the write. The main thread only writes
// where the file is prepared; all other work on the log, such as new segments, stays with the worker.

import type { LogAppend } from "../../core/replica/log-store.ts";
import { raftCodecs } from "../../wire/raft-codec.ts";
import { type Disk, fatalOfDisk } from "../disk.ts";
import type { WrittenBatch } from "./batch-stats.ts";
import { recordTypes } from "./frame.ts";
import { FrameBuffer } from "./frame-buffer.ts";
import { segmentName } from "./segments.ts";
import { WalEnd, type WalEndMemory } from "./wal-end.ts";

/** With more entries at a time it is better to go on with other calls while the worker writes. */
const entriesMax = 8;
const bytesMax = 128 * 1024;
/** Nothing else happens during a sync here, so a disk that usually takes longer is left to the worker. */
const syncSecondsMax = 0.001;
/** After a write and sync that took longer than this, everything is left to the worker for a while. */
const hangMs = 20;
const restMs = 60_000;
/** The weight of the newest sync in the average is one of so many parts. */
const syncsInAverage = 8;

export class SmallAppends {
  readonly #disk: Disk;
  readonly #directory: string;
  readonly #end = new WalEnd();
  readonly #frames = new FrameBuffer(0);
  /** The moving average of the time of a sync, on either thread. */
  #syncSeconds = 0;
  #restsUntilMs = 0;

  constructor(disk: Disk, directory: string) {
    this.#disk = disk;
    this.#directory = directory;
  }

  /** The memory in which the worker leaves the end of the log. */
  get endMemory(): WalEndMemory {
    return this.#end.memory;
  }

  /** Whether the append is one to write here while the worker sleeps. */
  suits(append: LogAppend): boolean {
    return this.#syncSeconds <= syncSecondsMax && !this.#rests && isSmall(append);
  }

  get #rests(): boolean {
    return this.#restsUntilMs > 0 && performance.now() < this.#restsUntilMs;
  }

  /**
   * Writes the append, and syncs it if `syncs` is set. The caller has the turn. Returns undefined, with nothing written,
   * where the file has no prepared room for it. Throws a FatalError when the disk fails.
   */
  write({ entries, hardState }: LogAppend, syncs: boolean): WrittenBatch | undefined {
    const end = this.#end;
    const frames = this.#frames;
    end.load();
    frames.clear();
    frames.crc = end.crc;
    // A mark says that everything before it is durable.
    if (!end.isDirty) frames.addMark(end.segment.sequence, end.offset);
    for (const entry of entries) frames.addEncoded(recordTypes.entry, raftCodecs.Entry, entry);
    if (hardState !== undefined) frames.addEncoded(recordTypes.state, raftCodecs.HardState, hardState);
    if (end.offset + frames.length > end.zerosEnd) return undefined;
    const startedAt = performance.now();
    const writtenAt = this.#guard(() => {
      this.#disk.pwrite(end.file, frames.bytes, end.offset);
      const at = performance.now();
      if (syncs) this.#disk.fdatasync(end.file);
      return at;
    });
    const endedAt = performance.now();
    this.#restsUntilMs = endedAt - startedAt > hangMs ? endedAt + restMs : 0;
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

  /** Tells what a sync of the log took, also one of the worker. */
  onSynced(seconds: number): void {
    this.#syncSeconds += (seconds - this.#syncSeconds) / syncsInAverage;
  }
}

/** The bytes of entries are counted roughly. */
function isSmall({ entries }: LogAppend): boolean {
  if (entries.length > entriesMax) return false;
  let bytes = 0;
  for (const { data } of entries) bytes += data.length;
  return bytes <= bytesMax;
}
