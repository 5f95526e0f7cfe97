// Makes the C library give memory back that the member has freed. Nothing happens where the C library lacks a call, as all
// but glibc do for some, or where the optional package that makes them is missing.

import { loadKoffi } from "../../observe/system-library.ts";

/** M_MMAP_THRESHOLD of mallopt(3), and the value that it starts with. */
const mapThresholdOption = -3;
const mapThresholdBytes = 128 * 1024;

/** MADV_RANDOM and MADV_DONTNEED of madvise(2). */
const randomAccess = 1;
const notNeeded = 4;

let madvise: ((address: number, bytes: number, advice: number) => number) | undefined;
let trim: ((keptBytes: number) => number) | undefined;

/**
 * Gives memory of freed buffers back to the system. The C library keeps what lies below a buffer that is still in use:
 * half of its memory after a load of some kilobytes a value. Takes up to tens of milliseconds.
 */
export function returnFreedMemory(): void {
  trim ??= libraryFunction("int malloc_trim(size_t)");
  trim(0);
}

/**
 * Lets large buffers go back to the system as soon as they are freed, which makes the next ones slower. Otherwise the C
 * library keeps twice the largest buffer that it has seen, for every thread.
 */
export function returnLargeBuffersAtOnce(): void {
  libraryFunction("int mallopt(int, int)")(mapThresholdOption, mapThresholdBytes);
}

/**
 * Drops pages of a file from the process. The mapping must be shared or unchanged, since in any other memory this destroys the
 * contents.
 */
export function dropPages(address: number, bytes: number): void {
  advise(address, bytes, notNeeded);
}

/** Makes a page fault in this mapping read only its own page from the disk. */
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
