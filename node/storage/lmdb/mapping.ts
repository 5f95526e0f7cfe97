// Checks in advance that LMDB can map a store's files. The `lmdb` package uses freed memory after a failed open and a
// null pointer after a failed remap, and a write to a sparse page on a full disk raises SIGBUS. Each would crash the
// process without an error message. Tested here, and with real limits and full disks in test/e2e/hosts.

import {
  closeSync,
  constants,
  openSync,
  realpathSync,
  rmSync,
  statSync,
  truncateSync,
  writeFileSync,
} from "node:fs";
import { FatalError } from "../../lib/fatal.ts";
import { addressSpaceInUseBytes, addressSpaceLimitBytes } from "../../lib/memory/address-space.ts";
import { readKernelFile } from "../../lib/memory/kernel-file.ts";
import { humanBytes } from "../../lib/text/human-bytes.ts";
import { pageBytes } from "./pages/page-size.ts";

const gibibyte = 2 ** 30;

/** The same as etcd's initial mmap size. A store that outgrows it is remapped. */
const defaultMapBytes = 10 * gibibyte;
/** The address space that store mappings must leave free for threads, heaps and buffers. */
const headroomBytes = gibibyte;
/** The size of lock.mdb: enough for LMDB's header and its 126 reader slots of 64 bytes. */
const lockFileBytes = 16 * 1024;

const limitBytes = addressSpaceLimitBytes();

export const isAddressSpaceLimited = limitBytes !== undefined;

export interface AddressSpace {
  readonly limitBytes: number;
  readonly inUseBytes: number;
}

/** Returns the size of the mapping for a store's data file. Throws ADDRESS_SPACE_FULL when the store does not fit. */
export function mapBytesFor(file: string): number {
  // LMDB environments on one directory share a mapping, so a file that is already mapped needs no more address space.
  if (limitBytes === undefined || isMapped(file)) return defaultMapBytes;
  const storeBytes = statSync(file, { throwIfNoEntry: false })?.size ?? 0;
  return fitMapping({ file, storeBytes }, { limitBytes, inUseBytes: addressSpaceInUseBytes() });
}

interface Store {
  readonly file: string;
  readonly storeBytes: number;
}

/** Returns less than half the free address space, so that a second store and the threads that write it still fit. */
export function fitMapping({ file, storeBytes }: Store, space: AddressSpace): number {
  const neededBytes = sizeAfterWrite(storeBytes);
  const freeBytes = freeVmBytes(file, neededBytes, space);
  const withGrowth = Math.min(freeBytes, 1.5 * neededBytes);
  const bytes = Math.max(withGrowth, Math.min((freeBytes - headroomBytes) / 2, defaultMapBytes));
  return Math.floor(bytes / 2 ** 20) * 2 ** 20;
}

/**
 * Throws ADDRESS_SPACE_FULL when the next write may outgrow the mapping, and a larger mapping would not fit. To grow,
 * LMDB maps twice the store's size, and keeps the old mapping.
 */
export function checkGrowth({ file, storeBytes }: Store, mapBytes: number): void {
  const neededBytes = sizeAfterWrite(storeBytes);
  if (limitBytes === undefined || neededBytes <= mapBytes) return;
  freeVmBytes(file, 2 * neededBytes, { limitBytes, inUseBytes: addressSpaceInUseBytes() });
}

/** Estimates the store's size after a transaction, which adds its records and copies of the pages that it changes. */
function sizeAfterWrite(storeBytes: number): number {
  return storeBytes + Math.min(storeBytes, gibibyte) + gibibyte / 8;
}

/** Returns the address space left for stores. Throws ADDRESS_SPACE_FULL if it is less than `neededBytes`. */
function freeVmBytes(file: string, neededBytes: number, { limitBytes, inUseBytes }: AddressSpace): number {
  const freeBytes = limitBytes - inUseBytes - headroomBytes;
  if (freeBytes >= neededBytes) return freeBytes;
  const text =
    `cannot map ${file}: the process needs ${humanBytes(inUseBytes + headroomBytes + neededBytes)} of address space, ` +
    `but is limited to ${humanBytes(limitBytes)}; raise the limit (ulimit -v, LimitAS)`;
  throw new FatalError("ADDRESS_SPACE_FULL", text, { file });
}

function isMapped(file: string): boolean {
  if (statSync(file, { throwIfNoEntry: false }) === undefined) return false;
  return readKernelFile("/proc/self/maps").includes(` ${realpathSync(file)}\n`);
}

export interface StoreFiles {
  readonly dataFile: string;
  readonly lockFile: string;
}

/** Opens or creates the files before LMDB does, so that a failure throws a system error instead of crashing LMDB. */
export function prepareFiles({ dataFile, lockFile }: StoreFiles): void {
  closeSync(openSync(dataFile, constants.O_RDWR | constants.O_CREAT, 0o600));
  createLockFile(lockFile);
  if (statSync(dataFile).size > 0) return;
  try {
    // LMDB writes two meta pages into an empty file. This checks that the disk has space for them.
    writeFileSync(dataFile, new Uint8Array(2 * pageBytes));
  } finally {
    truncateSync(dataFile);
  }
}

/** Creates the lock file unless it exists. Throws the system's error. */
export function createLockFile(lockFile: string): void {
  try {
    // LMDB would create a sparse file. An existing one is not opened, since closing it would release LMDB's locks.
    writeFileSync(lockFile, new Uint8Array(lockFileBytes), { flag: "wx", mode: 0o600 });
  } catch (error) {
    const { code, syscall } = error as NodeJS.ErrnoException;
    if (code === "EEXIST") return;
    if (syscall === "write") rmSync(lockFile);
    throw error;
  }
}
