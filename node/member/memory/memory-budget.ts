// Sets the memory budgets of a member: for the Raft log, flushes, and the responses to long ranges and large
// transactions. Each is a fraction of the process's memory limit, so that enough is left for the store's page cache and
// the queues. `npm run bench:limit` tests them under a container's limit.

import { getHeapStatistics } from "node:v8";
import { type BudgetLimits, ResponseBudget, type ResponseBudgets } from "../../api/limits/response-budget.ts";
import type { ScanLimits } from "../../api/usage/usage-service.ts";
import type { ReplicaOptions } from "../../core/replica/options.ts";
import { fitToMemory, mebibyte, memoryLimitBytes } from "../../lib/memory-limit.ts";

const memoryDivisor = 8;
const bytesMin = 64 * mebibyte;
const bytesMax = 512 * mebibyte;
/** The only response in a pool may grow to the memory limit or the heap limit, divided by these numbers. */
const loneMemoryDivisor = 4;
const loneHeapDivisor = 2;
const heapDivisor = 4;
/** The memory that a busy member needs apart from responses. Responses get at most half of the remaining memory. */
const memberBytes = 96 * mebibyte;
const headroomBytesMin = 8 * mebibyte;
/** Small responses have a reserve in addition to the pool. Its size is the pool's size divided by this number. */
const reserveDivisor = 8;

export function responseBudgets(): ResponseBudgets {
  const { encoded, objects } = responseLimits();
  return { encoded: new ResponseBudget(encoded), objects: new ResponseBudget(objects) };
}

function responseLimits(): Record<keyof ResponseBudgets, BudgetLimits> {
  const memory = memoryLimitBytes();
  const heap = getHeapStatistics().heap_size_limit;
  const headroom = Math.max(headroomBytesMin, (memory - memberBytes) / 2);
  const fitted = (bytes: number): number => Math.floor(Math.min(bytes, headroom));
  const limits = (pool: number, lone: number): BudgetLimits => ({
    poolBytes: fitted(pool),
    loneBytesMax: fitted(lone),
    reserveBytes: Math.floor(fitted(pool) / reserveDivisor),
  });
  const together = Math.min(bytesMax, Math.max(bytesMin, memory / memoryDivisor));
  return {
    encoded: limits(together, Math.max(together, memory / loneMemoryDivisor)),
    objects: limits(Math.min(together, heap / heapDivisor), heap / loneHeapDivisor),
  };
}

/** With 32 MiB, a scan measures a million versions per pass. 1 scan may run at a 128 MiB limit, and 4 from 512 MiB. */
export function usageScanLimits(): ScanLimits {
  return { bytesMax: fitToMemory(32 * mebibyte), countMax: Math.min(4, fitToMemory(16)) };
}

export function replicaSizes(): Pick<
  ReplicaOptions,
  "catchupBytesMax" | "pinnedBytesMax" | "flushBytesMax" | "postponing" | "responseBytesMax"
> {
  const { objects } = responseLimits();
  return {
    // Slightly above the limit that is checked when a write is proposed, because other writes may be applied first.
    responseBytesMax: objects.loneBytesMax + objects.reserveBytes,
    // A quarter of Raft's limit for uncommitted entries.
    catchupBytesMax: fitToMemory(64 * mebibyte),
    // This exceeds what the cluster writes while a snapshot of a few gigabytes is sent.
    pinnedBytesMax: fitToMemory(512 * mebibyte),
    // Handing over a flush of twice this size would block the main thread for 200 ms.
    flushBytesMax: fitToMemory(16 * mebibyte),
    // A round of 16 MiB postpones about 200,000 index updates of short keys: dozens per index page with a million keys,
    // and several with 10 million. A longer round would save more page writes, but a stopping member must write all
    // postponed updates before it is killed: 80 MB of pages with a million keys, 400 MB with 10 million.
    postponing: { changesMin: 1000, roundBytes: fitToMemory(16 * mebibyte) },
  };
}
