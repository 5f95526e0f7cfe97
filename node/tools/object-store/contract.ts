// What snapshots and archives need from their storage. The tests run these cases against every back end, and
// `etcdlike storage check` runs them against a user's own.

import assert from "node:assert/strict";
import { createHash, randomBytes } from "node:crypto";
import { buffer } from "node:stream/consumers";
import { utf8 } from "../../lib/bytes.ts";
import { partBytes } from "./parts.ts";
import { type ArtifactStore, type Chunks, MissingArtifact, StoreError } from "./store.ts";

const textOf = async (store: ArtifactStore) => String(await buffer(store.read()));

async function listingOf(dir: ArtifactStore): Promise<readonly string[]> {
  const lines: string[] = [];
  for await (const { name, sizeBytes } of dir.list()) lines.push(`${name} ${sizeBytes}`);
  return lines.sort();
}

/** Yields `sizeBytes` that are unique to `block`, without holding them in memory. */
function* contentOf(block: Uint8Array, sizeBytes: number): Generator<Uint8Array> {
  for (let offset = 0; offset < sizeBytes; offset += block.length)
    yield block.subarray(0, sizeBytes - offset);
}

/** A block's length does not divide `partBytes`, so that no two parts are equal. */
const newBlock = () => randomBytes(1_000_003);

async function digestOf(chunks: Chunks): Promise<string> {
  const hash = createHash("sha256");
  for await (const chunk of chunks) hash.update(chunk);
  return hash.digest("hex");
}

/** Each case gets an empty directory, and rejects if the storage fails it. */
export const contractCases: Readonly<Record<string, (dir: ArtifactStore) => Promise<void>>> = {
  async "a file cannot be overwritten, and reads back unchanged"(dir) {
    const file = dir.extendedBy("a b/ä+%20&#.db");
    assert.equal(await file.exists(), false);
    assert.equal(await file.write([utf8("one "), utf8(""), utf8("two")]), true);
    assert.equal(await file.write([utf8("other")]), false);
    assert.deepEqual([await file.exists(), await textOf(file)], [true, "one two"]);
    assert.deepEqual(await listingOf(dir), ["a b/ä+%20&#.db 7"]);
  },

  async "exactly one of several concurrent writers creates a file"(dir) {
    const texts = ["1", "2", "3"];
    const won = await Promise.all(texts.map((text) => dir.extendedBy("a").write([utf8(text)])));
    assert.deepEqual(
      texts.filter((_, i) => won[i]),
      [await textOf(dir.extendedBy("a"))],
    );
  },

  async "a large file appears whole, and only one of two concurrent writers creates it"(dir) {
    const sizeBytes = partBytes + 12_345;
    const blocks = [newBlock(), newBlock()];
    const file = dir.extendedBy("a");
    const won = await Promise.all(blocks.map((block) => file.write(contentOf(block, sizeBytes))));
    const winners = blocks.filter((_, i) => won[i]).map((block) => digestOf(contentOf(block, sizeBytes)));
    assert.deepEqual(await Promise.all(winners), [await digestOf(file.read())]);
  },

  async "a file that ends exactly with a part is complete, and an interrupted upload leaves no file"(dir) {
    const block = newBlock();
    function* broken() {
      yield* contentOf(block, partBytes + 1);
      throw new Error("the source broke");
    }
    const file = dir.extendedBy("a");
    await assert.rejects(file.write(broken()), /the source broke/);
    assert.deepEqual([await file.exists(), await listingOf(dir)], [false, []]);
    assert.equal(await file.write(contentOf(block, partBytes)), true);
    assert.equal(await digestOf(file.read()), await digestOf(contentOf(block, partBytes)));
  },

  async "a write whose source fails leaves no file, and reports the source's error"(dir) {
    function* broken() {
      yield utf8("half");
      throw new Error("the source broke");
    }
    await dir.extendedBy("empty").write([]);
    await assert.rejects(dir.extendedBy("a").write(broken()), /the source broke/);
    assert.deepEqual(await listingOf(dir), ["empty 0"]);
  },

  async "replace creates or overwrites a file, remove can be repeated, and the name is free again"(dir) {
    const file = dir.extendedBy("a");
    for (const text of ["first", "second"]) {
      await file.replace(utf8(text));
      assert.equal(await textOf(file), text);
    }
    for (const isPermanent of [false, true, false]) await file.remove({ isPermanent });
    assert.deepEqual([await file.exists(), await listingOf(dir)], [false, []]);
    assert.equal(await file.write([utf8("again")]), true);
  },

  async "a missing file or directory is reported as a StoreError"(dir) {
    const isMissing = (error: unknown) => error instanceof StoreError && error.reason === "missing";
    await assert.rejects(textOf(dir.extendedBy("a")), MissingArtifact);
    await assert.rejects(dir.extendedBy("a").modifiedMs(), isMissing);
    const listed = await listingOf(dir.extendedBy("none/")).catch((error) => (isMissing(error) ? [] : error));
    assert.deepEqual(listed, []);
    await dir.extendedBy("none/").removeUnfinished();
  },

  async "a listing is recursive, and removing a directory keeps its files"(dir) {
    for (const name of ["a/1", "a/b/2", "ab/3"]) await dir.extendedBy(name).write([utf8(name)]);
    await dir.extendedBy("a/").remove();
    await dir.removeUnfinished();
    assert.deepEqual(await listingOf(dir.extendedBy("a/")), ["1 3", "b/2 5"]);
  },

  async "the probe detects conditional writes and reads the storage's clock, and leaves no file"(dir) {
    await dir.extendedBy("a").write([]);
    const { isExclusive, modifiedMs } = await dir.extendedBy("probe").probe();
    assert.equal(isExclusive, true);
    assert.ok(modifiedMs >= (await dir.extendedBy("a").modifiedMs()));
    assert.deepEqual(await listingOf(dir), ["a 0"]);
    // A versioned bucket still has an old version, which no listing shows.
    await dir.extendedBy("probe").remove({ isPermanent: true });
  },
};
