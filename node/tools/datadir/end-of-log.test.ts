import assert from "node:assert/strict";
import {
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  truncateSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { utf8 } from "../../lib/bytes.ts";
import { nodeId } from "../../lib/ids.ts";
import { nodeDisk } from "../../storage/disk.ts";
import { createLog, type LogOptions } from "../../storage/wal/open-log.ts";
import { SyncWal } from "../../storage/wal/testing/sync-wal.ts";
import { runInProcess } from "../testing/run.ts";
import { endOfLog } from "./end-of-log.ts";

function directoryFor(t: TestContext): string {
  const dir = mkdtempSync(join(tmpdir(), "etcdlike-end-"));
  t.after(() => rmSync(dir, { recursive: true }));
  return dir;
}

/** Creates a WAL with entries 1 to 3 in terms 1, 1 and 4, and a hard state with term 6 and commit index 2. */
function dataDirFor(t: TestContext): string {
  const dataDir = directoryFor(t);
  const memberDir = join(dataDir, "member");
  mkdirSync(memberDir);
  const options: LogOptions = { disk: nodeDisk, memberDir };
  const wal = new SyncWal(options, createLog(options, { nodeId: nodeId(1n), clusterId: 9n }).position);
  for (const [i, term] of [1, 1, 4].entries())
    wal.appendEntry({ type: "EntryNormal", term, index: i + 1, data: utf8("x") });
  wal.appendHardState({ term: 6, vote: nodeId(1n), commit: 2 });
  wal.write();
  wal.close();
  return dataDir;
}

test("reports the term and index of the last WAL entry, even if it is uncommitted or the hard state has a later term", async (t) => {
  const dataDir = dataDirFor(t);
  const log = { lastTerm: 4, lastIndex: 3, commit: 2 };
  assert.deepEqual(endOfLog(dataDir), { log });
  const { stdout } = await runInProcess(["inspect", dataDir, `--result-file=${join(dataDir, "result")}`]);
  assert.deepEqual(JSON.parse(stdout).log.lastTerm, 4);
  assert.deepEqual(JSON.parse(readFileSync(join(dataDir, "result"), "utf8")), { log });
});

test("reports an empty log for an empty directory, and an error for a damaged or missing WAL", (t) => {
  const empty = { log: { lastTerm: 0, lastIndex: 0, commit: 0 } };
  assert.deepEqual(endOfLog(directoryFor(t)), empty);
  assert.deepEqual(endOfLog(join(directoryFor(t), "none")), empty);
  const damaged = dataDirFor(t);
  const wal = join(damaged, "member", "wal");
  for (const name of readdirSync(wal)) truncateSync(join(wal, name), 10);
  assert.ok("error" in endOfLog(damaged));
  rmSync(wal, { recursive: true });
  writeFileSync(join(damaged, "member", "CURRENT"), "store-1\n");
  assert.match(JSON.stringify(endOfLog(damaged)), /has a store but no write-ahead log/);
});
