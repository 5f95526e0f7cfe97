import assert from "node:assert/strict";
import { mkdirSync, readFileSync } from "node:fs";
import { test } from "node:test";
import { Overlay } from "../../core/mvcc/overlay/overlay.ts";
import { textOf, utf8 } from "../../lib/bytes.ts";
import { silentLogger } from "../../lib/log.ts";
import { scratchDir } from "../../lib/testing/scratch.ts";
import { closed, openEngine } from "../../storage/lmdb/testing/test-store.ts";
import { defragmentDataDir } from "./defragment.ts";

test("defrag merges a killed member's postponed index changes, so that an earlier release can open the store", async (t) => {
  const dataDir = scratchDir(t);
  const memberPath = `${dataDir}/member`;
  mkdirSync(memberPath, { mode: 0o700 });
  const format = (): string => {
    const live = readFileSync(`${memberPath}/CURRENT`, "utf8").trim();
    return readFileSync(`${memberPath}/${live}/FORMAT`, "utf8");
  };
  const killed = openEngine(memberPath);
  const overlay = new Overlay(killed, { changesMin: 100, filterMissesMin: 100, roundBytes: 1024 * 1024 });
  // A page fits 7 of these keys, so no two changes of one flush share a page.
  const keyOf = (i: number): string => `${String(i).padStart(5, "0")}${"k".repeat(1000)}`;
  for (let step = 0; step < 20; step++) {
    for (let i = step; i < 4000; i += 20) overlay.put("index", utf8(keyOf(i)), utf8(`${i}`));
    await new Promise<void>((done) => overlay.flush(done));
  }
  await closed(killed);
  assert.equal(format(), "etcdlike-store 2.0\n");

  await defragmentDataDir(dataDir, silentLogger);
  assert.equal(format(), "etcdlike-store 1.0\n");
  const engine = openEngine(memberPath);
  for (let i = 0; i < 4000; i++) {
    assert.equal(textOf(engine.get("index", utf8(keyOf(i))) ?? utf8("missing")), `${i}`);
  }
  assert.equal(engine.cursor("index_chunks", { start: utf8("") }).next(), false, "no batch is left");
  await closed(engine);
});
