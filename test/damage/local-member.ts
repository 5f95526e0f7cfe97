// A member in the sweep's own thread: the product's checks of the data directory, its replica, and its reader and writer
// of the store. It has no sockets or threads, a virtual clock, and a WAL that it only reads. It skips the check of a small
// store at the start, and so behaves like a member with a large store.

import assert from "node:assert/strict";
import type { Outcome } from "../../node/core/apply/outcome.ts";
import type { Operation } from "../../node/core/replica/proposals/proposer.ts";
import type { Replica } from "../../node/core/replica/replica.ts";
import { checkDataDir } from "../../node/datadir/check-data-dir.ts";
import type { Engine } from "../../node/lib/backend.ts";
import type { Clock, Timer } from "../../node/lib/clock.ts";
import { packArena } from "../../node/lib/collections/arena.ts";
import { localReplica } from "../../node/member/testing/local-replica.ts";
import { nodeDisk } from "../../node/storage/disk.ts";
import { Environment } from "../../node/storage/lmdb/environment.ts";
import { fatalOfStoreError } from "../../node/storage/lmdb/errors.ts";
import { liveGeneration } from "../../node/storage/lmdb/generation.ts";
import { pageBytes } from "../../node/storage/lmdb/pages/page-size.ts";
import { StoreReader } from "../../node/storage/lmdb/reader.ts";
import { nodeStoreDisk, StoreDir } from "../../node/storage/lmdb/store-dir.ts";
import { StoreFlusher } from "../../node/storage/lmdb/store-flusher.ts";
import { contentsOf } from "../../node/storage/wal/open-log.ts";

class VirtualClock implements Clock {
  #nowMs = 0;
  readonly #timers: { readonly atMs: number; fn: () => void }[] = [];

  nowMs(): number {
    return this.#nowMs;
  }

  after(delayMs: number, fn: () => void): Timer {
    const timer = { atMs: this.#nowMs + delayMs, fn };
    this.#timers.splice(this.#timers.findLastIndex(({ atMs }) => atMs <= timer.atMs) + 1, 0, timer);
    return { cancel: () => void Object.assign(timer, { fn() {} }) };
  }

  defer(fn: () => void): void {
    this.after(0, fn);
  }

  runUntil(isDone: () => boolean): void {
    for (let i = 0; !isDone(); i++) {
      const timer = this.#timers.shift();
      assert.ok(timer !== undefined && i < 100_000, "the member makes no progress");
      this.#nowMs = timer.atMs;
      timer.fn();
    }
  }
}

export interface LocalMember {
  readonly replica: Replica;
  readonly reader: StoreReader;
  readonly file: string;
  /** Applies a request as root, finishes the compaction that it starts, and flushes the store. */
  write(operation: Operation): Outcome;
}

/** Starts a member on the data directory and calls `use`. Whatever would make a member exit is thrown. */
export async function withLocalMember(
  dataDir: string,
  use: (member: LocalMember) => void | Promise<void>,
): Promise<void> {
  const memberDir = `${dataDir}/member`;
  const checked = checkDataDir({ memberDir });
  assert.ok(checked !== undefined, "the directory is taken for that of a new member");
  const contents = contentsOf(nodeDisk, memberDir, checked.reading);
  const dir = liveGeneration(new StoreDir(memberDir), nodeStoreDisk, false);
  const environment = new Environment(dir, { syncs: false });
  const { file } = environment;
  const reader = new StoreReader({ environment, file, disk: nodeDisk, onFatal() {} });
  const clock = new VirtualClock();
  const wait = <T>(begin: (done: (result: T) => void) => void): T => {
    const results: T[] = [];
    begin((result) => results.push(result));
    clock.runUntil(() => results.length > 0);
    return results[0] as T;
  };
  try {
    const flusher = new StoreFlusher(dir, environment);
    const engine: Engine = {
      get: (bucket, key) => reader.get(bucket, key),
      cursor: (bucket, range) => reader.cursor(bucket, range),
      recordBytes: (key) => reader.recordBytes(key),
      pageOf: (bucket, key) => reader.leafOf(bucket, key) ?? 0,
      sparseBytes: () => reader.sparseBytes(),
      pageBytes,
      size: () => ({ sizeBytes: 1 << 20, sizeInUseBytes: 1 << 20 }),
      flush(operations, done) {
        flusher.write(operations.pack?.() ?? packArena(operations), operations.hasPostponed ?? false);
        reader.renew();
        clock.defer(done);
      },
      install: () => assert.fail("no snapshot is installed"),
      defragment: () => assert.fail("no defragmentation is requested"),
      close() {},
    };
    const replica = localReplica({ contents, engine, clock, flushIntervalMs: 3_600_000 });
    wait<void>((done) => replica.start(done));
    const write = (operation: Operation): Outcome => {
      const requester = { username: "root", authRevision: replica.applier.auth.revision };
      const outcome = wait<Outcome>((done) => replica.writes.propose(operation, done, requester));
      const { compaction } = replica.store;
      clock.runUntil(() => compaction.finishedRevision === compaction.revision);
      wait<void>((done) => replica.flush(done));
      return outcome;
    };
    await use({ replica, reader, file, write });
  } catch (error) {
    throw fatalOfStoreError(error, file);
  } finally {
    reader.close();
    await new Promise<void>((done) => environment.close(done));
  }
}
