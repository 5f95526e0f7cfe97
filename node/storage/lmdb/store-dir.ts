// Manages the store generations in the `member` directory, and tracks which generation is live.
//
//   CURRENT        "store-3\n": the live generation
//   store-3/FORMAT "etcdlike-store 1.0\n": written last, so a directory that has it is complete (store-format.ts)
//   store-3/       LMDB's files
//   snap/db        a hard link to the live generation's data file (db-link.ts)
//   INSTALL        "store-4 1200\n": store-4 becomes live if the WAL's newest snapshot has index 1200
//
// A generation is built beside the live one. It is complete when FORMAT is written, and becomes live when CURRENT is
// replaced, by one rename. A crash can leave one of these states: a directory that is incomplete or that CURRENT does
// not name, which is removed; a complete directory without CURRENT, which is the first generation and becomes live; or
// the finished switch. Generation numbers only grow. A path is never reused while an environment on an older directory
// may be open, since LMDB finds its locks by path.

import { linkSync, rmdirSync, statSync } from "node:fs";
import { dirname } from "node:path";
import { assert } from "../../lib/assert.ts";
import { textOf, utf8 } from "../../lib/bytes.ts";
import { FatalError } from "../../lib/fatal.ts";
import { type Disk, nodeDisk, readWhole, writeAtomically } from "../disk.ts";
import { type LinkingDisk, linkDb } from "./db-link.ts";
import { dataFileName } from "./environment.ts";
import { formatName, readFormat, type StoreFormat, writeFormat } from "./store-format.ts";

const currentName = "CURRENT";
const installName = "INSTALL";

export interface StoreDisk extends LinkingDisk {
  /** Removes an empty directory, possibly asynchronously. */
  rmdir(path: string): void;
}

export const nodeStoreDisk: StoreDisk = {
  ...nodeDisk,
  rmdir: (path) => rmdirSync(path),
  link: (from, to) => linkSync(from, to),
  isSameFile(...paths) {
    const [one, other] = paths.map((path) => statSync(path, { bigint: true, throwIfNoEntry: false }));
    return one !== undefined && one.ino === other?.ino && one.dev === other.dev;
  },
};

/**
 * Completes a snapshot install that a crash interrupted. The generation announced in INSTALL becomes live if the WAL
 * has its snapshot; otherwise it is removed later, with the other obsolete generations. Call this before the store is
 * opened, with the directory locked. Returns the index of the snapshot whose store becomes live.
 */
export function finishInstall(
  path: string,
  loggedSnapshotIndex: number,
  disk: StoreDisk = nodeStoreDisk,
): number | undefined {
  const announced = readInstallFile(path, disk);
  if (announced === undefined) return undefined;
  // If the WAL records the received snapshot, the old store cannot catch up, because the WAL lacks the entries before it.
  // If the WAL records a newer snapshot, this member took it after catching up, and Raft never used the received store.
  const isLogged = loggedSnapshotIndex === announced.index;
  if (isLogged) writeAtomically(disk, path, currentName, utf8(`${announced.generation}\n`));
  disk.unlink(`${path}/${installName}`);
  disk.fsyncDir(path);
  return isLogged ? announced.index : undefined;
}

function readInstallFile(
  path: string,
  disk: StoreDisk,
): { readonly generation: string; readonly index: number } | undefined {
  const file = `${path}/${installName}`;
  const bytes = readWhole(disk, file);
  if (bytes === undefined) return undefined;
  const match = /^(store-[1-9][0-9]{0,14}) ([0-9]{1,16})\n$/.exec(textOf(bytes));
  if (match !== null) return { generation: match[1] as string, index: Number(match[2]) };
  const text = `${file} names no generation and index: ${JSON.stringify(textOf(bytes))}`;
  throw new FatalError("STORE_DAMAGED", text, { file, offset: 0 });
}

/**
 * Returns the directory of the generation that is live after `finishInstall`, or undefined when there is none. Unlike
 * StoreDir it changes nothing, so that a directory which is then rejected keeps all of its generations.
 */
