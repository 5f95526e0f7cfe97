// Sets the memory budgets of a member: for what clients keep on it, for usage scans and snapshots, and for the responses to long ranges
// and large transactions. Each is a fraction of the process's memory limit, so that enough is left for the store's page cache and
// the queues. `npm run bench -- memory-limit` tests them under a container's limit.

import { getHeapStatistics } from "node:v8";
import { budgetShare, type ClientMemoryLimits } from "../../api/limits/client-memory.ts";
import { type BudgetLimits, ResponseBudget, type ResponseBudgets } from "../../api/limits/response-budget.ts";
import type { ScanLimits } from "../../api/usage/usage-service.ts";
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

/** The bytes that the process, and its JavaScript heap, may use. */
export interface MemoryLimits {
  readonly memory: number;
  readonly heap: number;
}

export function processLimits(): MemoryLimits {
  return { memory: memoryLimitBytes(), heap: getHeapStatistics().heap_size_limit };
}

export function responseBudgets(): ResponseBudgets {
  const { encoded, objects } = responseLimits(processLimits());
  return { encoded: new ResponseBudget(encoded), objects: new ResponseBudget(objects) };
}

export function responseLimits({ memory, heap }: MemoryLimits): Record<keyof ResponseBudgets, BudgetLimits> {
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

/** The memory that a member needs apart from what its clients keep on it. */
const otherMemoryBytes = 88 * mebibyte;

/** Returns the limits of `ClientMemory`. The upper bound keeps the number of watchers below the 2^24 entries of a Map. */
export function clientLimits({ memory, heap }: MemoryLimits): ClientMemoryLimits {
  // The heap limit includes the young generation, which V8 sizes by the memory, and which holds nothing for long.
  const oldGeneration = Math.max(heap / 4, heap - Math.min(192 * mebibyte, memory / 20));
  const freeBytes = Math.max(memory / 4, memory - otherMemoryBytes);
  return { budgetBytes: budgetShare * Math.min(freeBytes, oldGeneration, 8192 * mebibyte), freeBytes };
}

/** The limits of usage scans. 32 MiB holds a million key versions. A 128 MiB member runs 1 scan, a 512 MiB member 4. */
export function usageScanLimits(): ScanLimits {
  return { bytesMax: fitToMemory(32 * mebibyte), countMax: Math.min(4, fitToMemory(16)) };
}

/** Each snapshot download needs a thread of about 6 MiB. A 128 MiB member runs 1, a 512 MiB member 4. */
export function concurrentSnapshotsMax(): number {
  return Math.min(4, fitToMemory(16));
}
