// The errors that a member reports at startup for conflicting files, and the files that it leaves. combinations.test.ts
// covers all combinations.

import assert from "node:assert/strict";
import { cpSync, existsSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { concatBytes } from "../../../node/lib/bytes.ts";
import { scratchDir } from "../../../node/lib/testing/scratch.ts";
import {
  allKeys,
  type Combination,
  combine,
  createSources,
  expectRightOrRejected,
  isLinked,
  peerUrl,
  rejectionOf,
  withMember,
} from "../../../node/member/testing/data-dirs.ts";
import { BoltWriter } from "../../../node/storage/bbolt/writer.ts";
import { runInProcess } from "../../../node/tools/testing/run.ts";

const ours: Combination = {
  wal: "present",
  snap: "present",
  db: "missing",
  current: "present",
  store: "present",
};
const etcdFiles: Combination = { ...ours, db: "present", current: "missing", store: "missing" };

function restore(from: string, dataDir: string): ReturnType<typeof runInProcess> {
  const urls = [`--initial-cluster=default=${peerUrl}`, `--initial-advertise-peer-urls=${peerUrl}`];
  return runInProcess(["snapshot", "restore", from, "--skip-hash-check", `--data-dir=${dataDir}`, ...urls]);
}

test("a member checks at startup that the files in its data directory are consistent with each other", async (t) => {
  const dir = scratchDir(t);
  const sources = await createSources(dir, true);

  await t.test("a member starts on the files left by a crash or by a takeover from etcd", async () => {
    for (const combination of [etcdFiles, { ...ours, db: "older", current: "missing" }] as const) {
      await expectRightOrRejected(sources, combination);
    }
  });

  await t.test("the error names both conflicting files", async () => {
    const cases: [Combination, string, RegExp][] = [
      [
        { ...etcdFiles, wal: "missing" },
        "DATA_LOST",
        /no write-ahead log in \S+\/wal, but .*snap\/db.*--wal-dir/,
      ],
      [{ ...ours, wal: "missing" }, "DATA_LOST", /has \S+\/CURRENT, \S+\/store-2.*--wal-dir/],
      [
        { ...ours, wal: "older", snap: "older" },
        "STORE_DAMAGED",
        /store-2 does not fit the WAL in \S+\/wal: .*WAL is older/,
      ],
      [{ ...ours, wal: "older" }, "WAL_DAMAGED", /\.snap does not fit the WAL in \S+\/wal: .*WAL is older/],
      [
        { ...etcdFiles, db: "older" },
        "STORE_DAMAGED",
        /snap\/db does not fit the WAL .*store is older than the WAL/,
      ],
      [{ ...ours, store: "otherHistory" }, "STORE_DAMAGED", /store-2 does not fit the WAL .*another history/],
      [{ ...ours, store: "otherCluster" }, "STORE_DAMAGED", /is from another cluster: its members are/],
      [
        { ...ours, store: "otherHistory", db: "present" },
        "STORE_DAMAGED",
        /snap\/db does fit: .* move \S+\/store-2 and \S+CURRENT/,
      ],
      [{ ...ours, current: "older" }, "STORE_DAMAGED", /CURRENT names store-1, .*the directory has store-2/],
      [
        { ...etcdFiles, db: "missing" },
        "STORE_DAMAGED",
        /neither \S+CURRENT nor \S+snap\/db .*starts from the snapshot \S+\.snap/,
      ],
    ];
    for (const [combination, reason, text] of cases) {
      const rejection = await rejectionOf(combine(sources, combination));
      assert.match(rejection?.message ?? "served", text);
      assert.equal(rejection?.reason, reason, rejection?.message);
    }
    const elsewhere = await rejectionOf(combine(sources, ours), { flags: [`--wal-dir=${dir}/unmounted`] });
    assert.match(elsewhere?.message ?? "", /There is one in \S+\/member\/wal: start without --wal-dir/);
    for (const combination of [
      { ...etcdFiles, wal: "missing" },
      { ...ours, store: "otherHistory" },
    ] as const) {
      const inspected = await runInProcess(["inspect", combine(sources, combination)]);
      assert.equal(inspected.exitCode, 1);
      assert.equal(JSON.parse(inspected.stdout).problems[0].part, "directory");
    }
  });

  await t.test("a stale CURRENT file does not cause the newer store to be deleted", async () => {
    const dataDir = combine(sources, { ...ours, current: "older" });
    cpSync(`${sources.older.member}/store-1`, `${dataDir}/member/store-1`, { recursive: true });
    assert.equal((await rejectionOf(dataDir))?.reason, "STORE_DAMAGED");
    writeFileSync(`${dataDir}/member/CURRENT`, "store-2\n");
    assert.equal(await withMember(dataDir, {}, allKeys), sources.present.keys);
  });

  await t.test(
    "a store without its WAL can be restored, but a restored WAL is not replayed without its store",
    async () => {
      const restored = join(dir, "restored");
      const { exitCode, stderr } = await restore(combine(sources, { ...ours, wal: "missing" }), restored);
      assert.equal(exitCode, 0, stderr);
      assert.equal(await withMember(restored, {}, allKeys), sources.present.keys);
      for (const name of ["snap", "CURRENT", "store-1"])
        rmSync(`${restored}/member/${name}`, { recursive: true });
      assert.match((await rejectionOf(restored))?.message ?? "", /was created by a restore/);
    },
  );

  await t.test(
    "a member sets aside the stale snap/db that an earlier release has kept, and removes its note",
    async () => {
      const dataDir = combine(sources, { ...ours, db: "older" });
      const note = `${dataDir}/member/snap/db.STALE.txt`;
      writeFileSync(note, "at consistent index 1");
      assert.equal(await withMember(dataDir, {}, allKeys), sources.present.keys);
      assert.ok(isLinked(dataDir) && !existsSync(note));
      assert.deepEqual(
        readFileSync(`${dataDir}/member/snap/db.before-etcdlike`),
        readFileSync(sources.older.db),
      );
    },
  );

  await t.test(
    "a member does not start empty on a backup of only snap and wal, or of only snap/db",
    async () => {
      for (const [wal, text] of [
        ["present", /there is only the copy \S+snap\/db, which "etcdlike snapshot restore/],
        ["missing", /no write-ahead log .* has \S+snap\/db/],
      ] as const) {
        const dataDir = combine(sources, { ...etcdFiles, db: "missing", wal, snap: wal });
        cpSync(`${sources.present.member}/snap/db`, `${dataDir}/member/snap/db`);
        assert.match((await rejectionOf(dataDir))?.message ?? "served", text);
      }
      const dataDir = combine(sources, { ...etcdFiles, db: "missing", wal: "older", snap: "older" });
      cpSync(`${sources.present.member}/snap/db`, `${dataDir}/member/snap/db`);
      assert.match(
        (await rejectionOf(dataDir))?.message ?? "served",
        /snap\/db does not fit the WAL .*WAL is older/,
      );
    },
  );
});

test("a member starts as a new member on a data directory left by an interrupted first start of etcd", async (t) => {
  const pages: Uint8Array[] = [];
  const writer = new BoltWriter((page) => pages.push(page.slice()));
  for (const bucket of ["key", "meta"]) writer.beginBucket(bucket);
  for (const db of [new Uint8Array(0), concatBytes([writer.finish(), ...pages])]) {
    const dataDir = scratchDir(t);
    for (const name of ["snap", "wal.tmp"]) mkdirSync(`${dataDir}/member/${name}`, { recursive: true });
    writeFileSync(`${dataDir}/member/snap/db`, db);
    assert.equal(await rejectionOf(dataDir), undefined);
    assert.equal(readdirSync(`${dataDir}/member/wal`).length, 1);
    assert.equal(await withMember(dataDir, {}, allKeys), "[]");
    assert.ok(isLinked(dataDir));
  }
});