export function findLiveStore(
  path: string,
  loggedSnapshotIndex: number,
  disk: StoreDisk = nodeStoreDisk,
): string | undefined {
  const announced = readInstallFile(path, disk);
  if (announced !== undefined && loggedSnapshotIndex === announced.index) {
    return `${path}/${announced.generation}`;
  }
  const generation = readCurrentFile(path, disk) ?? soleGeneration(path, disk);
  return generation === undefined ? undefined : `${path}/store-${generation}`;
}

function generationsIn(path: string, disk: Disk): number[] {
  return disk
    .readdir(path)
    .map((name) => /^store-([1-9][0-9]{0,14})$/.exec(name)?.[1])
    .filter((digits) => digits !== undefined)
    .map(Number);
}

function completeGenerations(path: string, disk: Disk): number[] {
  return generationsIn(path, disk).filter(
    (generation) => disk.stat(`${path}/store-${generation}/${formatName}`) !== undefined,
  );
}

function namesOf(generations: readonly number[]): string {
  return generations.map((generation) => `store-${generation}`).join(", ");
}

/** Returns the generation that CURRENT names, or undefined when there is no such file. */
function readCurrentFile(path: string, disk: Disk): number | undefined {
  const file = `${path}/${currentName}`;
  const bytes = readWhole(disk, file);
  if (bytes === undefined) return undefined;
  const text = textOf(bytes);
  const digits = /^store-([1-9][0-9]{0,14})\n$/.exec(text)?.[1];
  if (digits === undefined) {
    const message = `${file} does not name a store: ${JSON.stringify(text)}`;
    throw new FatalError("STORE_DAMAGED", message, { file, offset: 0 });
  }
  const generation = Number(digits);
  const complete = completeGenerations(path, disk);
  if (complete.includes(generation)) return generation;
  const others = complete.length === 0 ? "" : ` (the directory has ${namesOf(complete)})`;
  throw new FatalError(
    "STORE_DAMAGED",
    `${file} names store-${generation}, which is missing or incomplete${others}`,
    { file: `${path}/store-${generation}/${formatName}` },
  );
}

/**
 * Returns the generation that becomes live when there is no CURRENT. This happens when the very first start was
 * interrupted before its last step.
 */
function soleGeneration(path: string, disk: Disk): number | undefined {
  const complete = completeGenerations(path, disk);
  if (complete.length <= 1) return complete[0];
  const file = `${path}/${currentName}`;
  const message = `${file} is missing, and there are several stores that it could name: ${namesOf(complete)}`;
  throw new FatalError("STORE_DAMAGED", message, { file });
}

/** Marks a generation as complete. Its files must be complete and synced. */
export function sealGeneration(disk: Disk, path: string, format?: StoreFormat): void {
  // Directory entries become durable in any order, so the data files' entries are synced before FORMAT is written.
  disk.fsyncDir(path);
  writeFormat(disk, path, format);
  disk.fsyncDir(dirname(path));
}

export class StoreDir {
  readonly #disk: StoreDisk;
  readonly #path: string;
  #liveGeneration: number | undefined;
  #lastGeneration: number;

