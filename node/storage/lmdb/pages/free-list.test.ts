import assert from "node:assert/strict";
import { cpSync, readFileSync, rmSync, statSync, truncateSync, writeFileSync } from "node:fs";
import { test } from "node:test";
import { brotliDecompressSync } from "node:zlib";
import { FatalError } from "../../../lib/fatal.ts";
import { scratchDir } from "../../../lib/testing/scratch.ts";
import { nodeDisk } from "../../disk.ts";
import { flushed, put } from "../../testing/engine-contract.ts";
import { Crash, crashingDisk } from "../testing/crashing-disk.ts";
import { assertPagesAccounted } from "../testing/page-accounts.ts";
import { closed, newMemberPath, openEngine, walkAndRemove } from "../testing/test-store.ts";
import { readDataFile } from "./data-file.ts";
import { prepareFreeList, readFreeList } from "./free-list.ts";
import { PageError } from "./page.ts";
import { pageBytes } from "./page-size.ts";
import { withTreeFile } from "./tree.ts";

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

function hasFreeList(path: string): boolean {
  try {
    withTreeFile(nodeDisk, path, readFreeList);
    return true;
  } catch (error) {
    assert.ok(error instanceof PageError);
    return false;
  }
}

test("a data file truncated at any page is either rejected as damaged, or opens and accepts writes [long]", async () => {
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
    const isListGone = !hasFreeList(file);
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

/** A data file that etcdlike 0.3.0 wrote: 1,200 values of 5 to 29 kB, of which every second was deleted. */
function releasedFile(): Buffer {
  return brotliDecompressSync(readFileSync(`${import.meta.dirname}/../testing/fragmented-0.3.0.mdb.br`));
}

for (const way of ["opened", "received from a peer"] as const) {
  test(`the free pages of a store of 0.3.0 are reused after it is ${way}`, async () => {
    const memberPath = newMemberPath();
    const released = releasedFile();
    let engine = openEngine(memberPath);
    if (way === "opened") {
      await closed(engine);
      writeFileSync(`${memberPath}/store-1/data.mdb`, released);
      engine = openEngine(memberPath);
    } else {
      const dir = await engine.beginGeneration();
      writeFileSync(`${dir}/data.mdb`, released);
      engine.install(await engine.announceGeneration(dir, 7));
    }
    for (let round = 0; round < 20; round++) {
      await flushed(
        engine,
        Array.from({ length: 50 }, (_, n) => put("key", `new-${100 + round}-${100 + n}`, value(n, 5000))),
      );
    }
    assert.ok(statSync(engine.pages.path).size < 1.05 * released.length);
    await closed(engine);
    await walkAndRemove(memberPath);
  });
}

test("a conversion appends a few pages and syncs them before it commits, so a crash leaves the old or the new list", (t) => {
  const file = `${scratchDir(t)}/data.mdb`;
  const released = releasedFile();
  const steps = ["pwrite", "fdatasync", "pwrite", "fdatasync"];
  for (let stepCount = 0; stepCount < steps.length; stepCount++) {
    writeFileSync(file, released);
    assert.throws(() => prepareFreeList(crashingDisk(stepCount), file), Crash);
    assertPagesAccounted(file, { isPlain: stepCount > steps.lastIndexOf("pwrite") });
    prepareFreeList(crashingDisk(steps.length), file);
    assertPagesAccounted(file);
    const converted = readFileSync(file);
    assert.ok(converted.length <= released.length + 4 * pageBytes);
    assert.ok(converted.subarray(2 * pageBytes, released.length).equals(released.subarray(2 * pageBytes)));
    // A converted file is not written again.
    prepareFreeList(crashingDisk(0), file);
  }
});

test("a damaged free list is rejected, and the file is left unchanged", (t) => {
  const file = `${scratchDir(t)}/data.mdb`;
  const damaged = releasedFile();
  writeFileSync(file, damaged);
  const offset = (readDataFile(nodeDisk, file).newest.freeListRoot ?? 0) * pageBytes;
  writeFileSync(file, damaged.fill(0, offset, offset + pageBytes));
  assert.throws(() => prepareFreeList(crashingDisk(0), file), {
    reason: "STORE_DAMAGED",
    details: { file, offset },
  });
});
