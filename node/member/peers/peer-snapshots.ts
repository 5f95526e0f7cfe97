// Sends and receives Raft snapshots, which contain the whole store. Between two etcdlike members a store is sent as
// LMDB pages, which the receiver writes into its new file. Any other member uses etcd's bbolt file, which is saved
// first and loaded afterwards. Raft gets the snapshot message only when the received store is complete on disk.

import type { MemberApi } from "../../api/member-api.ts";
import { openSnapshot } from "../../api/open-snapshot.ts";
import type { SnapshotFile } from "../../api/snapshot-port.ts";
import { encodeV2Document } from "../../core/membership/v2-document.ts";
import { hasPostponedChanges } from "../../core/mvcc/index/postponed-index.ts";
import type { AppliedState } from "../../core/replica/applied.ts";
import { readDurableState } from "../../core/replica/durable-state.ts";
import type { ServingReplica } from "../../core/replica/replica.ts";
import type { SnapshotSource } from "../../core/replica/snapshot/snapshot-source.ts";
import { checkReceivedStore } from "../../datadir/etcd-store.ts";
import { buildReceivedStore } from "../../datadir/load/received-store.ts";
import { StoreMetadata } from "../../datadir/store-metadata.ts";
import { checkV2Snapshot, type V2Policy } from "../../datadir/v2-content.ts";
import { must } from "../../lib/assert.ts";
import type { BackendReader, StoreGeneration } from "../../lib/backend.ts";
import { utf8 } from "../../lib/bytes.ts";
import { failpoints } from "../../lib/failpoints.ts";
import { FatalError } from "../../lib/fatal.ts";
import type { Metrics } from "../../lib/metrics.ts";
import type {
  IncomingSnapshot,
  OutgoingSnapshot,
  SnapshotFormat,
  SnapshotPort,
} from "../../network/peer/port.ts";
import { snapshotPieceBytes } from "../../network/peer/settings.ts";
import { realClock } from "../../observe/real-clock.ts";
import { nodeDisk } from "../../storage/disk.ts";
import type { LmdbEngine } from "../../storage/lmdb/engine.ts";
import { readStoreFile } from "../../storage/lmdb/pages/file-reader.ts";
import { ReceivedFile } from "../../storage/snapshots/received-file.ts";
import { ReceivedPages } from "../../storage/snapshots/received-pages.ts";
import type { StoreFiles } from "../../storage/snapshots/store-file.ts";
import type { Message, Snapshot } from "../../wire/raft.ts";

/**
 * The Raft log is kept for this long after a transfer, so that the receiver can install the snapshot and then request
 * the following entries.
 */
const logRetentionMs = 30_000;
/** The retry limit for the flush that ends a snapshot transfer. It is retried if it splits a large transaction. */
const flushAttemptsMax = 100;

export interface PeerSnapshotsOptions {
  readonly engine: LmdbEngine;
  /** The directory `member/snap`. */
  readonly snapPath: string;
  readonly files: StoreFiles;
  readonly v2Policy: V2Policy;
  readonly metrics: Pick<Metrics, "backendSnapshotSeconds" | "snapDbSyncSeconds" | "snapDbSaveTotalSeconds">;
  /** Called on a fatal error while receiving a snapshot. The member must not serve that snapshot or later entries. */
  readonly onFatal: (error: FatalError) => void;
}

/** A snapshot that is being received, as a bbolt file or as LMDB pages. */
interface IncomingStore {
  write(chunks: readonly Uint8Array[]): Promise<void>;
  /** Completes the received store. On failure, removes its files and rejects. */
  finish(snapshot: Snapshot): Promise<ReceivedStore>;
  abort(): Promise<void>;
}

/** A completely received store directory. */
interface ReceivedStore {
  readonly dir: string;
  readonly hasPostponed: boolean;
}

export class PeerSnapshots implements SnapshotPort {
  readonly #options: PeerSnapshotsOptions;
  #api: MemberApi | undefined;
  #isReceiving = false;
  /** Resolves when the files of the last aborted transfer are removed. */
  #cleanedUp: Promise<void> | undefined;
  #count = 0;
  /** The last received snapshot: its MsgSnap, which is passed to Raft next, and its store directory. */
  #received: { readonly message: Message; readonly generation: StoreGeneration } | undefined;