  /** Finds the live `store-N` directory and removes obsolete ones. `path` must be locked, and no store may be open. */
  constructor(path: string, disk: StoreDisk = nodeStoreDisk) {
    this.#disk = disk;
    this.#path = path;
    const found = generationsIn(path, disk);
    this.#lastGeneration = Math.max(0, ...found);
    const current = readCurrentFile(path, disk);
    this.#liveGeneration = current ?? soleGeneration(path, disk);
    if (this.#liveGeneration !== undefined) {
      readFormat(disk, this.#pathOf(this.#liveGeneration));
      if (current === undefined) this.#makeLive(this.#liveGeneration);
    }
    const announced = readInstallFile(path, disk)?.generation;
    for (const generation of found) {
      if (generation !== this.#liveGeneration && this.#pathOf(generation) !== `${path}/${announced}`)
        this.#remove(generation);
    }
    const temporary = `${path}/${currentName}.tmp`;
    if (disk.stat(temporary) !== undefined) disk.unlink(temporary);
  }

  /** The directory of the live store; undefined before the first store is created. */
  get livePath(): string | undefined {
    return this.#liveGeneration === undefined ? undefined : this.#pathOf(this.#liveGeneration);
  }

  /** Points snap/db at the live store, which must exist. */
  linkLive(): void {
    linkDb(this.#disk, this.#path, `${this.livePath}/${dataFileName}`);
  }

  /** Creates the empty directory of a new generation, which is not live yet, and returns its path. */
  begin(): string {
    this.#lastGeneration++;
    const path = this.#pathOf(this.#lastGeneration);
    this.#disk.mkdir(path);
    return path;
  }

  /** Makes a new generation live. Its files must be complete and synced. */
  publish(path: string): void {
    this.seal(path);
    this.#makeLive(this.#numberOf(path));
    this.#removeInstallFile(path);
  }

  /** Marks a generation as complete, unless it is marked already. Its files must be complete and synced. */
  seal(path: string, format?: StoreFormat): void {
    if (this.#disk.stat(`${path}/${formatName}`) === undefined) sealGeneration(this.#disk, path, format);
  }

  /** Replaces the live generation with its defragmented copy, which must be marked complete. Keeps any INSTALL file. */
  replaceLive(path: string): void {
    this.#makeLive(this.#numberOf(path));
  }

  /** Writes INSTALL, which durably records that a complete generation becomes live once the WAL has this snapshot. */
  announce(path: string, index: number): void {
    writeAtomically(this.#disk, this.#path, installName, utf8(`store-${this.#numberOf(path)} ${index}\n`));
  }

  /** Removes a `store-N` directory that never became live. Its LMDB environment must be closed. */
  discard(path: string): void {
    this.#removeInstallFile(path);
    this.#remove(this.#numberOf(path));
  }

  #numberOf(path: string): number {
    const generation = generationsIn(this.#path, this.#disk).find((number) => this.#pathOf(number) === path);
    assert(generation !== undefined, "there is no such generation", { path });
    return generation;
  }

  /** Removes INSTALL if it names this generation. If it names another, that installation may still be in progress. */
  #removeInstallFile(path: string): void {
    if (`${this.#path}/${readInstallFile(this.#path, this.#disk)?.generation}` !== path) return;
    this.#disk.unlink(`${this.#path}/${installName}`);
    this.#disk.fsyncDir(this.#path);
  }

  /** Removes a `store-N` directory that is no longer live. Its LMDB environment must be closed. */
  removeDead(path: string): void {
    const generation = this.#numberOf(path);
    assert(generation !== this.#liveGeneration, "the live generation cannot be discarded", { path });
    this.#remove(generation);
  }

  #pathOf(generation: number): string {
    return `${this.#path}/store-${generation}`;
  }

  #makeLive(generation: number): void {
    writeAtomically(this.#disk, this.#path, currentName, utf8(`store-${generation}\n`));
    this.#liveGeneration = generation;
    this.linkLive();
  }

  /** Removes a generation. FORMAT is deleted first, so that a half-removed generation never looks complete. */
  #remove(generation: number): void {
    const path = this.#pathOf(generation);
    const names = this.#namesIn(path);
    if (names === undefined) return;
    const order = [formatName, ...names.filter((name) => name !== formatName)];
    for (const name of order) {
      if (!names.includes(name)) continue;
      this.#disk.unlink(`${path}/${name}`);
      if (name === formatName) this.#disk.fsyncDir(path);
    }
    this.#disk.rmdir(path);
  }

  /** Lists a directory. Returns undefined if it no longer exists, which can happen because `rmdir` may be asynchronous. */
  #namesIn(path: string): string[] | undefined {
    try {
      return this.#disk.readdir(path);
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code === "ENOENT") return undefined;
      throw error;
    }
  }
}
