// Reads a measured range a second time, one slice for each part of the response that the transport asks for. The
// revision stays pinned meanwhile, so both passes see the same records.

import type { RangeJob } from "../../core/mvcc/range/range.ts";
import type { SliceLimits } from "../../lib/job.ts";
import type { Pieces } from "../../wire/codec.ts";
import type { RangeRequest } from "../../wire/rpc.ts";
import { PackedKvs, type RangeBody, SharedRange } from "../../wire/shared-range.ts";
import type { Call } from "../call.ts";
import { nextSlice } from "../jobs.ts";
import type { Admission } from "../limits/admission.ts";
import { ReadDeadline } from "../limits/read-deadline.ts";
import type { MemberApi } from "../member-api.ts";

const slice: SliceLimits = { recordsMax: 1000, bytesMax: 256 * 1024 };

interface MeasuredRange {
  readonly call: Call;
  readonly request: RangeRequest;
  /** The response without its records. */
  readonly measured: SharedRange;
  /** The first pass, which has finished in this event loop iteration. */
  readonly first: RangeJob;
}

/** The caller must call `close`, which is idempotent. Throws OverBudget if there is no memory for a slice. */
export function rereadRange(
  api: MemberApi,
  admission: Admission,
  { call, request, measured, first }: MeasuredRange,
): { readonly body: RangeBody; close(): void } {
  const reservation = admission.reserve("encoded", [call]);
  const { poolBytes } = admission.budgets.encoded.limits;
  reservation.resize(Math.min(poolBytes, slice.bytesMax + api.options.requestBytesMax));
  const job = api.replica.store.restartRange(request, first);
  const evict = () => call.delivery?.evict();
  const deadline = new ReadDeadline(api.options.clock, {
    onStalled: evict,
    responseBytes: () => measured.size,
  });
  const task = api.replica.scheduler.open(job, {
    waitsFirst: true,
    limits: () => slice,
    givesWay(demand) {
      if (demand !== "wanted") evict();
      return demand !== "wanted";
    },
  });
  deadline.offer(0);
  let ready: Pieces | undefined;
  const readMore = async (): Promise<void> => {
    deadline.taken();
    const isLast = await nextSlice(task);
    const kvs = PackedKvs.of(job.takeKvs());
    if (isLast) task.close();
    deadline.offer(kvs.bytes);
    ready = new SharedRange(kvs, isLast && measured.more, isLast ? measured.count : 0).pieces();
  };
  const { count, kvCount, size } = measured;
  return {
    body: { count, kvCount, size, pieces: () => ({ size, next: () => ready?.next(), readMore }) },
    close() {
      deadline.taken();
      task.close();
      reservation.release();
    },
  };
}
