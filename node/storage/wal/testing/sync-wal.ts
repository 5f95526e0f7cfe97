// A WAL whose steps run synchronously, for tests that write WAL files.

import type { LogSnapshot } from "../../../core/replica/log-store.ts";
import type { Entry, HardState } from "../../../wire/raft.ts";
import type { WalSnapshot } from "../../../wire/raft-codec.ts";
import { runSteps } from "../../disk-steps.ts";
import { type LogOptions, saveSnapshot, walOptions } from "../open-log.ts";
import type { Segment } from "../segments.ts";
import { Wal, type WalPosition } from "../wal.ts";
import type { WalIndex } from "../wal-index.ts";

export class SyncWal {
  readonly #options: LogOptions;
  readonly #wal: Wal;

  constructor(options: LogOptions, position: WalPosition) {
    this.#options = options;
    this.#wal = new Wal(walOptions(options), position);
  }

  get index(): WalIndex {
    return this.#wal.index;
  }

  get hardState(): HardState {
    return this.#wal.hardState;
  }

  get lastIndex(): number {
    return this.#wal.lastIndex;
  }

  get segments(): readonly Segment[] {
    return this.#wal.segments;
  }

  /** Prepares the WAL before each batch, so that a test's last batch is always in the last segment. */
  appendEntry(entry: Entry): void {
    if (this.#wal.pendingBytes === 0) this.prepare();
    this.#wal.appendEntry(entry);
  }

  appendHardState(hardState: HardState): void {
    this.#wal.appendHardState(hardState);
  }

  appendSnapshot(snapshot: WalSnapshot): void {
    this.#wal.appendSnapshot(snapshot);
  }

  write(): void {
    runSteps(this.#options.disk, this.#wal.write());
  }

  prepare(): void {
    runSteps(this.#options.disk, this.#wal.prepare());
  }

  release(index: number): number {
    return runSteps(this.#options.disk, this.#wal.release(index));
  }

  saveSnapshot(snapshot: LogSnapshot, releaseIndex: number): void {
    runSteps(this.#options.disk, saveSnapshot(this.#wal, this.#options, snapshot, releaseIndex));
  }

  close(): void {
    runSteps(this.#options.disk, this.#wal.close());
  }
}
