// Scratch space, which often holds decrypted data. Prefer a file without a name, which the kernel frees however the process
// ends. A scratch directory is removed at the exit or after a signal, and after a kill by the next process that creates
// one beside it.
//
//   etcdlike-scratch-RANDOM/.lock        locked for as long as the directory is in use
//   etcdlike-scratch-RANDOM/.lock-SCOPE  created once the lock is held; names the processes that can see the lock
//
// A PID proves nothing in another PID namespace, but a lock does. A network file system may keep its locks on each host,
// so there the directory of another host or an earlier boot must also have been idle for a day.

import { randomBytes } from "node:crypto";
import {
  closeSync,
  existsSync,
  lstatSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  unlinkSync,
  utimes,
} from "node:fs";
import { type FileHandle, unlink } from "node:fs/promises";
import { hostname } from "node:os";
import { join } from "node:path";
import { DatabaseSync } from "node:sqlite";
import { onExit } from "../interruption.ts";
import { isBusy } from "../sqlite.ts";
import { createPrivateFile, ensurePrivateDir, openPrivateFile, writePrivateFile } from "./private-files.ts";

const namePattern = /^etcdlike-scratch-[0-9a-f]{16}$/;
const lockName = ".lock";
const heartbeatMs = 60_000;
/** This is far more than any synchronous work takes, and than the clocks of two hosts differ. */
const abandonedAfterMs = 24 * 3_600_000;

export interface ScratchDir extends Disposable {
  readonly path: string;
}

/** Returns the descriptor of a private file in `dir` that has no name. */
export function createUnnamedFile(dir: string): number {
  const path = `${newPathIn(dir)}.tmp`;
  const descriptor = createPrivateFile(path);
  try {
    unlinkSync(path);
  } catch (error) {
    closeSync(descriptor);
    throw error;
  }
  return descriptor;
}

/** Like `createUnnamedFile`, for a disk that may stall. */
export async function openUnnamedFile(dir: string): Promise<FileHandle> {
  const path = `${newPathIn(dir)}.tmp`;
  const handle = await openPrivateFile(path);
  await unlink(path).catch(async (error: unknown) => {
    await handle.close();
    throw error;
  });
  return handle;
}

/** Creates a private directory in `parent`, which is created if it is missing. Throws the system's error. */
export function createScratchDir(parent: string): ScratchDir {
  ensurePrivateDir(parent);
  const path = newPathIn(parent);
  let lock: Lock | undefined;
  const remove = () => {
    // NFS and Windows cannot remove a directory in which a file is open.
    if (lock instanceof DatabaseSync && lock.isOpen) lock.close();
    removeDir(path);
  };
  using stack = new DisposableStack();
  stack.use(onExit(remove));
  ensurePrivateDir(path);
  stack.defer(remove);
  // The owner of a new file need not be this process's user, as on an NFS share that squashes root. Nor need the file system have
  // this host's clock.
  const { uid, mtimeMs } = statSync(path);
  removeAbandonedScratch(parent, uid, mtimeMs);
  writePrivateFile(join(path, lockName), "");
  lock = tryLock(path);
  if (lock instanceof DatabaseSync) writePrivateFile(scopeFileOf(path), "");
  stack.use(setInterval(() => utimes(path, new Date(), new Date(), () => {}), heartbeatMs).unref());
  const owned = stack.move();
  return { path, [Symbol.dispose]: () => owned.dispose() };
}

export function isScratchName(name: string): boolean {
  return namePattern.test(name);
}

/** Removes the scratch directories in `parent` that killed processes of this user have left, where that is permitted. */
export function removeAbandonedScratch(parent: string, uid = process.getuid?.(), nowMs = Date.now()): void {
  for (const path of scratchDirsIn(parent)) {
    try {
      const stat = lstatSync(path);
      if (!stat.isDirectory() || stat.uid !== (uid ?? stat.uid)) continue;
      const isIdle = nowMs - stat.mtimeMs > abandonedAfterMs;
      if (!isIdle && !existsSync(scopeFileOf(path))) continue;
      const state = lockStateOf(path);
      if (state === "free" || (state === "unknown" && isIdle)) removeDir(path);
    } catch (error) {
      // Its owner or another process may be removing it too. A leftover must not make this command fail.
      if ((error as NodeJS.ErrnoException).syscall === undefined) throw error;
    }
  }
}

/** Whether a process holds the lock of a scratch directory in `parent`. */
export function hasScratchInUse(parent: string): boolean {
  return scratchDirsIn(parent).some((path) => lockStateOf(path) === "held");
}

function newPathIn(dir: string): string {
  return join(dir, `etcdlike-scratch-${randomBytes(8).toString("hex")}`);
}

function scratchDirsIn(parent: string): readonly string[] {
  return namesIn(parent)
    .filter(isScratchName)
    .map((name) => join(parent, name));
}

function namesIn(dir: string): readonly string[] {
  try {
    return readdirSync(dir);
  } catch (error) {
    // A shared temporary directory can allow writing without listing.
    if (["EACCES", "ENOENT", "ENOTDIR"].includes((error as NodeJS.ErrnoException).code ?? "")) return [];
    throw error;
  }
}

/** The lock's files go last, so that the next process can finish a removal that was killed. */
function removeDir(path: string): void {
  // A worker thread or a child process may still be creating files.
  const options = { recursive: true, force: true, maxRetries: 5 };
  for (const name of namesIn(path)) if (!name.startsWith(lockName)) rmSync(join(path, name), options);
  rmSync(path, options);
}

/** A lock is "unknown" on a file system without locks, and if its file is missing. */
type Lock = DatabaseSync | "held" | "unknown";

/** Node has no flock. SQLite takes a POSIX record lock, and also knows the locks that this process holds. */
function tryLock(dir: string): Lock {
  const path = join(dir, lockName);
  if (!existsSync(path)) return "unknown";
  let database: DatabaseSync | undefined;
  try {
    database = new DatabaseSync(path, { timeout: 0 });
    database.exec("PRAGMA journal_mode = MEMORY; BEGIN EXCLUSIVE");
    return database;
  } catch (error) {
    database?.close();
    return isBusy(error) ? "held" : "unknown";
  }
}

function lockStateOf(dir: string): "free" | "held" | "unknown" {
  const lock = tryLock(dir);
  if (typeof lock === "string") return lock;
  lock.close();
  return "free";
}

/** Processes see each other's locks on a block device. Elsewhere, they must share a kernel and a file system. */
function scopeFileOf(dir: string): string {
  const { dev } = statSync(dir);
  // Linux gives the major number 0 to file systems without a device of their own, such as NFS, FUSE and 9p.
  const isOnBlockDevice = process.platform === "linux" && ((dev >> 8) & 0xfff) !== 0;
  return join(dir, `${lockName}-${isOnBlockDevice ? "disk" : `${kernelId()}-${dev}`}`);
}

function kernelId(): string {
  try {
    return readFileSync("/proc/sys/kernel/random/boot_id", "latin1").trim();
  } catch {
    // Other systems have no boot ID, and a sandbox may hide it.
    return encodeURIComponent(hostname());
  }
}
