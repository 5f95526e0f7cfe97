// Returns freed memory from the C allocator to the OS. Each function here is a no-op if the C library lacks the call
// that it needs (only glibc has all of them), or if the optional FFI package is missing.

import { loadKoffi } from "../system-library.ts";

/** M_MMAP_THRESHOLD of mallopt(3), and its initial value. */
const mmapThresholdOption = -3;
const mmapThresholdBytes = 128 * 1024;

/** MADV_RANDOM and MADV_DONTNEED of madvise(2). */
const madvRandom = 1;
const madvDontNeed = 4;

let madvise: ((address: number, bytes: number, advice: number) => number) | undefined;
let trim: ((keptBytes: number) => number) | undefined;

/**
 * Returns the memory of freed buffers to the OS, which takes up to tens of milliseconds. Otherwise malloc frees only
 * the top of its heap, and fragmentation can waste half of the heap when values are a few kilobytes each.
 */
export function returnFreedMemory(): void {
  trim ??= libraryFunction("int malloc_trim(size_t)");
  trim(0);
}

/**
 * Makes malloc return large buffers to the OS as soon as they are freed, which slows down later allocations. By
 * default, each thread's arena retains free memory of twice the size of the largest buffer so far.
 */
export function unmapLargeBuffers(): void {
  libraryFunction("int mallopt(int, int)")(mmapThresholdOption, mmapThresholdBytes);
}

/**
 * Drops mapped file pages from the RSS. The address range must be a shared or unmodified file mapping, because
 * MADV_DONTNEED destroys the contents of any other memory.
 */
export function dropPages(address: number, bytes: number): void {
  advise(address, bytes, madvDontNeed);
}

/** Disables read-ahead for page faults in this mapping. */
export function stopReadAhead(address: number, bytes: number): void {
  advise(address, bytes, madvRandom);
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
