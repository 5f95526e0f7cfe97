// The corpus on disk. Each moment is a directory BACKEND/NN, which is a data directory with two more files:
//
//   member/      the member's files, as a kill would have left them
//   truth.json   the keys and leases that an undamaged member serves when it starts on these files
//   earlier.v8   the blocks of the store that had another content after earlier commits
import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { deserialize, serialize } from "node:v8";
import { type Backend, firstIndexOf, segmentsIn } from "./backends.ts";
import { type Files, readDataDir, type SparseFile } from "./files.ts";
import type { Layout, Progress } from "./layout.ts";
import type { KeyState, ServedState } from "./served-state.ts";

export type Occasion = "under load" | "idle" | "after a compaction" | "after the defragmentation";

export interface Truth extends ServedState {
  readonly occasion: Occasion;
  /** The revision of the last deletion of each key that was ever deleted. */
  readonly deletions: ReadonlyMap<string, number>;
}

export interface EarlierCommit {
  /** The number of commits that followed this one until the moment. */
  readonly age: number;
  /** The blocks that differ from those of the moment. */
  readonly blocks: ReadonlyMap<number, Buffer>;
  /** Undefined for the empty file with which a defragmentation begins. */
  readonly progress: Progress | undefined;
}

export interface Moment {
  readonly files: Files;
  readonly storePath: string;
  readonly store: SparseFile;
  readonly layout: Layout;
  readonly walFirstIndex: number;
  /** Oldest first. */
  readonly earlier: readonly EarlierCommit[];
  readonly truth: Truth;
}

/** Returns the directories of the moments in the corpus of one backend, oldest first. */
export function momentDirsIn(dir: string): string[] {
  return readdirSync(dir)
    .sort()
    .map((name) => join(dir, name));
}

export function readMoment(backend: Backend, dir: string): Moment {
  const files = readDataDir(dir);
  const storePath = backend.storePathIn(dir);
  const store = files.get(storePath) as SparseFile;
  return {
    files,
    storePath,
    store,
    layout: backend.layoutOf(store.bytes),
    walFirstIndex: firstIndexOf(segmentsIn(dir)[0] ?? ""),
    earlier: deserialize(readFileSync(join(dir, "earlier.v8"))) as EarlierCommit[],
    truth: readTruth(dir),
  };
}

export function writeEarlierCommits(dir: string, earlier: readonly EarlierCommit[]): void {
  writeFileSync(join(dir, "earlier.v8"), serialize(earlier));
}

export function writeTruth(dir: string, truth: Truth): void {
  const mapsAsEntries = (_: string, value: unknown) => (value instanceof Map ? [...value] : value);
  writeFileSync(join(dir, "truth.json"), JSON.stringify(truth, mapsAsEntries));
}

function readTruth(dir: string): Truth {
  const { occasion, revision, keys, leases, deletions } = JSON.parse(
    readFileSync(join(dir, "truth.json"), "utf8"),
  );
  return {
    occasion,
    revision,
    keys: new Map<string, KeyState>(keys),
    leases: new Map<string, number>(leases),
    deletions: new Map<string, number>(deletions),
  };
}
