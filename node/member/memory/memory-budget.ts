// Sets the memory budgets of a member: for the Raft log, flushes, and the responses to long ranges and large
// transactions. Each is a fraction of the process's memory limit, so that enough is left for the store's page cache and
// the queues. `npm run bench -- memory-limit` tests them under a container's limit.

import { getHeapStatistics } from "node:v8";
import { type BudgetLimits, ResponseBudget, type ResponseBudgets } from "../../api/limits/response-budget.ts";
import type { ScanLimits } from "../../api/usage/usage-service.ts";
import type { ReplicaOptions } from "../../core/replica/options.ts";
import { fitToMemory, mebibyte, memoryLimitBytes } from "../../lib/memory-limit.ts";

const poolMemoryDivisor = 8;
const poolBytesMin = 64 * mebibyte;
const poolBytesMax = 512 * mebibyte;
/** A single response may use the memory limit (as buffers) or the heap limit (as objects) divided by these numbers. */
const singleResponseMemoryDivisor = 4;
const singleResponseHeapDivisor = 2;
const poolHeapDivisor = 4;
/** The memory that a busy member needs apart from responses. Responses get at most half of the remaining memory. */
const baselineBytes = 96 * mebibyte;
const headroomBytesMin = 8 * mebibyte;
/** The memory reserved for small responses is the size of the shared response pool divided by this number. */
const reserveDivisor = 8;

export function responseBudgets(): ResponseBudgets {
  const { encoded, objects } = responseLimits();
  return { encoded: new ResponseBudget(encoded), objects: new ResponseBudget(objects) };
}

function responseLimits(): Record<keyof ResponseBudgets, BudgetLimits> {
  const memory = memoryLimitBytes();
  const heap = getHeapStatistics().heap_size_limit;
  const headroom = Math.max(headroomBytesMin, (memory - baselineBytes) / 2);
  const capToHeadroom = (bytes: number): number => Math.floor(Math.min(bytes, headroom));
  const limits = (pool: number, singleResponse: number): BudgetLimits => ({
    poolBytes: capToHeadroom(pool),
    responseBytesMax: capToHeadroom(singleResponse),
    reserveBytes: Math.floor(capToHeadroom(pool) / reserveDivisor),
  });
  const poolBytes = Math.min(poolBytesMax, Math.max(poolBytesMin, memory / poolMemoryDivisor));
  return {
    encoded: limits(poolBytes, Math.max(poolBytes, memory / singleResponseMemoryDivisor)),
    objects: limits(Math.min(poolBytes, heap / poolHeapDivisor), heap / singleResponseHeapDivisor),
  };
}

/** The limits of usage scans. 32 MiB holds a million key versions. A 128 MiB member runs 1 scan, a 512 MiB member 4. */
export function usageScanLimits(): ScanLimits {
  return { bytesMax: fitToMemory(32 * mebibyte), countMax: Math.min(4, fitToMemory(16)) };
}

export function replicaSizes(): Pick<
  ReplicaOptions,
  | "catchupBytesMax"
  | "pinnedBytesMax"
  | "flushBytesMax"
  | "postponing"
  | "responseBytesMax"
  | "passRecordsMax"
> {
  const { objects } = responseLimits();
  return {
    // The apply loop's response limit is slightly above the limit at proposal time, as the data may grow in between.
    responseBytesMax: objects.responseBytesMax + objects.reserveBytes,
    // The entries that are kept for slow followers may use a quarter of Raft's limit for uncommitted entries.
    catchupBytesMax: fitToMemory(64 * mebibyte),
    // The Raft log retained during a snapshot transfer. This covers the writes while a few gigabytes are sent.
    pinnedBytesMax: fitToMemory(512 * mebibyte),
    // The size of one backend commit. Passing twice as much to the writer would block the main thread for 200 ms.
    flushBytesMax: fitToMemory(16 * mebibyte),
    // One merge round of the key index writes 16 MiB of buffered updates, or about 200,000 short keys: dozens per index
    // page with a million keys, and several with 10 million. A longer round saves page writes, but shutdown must write
    // all buffered updates in time: 80 MB of pages with a million keys, 400 MB with 10 million.
    postponing: { changesMin: 1000, roundBytes: fitToMemory(16 * mebibyte) },
    // A compaction keeps the revisions of these records in 32 MiB.
    passRecordsMax: fitToMemory(960_000),
  };
}
