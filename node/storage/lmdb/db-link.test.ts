import assert from "node:assert/strict";
import { existsSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { type TestContext, test } from "node:test";
import { concatBytes } from "../../lib/bytes.ts";
import { scratchDir } from "../../lib/testing/scratch.ts";
import { BoltWriter } from "../bbolt/writer.ts";
import { withoutSyncs } from "../disk.ts";
import { dbPath, formatOfDb, originalDbPath, setEtcdDbAside } from "./db-link.ts";
import { nodeStoreDisk, StoreDir, type StoreDisk } from "./store-dir.ts";
import { Crash, crashingDisk } from "./testing/crashing-disk.ts";

const disk = withoutSyncs(nodeStoreDisk);

function withoutLinks(base: StoreDisk): StoreDisk {
  return {
    ...base,
    link() {
      throw Object.assign(new Error("operation not permitted"), { code: "EPERM" });
    },
  };
}

function etcdStore(): Buffer {
  const pages: Uint8Array[] = [];
  const writer = new BoltWriter((page) => pages.push(page.slice()));
  writer.beginBucket("key");
  return Buffer.from(concatBytes([writer.finish(), ...pages]));
}

function newMember(t: TestContext): string {
  const member = scratchDir(t);
  mkdirSync(`${member}/snap`);
  return member;
}

/** Makes a store with this content live, and returns its file. */
function publish(member: string, on: StoreDisk, text: string): string {
  const dir = new StoreDir(member, on);
  const store = dir.begin();
  writeFileSync(`${store}/data.mdb`, text);
  dir.publish(store);
  return `${store}/data.mdb`;
}

/** Calls `run` with disks that crash one change later each time, until `run` says that there was no crash. */
function forEachCrash(run: (crashes: (steps: (disk: StoreDisk) => void) => void) => void): void {
  for (let changesMax = 0, hasCrashed = true; hasCrashed; changesMax++) {
    run((steps) => {
      try {
        steps(withoutSyncs(crashingDisk(changesMax)));
        hasCrashed = false;
      } catch (error) {
        assert.ok(error instanceof Crash, String(error));
      }
    });
  }
}

test("snap/db exists at every step of a switch to a new store, and is the live store after a restart", (t) => {
  forEachCrash((crashes) => {
    const member = newMember(t);
    publish(member, disk, "old");
    crashes((on) => publish(member, on, "new"));
    assert.match(readFileSync(dbPath(member), "utf8"), /^(old|new)$/);
    const dir = new StoreDir(member, disk);
    dir.linkLive();
    assert.ok(disk.isSameFile(dbPath(member), `${dir.livePath}/data.mdb`));
    assert.ok(!existsSync(`${member}/snap/db.tmp`));
  });
});

test("etcd's store survives a crash at every step of setting it aside, and snap/db always exists", (t) => {
  forEachCrash((crashes) => {
    const member = newMember(t);
    writeFileSync(dbPath(member), etcdStore());
    const file = publish(member, disk, "ours");
    assert.deepEqual(readFileSync(dbPath(member)), etcdStore(), "a new store alone does not replace it");
    crashes((on) => setEtcdDbAside(on, member, file));
    assert.ok(existsSync(dbPath(member)));
    if (formatOfDb(disk, dbPath(member)) === "bbolt") setEtcdDbAside(disk, member, file);
    assert.ok(disk.isSameFile(dbPath(member), file));
    assert.deepEqual(readFileSync(originalDbPath(member)), etcdStore());
  });
});

test("without hard links, snap/db is a text that no program takes for a store", (t) => {
  const member = newMember(t);
  writeFileSync(dbPath(member), etcdStore());
  setEtcdDbAside(withoutLinks(disk), member, publish(member, withoutLinks(disk), "first"));
  const file = publish(member, withoutLinks(disk), "second");
  assert.match(readFileSync(dbPath(member), "utf8"), /etcdctl snapshot save/);
  assert.equal(readFileSync(file, "utf8"), "second");
  assert.deepEqual(readFileSync(originalDbPath(member)), etcdStore());
});