  constructor(options: PeerSnapshotsOptions) {
    this.#options = options;
  }

  /** Sets the member whose snapshots are sent. The member is created after the peer transport. */
  attach(api: MemberApi): void {
    this.#api = api;
  }

  async open(message: Message, format: Promise<SnapshotFormat>): Promise<OutgoingSnapshot> {
    const api = must(this.#api, "a snapshot was requested before the member had started");
    const { replica } = api;
    let first: AppliedState | undefined;
    const openFile = async (source: SnapshotSource, check: () => void) => {
      first = source.state;
      const isBolt = (await format) === "bbolt";
      check();
      return isBolt ? this.#options.files.open(source, () => false) : undefined;
    };
    const unpin = replica.pinLog(replica.appliedIndex);
    const opened = await openSnapshot(api, openFile, () => false).catch((error: unknown) => {
      unpin();
      throw error;
    });
    const described = withState(message, must(first, "the snapshot for a peer was canceled"));
    if (opened === undefined) {
      unpin();
      return this.#openPages(replica, described);
    }
    return {
      message: described,
      ...contentOf(opened.file),
      close() {
        opened.close();
        realClock.after(logRetentionMs, unpin);
      },
    };
  }

  /** Opens a snapshot as LMDB pages. It includes writes made during the transfer, so the Raft log is pinned at its end. */
  #openPages(replica: ServingReplica, first: Message): OutgoingSnapshot {
    const { engine, files, metrics } = this.#options;
    const startMs = realClock.nowMs();
    let message = first;
    let unpin = (): void => {};
    const file = files.openPages({
      estimatedBytes: engine.size().sizeInUseBytes,
      pieceBytes: snapshotPieceBytes,
      async onCaughtUp(keep) {
        for (let attempt = 0; attempt < flushAttemptsMax; attempt++) {
          await new Promise<void>((done) => replica.betweenEntries(() => replica.flush(done)));
          if (!replica.isLeader || replica.term !== first.term)
            throw new Error("this member is no longer the leader");
          const state = replica.flushedState;
          if (state === undefined) continue;
          keep();
          message = withState(first, state);
          unpin = replica.pinLog(state.index);
          return;
        }
        throw new Error(`${flushAttemptsMax} flushes in a row held only part of a transaction`);
      },
    });
    return {
      get message() {
        return message;
      },
      ...contentOf(file),
      close() {
        file.close();
        metrics.backendSnapshotSeconds.observe((realClock.nowMs() - startMs) / 1000);
        realClock.after(logRetentionMs, unpin);
      },
    };
  }

  async begin(
    message: Message,
    format: SnapshotFormat,
    sizeBytes: number | undefined,
  ): Promise<IncomingSnapshot> {
    await this.#cleanedUp;
    if (this.#isReceiving) throw new Error("another snapshot is being received");
    this.#rejectV2Data(message);
    this.#isReceiving = true;
    const end = (): void => {
      this.#isReceiving = false;
    };
    const startMs = realClock.nowMs();
    const incoming = await (format === "bbolt"
      ? this.#receiveFile(sizeBytes)
      : this.#receivePages(sizeBytes ?? 0)
    ).catch((error: unknown) => {
      end();
      throw error;
    });
    return {
      write: (chunks) => incoming.write(chunks),
      finish: async (last) => {
        try {
          const syncStartMs = realClock.nowMs();
          const received = await incoming.finish(snapshotOf(last));
          this.#options.metrics.snapDbSyncSeconds.observe((realClock.nowMs() - syncStartMs) / 1000);
          this.#received = { message: last, generation: await this.#announce(last, received) };
          this.#options.metrics.snapDbSaveTotalSeconds.observe((realClock.nowMs() - startMs) / 1000);
        } finally {
          end();
        }
      },
      abort: () => {
        this.#cleanedUp = incoming.abort().then(end, end);
      },
    };
  }

  /** Returns the store that was received with this message. */
  take(message: Message): StoreGeneration {
    const ready = this.#received;
    this.#received = undefined;
    if (ready?.message !== message) throw new Error("a snapshot message arrived without its store");
    return ready.generation;
  }

  async #receiveFile(sizeBytes: number | undefined): Promise<IncomingStore> {
    // If the member crashes, the next startup removes files with the suffix .snap.tmp.
    const name = `received-${process.pid}-${this.#count++}.snap.tmp`;
    const file = await ReceivedFile.create(this.#options.snapPath, name, sizeBytes);
    return {
      async write(chunks) {
        for (const chunk of chunks) await file.write(chunk);
      },
      finish: async ({ metadata }) => {
        try {
          await file.finish();
          const dir = await this.#options.engine.beginGeneration();
          await this.#discardOnError(dir, () =>
            buildReceivedStore({ file: file.path, generation: dir, state: metadata }),
          );
          return { dir, hasPostponed: false };
        } finally {
          await file.remove();
        }
      },
      abort: () => file.abort(),
    };
  }

