// The behaviour that every back end must have. Faults that only one of them has are tested beside it.

import assert from "node:assert/strict";
import { buffer } from "node:stream/consumers";
import type { TestContext } from "node:test";
import { utf8 } from "../../../lib/bytes.ts";
import { type ArtifactStore, MissingArtifact, StoreError } from "../store.ts";

const textOf = async (store: ArtifactStore) => String(await buffer(store.read()));

async function listingOf(folder: ArtifactStore): Promise<readonly string[]> {
  const lines: string[] = [];
  for await (const { name, sizeBytes } of folder.list()) lines.push(`${name} ${sizeBytes}`);
  return lines.sort();
}

const cases: Readonly<Record<string, (folder: ArtifactStore) => Promise<void>>> = {
  async "a file is written once, and is read as it was written"(folder) {
    const file = folder.extendedBy("a b/ä+%20.db");
    assert.equal(await file.exists(), false);
    assert.equal(await file.write([utf8("one "), utf8(""), utf8("two")]), true);
    assert.equal(await file.write([utf8("other")]), false);
    assert.deepEqual([await file.exists(), await textOf(file)], [true, "one two"]);
    assert.deepEqual(await listingOf(folder), ["a b/ä+%20.db 7"]);
  },

  async "exactly one of several concurrent writers creates a file"(folder) {
    const texts = ["1", "2", "3"];
    const won = await Promise.all(texts.map((text) => folder.extendedBy("a").write([utf8(text)])));
    assert.deepEqual(
      texts.filter((_, i) => won[i]),
      [await textOf(folder.extendedBy("a"))],
    );
  },

  async "a write whose source fails leaves no file, and reports the source's error"(folder) {
    function* broken() {
      yield utf8("half");
      throw new Error("the source broke");
    }
    await folder.extendedBy("empty").write([]);
    await assert.rejects(folder.extendedBy("a").write(broken()), /the source broke/);
    assert.deepEqual(await listingOf(folder), ["empty 0"]);
  },

  async "replace creates or overwrites a file, and remove can be repeated"(folder) {
    const file = folder.extendedBy("a");
    for (const text of ["first", "second"]) {
      await file.replace(utf8(text));
      assert.equal(await textOf(file), text);
    }
    for (const isPermanent of [false, true, false]) await file.remove({ isPermanent });
    assert.equal(await file.exists(), false);
  },

  async "a missing file or folder is reported with our own errors"(folder) {
    const isMissing = (error: unknown) => error instanceof StoreError && error.reason === "missing";
    await assert.rejects(textOf(folder.extendedBy("a")), MissingArtifact);
    await assert.rejects(folder.extendedBy("a").modifiedMs(), isMissing);
    const listed = await listingOf(folder.extendedBy("none/")).catch((error) =>
      isMissing(error) ? [] : error,
    );
    assert.deepEqual(listed, []);
    await folder.extendedBy("none/").removeUnfinished();
  },

  async "a listing has the files at any depth below the folder, and removing the folder keeps them"(folder) {
    for (const name of ["a/1", "a/b/2", "ab/3"]) await folder.extendedBy(name).write([utf8(name)]);
    await folder.extendedBy("a/").remove();
    await folder.removeUnfinished();
    assert.deepEqual(await listingOf(folder.extendedBy("a/")), ["1 3", "b/2 5"]);
  },

  async "the probe finds exclusive creates and the storage's time, and leaves no file"(folder) {
    await folder.extendedBy("a").write([]);
    const { isExclusive, modifiedMs } = await folder.extendedBy("probe").probe();
    assert.equal(isExclusive, true);
    assert.ok(modifiedMs >= (await folder.extendedBy("a").modifiedMs()));
    assert.deepEqual(await listingOf(folder), ["a 0"]);
  },
};

/** `empty` is a folder without files. */
export async function checkStoreContract(t: TestContext, empty: ArtifactStore): Promise<void> {
  for (const [i, [name, check]] of Object.entries(cases).entries())
    await t.test(name, () => check(empty.extendedBy(`${i}/`)));
}
