// Returns freed memory from the C allocator to the OS. Each function here is a no-op if the C library lacks the call
// that it needs (only glibc has all of them), or if the optional FFI package is missing.

import { loadKoffi } from "../../observe/system-library.ts";

/** M_MMAP_THRESHOLD of mallopt(3), and its initial value. */
const mapThresholdOption = -3;
const mapThresholdBytes = 128 * 1024;

/** MADV_RANDOM and MADV_DONTNEED of madvise(2). */
const randomAccess = 1;
const notNeeded = 4;

let madvise: ((address: number, bytes: number, advice: number) => number) | undefined;
let trim: ((keptBytes: number) => number) | undefined;

/**
 * Returns the memory of freed buffers to the OS, which takes up to tens of milliseconds. Otherwise the allocator keeps
 * all free memory below a live buffer: half of its heap after a workload with values of a few kilobytes.
 */
export function returnFreedMemory(): void {
  trim ??= libraryFunction("int malloc_trim(size_t)");
  trim(0);
}

/**
 * Makes the allocator return large buffers to the OS as soon as they are freed, which slows down later allocations. By
 * default it keeps, for every thread, twice the size of the largest buffer so far.
 */
export function unmapLargeBuffers(): void {
  libraryFunction("int mallopt(int, int)")(mapThresholdOption, mapThresholdBytes);
}

/**
 * Drops mapped file pages from the RSS. The address range must be a shared or unmodified file mapping, because
 * MADV_DONTNEED destroys the contents of any other memory.
 */
export function dropPages(address: number, bytes: number): void {
  advise(address, bytes, notNeeded);
}

/** Disables read-ahead for page faults in this mapping. */
export function stopReadAhead(address: number, bytes: number): void {
  advise(address, bytes, randomAccess);
}

function advise(address: number, bytes: number, advice: number): void {
  madvise ??= libraryFunction("int madvise(uintptr_t, size_t, int)");
  madvise(address, bytes, advice);
}

function libraryFunction(prototype: string): (...values: number[]) => number {
  try {
    return loadKoffi().load(null).func(prototype);
  } catch {
    return () => 0;
  }
}
