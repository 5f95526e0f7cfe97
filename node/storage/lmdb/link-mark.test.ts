import assert from "node:assert/strict";
import { mkdirSync, readFileSync } from "node:fs";
import { type TestContext, test } from "node:test";
import { utf8 } from "../../lib/bytes.ts";
import { packArena } from "../../lib/collections/arena.ts";
import { scratchDir } from "../../lib/testing/scratch.ts";
import { withoutSyncs } from "../disk.ts";
import { dbPath } from "./db-link.ts";
import { Environment } from "./environment.ts";
import { leaveGeneration, liveGeneration } from "./generation.ts";
import { isMarkOvertaken } from "./link-mark.ts";
import { prepareFreeList } from "./pages/free-list.ts";
import { nodeStoreDisk, StoreDir } from "./store-dir.ts";
import { assertPagesAccounted } from "./testing/page-accounts.ts";
import { StoreWriter } from "./writer.ts";

const disk = withoutSyncs(nodeStoreDisk);

function linkedStore(t: TestContext) {
  const member = scratchDir(t);
  mkdirSync(`${member}/snap`);
  const db = dbPath(member);
  const open = () => liveGeneration(new StoreDir(member, disk), disk, false);
  const dir = open();
  const use = async (work: (environment: Environment) => void): Promise<void> => {
    const environment = new Environment(dir, { syncs: false });
    work(environment);
    await new Promise<void>((done) => environment.close(done));
  };
  return { db, open, use, leave: () => leaveGeneration(member, db, disk) };
}

const record = { bucket: "lease", key: utf8("a"), value: utf8("1") } as const;

test("a commit without a mark overtakes the mark, until the store is opened again", async (t) => {
  const { db, open, use } = linkedStore(t);
  await use((environment) => new StoreWriter(environment).write(packArena([record])));
  assert.equal(isMarkOvertaken(disk, db), false);
  await use((environment) => environment.write(() => environment.database("lease").removeSync(record.key)));
  assert.equal(isMarkOvertaken(disk, db), true);
  open();
  assert.equal(isMarkOvertaken(disk, db), false);
});

test("the check of the free list, with which 0.6.0 opens a closed store, overtakes the mark", async (t) => {
  const { db, use, leave } = linkedStore(t);
  // An empty flush raises the mark without a commit.
  await use((environment) => new StoreWriter(environment).write(packArena([])));
  leave();
  assert.equal(isMarkOvertaken(disk, db), false);
  prepareFreeList(disk, db);
  assert.equal(isMarkOvertaken(disk, db), true);
  assertPagesAccounted(db);
});

test("opening a closed store restores every byte of its file", async (t) => {
  const { db, open, use, leave } = linkedStore(t);
  await use((environment) => new StoreWriter(environment).write(packArena([record])));
  const before = readFileSync(db);
  leave();
  assertPagesAccounted(db, { isPlain: false });
  open();
  assert.ok(before.equals(readFileSync(db)));
});
