import assert from "node:assert/strict";
import { cpSync, readFileSync, rmSync, statSync, truncateSync, writeFileSync } from "node:fs";
import { test } from "node:test";
import { FatalError } from "../../../lib/fatal.ts";
import { nodeDisk } from "../../disk.ts";
import { flushed, put } from "../../testing/engine-contract.ts";
import { closed, newMemberPath, openEngine } from "../testing/test-store.ts";
import { readDataFile } from "./data-file.ts";
import { checkFreeList } from "./free-list.ts";
import { pageBytes } from "./page-size.ts";

const value = (n: number, length: number): string => `${n}`.padEnd(length, "v");

/** Overwrites records so that the freelist has entries, some of them for pages at the end of the file. */
async function fill(memberPath: string): Promise<void> {
  const engine = openEngine(memberPath);
  for (let round = 0; round < 6; round++) {
    await flushed(
      engine,
      Array.from({ length: 60 }, (_, n) => put("key", `key-${n}`, value(round, 200))),
    );
  }
  await flushed(engine, [put("key", "big", value(0, 60_000))]);
  await flushed(engine, [put("key", "big", value(1, 10))]);
  await flushed(engine, [put("key", "big", value(2, 10))]);
  await closed(engine);
}

test("a data file truncated at any page is either rejected as damaged, or opens and accepts writes", async () => {
  const intact = newMemberPath();
  const copy = `${newMemberPath()}/member`;
  await fill(intact);
  const pristine = readFileSync(`${intact}/store-1/data.mdb`);
  const file = `${copy}/store-1/data.mdb`;
  const outcomes = { rejected: 0, opened: 0, rejectedByFreeList: 0 };
  for (let size = pristine.length - pageBytes; size >= 2 * pageBytes; size -= pageBytes) {
    cpSync(intact, copy, { recursive: true });
    writeFileSync(file, pristine);
    truncateSync(file, size);
    const dataFile = readDataFile(nodeDisk, file);
    const isListGone = checkFreeList(nodeDisk, file, dataFile) !== undefined;
    if (isListGone) outcomes.rejectedByFreeList++;
    let engine: ReturnType<typeof openEngine>;
    try {
      engine = openEngine(copy);
    } catch (error) {
      assert.ok(error instanceof FatalError);
      assert.deepEqual([error.reason, error.details.offset], ["STORE_DAMAGED", size]);
      assert.equal(statSync(file).size, size, "a rejected file is left unchanged");
      outcomes.rejected++;
      continue;
    }
    assert.ok(!isListGone);
    for (let round = 0; round < 4; round++) {
      await flushed(
        engine,
        Array.from({ length: 60 }, (_, n) => put("key", `key-${n}`, value(round, 300))),
      );
    }
    await closed(engine);
    outcomes.opened++;
  }
  assert.ok(
    outcomes.rejected > 0 && outcomes.opened > 0 && outcomes.rejectedByFreeList > 0,
    JSON.stringify(outcomes),
  );
  rmSync(intact, { recursive: true });
  rmSync(copy, { recursive: true });
});
