// Creates the data directories that the sweep damages, with a real replica, WAL and engine.

import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { hashSync } from "@node-rs/bcrypt";
import type { Outcome } from "../../node/core/apply/outcome.ts";
import type { Operation } from "../../node/core/replica/proposals/proposer.ts";
import { utf8 } from "../../node/lib/bytes.ts";
import { nodeId } from "../../node/lib/ids.ts";
import { silentLogger } from "../../node/lib/log.ts";
import { additionsOf, localReplica } from "../../node/member/testing/local-replica.ts";
import { realClock } from "../../node/observe/real-clock.ts";
import { nodeAsyncDisk } from "../../node/storage/async-disk.ts";
import { openDataDir } from "../../node/storage/data-dir.ts";
import { nodeDisk } from "../../node/storage/disk.ts";
import { LmdbEngine } from "../../node/storage/lmdb/engine.ts";
import { createLog } from "../../node/storage/wal/open-log.ts";
import { WalWriter } from "../../node/storage/wal/wal-writer.ts";
import { dataFilesIn } from "../tools/data-file.ts";
import { history, operationOf } from "./requests.ts";

/** The contents of a data directory, by relative path. */
export type Files = ReadonlyMap<string, Buffer>;

export interface Fixture {
  readonly format: 1 | 2;
  readonly files: Files;
  /** The store's file after each earlier flush, oldest first. */
  readonly earlier: readonly Buffer[];
}

export const storeFile = "member/store-1/data.mdb";
export const rootPassword = "secret";

function authOperations(): Operation[] {
  const hashedPassword = Buffer.from(hashSync(rootPassword, { cost: 4, salt: Buffer.alloc(16) })).toString(
    "base64",
  );
  const perm = { permType: 2, key: utf8("/app/"), rangeEnd: utf8("/app0") };
  return [
    ...["root", "app"].flatMap((name): Operation[] => [
      { authUserAdd: { name, password: "", hashedPassword, options: { noPassword: false } } },
      { authRoleAdd: { name } },
      { authUserGrantRole: { user: name, role: name } },
    ]),
    { authRoleGrantPermission: { name: "app", perm } },
    { authEnable: {} },
  ];
}

/** Format 1 is the directory of a stopped member. Format 2 is that of a member that was killed with postponed changes. */
export async function createFixture(dir: string, format: 1 | 2): Promise<Fixture> {
  const dataDir = openDataDir(dir, silentLogger);
  const id = nodeId(0x8e9e05c52164694dn);
  const location = { disk: nodeDisk, memberDir: dataDir.member, segmentBytes: 128 * 1024 };
  const { contents, position } = createLog(location, { nodeId: id, clusterId: 7n });
  const onFatal = (error: Error): void => assert.fail(error);
  const engine = new LmdbEngine({ memberPath: dataDir.member, onFatal, syncs: false });
  const replica = localReplica({
    contents,
    bootstrap: additionsOf([id]),
    log: new WalWriter({ ...location, asyncDisk: nodeAsyncDisk(true), position, onFatal }),
    engine,
    clock: realClock,
    snapshotCount: 20,
    snapshotCatchupEntries: 1,
    // Only the flushes below write the store, so that a seed damages the same pages in every run.
    flushIntervalMs: 3_600_000,
    ...(format === 2 && { postponing: { changesMin: 6, filterMissesMin: 6, roundBytes: 64 * 1024 } }),
  });
  // The clock's timers do not keep the process alive.
  const keepAlive = setInterval(() => {}, 1000);
  await new Promise<void>((done) => replica.start(done));
  const earlier: Buffer[] = [];
  const [auth, writes] = [authOperations(), history.map(operationOf)];
  for (const operation of [...auth, ...writes]) {
    const requester = { username: "root", authRevision: replica.applier.auth.revision };
    const outcome = await new Promise<Outcome>((done) => replica.writes.propose(operation, done, requester));
    assert.ok(outcome.ok, outcome.ok ? "" : outcome.rejection);
    const { compaction } = replica.store;
    for (let i = 0; i < 1000 && compaction.finishedRevision < compaction.revision; i++)
      await new Promise((done) => setTimeout(done, 10));
    earlier.push(readFileSync(join(dir, storeFile)));
    await new Promise<void>((done) => replica.flush(done));
  }
  const killed = filesIn(dir);
  await new Promise<void>((done) => replica.stop(() => engine.close(done)));
  clearInterval(keepAlive);
  dataDir.unlock();
  const files = format === 2 ? killed : filesIn(dir);
  assert.equal(files.get("member/store-1/FORMAT")?.toString(), `etcdlike-store ${format}.0\n`);
  return { format, files, earlier };
}

export function filesIn(dir: string): Files {
  const paths = dataFilesIn(dir).filter((path) => !path.endsWith(".tmp"));
  return new Map(paths.map((path) => [path, readFileSync(join(dir, path))]));
}
