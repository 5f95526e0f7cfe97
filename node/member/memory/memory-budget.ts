// Decides how much memory the parts of a member may take: its log, its flushes, and the responses to long
// ranges and large transactions. Each is a part of what the process may use, so that enough is left for the page cache of
// the store and the queues. `npm run bench:limit` tries them in a container's limit.

import { getHeapStatistics } from "node:v8";
import { type BudgetLimits, ResponseBudget, type ResponseBudgets } from "../../api/limits/response-budget.ts";
import type { ScanLimits } from "../../api/usage/usage-service.ts";
import type { ReplicaOptions } from "../../core/replica/options.ts";
import { fitToMemory, mebibyte, memoryLimitBytes } from "../../lib/memory-limit.ts";

const partOfMemory = 8;
const bytesMin = 64 * mebibyte;
const bytesMax = 512 * mebibyte;
/** A response that is alone may take this part of the memory, or of the heap. */
const lonePartOfMemory = 4;
const lonePartOfHeap = 2;
const partOfHeap = 4;
/** A busy member takes this much without any response. Responses get at most half of the rest. */
const memberBytes = 96 * mebibyte;
const roomBytesMin = 8 * mebibyte;
/** The reserve for small responses is this part of the pool, and comes on top of it. */
const reservePartOfPool = 8;

export function responseBudgets(): ResponseBudgets {
  const { encoded, objects } = responseLimits();
  return { encoded: new ResponseBudget(encoded), objects: new ResponseBudget(objects) };
}

function responseLimits(): Record<keyof ResponseBudgets, BudgetLimits> {
  const memory = memoryLimitBytes();
  const heap = getHeapStatistics().heap_size_limit;
  const room = Math.max(roomBytesMin, (memory - memberBytes) / 2);
  const fitted = (bytes: number): number => Math.floor(Math.min(bytes, room));
  const limits = (pool: number, lone: number): BudgetLimits => ({
    poolBytes: fitted(pool),
    loneBytesMax: fitted(lone),
    reserveBytes: Math.floor(fitted(pool) / reservePartOfPool),
  });
  const together = Math.min(bytesMax, Math.max(bytesMin, memory / partOfMemory));
  return {
    encoded: limits(together, Math.max(together, memory / lonePartOfMemory)),
    objects: limits(Math.min(together, heap / partOfHeap), heap / lonePartOfHeap),
  };
}

/** A scan of the full size measures a million versions in one pass. One scan runs at 128 MiB, and four from 512 MiB on. */
export function usageScanLimits(): ScanLimits {
  return { bytesMax: fitToMemory(32 * mebibyte), countMax: Math.min(4, fitToMemory(16)) };
}

export function replicaSizes(): Pick<
  ReplicaOptions,
  "catchupBytesMax" | "pinnedBytesMax" | "flushBytesMax" | "postponing" | "responseBytesMax"
> {
  const { objects } = responseLimits();
  return {
    // This is a little more than a write may have when it is proposed, because other writes may come before it.
    responseBytesMax: objects.loneBytesMax + objects.reserveBytes,
    // This is a quarter of what Raft may hold uncommitted.
    catchupBytesMax: fitToMemory(64 * mebibyte),
    // This is more than is written while a snapshot of some gigabytes is sent.
    pinnedBytesMax: fitToMemory(512 * mebibyte),
    // To hand over twice as much would keep the main thread for a fifth of a second.
    flushBytesMax: fitToMemory(16 * mebibyte),
    // Of a round of 16 MiB, some 200,000 changes of short keys wait at a time. With a million keys in the store, dozens
    // share a page, and several with ten million. A longer round would save more, but a member that stops has to write what
    // waits before its supervisor kills it: 80 MB of pages with a million keys, 400 MB with ten million.
    postponing: { changesMin: 1000, roundBytes: fitToMemory(16 * mebibyte) },
  };
}
