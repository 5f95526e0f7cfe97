// An in-memory disk with the worst-case behaviour of a real disk in a power cut.
//
// Writes and size changes are durable after fdatasync of the file, and directory entries after fsyncDir. After a crash,
// each 512-byte sector written since then independently has any of its versions; a file has any of its sizes, with
// zeros where nothing arrived; and any subset of the directory changes is applied. Any operation can be made to fail
// with an error code, and the power can be cut before any operation.

import { assert, must } from "../../node/lib/assert.ts";
import { equalBytes } from "../../node/lib/bytes.ts";
import type { Random } from "../../node/lib/random.ts";
import type { Disk, DiskFile, DiskStat } from "../../node/storage/disk.ts";

const sectorBytes = 512;

/** Thrown by the operation before which the power was cut, and by all later operations until `crash`. */
export class PowerCut extends Error {
  override readonly name = "PowerCut";
}

type FileChange =
  | { readonly kind: "write"; readonly position: number; readonly bytes: Uint8Array }
  | { readonly kind: "truncate"; readonly bytes: number };

interface Inode {
  readonly isDirectory: boolean;
  live: Uint8Array;
  durable: Uint8Array;
  /** The changes since the last sync, in order. */
  changes: FileChange[];
}

interface OpenFile {
  readonly path: string;
  readonly inode: Inode;
  readonly isSynchronous: boolean;
}

type Names = Map<string, Inode>;

interface NameChange {
  readonly directory: string;
  apply(names: Names): void;
}

export interface DiskCall {
  readonly kind: string;
  readonly path: string;
  readonly bytes?: Uint8Array;
}

/** The kinds of data that a power cut may lose. */
export interface DiskLosses {
  /** Unsynced writes to files. */
  readonly writes: boolean;
  /** Individual sectors of unsynced writes, rather than only the newest whole writes. */
  readonly torn: boolean;
  /** File creations, renames and removals whose directory was not synced. */
  readonly names: boolean;
}

/** Counts a power cut's losses: files with lost writes, those among them that kept a part, and directory changes. */
export interface LossCounts {
  readonly writes: number;
  readonly torn: number;
  readonly names: number;
}

const everyLoss: DiskLosses = { writes: true, torn: true, names: true };

export class SimDisk implements Disk {
  readonly #observe: (call: DiskCall) => void;
  #live: Names = new Map();
  #durable: Names = new Map();
  #nameChanges: NameChange[] = [];
  readonly #open = new Map<DiskFile, OpenFile>();
  #nextFile = 3;
  #calls = 0;
  #failures = 0;
  #failAt: { readonly call: number; readonly code: string } | undefined;
  #powerCutAt = Number.POSITIVE_INFINITY;
  #isOff = false;

