// Downloads a snapshot at full speed into a temporary file, and closes the stream before anything else reads it.
//
// etcd keeps a read transaction open for as long as a Snapshot stream lasts. Until then it cannot reuse pages, so its
// file grows towards the quota, and a defragmentation blocks all requests. So the download waits for nothing but the
// scratch disk, and a timer cancels it if that disk or the stream is too slow.

import { createHash } from "node:crypto";
import { setTimeout as sleep } from "node:timers/promises";
import { type MemberClient, RequestError } from "../../common/etcd-client/member-client.ts";
import { emptyBytes, equalBytes } from "../../lib/bytes.ts";
import { GarbageLimit } from "../../lib/memory/garbage.ts";
import { mebibyte } from "../../lib/memory-limit.ts";
import type { ByteSource } from "../../storage/bbolt/reader.ts";
import { services } from "../../wire/services.ts";
import { DownloadDeadline } from "./download-deadline.ts";
import { createScratchFile, type ScratchFile } from "./scratch-file.ts";

const checksumBytes = 32;
/** etcd sends 32 KiB at a time. Larger writes need fewer system calls. */
const writeBytes = mebibyte;
/** A process cannot exit while a write hangs, but its event loop stops. So the cancellation gets time to be sent. */
const cancellationMs = 100;
const garbageBytesMax = 16 * mebibyte;

type SnapshotClient = Pick<MemberClient, "endpoint" | "stream">;

export interface SpoolOptions {
  /** It is created if it is missing. */
  readonly scratchDir: string;
  readonly signal: AbortSignal;
  /** The size that Status reports. If it does not fit, no snapshot is requested. */
  readonly expectedBytes?: number | undefined;
  /** Replaces the default deadline, which depends on the snapshot's size. */
  readonly timeoutMs?: number | undefined;
  readonly createFile?: (dir: string) => Promise<ScratchFile>;
}

export interface SpooledSnapshot {
  /** The size of the snapshot, including its checksum. */
  readonly sizeBytes: number;
  /** The bbolt file without the checksum, for a `BoltReader`. */
  readonly file: ByteSource;
  /** Yields the snapshot, followed by its checksum. Each call starts at the first byte. */
  read(): AsyncIterable<Uint8Array>;
  /** Frees the disk space. */
  close(): void;
}

/** The scratch directory cannot hold the snapshot. */
export class ScratchError extends Error {
  /** For each directory, its name and what is wrong with it. */
  readonly reasons: readonly string[];

  constructor(reasons: readonly string[], options?: ErrorOptions) {
    const advice = "Pass a writable directory with enough free space in --scratch-dir";
    super(`cannot keep the snapshot in ${reasons.join("; nor in ")}. ${advice}`, options);
    this.reasons = reasons;
  }
}

/** Returns the verified snapshot. On failure, cancels the request, frees the disk space and rejects with an Error. */
export async function spoolSnapshot(client: SnapshotClient, options: SpoolOptions): Promise<SpooledSnapshot> {
  const { scratchDir, signal, expectedBytes = 0, timeoutMs, createFile = createScratchFile } = options;
  signal.throwIfAborted();
  const deadline = new DownloadDeadline({ endpoint: client.endpoint, scratchDir, signal, timeoutMs });
  const rejectDir = (cause: Error) =>
    Promise.reject(new ScratchError([`${scratchDir}: ${cause.message}`], { cause }));
  const onDisk = <T>(work: Promise<T>) => deadline.waitForDisk(work.catch(rejectDir));
  const creating = createFile(scratchDir);
  try {
    const file = await onDisk(creating);
    await onDisk(file.checkSpace(expectedBytes));
    return spooled(file, await download(client, { file, deadline, onDisk, expectedBytes }));
  } catch (error) {
    // The file may still be opening. If that fails, there is nothing to close.
    creating.then((file) => file.close()).catch(() => {});
    if (deadline.signal.aborted) await sleep(cancellationMs);
    deadline.signal.throwIfAborted();
    if (!(error instanceof RequestError)) throw error;
    throw new Error(`the snapshot from ${client.endpoint} ended before it was complete: ${error.details}`, {
      cause: error,
    });
  } finally {
    deadline.close();
  }
}

interface Download {
  readonly file: ScratchFile;
  readonly deadline: DownloadDeadline;
  readonly expectedBytes: number;
  readonly onDisk: (work: Promise<void>) => Promise<void>;
}

/** Returns the number of bytes written. Leaving the loop in any way cancels the request. */
async function download(
  client: SnapshotClient,
  { file, deadline, onDisk, expectedBytes }: Download,
): Promise<number> {
  const checksum = new TrailingChecksum();
  const garbage = new GarbageLimit(garbageBytesMax);
  let unwritten: Uint8Array[] = [];
  let [receivedBytes, writtenBytes] = [0, 0];
  const write = async (remainingBytes: number) => {
    // Others write to this file system too, so the rest of the snapshot must fit before each write.
    await onDisk(file.checkSpace(receivedBytes - writtenBytes + remainingBytes));
    await onDisk(file.append(Buffer.concat(unwritten)));
    [unwritten, writtenBytes] = [[], receivedBytes];
    garbage.check();
  };
  const headers = deadline.headersFor(expectedBytes);
  for await (const response of client.stream(
    services.maintenance.snapshot,
    {},
    deadline.signal,
    [],
    headers,
  )) {
    const { blob, remainingBytes } = response;
    receivedBytes += blob.length;
    deadline.noteResponse({ receivedBytes, remainingBytes });
    checksum.add(blob);
    unwritten.push(blob);
    if (writtenBytes === 0 || receivedBytes - writtenBytes >= writeBytes) await write(remainingBytes);
  }
  if (!checksum.isCorrect())
    throw new Error(
      `the snapshot from ${client.endpoint} does not match its SHA-256 (${receivedBytes} bytes)`,
    );
  await write(0);
  return writtenBytes;
}

function spooled(file: ScratchFile, sizeBytes: number): SpooledSnapshot {
  const bytes = sizeBytes - checksumBytes;
  return {
    sizeBytes,
    file: {
      bytes,
      read: (target, position) => file.readAt(target.subarray(0, Math.max(0, bytes - position)), position),
    },
    async *read() {
      const garbage = new GarbageLimit(garbageBytesMax);
      for await (const chunk of file.read()) {
        garbage.check();
        yield chunk;
      }
    },
    close: () => file.close(),
  };
}

/** Checks that a stream ends with the SHA-256 of its other bytes. */
class TrailingChecksum {
  readonly #sha = createHash("sha256");
  /** The last bytes so far, which are not hashed yet. */
  #tail: Uint8Array = emptyBytes;

  add(chunk: Uint8Array): void {
    const bytes = Buffer.concat([this.#tail, chunk]);
    const end = Math.max(0, bytes.length - checksumBytes);
    this.#sha.update(bytes.subarray(0, end));
    this.#tail = bytes.subarray(end);
  }

  /** Call this once, after the last chunk. */
  isCorrect(): boolean {
    return equalBytes(this.#sha.digest(), this.#tail);
  }
}
