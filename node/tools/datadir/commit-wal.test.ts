import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { utf8 } from "../../lib/bytes.ts";
import { nodeId } from "../../lib/ids.ts";
import { scratchDir } from "../../lib/testing/scratch.ts";
import { nodeDisk } from "../../storage/disk.ts";
import { createLog, type LogOptions, openLog, walOptions } from "../../storage/wal/open-log.ts";
import { Wal } from "../../storage/wal/wal.ts";
import type { Entry } from "../../wire/raft.ts";
import { commitWalEntries } from "./commit-wal.ts";

/** Creates a WAL with entries of these types, starting at index 1. */
function logOf(t: TestContext, commit: number, ...types: readonly Entry["type"][]): LogOptions {
  const memberDir = scratchDir(t);
  const options: LogOptions = { disk: nodeDisk, memberDir };
  const created = createLog(options, { nodeId: nodeId(1n), clusterId: 9n });
  const wal = new Wal(walOptions(options), created.position);
  types.forEach((type, i) => {
    wal.appendEntry({ type, term: 5, index: i + 1, data: utf8("x") });
  });
  wal.appendHardState({ term: 5, vote: nodeId(1n), commit });
  wal.write();
  wal.sync();
  wal.close();
  return options;
}

const commitOf = (options: LogOptions) => openLog(options).contents.hardState;

test("commits the uncommitted WAL entries up to the first membership change", (t) => {
  const plain = "EntryNormal";
  const whole = logOf(t, 1, plain, plain, plain);
  assert.equal(commitWalEntries(whole), 2);
  assert.deepEqual(commitOf(whole), { term: 5, vote: nodeId(1n), commit: 3 });
  assert.equal(commitWalEntries(whole), 0);
  const changed = logOf(t, 1, plain, plain, "EntryConfChange", plain);
  assert.equal(commitWalEntries(changed), 1);
  assert.equal(commitOf(changed).commit, 2);
});
