// Compares the result of a salvage with the data before the damage, and checks that more damage gives no better result.

import assert from "node:assert/strict";
import { mkdirSync, rmSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { textOf } from "../../node/lib/bytes.ts";
import type { Random } from "../../node/lib/random.ts";
import { salvageInMemory } from "../../node/tools/salvage/testing/in-memory.ts";
import { contentsOf } from "../../node/tools/salvage/testing/member-files.ts";
import type { Files } from "./fixture.ts";

/** For each key, its value, create revision, mod revision, version and lease, with spaces between them. */
export type Keys = ReadonlyMap<string, string>;

export interface Recovered {
  readonly keys: Keys;
  /** The losses, and the values that cannot be verified. */
  readonly listed: readonly {
    readonly kind: string;
    readonly key?: string | undefined;
    readonly revision?: number | undefined;
  }[];
}

const blockBytes = 4096;

/** Returns the keys that are missing, that should be, or whose value or lease differs. */
export function wrongKeys(expected: Keys, keys: Keys): string[] {
  const withoutRevisions = (state: string | undefined) => state?.replace(/ \d+ \d+ \d+( -?\d+)$/, "$1");
  return [...new Set([...expected.keys(), ...keys.keys()])].filter(
    (key) => withoutRevisions(keys.get(key)) !== withoutRevisions(expected.get(key)),
  );
}

/**
 * Returns the wrong keys that the report does not cover. A key that is present must be listed, unless `lacksEntries`:
 * no file says which keys a lost WAL entry changed. Without any loss, the revisions must be right too.
 */
export function unreportedKeys(expected: Keys, { keys, listed }: Recovered, lacksEntries = false): string[] {
  const named = new Set(listed.map(({ key }) => key));
  const unknown = listed.filter(({ kind }) => kind === "revisions");
  const isExact = listed.every(({ kind }) => kind === "unverified");
  const wrong = isExact
    ? [...new Set([...expected.keys(), ...keys.keys()])].filter((key) => keys.get(key) !== expected.get(key))
    : wrongKeys(expected, keys);
  const isCovered = (key: string) =>
    keys.has(key)
      ? lacksEntries && unknown.some(({ revision }) => revision !== undefined)
      : unknown.length > 0;
  return wrong
    .filter((key) => !named.has(key) && !isCovered(key))
    .map((key) => key.slice(0, 6) + key.slice(6).slice(-8));
}

export function writeFiles(dataDir: string, files: Files): void {
  rmSync(dataDir, { recursive: true, force: true });
  for (const [path, bytes] of files) {
    mkdirSync(dirname(join(dataDir, path)), { recursive: true, mode: 0o700 });
    writeFileSync(join(dataDir, path), bytes);
  }
}

/** Salvages the files in this thread. */
export async function recover(dataDir: string, files: Files) {
  writeFiles(dataDir, files);
  const salvaged = await salvageInMemory(dataDir);
  const unverified = salvaged.unverified.map((key) => ({ kind: "unverified", key }));
  const listed = [...salvaged.losses, ...unverified].map((one) => ({
    ...one,
    key: one.key && textOf(one.key),
  }));
  return { ...salvaged, ...contentsOf(salvaged.replay), listed };
}

/**
 * Adds each of several damages to the files in turn, and throws if a salvage then has fewer wrong keys than `keys`.
 * One of them zeroes a random block of the store, and another the head of the damaged page.
 */
export async function checkMoreDamage(
  {
    dataDir,
    files,
    storePath,
    damaged,
  }: {
    readonly dataDir: string;
    readonly files: Files;
    readonly storePath: string;
    readonly damaged?: { readonly block: number; readonly page: number } | undefined;
  },
  { expected, keys }: { readonly expected: Keys; readonly keys: Keys },
  random: Random,
): Promise<void> {
  const store = files.get(storePath);
  if (wrongKeys(expected, keys).length === 0 || store === undefined) return;
  const zeroed = (start: number, bytes: number) =>
    new Map(files).set(storePath, Buffer.from(store).fill(0, start, Math.min(store.length, start + bytes)));
  // Zeros in the damaged block would replace its damage, and can be closer to the original.
  const blocks = [
    random.below(Math.floor(store.length / blockBytes)),
    ...(damaged ? [damaged.page] : []),
  ].filter((block) => block !== damaged?.block);
  const without = (isDropped: (path: string) => boolean) =>
    new Map([...files].filter(([path]) => !isDropped(path)));
  const worse = {
    "both meta pages are zeroed": zeroed(0, storePath.endsWith("/db") ? 8192 : 16_384),
    ...Object.fromEntries(
      blocks.map((block) => [`block ${block} is zeroed`, zeroed(block * blockBytes, blockBytes)]),
    ),
    "the store is deleted": without((path) => path === storePath),
    "the WAL is deleted": without((path) => path.endsWith(".wal")),
  };
  for (const [what, more] of Object.entries(worse)) {
    const result = await recover(dataDir, more).catch((error: Error) => {
      assert.match(error.message, /has no readable store/, what);
    });
    if (result === undefined) continue;
    // If a key's tombstone is lost, the loss of its last value too makes it right by accident.
    const isExact = result.listed.every(({ kind }) => kind === "unverified");
    const countOf = (found: Keys) =>
      wrongKeys(expected, found).filter((key) => isExact || expected.has(key)).length;
    const [before, after] = [countOf(keys), countOf(result.keys)];
    assert.ok(after >= before, `${before} keys are wrong, but only ${after} if also ${what}`);
  }
}
