// Serves RangeStream: a range in chunks, of which only one is in memory at a time.

import type { RangeChunk } from "../../core/mvcc/range/range-stream.ts";
import { encodeRangeResponse, rangeResponseSize } from "../../wire/hot-responses.ts";
import {
  type OutgoingRangeResponse,
  type OutgoingRangeStreamResponse,
  type RangeRequest,
  type SharedRangeResponse,
  SortOrder,
  SortTarget,
} from "../../wire/rpc.ts";
import type { Call } from "../call.ts";
import { ApiError, apiError, revisionError } from "../errors.ts";
import { nextSlice } from "../jobs.ts";
import { checkRange } from "../kv-checks.ts";
import { ReadDeadline, stallText } from "../limits/read-deadline.ts";
import type { MemberApi } from "../member-api.ts";
import type { Reads } from "./reads.ts";

/** A minor GC runs after this many streamed bytes. */
const garbageBytesMax = 4 * 1024 * 1024;

const customSortError = "RangeStream does not support custom sort orders";

interface StreamedRange {
  readonly request: RangeRequest;
  readonly call: Call;
  readonly reads: Reads;
  readonly minorGc: () => void;
}

/** Yields the chunks of a range. Throws an ApiError for a request that is invalid, not permitted or compacted. */
export async function* streamRange(
  api: MemberApi,
  { request, call, reads, minorGc }: StreamedRange,
): AsyncGenerator<OutgoingRangeStreamResponse> {
  checkRange(request);
  const isByKey = request.sortTarget === SortTarget.KEY;
  if (request.sortOrder !== SortOrder.NONE && !(isByKey && request.sortOrder === SortOrder.ASCEND)) {
    throw new ApiError("Unimplemented", customSortError);
  }
  if (hasRevisionFilter(request)) {
    throw new ApiError("Unimplemented", "RangeStream does not support revision filters");
  }
  if (!isByKey) {
    yield { rangeResponse: await sortedChunk(api, { request, call, reads }) };
    return;
  }
  if (!request.serializable) await api.readBarrier();
  const { callers } = api;
  const who = callers.require({ range: request }, call);
  const { store, scheduler } = api.replica;
  const started = store.startRangeStream(request, api.options.requestBytesMax);
  if (!started.ok) throw revisionError(started);
  const { job } = started;
  // As in etcd, a stream fails with "compacted" rather than delay a compaction for long.
  const task = scheduler.open(job, { givesWay: () => true });
  const onStalled = () =>
    call.abort(new ApiError("Aborted", `etcdserver: the client took nothing of the range ${stallText}`));
  const deadline = new ReadDeadline(api.options.clock, { onStalled });
  try {
    let garbageBytes = 0;
    for (let isDone = false; !isDone && !call.isCancelled;) {
      isDone = await nextSlice(task).catch((error: unknown) => {
        throw task.interruption() === "gaveWay" ? apiError("compacted") : error;
      });
      if (isDone) task.close();
      const taken = job.takeChunk();
      if (taken === undefined) continue;
      const chunk = responseOf(api, taken);
      callers.requireSameAuthRevision(who);
      garbageBytes += chunkBytes(chunk);
      yield* deadline.send(chunk);
      // Chunks are stored outside of the heap, where V8 lets tens of megabytes of garbage pile up. Between two chunks
      // almost nothing is in use, so a collection here takes a fraction of a millisecond and keeps the memory flat.
      if (garbageBytes < garbageBytesMax) continue;
      garbageBytes = 0;
      minorGc();
    }
  } finally {
    task.close();
  }
}

/** Reads a sorted range as one chunk. etcd sorts each chunk separately, so its order is correct only in this case. */
function sortedChunk(
  { options: { requestBytesMax } }: MemberApi,
  { request, call, reads }: Omit<StreamedRange, "minorGc">,
): Promise<Uint8Array> {
  return new Promise((resolve, fail) => {
    const succeed = (response: OutgoingRangeResponse | SharedRangeResponse, release?: () => void): void => {
      const bytes = rangeResponseSize(response);
      if (bytes <= requestBytesMax) resolve(encodeRangeResponse(response));
      else {
        const why = `for a response of ${bytes} bytes (at most ${requestBytesMax}); use Range`;
        fail(new ApiError("Unimplemented", `${customSortError} ${why}`));
      }
      release?.();
    };
    reads.range(request, call, { succeed, fail });
  });
}

function responseOf(api: MemberApi, { kvs, end }: RangeChunk): OutgoingRangeStreamResponse {
  if (end === undefined) {
    return { rangeResponse: { header: undefined, kvs, more: false, count: 0 } };
  }
  const { revision, count, more } = end;
  return { rangeResponse: { header: api.header(revision), kvs, more, count } };
}

function chunkBytes({ rangeResponse: part }: OutgoingRangeStreamResponse): number {
  if (part === undefined || part instanceof Uint8Array) return part?.length ?? 0;
  return part.kvs.reduce((bytes, kv) => bytes + (kv instanceof Uint8Array ? kv.length : 0), 0);
}

function hasRevisionFilter(request: RangeRequest): boolean {
  return (
    request.minModRevision !== 0 ||
    request.maxModRevision !== 0 ||
    request.minCreateRevision !== 0 ||
    request.maxCreateRevision !== 0
  );
}
