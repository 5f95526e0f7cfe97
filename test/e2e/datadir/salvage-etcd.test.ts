// Follows docs/operations/etcd-does-not-start.md: each heading is what a real etcd prints for a damage, and after the
// steps for a host, that etcd serves all its keys again. The other salvage-etcd-*.test.ts have the remaining headings.

import assert from "node:assert/strict";
import { globSync, rmSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { textOf } from "../../../node/lib/bytes.ts";
import { scratchDir } from "../../../node/lib/testing/scratch.ts";
import { fnv1a64 } from "../../../node/storage/bbolt/format.ts";
import { TestClient } from "../../conformance/client.ts";
import {
  createEtcdFixture,
  dbFile,
  type EtcdFixture,
  keysOf,
  pageOf,
  type Release,
  releases,
  startEtcd,
} from "../../damage/etcd-fixture.ts";
import { recover, writeFiles, wrongKeys } from "../../damage/verdict.ts";
import { etcdctl } from "../../tools/etcdctl.ts";
import { startMember } from "../../tools/member.ts";
import { put } from "../support/kv.ts";
import { assertFails, assertPrinted, dbDamages, messages, page, rescue } from "./failed-etcd.ts";

const pageBytes = 4096;

/** Each changes the copies of `db` and of the WAL in place, or returns another `db`. */
type Edit = (files: { db: Buffer; wal: Buffer }, fixture: EtcdFixture) => unknown;
const rootOf = (db: Buffer, meta: number) => db.readUInt32LE(meta * pageBytes + 32);
const edits: Readonly<Record<string, Edit>> = {
  "panic: assertion failed: Page expected to be: N, but self identifies as 0"({ db }) {
    for (const meta of [0, 1]) db.fill(0, rootOf(db, meta) * pageBytes, (rootOf(db, meta) + 1) * pageBytes);
  },
  ...Object.fromEntries(
    Object.entries(dbDamages).map(([text, edit]): [string, Edit] => [text, ({ db }) => edit(db)]),
  ),
  "panic: invalid freelist page"({ db }) {
    for (const meta of [0, 1]) {
      const at = meta * pageBytes + 16;
      db.writeBigUInt64LE(BigInt(rootOf(db, meta)), at + 32);
      db.writeBigUInt64LE(fnv1a64(db.subarray(at, at + 56)), at + 56);
    }
  },
  "panic: failed to open database": ({ db }) => void db.fill(0, 0, 2 * pageBytes),
  "failed to unmarshal mvccpb.KeyValue"({ db }) {
    // This changes the tag of the value in all copies of one record.
    for (const { index } of db.toString("latin1").matchAll(/\*dsingle-3-/g)) db[index] = 0x2f;
  },
  "fatal error: fault": ({ db }) => db.subarray(0, 16 * pageBytes),
  "panic: failed to recover v3 backend from snapshot": (_files, { earlier }) => earlier.at(-25),
  "walpb: crc mismatch": ({ wal }) => void wal.write("S", wal.indexOf("single-3-")),
  "panic: cannot use none as id": ({ wal }) => void wal.fill(0, 0, pageBytes),
};

test("the page has a heading for each message, and for no other", () => {
  const headings = [...page.matchAll(/^### `(.*)`$/gm)].map(([, text]) => text);
  assert.deepEqual(headings.sort(), [...Object.keys(edits), ...Object.values(messages)].sort());
});

for (const release of Object.keys(releases) as Release[]) {
  test(`etcd ${release} prints each message, and starts with all keys after a salvage`, async (t) => {
    const dir = scratchDir(t);
    const fixture = await createEtcdFixture(dir, release, "complete WAL");
    const walFile = [...fixture.files.keys()].find((path) => path.endsWith(".wal")) as string;
    for (const [i, [heading, edit]] of Object.entries(edits).entries()) {
      await t.test(heading, async () => {
        const [dataDir, db, wal] = [
          join(dir, String(i)),
          Buffer.from(fixture.latest),
          Buffer.from(fixture.files.get(walFile) as Buffer),
        ];
        const edited = (edit({ db, wal }, fixture) ?? db) as Buffer;
        const files = new Map(fixture.files).set(dbFile, edited).set(walFile, wal);
        const isOther = release === "3.7" && heading.includes("none as id");
        const message = isOther ? "invalid memory address or nil pointer dereference" : heading;
        writeFiles(dataDir, files);
        await assertFails({ release, dataDir }, message);
        // At its start, etcd has erased the WAL after the zeroed block, so all that is left is in `db`.
        const flags = heading.includes("none as id") ? ["--accept-loss"] : [];
        const etcd = await startEtcd(release, await rescue(release, dataDir, flags));
        assert.deepEqual(await keysOf(etcd).finally(etcd.stop), fixture.keys);
      });
    }
  });

  test(`etcd ${release} starts again after its .snap files are lost, and its first WAL file is purged`, async (t) => {
    const dataDir = join(scratchDir(t), "data");
    const options = { kind: "etcd", tool: releases[release], flags: ["--snapshot-count=5"] } as const;
    const etcd = await startMember(t, { ...options, dataDir });
    const client = new TestClient(etcd.endpoint);
    t.after(() => client.close());
    for (let i = 0; i < 80; i++) await put(client, "large", "x".repeat(1_000_000));
    await etcdctl(etcd, "compact", String(await put(client, "last", "write")), "--physical");
    await etcd.stop();
    for (const path of globSync(`${dataDir}/member/{snap/*.snap,wal/0000000000000000-*}`)) rmSync(path);
    // etcd 3.7 no longer needs these files.
    if (release !== "3.7")
      assertPrinted(await assertFails({ release, dataDir }, "failed to open WAL"), messages.missingWalFile);
    const rescued = await startMember(t, { ...options, dataDir: await rescue(release, dataDir) });
    assert.equal(await etcdctl(rescued, "get", "last"), "last\nwrite\n");
  });
}

test("a zeroed block inside a large value is taken from an older copy of its page, or else reported", async (t) => {
  const dir = scratchDir(t);
  const { latest, keys } = await createEtcdFixture(dir, "3.6", "no WAL");
  const salvage = (db: Buffer) => recover(join(dir, "damaged"), new Map([[dbFile, db]]));
  // Each whole copy of this value loses a block.
  const starts = [...latest.toString("latin1").matchAll(/single-26-s{10390}/g)].map(({ index }) => index);
  const damaged = Buffer.from(latest);
  for (const start of starts) {
    const block = Math.ceil((start + 10) / pageBytes) * pageBytes;
    damaged.fill(0, block, block + pageBytes);
  }
  const lost = await salvage(damaged);
  const warned = lost.losses.flatMap(({ kind, key }) => (kind === "value" && key ? [textOf(key)] : []));
  assert.deepEqual([wrongKeys(keys, lost.keys), warned], [["/app/k0286"], ["/app/k0286"]]);

  let withCopies = damaged;
  for (const start of starts) {
    const first = pageOf(latest, start) * pageBytes;
    const copy = Buffer.from(
      latest.subarray(first, first + (1 + latest.readUInt32LE(first + 12)) * pageBytes),
    );
    copy.writeUInt32LE(withCopies.length / pageBytes);
    withCopies = Buffer.concat([withCopies, copy]);
  }
  assert.deepEqual((await salvage(withCopies)).keys, keys);
});
