import assert from "node:assert/strict";
import { readdirSync } from "node:fs";
import { test } from "node:test";
import type { Engine } from "../../lib/backend.ts";
import { textOf, utf8 } from "../../lib/bytes.ts";
import { isFull } from "../../lib/testing/mode.ts";
import { flushed, put } from "../testing/engine-contract.ts";
import { buildGeneration, withGeneration } from "./build-generation.ts";
import { nodeStoreDisk, StoreDir } from "./store-dir.ts";
import { Crash, crashingDisk } from "./testing/crashing-disk.ts";
import { closed, newMemberPath, openEngine } from "./testing/test-store.ts";
import { walkStore } from "./testing/walk.ts";

const key = utf8("key");

function filling(text: string, disk = nodeStoreDisk): (generation: string) => Promise<void> {
  const fill = async (engine: Engine): Promise<void> => {
    await flushed(engine, [put("meta", "key", text)]);
    await flushed(engine, [put("lease", "other", text)]);
  };
  return (generation) => withGeneration(generation, fill, { disk });
}

async function contentOf(memberPath: string): Promise<string | undefined> {
  if (new StoreDir(memberPath).livePath === undefined) return undefined;
  const engine = openEngine(memberPath);
  const value = engine.get("meta", key);
  const other = engine.get("lease", utf8("other"));
  await closed(engine);
  assert.deepEqual(other, value, "the store is complete or absent");
  return value === undefined ? undefined : textOf(value);
}

async function finish(memberPath: string): Promise<void> {
  const live = new StoreDir(memberPath).livePath;
  if (live !== undefined) await walkStore(live);
}

for (const before of [undefined, "before"])
  test(`a crash at any step leaves ${before === undefined ? "no store" : "the previous store"} or the complete new store [long]`, async () => {
    const seen = new Set<string | undefined>();
    // Unless the full suite runs, each of the two tests covers every other step.
    const [first, stride] = isFull ? [0, 1] : [before === undefined ? 0 : 1, 2];
    for (let changesMax = first; ; changesMax += stride) {
      const memberPath = newMemberPath();
      if (before !== undefined) await buildGeneration(memberPath, filling(before));
      let isComplete = false;
      try {
        const disk = crashingDisk(changesMax);
        await buildGeneration(memberPath, filling("built", disk), disk);
        isComplete = true;
      } catch (error) {
        assert.ok(error instanceof Crash, String(error));
      }
      const content = await contentOf(memberPath);
      seen.add(content);
      const stores = readdirSync(memberPath).filter((name) => name.startsWith("store-"));
      assert.equal(stores.length, content === undefined ? 0 : 1, stores.join());
      // The build can be repeated, whatever the crash left behind.
      await buildGeneration(memberPath, filling("again"));
      assert.equal(await contentOf(memberPath), "again");
      await finish(memberPath);
      if (isComplete) break;
      assert.ok(changesMax < 100, "a build has few steps");
    }
    assert.deepEqual([...seen], [before, "built"]);
  });

test("a failed build leaves the live store unchanged and removes the new generation", async () => {
  const memberPath = newMemberPath();
  await buildGeneration(memberPath, filling("before"));
  const failing = async (engine: Engine): Promise<void> => {
    await flushed(engine, [put("meta", "key", "half")]);
    throw new Error("the source is damaged");
  };
  await assert.rejects(
    buildGeneration(memberPath, (generation) => withGeneration(generation, failing)),
    /the source is damaged/,
  );
  assert.equal(await contentOf(memberPath), "before");
  assert.equal(readdirSync(memberPath).filter((name) => name.startsWith("store-")).length, 1);
  await finish(memberPath);
});
