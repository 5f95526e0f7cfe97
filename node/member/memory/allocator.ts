// Returns freed memory from the C allocator to the OS. A function is a no-op if the C library lacks it (only glibc has
// them all), or if the optional FFI package is missing.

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
 * Returns the memory of freed buffers to the OS. Otherwise the allocator keeps all memory below a live buffer: half of
 * its total after a load with values of a few kilobytes. Takes up to tens of milliseconds.
 */
export function returnFreedMemory(): void {
  trim ??= libraryFunction("int malloc_trim(size_t)");
  trim(0);
}

/**
 * Returns large buffers to the OS as soon as they are freed, which slows down later allocations. Otherwise the
 * allocator keeps twice the largest buffer that it has seen, for every thread.
 */
export function unmapLargeBuffers(): void {
  libraryFunction("int mallopt(int, int)")(mapThresholdOption, mapThresholdBytes);
}

/**
 * Drops mapped file pages from the RSS. The mapping must be shared or unmodified, since this destroys the contents of
 * any other memory.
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
