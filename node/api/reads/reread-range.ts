// Reads a measured range a second time, one slice for each part of the response that the transport asks for. The
// revision stays pinned meanwhile, so both passes see the same records.

import type { RangeJob, SliceLimits } from "../../core/mvcc/range/range.ts";
import type { Pieces } from "../../wire/codec.ts";
import type { RangeRequest } from "../../wire/rpc.ts";
import { PackedKvs, type RangeBody, SharedRange } from "../../wire/shared-range.ts";
import type { Call } from "../call.ts";
import { apiError } from "../errors.ts";
import type { Admission } from "../limits/admission.ts";
import type { MemberApi } from "../member-api.ts";

const slice: SliceLimits = { recordsMax: 1000, bytesMax: 256 * 1024 };
/** The time within which a client must read a hundredth of its response. */
const stallMs = 60_000;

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
  const evictLater = () => api.options.clock.after(stallMs, () => call.delivery?.evict());
  let stall = evictLater();
  let progressBytes = 0;
  let isClosed = false;
  let ready: Pieces | undefined;
  const readMore = async (): Promise<void> => {
    checkStore();
    const limits = await api.nextSlice(job, slice);
    checkStore();
    if (isClosed) throw apiError("canceled");
    const isLast = job.step(limits);
    const kvs = PackedKvs.of(job.takeKvs());
    progressBytes += kvs.bytes;
    // Compactions wait for this read, so a client cannot prolong it at will.
    if (kvs.bytes === 0 || progressBytes >= measured.size / 100) {
      stall.cancel();
      stall = evictLater();
      progressBytes = 0;
    }
    ready = new SharedRange(kvs, isLast && measured.more, isLast ? measured.count : 0).pieces();
  };
  const { count, kvCount, size } = measured;
  return {
    body: { count, kvCount, size, pieces: () => ({ size, next: () => ready?.next(), readMore }) },
    close() {
      isClosed = true;
      stall.cancel();
      job.close();
      reservation.release();
    },
  };
}
