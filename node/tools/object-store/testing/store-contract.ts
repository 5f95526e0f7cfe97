// The contract tests that every storage back end must pass. Back-end-specific failures are tested with each back end.

import assert from "node:assert/strict";
import { buffer } from "node:stream/consumers";
import type { TestContext } from "node:test";
import { utf8 } from "../../../lib/bytes.ts";
import { type ArtifactStore, MissingArtifact, StoreError } from "../store.ts";

const textOf = async (store: ArtifactStore) => String(await buffer(store.read()));

async function listingOf(dir: ArtifactStore): Promise<readonly string[]> {
  const lines: string[] = [];
  for await (const { name, sizeBytes } of dir.list()) lines.push(`${name} ${sizeBytes}`);
  return lines.sort();
}

const cases: Readonly<Record<string, (dir: ArtifactStore) => Promise<void>>> = {
  async "a file cannot be overwritten, and reads back unchanged"(dir) {
    const file = dir.extendedBy("a b/ä+%20.db");
    assert.equal(await file.exists(), false);
    assert.equal(await file.write([utf8("one "), utf8(""), utf8("two")]), true);
    assert.equal(await file.write([utf8("other")]), false);
    assert.deepEqual([await file.exists(), await textOf(file)], [true, "one two"]);
    assert.deepEqual(await listingOf(dir), ["a b/ä+%20.db 7"]);
  },

  async "exactly one of several concurrent writers creates a file"(dir) {
    const texts = ["1", "2", "3"];
    const won = await Promise.all(texts.map((text) => dir.extendedBy("a").write([utf8(text)])));
    assert.deepEqual(
      texts.filter((_, i) => won[i]),
      [await textOf(dir.extendedBy("a"))],
    );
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

  async "replace creates or overwrites a file, and remove can be repeated"(dir) {
    const file = dir.extendedBy("a");
    for (const text of ["first", "second"]) {
      await file.replace(utf8(text));
      assert.equal(await textOf(file), text);
    }
    for (const isPermanent of [false, true, false]) await file.remove({ isPermanent });
    assert.equal(await file.exists(), false);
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
  },
};

/** `empty` is a directory without files. */
export async function checkStoreContract(t: TestContext, empty: ArtifactStore): Promise<void> {
  for (const [i, [name, check]] of Object.entries(cases).entries())
    await t.test(name, () => check(empty.extendedBy(`${i}/`)));
}
