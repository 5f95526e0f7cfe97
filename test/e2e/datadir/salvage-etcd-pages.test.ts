// Constructs the arrangements of pages in a real etcd's store that chance rarely gives: subtrees that look like whole
// trees, and stale pages that fit their place. The truth is what the undamaged etcd served.

import assert from "node:assert/strict";
import { readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { textOf } from "../../../node/lib/bytes.ts";
import { scratchDir } from "../../../node/lib/testing/scratch.ts";
import { runInProcess } from "../../../node/tools/testing/run.ts";
import { dbFile, startEtcd } from "../../damage/etcd-fixture.ts";
import { type Files, filesIn } from "../../damage/fixture.ts";
import { type Keys, recover, unreportedKeys, writeFiles, wrongKeys } from "../../damage/verdict.ts";
import { etcdctl, tool } from "../../tools/etcdctl.ts";
import { BoltEditor } from "./bolt-editor.ts";
import { compact, killed, send, times } from "./etcd-history.ts";

interface Fixture {
  readonly files: Files;
  readonly keys: Keys;
  /** The `db` before the last compaction, and before the last lease was granted. */
  readonly beforeCompaction: Buffer;
  readonly beforeGrant: Buffer;
}

const leaseCount = 60;
const secret = (n: number) => `/secrets/${String(n).padStart(4, "0")}`;

const put = (key: string, value: string, lease = 0n) =>
  ["Put", { key, value: value.padEnd(1000, "."), lease }] as const;
const del = (key: string) => ["DeleteRange", { key }] as const;
const grant = (id: number) => ["LeaseGrant", { ID: 2n ** 40n + BigInt(id), TTL: 100_000 }] as const;

/** The tree has three levels, and its first write is deleted. The cluster was restored, so its WAL has no Secret. */
async function createFixture(dir: string): Promise<Fixture> {
  const dataDir = join(dir, "restored");
  const first = await startEtcd("3.6", join(dir, "first"));
  try {
    await send(first, [put("/gone", "1"), del("/gone"), ...times(leaseCount, grant)]);
    await send(
      first,
      times(1000, (n) => put(secret(n), `secret-${n}`)),
    );
    // Otherwise the timing of the commits decides how full each leaf is.
    await etcdctl(first, "defrag");
    await etcdctl(first, "snapshot", "save", join(dir, "snapshot.db"));
  } finally {
    await first.stop();
  }
  await tool("etcdutl", "snapshot", "restore", join(dir, "snapshot.db"), `--data-dir=${dataDir}`);
  const etcd = await startEtcd("3.6", dataDir);
  const db = () => readFileSync(join(dataDir, dbFile));
  try {
    await send(etcd, [del(secret(100)), ...times(5, (n) => put("/hot", `early-${n}`))]);
    const beforeCompaction = db();
    await compact(etcd);
    await send(
      etcd,
      times(10, (n) => put("/hot", `middle-${n}`)),
    );
    const beforeGrant = db();
    await send(etcd, [grant(leaseCount), put("/leased", "1", grant(leaseCount)[1].ID)]);
    await send(
      etcd,
      times(10, (n) => put("/hot", `late-${n}`)),
    );
    return { ...(await killed(etcd, dataDir)), beforeCompaction, beforeGrant };
  } finally {
    await etcd.stop();
  }
}

test("an etcd's store with rearranged pages", async (t) => {
  const dir = scratchDir(t);
  const fixture = await createFixture(dir);
  const dataDir = join(dir, "damaged");
  const original = new BoltEditor(fixture.files.get(dbFile) as Buffer);
  const root = original.rootOf("key");
  const branches = original.childrenOf(root);
  const leaves = original.leavesOf(root);
  assert.ok(branches.length >= 3 && leaves.length > branches.length, "the tree has three levels");
  const parts = {
    "the first branch": branches[0] as number,
    "a middle branch": branches[1] as number,
    "the last branch": branches.at(-1) as number,
    "the first leaf": leaves[0] as number,
    "the last leaf": leaves.at(-1) as number,
  };

  const filesWith = (edit: (db: BoltEditor) => void, hasWal: boolean): Files => {
    const db = new BoltEditor(original.bytes);
    edit(db);
    return new Map([...fixture.files].filter(([path]) => hasWal || !path.endsWith(".wal"))).set(
      dbFile,
      db.bytes,
    );
  };
  /** Throws if a wrong key is not reported. */
  const salvage = async (edit: (db: BoltEditor) => void, hasWal = true) => {
    const result = await recover(dataDir, filesWith(edit, hasWal));
    assert.deepEqual(unreportedKeys(fixture.keys, result).slice(0, 3), []);
    return { wrong: wrongKeys(fixture.keys, result.keys), losses: result.losses, others: result.others };
  };
  const undamaged = await salvage(() => {});
  assert.deepEqual([undamaged.wrong, undamaged.losses], [[], []]);

  for (const [name, part] of Object.entries(parts)) {
    for (const hasWal of [true, false]) {
      const setting = `${name}, ${hasWal ? "with" : "without"} the WAL`;
      await t.test(`a list in a free page whose root is ${setting}, does not beat a lost leaf`, async () => {
        const { wrong, losses } = await salvage((db) => {
          db.clearFreePages();
          db.setRoot("key", db.append(db.page(db.list)), part);
          db.zero(leaves[40] as number);
        }, hasWal);
        assert.ok(wrong.length >= 1 && wrong.length <= 4, `${wrong.length} keys are wrong`);
        assert.equal(losses[0]?.kind, "revisions");
      });

      await t.test(`no key is dropped if the committed root page holds ${setting}`, async () => {
        const { wrong, losses } = await salvage((db) => {
          db.clearFreePages();
          db.write(root, db.page(part));
        }, hasWal);
        const listed = new Set(losses.map(({ key }) => key && textOf(key)));
        assert.deepEqual(
          wrong.filter((key) => !listed.has(key)),
          [],
        );
        assert.ok(losses.length > 0);
      });
    }

    await t.test(`a copy of the root repairs a root page that holds ${name}`, async () => {
      const { wrong, losses } = await salvage((db) => {
        db.clearFreePages();
        db.append(db.page(root));
        db.write(root, db.page(part));
      });
      assert.deepEqual([wrong, losses], [[], []]);
    });
  }

  await t.test(
    "a copy of db that is read during a commit lists no key that the commit leaves alone",
    async () => {
      const earlier = new BoltEditor(fixture.beforeGrant);
      for (const leaf of leaves.slice(-4)) earlier.append(original.run(leaf));
      const { keys, losses } = await recover(dataDir, new Map([[dbFile, earlier.bytes]]));
      assert.equal(keys.get("/hot"), fixture.keys.get("/hot"));
      assert.deepEqual(
        losses.filter(({ key }) => key && textOf(key).startsWith("/secrets/")).slice(0, 3),
        [],
      );
      assert.ok(losses.some(({ kind, lastRevision }) => kind === "revisions" && lastRevision === undefined));
    },
  );

  await t.test(
    "without the WAL, the keys on the left of an older last branch in the root page are recovered",
    async () => {
      const { wrong } = await salvage((db) => {
        db.clearFreePages();
        db.write(root, db.page(parts["the last branch"]));
        db.zero(parts["the last branch"]);
      }, false);
      assert.deepEqual(wrong.slice(0, 3), []);
    },
  );

  await t.test("a branch does not pass as the root if all pages on its left are lost", async () => {
    const { losses } = await salvage((db) => {
      db.clearFreePages();
      db.zero(root, ...branches.slice(0, -1).flatMap((branch) => [branch, ...original.leavesOf(branch)]));
    });
    assert.ok(losses.some(({ kind, revision }) => kind === "revisions" && revision === 1));
  });

  await t.test("a leaf does not pass as the branch that begins with it", async () => {
    const branch = parts["a middle branch"];
    const { wrong, losses } = await salvage((db) => {
      db.clearFreePages();
      db.write(branch, db.page(original.leavesOf(branch)[0] as number));
    });
    assert.deepEqual([wrong, losses[0]?.kind], [[], "revisions"]);
  });

  await t.test("a leaf from before the compaction does not bring back a deleted key unnoticed", async () => {
    const earlier = new BoltEditor(fixture.beforeCompaction);
    const leafWith = (db: BoltEditor, text: string) =>
      db.leavesOf(db.rootOf("key")).find((leaf) => db.page(leaf).includes(text)) as number;
    const stale = earlier.page(leafWith(earlier, secret(100)));
    const firstKey = /\/secrets\/\d{4}/.exec(stale.toString("latin1"))?.[0] as string;
    assert.notEqual(firstKey, secret(100), "the leaf keeps its first record, so it fits its place");
    const { wrong, losses } = await salvage((db) => {
      db.clearFreePages();
      db.write(leafWith(original, firstKey), stale);
    });
    assert.deepEqual(wrong, [secret(100)]);
    assert.ok(losses.some(({ key }) => key && textOf(key) === secret(100)));
  });

  await t.test("the WAL repairs a stale page of leases, and without it the loss is reported", async () => {
    const earlier = new BoltEditor(fixture.beforeGrant);
    const edit = (db: BoltEditor) => {
      db.clearFreePages();
      db.write(db.rootOf("lease"), earlier.page(earlier.rootOf("lease")));
    };
    assert.deepEqual(await salvage(edit), undamaged);
    assert.ok((await salvage(edit, false)).losses.some(({ kind }) => kind === "lease"));
  });

  await t.test("the user chooses between two lists of one index that have other leases", async () => {
    const earlier = new BoltEditor(fixture.beforeGrant);
    const edit = (db: BoltEditor) => {
      db.clearFreePages();
      const otherLeases = Buffer.from(db.page(db.rootOf("lease")));
      const ttl = otherLeases.indexOf(Buffer.from([0x10, 0xa0, 0x8d, 0x06]));
      otherLeases[ttl + 1] = 0xa1;
      assert.ok(ttl > 0 && earlier.rootOf("lease") > 0);
      db.setRoot("lease", db.append(db.page(db.list)), db.append(otherLeases));
      db.zero(0, 1, leaves[40] as number);
    };
    writeFiles(dataDir, filesWith(edit, true));
    const file = join(dir, "result.db");
    const run = async (...flags: readonly string[]) => {
      rmSync(file, { force: true });
      const argv = ["snapshot", "salvage", dataDir, `--snapshot-file=${file}`, "--accept-loss", ...flags];
      const { exitCode, stdout } = await runInProcess(argv);
      return { exitCode, ...JSON.parse(stdout) };
    };
    const { exitCode, error, candidates } = await run();
    assert.deepEqual([exitCode, candidates.length], [1, 2]);
    const digests = new Set<string>();
    for (const { base } of candidates) {
      assert.ok(error.includes(`--base ${base} (`), error);
      digests.add((await run(`--base=${base}`)).sha256);
    }
    assert.deepEqual([digests.size, digests.has(undefined as never)], [2, false]);
    assert.match((await run("--base=other")).error, /--base other names no result.*expected one of db@/);
  });
});

test("an undamaged store has no loss although free pages have keys whose tombstones are overwritten", async (t) => {
  const dir = scratchDir(t);
  const dataDir = join(dir, "data");
  const etcd = await startEtcd("3.6", dataDir);
  t.after(() => etcd.stop());
  await send(
    etcd,
    times(300, (n) => put(secret(n), `secret-${n}`)),
  );
  await send(etcd, [["DeleteRange", { key: secret(0), range_end: secret(200) }], put("/hot", "1")]);
  await compact(etcd);
  await etcdctl(etcd, "snapshot", "save", join(dir, "snapshot.db"));
  await tool("etcdutl", "snapshot", "restore", join(dir, "snapshot.db"), `--data-dir=${dataDir}-restored`);
  const restored = await startEtcd("3.6", `${dataDir}-restored`);
  t.after(() => restored.stop());
  await send(
    restored,
    times(3, (n) => put("/hot", `late-${n}`)),
  );
  await restored.kill();
  const files = filesIn(`${dataDir}-restored`);
  const db = new BoltEditor(files.get(dbFile) as Buffer);
  const used = new Set(db.leavesOf(db.rootOf("key")));
  const freeWith = (text: string) =>
    db.pages.filter((page) => !used.has(page) && db.page(page).includes(text));
  // bbolt reuses any free page.
  db.zero(...freeWith("t\n\x0d/secrets/"), ...freeWith("0.........."));
  assert.ok(db.bytes.includes("secret-105."), "a free page has a deleted key");
  const { keys, losses } = await recover(join(dir, "copy"), new Map(files).set(dbFile, db.bytes));
  assert.deepEqual([keys.size, losses], [101, []]);
});