  constructor(observe: (call: DiskCall) => void = () => {}) {
    this.#observe = observe;
    for (const names of [this.#live, this.#durable]) names.set("/", emptyInode(true));
  }

  /** The number of modifying or syncing operations so far. The power can be cut before each of them. */
  get calls(): number {
    return this.#calls;
  }

  /** The number of injected failures so far. */
  get failures(): number {
    return this.#failures;
  }

  /** Lets `count` modifying operations succeed, then fails the next one with `code`. */
  failAfter(count: number, code: "EIO" | "ENOSPC"): void {
    this.#failAt = { call: this.#calls + count, code };
  }

  /** Lets `count` modifying operations succeed, then cuts the power before the next one. */
  cutPowerAfter(count: number): void {
    this.#powerCutAt = this.#calls + count;
  }

  /** Resets the disk to its state after a reboot, and closes all files. Returns counts of the losses. */
  crash(random: Random, losses: DiskLosses = everyLoss): LossCounts {
    const counts = { writes: 0, torn: 0, names: 0 };
    for (const change of this.#nameChanges) {
      if (!losses.names || random.below(2) === 0) change.apply(this.#durable);
      else counts.names++;
    }
    this.#nameChanges = [];
    for (const inode of new Set(this.#durable.values())) {
      const { live } = inode;
      const durable = inode.durable.slice();
      if (!losses.writes) inode.durable = live;
      else inode.durable = losses.torn ? survivor(inode, random) : wholeSurvivor(inode, random);
      if (losses.writes && !equalBytes(inode.durable, live)) {
        counts.writes++;
        if (losses.torn && !equalBytes(inode.durable, durable)) counts.torn++;
      }
      inode.live = inode.durable.slice();
      inode.changes = [];
    }
    // If a directory's own entry was lost, its contents are lost too.
    for (const path of [...this.#durable.keys()].sort()) {
      if (this.#durable.get(parentOf(path))?.isDirectory !== true) this.#durable.delete(path);
    }
    this.#live = new Map(this.#durable);
    this.#open.clear();
    this.#isOff = false;
    this.#powerCutAt = Number.POSITIVE_INFINITY;
    this.#failAt = undefined;
    return counts;
  }

  /** Simulates a process crash without a reboot: open files are closed, and no data is lost. */
  kill(): void {
    this.#open.clear();
    this.#isOff = false;
    this.#powerCutAt = Number.POSITIVE_INFINITY;
  }

  /** Returns copies of all files by path, as a reader sees them now. */
  files(): Map<string, Uint8Array> {
    const files = new Map<string, Uint8Array>();
    for (const [path, inode] of this.#live) if (!inode.isDirectory) files.set(path, inode.live.slice());
    return files;
  }

  /** Durably replaces a file's content. Tests use this to corrupt files. */
  plant(path: string, bytes: Uint8Array): void {
    const inode = { isDirectory: false, live: bytes.slice(), durable: bytes.slice(), changes: [] };
    for (const names of [this.#live, this.#durable]) names.set(path, inode);
  }

  open(path: string, mode: "readOnly" | "readWrite" | "synchronous"): DiskFile {
    if (this.#isOff) throw new PowerCut(`no power to open ${path} ${mode}`);
    const inode = this.#live.get(path);
    if (inode === undefined) throw systemError("ENOENT", `open ${path}`);
    return this.#openInode(path, inode, mode);
  }

  create(path: string, mode?: "synchronous"): DiskFile {
    this.#change({ kind: "create", path });
    const known = this.#live.get(path);
    if (known !== undefined) {
      this.#resize(known, 0);
      return this.#openInode(path, known, mode);
    }
    const inode = emptyInode(false);
    this.#rename(path, (names) => names.set(path, inode));
    return this.#openInode(path, inode, mode);
  }

  close(file: DiskFile): void {
    this.#open.delete(file);
  }

  pread(file: DiskFile, target: Uint8Array, position: number): number {
    const { inode } = this.#file(file);
    const part = inode.live.subarray(position, position + target.length);
    target.set(part);
    return part.length;
  }

  pwrite(file: DiskFile, bytes: Uint8Array, position: number): void {
    this.startWrite(file, bytes, position);
    this.finishWrite(file);
  }

  /** Ends a write. For a synchronous file, the power can be cut between `startWrite` and this call. */
  finishWrite(file: DiskFile): void {
    if (this.#file(file).isSynchronous) this.fdatasync(file);
  }

  startWrite(file: DiskFile, bytes: Uint8Array, position: number): void {
    const { path, inode } = this.#file(file);
    this.#change({ kind: "write", path, bytes });
    const change = { kind: "write", position, bytes: bytes.slice() } as const;
    inode.live = applied(inode.live, change);
    inode.changes.push(change);
  }

  fdatasync(file: DiskFile): void {
    const { path, inode } = this.#file(file);
    try {
      this.#change({ kind: "sync", path });
    } catch (error) {
      // As on Linux, the pages are now marked clean. They stay readable until a power cut, but no later sync writes
      // them unless they are written again.
      if (!(error instanceof PowerCut)) inode.changes = [];
      throw error;
    }
    for (const change of inode.changes) inode.durable = applied(inode.durable, change);
    inode.changes = [];
  }

  truncate(file: DiskFile, bytes: number): void {
    const { path, inode } = this.#file(file);
    this.#change({ kind: "truncate", path });
    this.#resize(inode, bytes);
  }

  rename(from: string, to: string): void {
    assert(parentOf(from) === parentOf(to), "renames stay within a directory", { from, to });
    this.#change({ kind: "rename", path: to });
    if (!this.#live.has(from)) throw systemError("ENOENT", `rename ${from}`);
    this.#rename(to, (names) => {
      const inode = names.get(from);
      if (inode === undefined) return;
      names.delete(from);
      names.set(to, inode);
    });
  }

  unlink(path: string): void {
    this.#change({ kind: "unlink", path });
    if (!this.#live.has(path)) throw systemError("ENOENT", `unlink ${path}`);
    this.#rename(path, (names) => names.delete(path));
  }

  mkdir(path: string): void {
    this.#change({ kind: "mkdir", path });
    if (this.#live.has(path)) throw systemError("EEXIST", `mkdir ${path}`);
    if (!this.#live.has(parentOf(path))) throw systemError("ENOENT", `mkdir ${path}`);
    const inode = emptyInode(true);
    this.#rename(path, (names) => names.set(path, inode));
  }

  readdir(path: string): string[] {
    if (this.#live.get(path)?.isDirectory !== true) throw systemError("ENOENT", `readdir ${path}`);
    const names: string[] = [];
    for (const name of this.#live.keys()) {
      if (name !== "/" && parentOf(name) === path) names.push(name.slice(name.lastIndexOf("/") + 1));
    }
    return names.sort();
  }

  stat(path: string): DiskStat | undefined {
    const inode = this.#live.get(path);
    return inode === undefined ? undefined : { bytes: inode.live.length, isDirectory: inode.isDirectory };
  }

  fsyncDir(path: string): void {
    this.#change({ kind: "syncDirectory", path });
    for (const change of this.#nameChanges) if (change.directory === path) change.apply(this.#durable);
    this.#nameChanges = this.#nameChanges.filter((change) => change.directory !== path);
  }

  #change(call: DiskCall): void {
    if (this.#calls >= this.#powerCutAt) this.#isOff = true;
    if (this.#isOff) throw new PowerCut(`power cut in front of ${call.kind} ${call.path}`);
    const number = this.#calls++;
    this.#observe(call);
    if (this.#failAt?.call !== number) return;
    const { code } = this.#failAt;
    this.#failAt = undefined;
    this.#failures++;
    throw systemError(code, `${call.kind} ${call.path}`);
  }

  #rename(path: string, apply: (names: Names) => void): void {
    apply(this.#live);
    this.#nameChanges.push({ directory: parentOf(path), apply });
  }

  #resize(inode: Inode, bytes: number): void {
    const change = { kind: "truncate", bytes } as const;
    inode.live = applied(inode.live, change);
    inode.changes.push(change);
  }

  #openInode(path: string, inode: Inode, mode: string | undefined): DiskFile {
    const file = this.#nextFile++;
    this.#open.set(file, { path, inode, isSynchronous: mode === "synchronous" });
    return file;
  }

  #file(file: DiskFile): OpenFile {
    if (this.#isOff) throw new PowerCut("no power");
    return must(this.#open.get(file), "the file is open", { file });
  }
}

/** Returns the durable content plus a random prefix of the unsynced changes. */
function wholeSurvivor(inode: Inode, random: Random): Uint8Array {
  let content = inode.durable;
  for (const change of inode.changes.slice(0, random.below(inode.changes.length + 1))) {
    content = applied(content, change);
  }
  return content;
}

/** Returns the durable content plus a random, sector-wise subset of the unsynced changes. */
function survivor(inode: Inode, random: Random): Uint8Array {
  let content = inode.durable;
  if (inode.changes.length === 0) return content;
  let size = content.length;
  // Choose how many changes the file size, and then each sector, has received.
  const sizeVersion = random.below(inode.changes.length + 1);
  const touches = new Map<number, number>();
  for (const change of inode.changes) {
    for (const sector of sectorsOf(change)) touches.set(sector, (touches.get(sector) ?? 0) + 1);
  }
  const versions = new Map<number, number>();
  for (const [sector, count] of touches) versions.set(sector, random.below(count + 1));
  for (const [i, change] of inode.changes.entries()) {
    if (change.kind === "truncate") {
      if (i < sizeVersion) content = applied(content, change);
      if (i < sizeVersion) size = change.bytes;
      continue;
    }
    if (i < sizeVersion) size = Math.max(size, change.position + change.bytes.length);
    for (const sector of sectorsOf(change)) {
      const left = versions.get(sector) ?? 0;
      if (left === 0) continue;
      versions.set(sector, left - 1);
      const start = Math.max(change.position, sector * sectorBytes);
      const end = Math.min(change.position + change.bytes.length, (sector + 1) * sectorBytes);
      const bytes = change.bytes.subarray(start - change.position, end - change.position);
      content = applied(content, { kind: "write", position: start, bytes });
    }
  }
  return applied(content, { kind: "truncate", bytes: size });
}

function sectorsOf(change: FileChange): number[] {
  if (change.kind === "truncate" || change.bytes.length === 0) return [];
  const first = Math.floor(change.position / sectorBytes);
  const last = Math.floor((change.position + change.bytes.length - 1) / sectorBytes);
  return Array.from({ length: last - first + 1 }, (_, i) => first + i);
}

/** Returns the content after a change. The array is modified in place if it is large enough. */
function applied(content: Uint8Array, change: FileChange): Uint8Array {
  const end = change.kind === "truncate" ? change.bytes : change.position + change.bytes.length;
  if (change.kind === "truncate" && end < content.length) return content.slice(0, end);
  let target = content;
  if (end > content.length) {
    target = new Uint8Array(end);
    target.set(content);
  }
  if (change.kind === "write") target.set(change.bytes, change.position);
  return target;
}

function emptyInode(isDirectory: boolean): Inode {
  return { isDirectory, live: new Uint8Array(0), durable: new Uint8Array(0), changes: [] };
}

function parentOf(path: string): string {
  if (path === "/") return "/";
  const slash = path.lastIndexOf("/");
  return slash <= 0 ? "/" : path.slice(0, slash);
}

function systemError(code: string, what: string): NodeJS.ErrnoException {
  return Object.assign(new Error(`${code}: ${what}`), { code });
}
