// Sends and receives whole stores. Between two etcdlike members a store travels as a record stream, which the receiver
// loads while it arrives. Any other member gets and sends etcd's bbolt file, which is saved first and loaded afterwards.
// Raft hears of a received store only when it is a complete generation on disk.

import type { MemberApi } from "../../api/member-api.ts";
import { openSnapshot } from "../../api/open-snapshot.ts";
import type { SnapshotFile } from "../../api/snapshot-port.ts";
import { encodeV2Document } from "../../core/membership/v2-document.ts";
import type { SnapshotSource } from "../../core/replica/snapshot/snapshot-source.ts";
import { must } from "../../lib/assert.ts";
import type { StoreGeneration } from "../../lib/backend.ts";
import { utf8 } from "../../lib/bytes.ts";
import { FatalError } from "../../lib/fatal.ts";
import type { Metrics } from "../../lib/metrics.ts";
import { ReceivedStore } from "../../migrate/load/received-store.ts";
import { checkV2Snapshot, type V2Policy } from "../../migrate/v2-content.ts";
import type {
  IncomingSnapshot,
  OutgoingSnapshot,
  SnapshotFormat,
  SnapshotPort,
} from "../../network/peer/port.ts";
import { realClock } from "../../observe/real-clock.ts";
import { checkFreeSpace } from "../../storage/free-space.ts";
import type { LmdbEngine } from "../../storage/lmdb/engine.ts";
import { ReceivedFile } from "../../storage/snapshots/received-file.ts";
import type { StoreFiles } from "../../storage/snapshots/store-file.ts";
import type { Message, Snapshot } from "../../wire/raft.ts";

/**
 * After a transfer the log is kept for this long, so that the receiver can install the store and ask for the entries
 * after it.
 */
const pinnedAfterMs = 30_000;

export interface PeerSnapshotsOptions {
  readonly engine: LmdbEngine;
  /** The folder `member/snap`. */
  readonly snapPath: string;
  readonly files: StoreFiles;
  readonly v2Policy: V2Policy;
  readonly metrics: Pick<Metrics, "snapDbSyncSeconds" | "snapDbSaveTotalSeconds">;
  /** Called when a received store must not be served, nor the log that follows it. */
  readonly onFatal: (error: FatalError) => void;
}

/** A store that is arriving, in either format. */
interface Arrival {
  write(bytes: Uint8Array): Promise<void>;
  /** Resolves with the folder of the complete generation. When it rejects, it has cleaned up. */
  finish(): Promise<string>;
  abort(): Promise<void>;
}

export class PeerSnapshots implements SnapshotPort {
  readonly #options: PeerSnapshotsOptions;
  #api: MemberApi | undefined;
  #isReceiving = false;
  /** Resolves when the files of the last aborted transfer are removed. */
  #cleanedUp: Promise<void> | undefined;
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

  async open(message: Message, format: Promise<SnapshotFormat>): Promise<OutgoingSnapshot> {
    const { engine, files } = this.#options;
    const api = must(this.#api, "a snapshot was requested before the member had started");
    const checkStore = api.storeCheck();
    const openFile = async (source: SnapshotSource): Promise<SnapshotFile | undefined> => {
      const isBolt = (await format) === "bbolt";
      checkStore();
      return isBolt
        ? files.open(source, () => false)
        : files.openRecords(source, engine.size().sizeInUseBytes);
    };
    const { replica } = api;
    const unpin = replica.pinLog(replica.appliedIndex);
    try {
      const opened = must(
        await openSnapshot(api, openFile, () => false),
        "the snapshot for a peer was canceled",
      );
      const { file, state } = opened;
      const { index, term, confState, members, clusterVersion } = state;
      const data = utf8(encodeV2Document(members, clusterVersion));
      return {
        message: { ...message, snapshot: { data, metadata: { index, term, confState } } },
        sizeBytes: file.bytes,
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

  async begin(
    message: Message,
    format: SnapshotFormat,
    sizeBytes: number | undefined,
  ): Promise<IncomingSnapshot> {
    await this.#cleanedUp;
    if (this.#isReceiving) throw new Error("another snapshot is being received");
    // This only rejects the snapshot. The member lives, and takes the next one once the leader's data are cleaned up.
    const snapshot = must(message.snapshot, "a snapshot message has no snapshot");
    checkV2Snapshot(snapshot.data, "the leader's snapshot", this.#options.v2Policy);
    this.#isReceiving = true;
    const end = (): void => {
      this.#isReceiving = false;
    };
    const startMs = realClock.nowMs();
    const arrival = await (format === "bbolt"
      ? this.#receiveFile(snapshot, sizeBytes)
      : this.#receiveRecords(snapshot, sizeBytes ?? 0)
    ).catch((error: unknown) => {
      end();
      throw error;
    });
    return {
      write: (bytes) => arrival.write(bytes),
      finish: async () => {
        try {
          const folder = await arrival.finish();
          this.#ready = { message, generation: await this.#announce(snapshot, folder) };
          this.#options.metrics.snapDbSaveTotalSeconds.observe((realClock.nowMs() - startMs) / 1000);
        } finally {
          end();
        }
      },
      abort: () => {
        this.#cleanedUp = arrival.abort().then(end, end);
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

  async #receiveFile(snapshot: Snapshot, sizeBytes: number | undefined): Promise<Arrival> {
    // The next start treats files with this ending as leftovers and removes them.
    const name = `received-${process.pid}-${this.#count++}.snap.tmp`;
    const file = await ReceivedFile.create(this.#options.snapPath, name, sizeBytes);
    return {
      write: (bytes) => file.write(bytes),
      finish: async () => {
        try {
          await file.finish();
          return await (await this.#load(snapshot, file.path)).finish();
        } finally {
          await file.remove();
        }
      },
      abort: () => file.abort(),
    };
  }

  async #receiveRecords(snapshot: Snapshot, wantedBytes: number): Promise<Arrival> {
    await checkFreeSpace(this.#options.snapPath, { what: "a snapshot from another member", wantedBytes });
    return this.#load(snapshot, undefined);
  }

  /** Starts to build a generation from a bbolt file, or else from the record stream that is written to the result. */
  async #load({ metadata }: Snapshot, file: string | undefined): Promise<Arrival> {
    const { engine, metrics, onFatal } = this.#options;
    const generation = await engine.beginGeneration();
    const store = new ReceivedStore({ file, generation, state: metadata });
    const settled = store.built.catch((error: unknown) => {
      engine.discardGeneration(generation);
      if (error instanceof FatalError) onFatal(error);
    });
    return {
      write: (bytes) => store.write(bytes),
      async finish() {
        const startMs = realClock.nowMs();
        store.end("end");
        await store.built;
        metrics.snapDbSyncSeconds.observe((realClock.nowMs() - startMs) / 1000);
        return generation;
      },
      abort() {
        store.end("abort");
        return settled;
      },
    };
  }

  /** Raft gets the message right after this, so no other installation can begin in between. */
  async #announce({ metadata }: Snapshot, folder: string): Promise<StoreGeneration> {
    const { engine } = this.#options;
    try {
      if (this.#api?.replica.isInstalling === true) throw new Error("another snapshot is being installed");
      return await engine.announceGeneration(folder, metadata.index);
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
