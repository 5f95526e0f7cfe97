// Decides when a range needs a base snapshot, and takes one.

import { setTimeout as sleep } from "node:timers/promises";
import type { MemberClient } from "../../client/member-client.ts";
import { hexId } from "../../lib/ids.ts";
import { services } from "../../wire/services.ts";
import { DigestOf, digestOf } from "../digest.ts";
import { type Packing, pack, packedBy } from "../packing.ts";
import type { Archive, Tail } from "./archive.ts";
import { type BaseRecord, encodeRecord, names, type RangeRecord } from "./format.ts";
import type { RangeWriter } from "./range-writer.ts";

/** A base is also taken when the entries since the last one are this large, so that a replay stays short. */
const replayBytes = { least: 1 << 30, perSnapshotByte: 4 };

/** An idle cluster gets no further base. */
export function isBaseDue(last: BaseRecord | undefined, tail: Tail, intervalMs: number): boolean {
  if (last === undefined) return true;
  if (tail.lastIndex <= last.mark.index) return false;
  const bytesMax = Math.max(replayBytes.least, replayBytes.perSnapshotByte * last.snapshotBytes);
  return tail.completeMs - last.mark.timeMs >= intervalMs || tail.totalBytes - last.totalBytes >= bytesMax;
}

export interface BaseOptions {
  readonly archive: Archive;
  readonly range: RangeRecord;
  readonly writer: RangeWriter;
  readonly client: MemberClient;
  readonly packing: Packing;
  readonly stop: AbortSignal;
}

/** Streams a snapshot into the archive. Rejects with an Error; the base then has no record and does not count. */
export async function takeBase({
  archive,
  range,
  writer,
  client,
  packing,
  stop,
}: BaseOptions): Promise<BaseRecord> {
  const before = writer.tail;
  const responses = client.stream(services.archive.base, {}, stop);
  try {
    const first = await responses.next();
    if (first.done === true || first.value.mark === undefined)
      throw new Error(`${client.endpoint} sent no snapshot`);
    const { header, mark, minLeaseTtlSeconds, blob } = first.value;
    if (hexId(header?.clusterId ?? 0n) !== range.clusterId || mark.index < before.lastIndex) {
      throw new Error(`${client.endpoint} is behind the archive or belongs to another cluster`);
    }
    let snapshotBytes = blob.length;
    const blobs = async function* () {
      yield blob;
      for await (const response of responses) {
        snapshotBytes += response.blob.length;
        yield response.blob;
      }
    };
    const packed = packedBy(packing);
    const file = archive.at(names.snapshot(range.number, mark.index, packed));
    const digest = new DigestOf();
    const isWritten = await file.write(digest.through(pack(blobs(), packing)));
    // The file of an interrupted attempt or of another archiver has the same state.
    const { sha256, sizeBytes } = isWritten ? digest.result() : await digestOf(file.read());
    // Only entries that reach beyond the snapshot show that it belongs to this range's history.
    const { completeMs } = writer;
    while (writer.tail.lastIndex < mark.index || writer.completeMs === completeMs)
      await sleep(100, undefined, { signal: stop });
    const base: BaseRecord = {
      ...{
        rangeId: range.id,
        mark,
        ...packed,
        sha256,
        snapshotBytes: Math.max(snapshotBytes, sizeBytes),
        minLeaseTtlSeconds,
      },
      ...{ sequence: before.sequence + 1, previous: before.checksum, totalBytes: before.totalBytes },
    };
    await archive.at(names.base(range.number, mark.index)).write([encodeRecord(base)]);
    return base;
  } finally {
    // This is not awaited, because a read that a failed write has left behind comes first.
    responses.return(undefined).catch(() => {});
  }
}
