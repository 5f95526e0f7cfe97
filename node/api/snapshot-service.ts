// The Snapshot RPC: sends the whole store as an etcd snapshot file in chunks, followed by the file's SHA-256.
//
// The file is built while it is sent, as fast as the client reads it.

import type { SnapshotSource } from "../core/replica/snapshot/snapshot-source.ts";
import { formatDuration } from "../lib/text/duration.ts";
import { humanBytes } from "../lib/text/human-bytes.ts";
import { codecs } from "../wire/codecs.ts";
import type { SnapshotRequest, SnapshotResponse } from "../wire/rpc.ts";
import type { Call } from "./call.ts";
import { ApiError } from "./errors.ts";
import { ReadDeadline, stallText } from "./limits/read-deadline.ts";
import { Slots } from "./limits/slots.ts";
import type { MemberApi } from "./member-api.ts";
import { openSnapshot } from "./open-snapshot.ts";
import type { SnapshotFile, SnapshotFiles } from "./snapshot-port.ts";

/** The chunk size. It is above etcd's 32 KiB, because Go's gRPC client zeroes 1 MiB for any larger message anyway. */
export const chunkBytes = 256 * 1024;
const waitingMax = 16;

export class SnapshotService {
  readonly #api: MemberApi;
  readonly #files: SnapshotFiles;
  readonly #slots: Slots;
  /** Each snapshot has a copy of all leases in memory, so with many leases only one runs at a time. */
  readonly #slotWithManyLeases = new Slots({ runningMax: 1, waitingMax });

  constructor(api: MemberApi, files: SnapshotFiles, runningMax: number) {
    this.#api = api;
    this.#files = files;
    this.#slots = new Slots({ runningMax, waitingMax });
  }

  /** Streams a snapshot. `onStart` is called synchronously when the snapshot's revision is chosen. */
  async *snapshot(
    _request: SnapshotRequest,
    call: Call,
    onStart?: (source: SnapshotSource) => void,
  ): AsyncIterable<SnapshotResponse> {
    const { lessor, leaseCountMax } = this.#api.replica;
    const slots = lessor.size > leaseCountMax / 2 ? this.#slotWithManyLeases : this.#slots;
    const release = await slots.take(call);
    try {
      await this.#api.finishHeldCompaction(call);
      const isCancelled = (): boolean => call.isCancelled;
      const opened = await openSnapshot(
        this.#api,
        (source) => this.#files.open(source, isCancelled),
        isCancelled,
        onStart,
      );
      if (opened === undefined) return;
      try {
        yield* this.#send(opened.file, call, slots);
      } finally {
        opened.close();
      }
    } finally {
      release();
    }
  }

  async *#send(file: SnapshotFile, call: Call, slots: Slots): AsyncGenerator<SnapshotResponse> {
    const { clock, log } = this.#api.options;
    const { storageVersion } = this.#api.replica.applier;
    const fields = {
      "total-bytes": file.bytes,
      size: humanBytes(file.bytes),
      "storage-version": storageVersion,
    };
    const startedMs = clock.nowMs();
    log.info("sending database snapshot to client", fields);
    let position = 0;
    const piece = (blob: Uint8Array, remainingBytes: number): SnapshotResponse =>
      codecs.SnapshotResponse.create({ blob, remainingBytes, version: storageVersion });
    const deadline = new ReadDeadline(clock, {
      // Any speed is enough, unless other snapshots wait for this one's slot.
      responseBytes: () => (slots.hasWaiting ? file.bytes : 0),
      onStalled(readBytes) {
        const amount = readBytes === 0 ? "nothing" : "too little";
        log.warn(`cut off a client that takes ${amount} of its snapshot`, { ...fields, sent: position });
        call.abort(
          new ApiError("Aborted", `etcdserver: the client took ${amount} of the snapshot ${stallText}`),
        );
      },
    });
    // The transports encode a response before they ask for the next one, so the memory of a block can be reused.
    for (let block = await file.next(); block !== undefined; block = await file.next(true)) {
      for (let at = 0; at < block.length; at += chunkBytes) {
        const blob = block.subarray(at, at + chunkBytes);
        position += blob.length;
        yield* deadline.send(piece(blob, file.bytes - position), blob.length);
      }
    }
    const { digest } = file;
    log.info("sending database sha256 checksum to client", {
      "total-bytes": file.bytes,
      "checksum-size": digest.length,
    });
    yield piece(digest, 0);
    const took = formatDuration(clock.nowMs() - startedMs);
    log.info("successfully sent database snapshot to client", { ...fields, took });
  }
}
