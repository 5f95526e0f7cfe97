// Sends and receives whole stores. This member's store is sent as etcd's bbolt file. A file that arrives is spooled,
// checked and made into a generation of this member's own before Raft hears of it.

import type { MemberApi } from "../../api/member-api.ts";
import { openSnapshot } from "../../api/open-snapshot.ts";
import type { SnapshotFile, SnapshotFiles } from "../../api/snapshot-port.ts";
import { encodeV2Document } from "../../core/membership/v2-document.ts";
import { must } from "../../lib/assert.ts";
import type { StoreGeneration } from "../../lib/backend.ts";
import { utf8 } from "../../lib/bytes.ts";
import { FatalError } from "../../lib/fatal.ts";
import type { Metrics } from "../../lib/metrics.ts";
import { buildReceivedStore } from "../../migrate/received-store.ts";
import { checkV2Snapshot, type V2Policy } from "../../migrate/v2-content.ts";
import type { IncomingSnapshot, OutgoingSnapshot, SnapshotPort } from "../../network/peer/port.ts";
import { realClock } from "../../observe/real-clock.ts";
import { ReceivedFile } from "../../storage/bbolt/received-file.ts";
import type { LmdbEngine } from "../../storage/lmdb/engine.ts";
import type { Message } from "../../wire/raft.ts";

/**
 * After a transfer the log is kept for this long, so that the receiver can install the store and ask for the entries
 * after it.
 */
const pinnedAfterMs = 30_000;

export interface PeerSnapshotsOptions {
  readonly engine: LmdbEngine;
  readonly memberPath: string;
  /** The folder `member/snap`. */
  readonly snapPath: string;
  readonly files: SnapshotFiles;
  readonly v2Policy: V2Policy;
  readonly metrics: Pick<Metrics, "snapDbSyncSeconds" | "snapDbSaveTotalSeconds">;
  /** Called when a received store must not be served, nor the log that follows it. */
  readonly onFatal: (error: FatalError) => void;
}

export class PeerSnapshots implements SnapshotPort {
  readonly #options: PeerSnapshotsOptions;
  #api: MemberApi | undefined;
  #isReceiving = false;
  #count = 0;
  /** The store that belongs to the message which Raft gets next. */
  #ready: { readonly message: Message; readonly generation: StoreGeneration } | undefined;

  constructor(options: PeerSnapshotsOptions) {
    this.#options = options;
  }

  /** Sets the member whose snapshots are sent. It is created after the peers. */
  attach(api: MemberApi): void {
    this.#api = api;
  }

  async open(message: Message): Promise<OutgoingSnapshot> {
    const api = must(this.#api, "a snapshot was requested before the member had started");
    const { replica } = api;
    const unpin = replica.pinLog(replica.appliedIndex);
    try {
      const opened = must(
        await openSnapshot(api, this.#options.files, () => false),
        "the snapshot for a peer was canceled",
      );
      const { file, state } = opened;
      const { index, term, confState, members, clusterVersion } = state;
      const data = utf8(encodeV2Document(members, clusterVersion));
      return {
        message: { ...message, snapshot: { data, metadata: { index, term, confState } } },
        fileBytes: file.bytes,
        bytes: piecesOf(file),
        digest: () => file.digest,
        close() {
          opened.close();
          realClock.after(pinnedAfterMs, unpin);
        },
      };
    } catch (error) {
      unpin();
      throw error;
    }
  }

  async begin(message: Message, fileBytes: number | undefined): Promise<IncomingSnapshot> {
    if (this.#isReceiving) throw new Error("another snapshot is being received");
    // This only rejects the snapshot. The member lives, and takes the next one once the leader's data are cleaned up.
    const { data } = must(message.snapshot, "a snapshot message has no snapshot");
    checkV2Snapshot(data, "the leader's snapshot", this.#options.v2Policy);
    this.#isReceiving = true;
    const { snapPath, metrics } = this.#options;
    const startMs = realClock.nowMs();
    // The next start treats files with this ending as leftovers and removes them.
    const name = `received-${process.pid}-${this.#count++}.snap.tmp`;
    let file: ReceivedFile;
    try {
      file = await ReceivedFile.create(snapPath, name, fileBytes);
    } catch (error) {
      this.#isReceiving = false;
      throw error;
    }
    return {
      write: (bytes) => file.write(bytes),
      finish: async () => {
        try {
          const folder = await this.#build(message, file).finally(() => file.remove());
          this.#ready = { message, generation: await this.#announce(message, folder) };
          metrics.snapDbSaveTotalSeconds.observe((realClock.nowMs() - startMs) / 1000);
        } finally {
          this.#isReceiving = false;
        }
      },
      abort: () => {
        void file.abort().finally(() => {
          this.#isReceiving = false;
        });
      },
    };
  }

  /** Returns the store that was received with this message. */
  take(message: Message): StoreGeneration {
    const ready = this.#ready;
    this.#ready = undefined;
    if (ready?.message !== message) throw new Error("a snapshot message arrived without its store");
    return ready.generation;
  }

  /** Builds a generation from the file, and returns its folder. */
  async #build(message: Message, file: ReceivedFile): Promise<string> {
    const { engine, memberPath, metrics } = this.#options;
    const { metadata } = must(message.snapshot, "a snapshot message has no snapshot");
    await file.finish();
    const startMs = realClock.nowMs();
    const generation = await engine.beginGeneration();
    try {
      await buildReceivedStore({ file: file.path, memberPath, generation, ...metadata });
    } catch (error) {
      engine.discardGeneration(generation);
      if (error instanceof FatalError) this.#options.onFatal(error);
      throw error;
    }
    metrics.snapDbSyncSeconds.observe((realClock.nowMs() - startMs) / 1000);
    return generation;
  }

  /** Raft gets the message right after this, so no other installation can begin in between. */
  async #announce(message: Message, folder: string): Promise<StoreGeneration> {
    const { engine } = this.#options;
    const { index } = must(message.snapshot, "a snapshot message has no snapshot").metadata;
    try {
      if (this.#api?.replica.isInstalling === true) throw new Error("another snapshot is being installed");
      return await engine.announceGeneration(folder, index);
    } catch (error) {
      engine.discardGeneration(folder);
      throw error;
    }
  }
}

/** Yields the pieces of a file. When the next piece is asked for, the one before was sent, and its memory is reused. */
async function* piecesOf(file: SnapshotFile): AsyncGenerator<Uint8Array> {
  for (let piece = await file.next(); piece !== undefined; piece = await file.next(true)) yield piece;
}