  async #receivePages(sizeBytes: number): Promise<IncomingStore> {
    const { engine } = this.#options;
    const dir = await engine.beginGeneration();
    const pages = await this.#discardOnError(dir, () => ReceivedPages.create(dir, sizeBytes));
    return {
      write: (chunks) => pages.write(chunks),
      finish: ({ metadata }) =>
        this.#discardOnError(dir, async () => {
          await pages.finish();
          return readStoreFile(nodeDisk, pages.path, (reader) => {
            checkReceivedStore(storeMetadataOf(reader), metadata.index);
            return { dir, hasPostponed: hasPostponedChanges(reader) };
          });
        }),
      abort: () => pages.close().finally(() => engine.discardGeneration(dir)),
    };
  }

  /** Rejects a snapshot with v2 data. The member keeps running, and accepts a later snapshot without that data. */
  #rejectV2Data(message: Message): void {
    checkV2Snapshot(snapshotOf(message).data, "the leader's snapshot", this.#options.v2Policy);
  }

  /** Removes the store directory if `work` fails. */
  async #discardOnError<T>(dir: string, work: () => Promise<T>): Promise<T> {
    try {
      return await work();
    } catch (error) {
      this.#options.engine.discardGeneration(dir);
      // Corrupt data from the sender is not fatal for this member.
      if (error instanceof FatalError && error.reason !== "STORE_DAMAGED") this.#options.onFatal(error);
      throw error;
    }
  }

  /** Marks the received store as ready to install. Raft gets its MsgSnap next, before another snapshot can start. */
  async #announce(message: Message, { dir, hasPostponed }: ReceivedStore): Promise<StoreGeneration> {
    const { engine } = this.#options;
    try {
      this.#rejectV2Data(message);
      if (this.#api?.replica.isInstalling === true) throw new Error("another snapshot is being installed");
      const injected = failpoints.active?.reach("snapDBDirSyncError");
      if (injected !== undefined) throw new Error(String(injected));
      return await engine.announceGeneration(dir, snapshotOf(message).metadata.index, hasPostponed);
    } catch (error) {
      engine.discardGeneration(dir);
      throw error;
    }
  }
}

function snapshotOf({ snapshot }: Message): Snapshot {
  return must(snapshot, "a snapshot message has no snapshot");
}

function withState(
  message: Message,
  { index, term, confState, members, clusterVersion }: AppliedState,
): Message {
  const data = utf8(encodeV2Document(members, clusterVersion));
  return { ...message, snapshot: { data, metadata: { index, term, confState } } };
}

function contentOf(file: SnapshotFile): Pick<OutgoingSnapshot, "sizeBytes" | "bytes" | "digest"> {
  return { sizeBytes: file.bytes, bytes: piecesOf(file), digest: () => file.digest };
}

function storeMetadataOf(reader: BackendReader): Parameters<typeof checkReceivedStore>[0] {
  const metadata = StoreMetadata.of(reader);
  return {
    path: "the leader's snapshot",
    index: readDurableState(reader)?.index ?? 0,
    storageVersion: metadata.storageVersion,
    clusterVersion: metadata.clusterVersion,
  };
}

/** Yields the chunks of a file. Their buffer is reused, because each chunk is sent before the next is requested. */
async function* piecesOf(file: SnapshotFile): AsyncGenerator<Uint8Array> {
  for (let piece = await file.next(); piece !== undefined; piece = await file.next(true)) yield piece;
}
