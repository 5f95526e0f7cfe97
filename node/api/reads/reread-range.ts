// Reads a measured range a second time, one slice for each part of the response that the transport asks for. The
// revision stays pinned meanwhile, so both passes see the same records.

import type { RangeJob, SliceLimits } from "../../core/mvcc/range/range.ts";
import type { Pieces } from "../../wire/codec.ts";
import type { RangeRequest } from "../../wire/rpc.ts";
import { PackedKvs, type RangeBody, SharedRange } from "../../wire/shared-range.ts";
import type { Call } from "../call.ts";
import { apiError } from "../errors.ts";
import type { Admission } from "../limits/admission.ts";
import { ReadDeadline } from "../limits/read-deadline.ts";
import type { MemberApi } from "../member-api.ts";

const slice: SliceLimits = { recordsMax: 1000, bytesMax: 256 * 1024 };

interface MeasuredRange {
  readonly call: Call;
  readonly request: RangeRequest;
  /** The response without its records. */
  readonly measured: SharedRange;
  readonly pinned: RangeJob;
}

/** The caller must call `close`, which is idempotent. Throws OverBudget if there is no memory for a slice. */
export function rereadRange(
  api: MemberApi,
  admission: Admission,
  { call, request, measured, pinned }: MeasuredRange,
): { readonly body: RangeBody; close(): void } {
  const reservation = admission.reserve("encoded", [call]);
  const { poolBytes } = admission.budgets.encoded.limits;
  reservation.resize(Math.min(poolBytes, slice.bytesMax + api.options.requestBytesMax));
  const job = api.replica.store.restartRange(request, pinned);
  const checkStore = api.createStoreCheck();
  const evict = () => call.delivery?.evict();
  const deadline = new ReadDeadline(api.options.clock, {
    onStalled: evict,
    responseBytes: () => measured.size,
  });
  const leave = api.replica.maintenance.readers.add("needed", evict, job.revision);
  deadline.offer(0);
  let isClosed = false;
  let ready: Pieces | undefined;
  const readMore = async (): Promise<void> => {
    deadline.taken();
    checkStore();
    const limits = await api.nextSlice(job, slice);
    checkStore();
    if (isClosed) throw apiError("canceled");
    const isLast = job.step(limits);
    const kvs = PackedKvs.of(job.takeKvs());
    if (isLast) leave();
    deadline.offer(kvs.bytes);
    ready = new SharedRange(kvs, isLast && measured.more, isLast ? measured.count : 0).pieces();
  };
  const { count, kvCount, size } = measured;
  return {
    body: { count, kvCount, size, pieces: () => ({ size, next: () => ready?.next(), readMore }) },
    close() {
      isClosed = true;
      deadline.taken();
      leave();
      job.close();
      reservation.release();
    },
  };
}
