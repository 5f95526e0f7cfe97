import assert from "node:assert/strict";
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { FatalError } from "../../lib/fatal.ts";
import { finishInstall, nodeStoreDisk, StoreDir, type StoreDisk } from "./store-dir.ts";
import { Crash, crashingDisk } from "./testing/crashing-disk.ts";

function withTempDir(body: (path: string) => void): void {
  const path = mkdtempSync(join(tmpdir(), "etcdlike-store-folder-"));
  try {
    body(path);
  } finally {
    rmSync(path, { recursive: true });
  }
}

/** For every n, runs `steps` on a disk that crashes before its nth change, then runs `check`. Returns the step count. */
function crashAtEveryStep(options: {
  prepare: (path: string) => void;
  steps: (path: string, disk: StoreDisk) => void;
  check: (path: string) => void;
}): number {
  for (let changesMax = 0; ; changesMax++) {
    let isComplete = false;
    withTempDir((path) => {
      options.prepare(path);
      try {
        options.steps(path, crashingDisk(changesMax));
        isComplete = true;
      } catch (error) {
        assert.ok(error instanceof Crash, String(error));
      }
      options.check(path);
    });
    if (isComplete) return changesMax;
  }
}

/** Creates a new generation that holds `text` and makes it live. */
function switchTo(dir: StoreDir, disk: StoreDisk, text: string): string {
  const path = dir.begin();
  const file = disk.create(`${path}/data.mdb`);
  disk.pwrite(file, Buffer.from(text), 0);
  disk.fdatasync(file);
  disk.close(file);
  dir.publish(path);
  return path;
}

function contentOf(dir: StoreDir): string | undefined {
  return dir.livePath === undefined ? undefined : readFileSync(`${dir.livePath}/data.mdb`, "utf8");
}

function storesIn(path: string): string[] {
  return readdirSync(path)
    .filter((name) => name.startsWith("store-"))
    .sort();
}

test("a crash at any step of the first start leaves no store or a complete store", () => {
  const seen = new Set<string | undefined>();
  const count = crashAtEveryStep({
    prepare: () => {},
    steps: (path, disk) => switchTo(new StoreDir(path, disk), disk, "one"),
    check: (path) => {
      const dir = new StoreDir(path);
      const content = contentOf(dir);
      seen.add(content);
      assert.ok(content === undefined || content === "one", content);
      assert.deepEqual(storesIn(path), content === undefined ? [] : ["store-1"]);
      assert.equal(existsSync(`${path}/CURRENT`), content !== undefined);
      // The next start succeeds, whatever the crash left behind.
      if (content === undefined) switchTo(dir, nodeStoreDisk, "again");
      assert.equal(contentOf(new StoreDir(path)), content ?? "again");
    },
  });
  assert.deepEqual(seen, new Set([undefined, "one"]));
  assert.ok(count > 10, `${count} steps`);
});

test("syncs a generation's directory before it creates FORMAT, which marks the generation complete", () =>
  withTempDir((path) => {
    const calls: string[] = [];
    const disk: StoreDisk = {
      ...nodeStoreDisk,
      create: (file) => {
        calls.push(`create ${file}`);
        return nodeStoreDisk.create(file);
      },
      fsyncDir: (dir) => {
        calls.push(`sync ${dir}`);
        nodeStoreDisk.fsyncDir(dir);
      },
    };
    const store = switchTo(new StoreDir(path, disk), disk, "one");
    const inStore = calls.filter((call) => call.includes(store)).map((call) => call.replace(store, "S"));
    assert.deepEqual(inStore, ["create S/data.mdb", "sync S", "create S/FORMAT.tmp", "sync S"]);
  }));

test("a crash at any point while switching to a new store leaves either the old store or the new store", () => {
  const seen = new Set<string | undefined>();
  crashAtEveryStep({
    prepare: (path) => {
      switchTo(new StoreDir(path), nodeStoreDisk, "old");
    },
    steps: (path, disk) => {
      const dir = new StoreDir(path, disk);
      const before = dir.livePath;
      switchTo(dir, disk, "new");
      assert.ok(before !== undefined);
      dir.removeDead(before);
    },
    check: (path) => {
      const dir = new StoreDir(path);
      const content = contentOf(dir);
      seen.add(content);
      assert.deepEqual(storesIn(path), [content === "old" ? "store-1" : "store-2"]);
      assert.equal(existsSync(`${path}/CURRENT.tmp`), false);
      assert.equal(existsSync(dir.begin()), true);
    },
  });
  assert.deepEqual(seen, new Set(["old", "new"]));
});

const receivedIndex = 1200;

/** Creates a complete generation and announces it in INSTALL, as happens before the WAL records the snapshot. */
function announceReceived(dir: StoreDir, disk: StoreDisk): string {
  const path = dir.begin();
  const file = disk.create(`${path}/data.mdb`);
  disk.pwrite(file, Buffer.from("received"), 0);
  disk.fdatasync(file);
  disk.close(file);
  dir.seal(path);
  dir.announce(path, receivedIndex);
  return path;
}

/** Simulates the WAL recording the snapshot. */
function logSnapshot(path: string, disk: StoreDisk): void {
  disk.close(disk.create(`${path}/logged`));
}

function loggedIndex(path: string): number {
  return existsSync(`${path}/logged`) ? receivedIndex : 0;
}

test("after a crash during a snapshot install, the received store is live only if the WAL has recorded the snapshot", () => {
  const seen = new Set<string | undefined>();
  crashAtEveryStep({
    prepare: (path) => {
      switchTo(new StoreDir(path), nodeStoreDisk, "old");
    },
    steps: (path, disk) => {
      const dir = new StoreDir(path, disk);
      const before = dir.livePath;
      const received = announceReceived(dir, disk);
      logSnapshot(path, disk);
      dir.publish(received);
      assert.ok(before !== undefined);
      dir.removeDead(before);
    },
    check: (path) => {
      const expected = loggedIndex(path) === 0 ? "old" : "received";
      finishInstall(path, loggedIndex(path));
      const dir = new StoreDir(path);
      seen.add(contentOf(dir));
      assert.equal(contentOf(dir), expected);
      assert.deepEqual(storesIn(path), [expected === "old" ? "store-1" : "store-2"]);
      assert.equal(existsSync(`${path}/INSTALL`), false);
    },
  });
  assert.deepEqual(seen, new Set(["old", "received"]));
});

test("a crash at any step of finishInstall does not change its outcome", () => {
  for (const isLogged of [false, true]) {
    crashAtEveryStep({
      prepare: (path) => {
        const dir = new StoreDir(path);
        switchTo(dir, nodeStoreDisk, "old");
        announceReceived(dir, nodeStoreDisk);
        if (isLogged) logSnapshot(path, nodeStoreDisk);
      },
      steps: (path, disk) => {
        finishInstall(path, loggedIndex(path), disk);
        new StoreDir(path, disk);
      },
      check: (path) => {
        finishInstall(path, loggedIndex(path));
        assert.equal(contentOf(new StoreDir(path)), isLogged ? "received" : "old");
        assert.equal(storesIn(path).length, 1);
      },
    });
  }
});

test("finishing a defragmentation does not cancel the pending install of a received snapshot", () =>
  withTempDir((path) => {
    const dir = new StoreDir(path);
    switchTo(dir, nodeStoreDisk, "old");
    const received = announceReceived(dir, nodeStoreDisk);
    const copy = dir.begin();
    writeFileSync(`${copy}/data.mdb`, "old, written anew");
    dir.seal(copy);
    dir.replaceLive(copy);
    assert.equal(contentOf(dir), "old, written anew");
    // The WAL recorded the snapshot, and then the process exited.
    assert.equal(finishInstall(path, receivedIndex), receivedIndex);
    assert.equal(finishInstall(path, receivedIndex), undefined);
    const next = new StoreDir(path);
    assert.equal(next.livePath, received);
    assert.deepEqual(storesIn(path), ["store-2"]);
  }));

test("discarding an unused store directory does not cancel the pending install of a received snapshot", () =>
  withTempDir((path) => {
    const dir = new StoreDir(path);
    switchTo(dir, nodeStoreDisk, "old");
    announceReceived(dir, nodeStoreDisk);
    dir.discard(dir.begin());
    assert.equal(finishInstall(path, receivedIndex), receivedIndex);
    assert.equal(contentOf(new StoreDir(path)), "received");
  }));

test("a received store that is older than the WAL's snapshot does not become live", () =>
  withTempDir((path) => {
    const dir = new StoreDir(path);
    switchTo(dir, nodeStoreDisk, "own");
    announceReceived(dir, nodeStoreDisk);
    assert.equal(finishInstall(path, receivedIndex + 1), undefined);
    assert.equal(contentOf(new StoreDir(path)), "own");
    assert.deepEqual(storesIn(path), ["store-1"]);
  }));

test("rejects a malformed INSTALL file, naming the file", () =>
  withTempDir((path) => {
    switchTo(new StoreDir(path), nodeStoreDisk, "old");
    writeFileSync(`${path}/INSTALL`, "../elsewhere 7\n");
    const rejected = { reason: "STORE_DAMAGED", message: /INSTALL names no generation and index/ };
    assert.throws(() => finishInstall(path, 7), rejected);
    assert.equal(existsSync(`${path}/INSTALL`), true);
  }));

test("a crash at any point while removing obsolete store directories leaves the live store intact", () => {
  crashAtEveryStep({
    prepare: (path) => {
      switchTo(new StoreDir(path), nodeStoreDisk, "live");
      for (const leftover of ["store-2", "store-7"]) {
        mkdirSync(`${path}/${leftover}`);
        writeFileSync(`${path}/${leftover}/data.mdb`, "dead");
        writeFileSync(`${path}/${leftover}/FORMAT`, "etcdlike-store 1.0\n");
      }
      writeFileSync(`${path}/CURRENT.tmp`, "store-7\n");
    },
    steps: (path, disk) => {
      new StoreDir(path, disk);
    },
    check: (path) => {
      assert.equal(contentOf(new StoreDir(path)), "live");
      assert.deepEqual(storesIn(path), ["store-1"]);
    },
  });
});

test("a process never reuses a generation's path", () =>
  withTempDir((path) => {
    const dir = new StoreDir(path);
    const paths = ["a", "b", "c"].map((text) => switchTo(dir, nodeStoreDisk, text));
    for (const dead of paths.slice(0, 2)) dir.removeDead(dead);
    assert.deepEqual(
      paths.map((used) => used.slice(path.length)),
      ["/store-1", "/store-2", "/store-3"],
    );
    assert.equal(dir.begin(), `${path}/store-4`);
    assert.equal(contentOf(dir), "c");
  }));

test("the live store cannot be removed", () =>
  withTempDir((path) => {
    const dir = new StoreDir(path);
    const live = switchTo(dir, nodeStoreDisk, "live");
    assert.throws(() => dir.removeDead(live), { name: "AssertionFailure" });
  }));

test("rejects an invalid CURRENT or FORMAT, naming the file, and changes nothing", () => {
  const cases: [string, (path: string) => void, string, RegExp][] = [
    [
      "a newer format",
      (path) => writeFileSync(`${path}/store-1/FORMAT`, "etcdlike-store 3.0\n"),
      "UNKNOWN_ENTRY",
      /FORMAT says store format 3/,
    ],
    [
      "an unreadable format",
      (path) => writeFileSync(`${path}/store-1/FORMAT`, "\0\0\0"),
      "STORE_DAMAGED",
      /FORMAT does not contain a store format/,
    ],
    [
      "an empty CURRENT",
      (path) => writeFileSync(`${path}/CURRENT`, ""),
      "STORE_DAMAGED",
      /CURRENT does not name a store/,
    ],
    [
      "a CURRENT that leads elsewhere",
      (path) => writeFileSync(`${path}/CURRENT`, "../elsewhere\n"),
      "STORE_DAMAGED",
      /CURRENT does not name a store/,
    ],
    [
      "a CURRENT without its store",
      (path) => writeFileSync(`${path}/CURRENT`, "store-9\n"),
      "STORE_DAMAGED",
      /names store-9, which is missing or incomplete/,
    ],
    [
      "no CURRENT and two stores",
      (path) => {
        mkdirSync(`${path}/store-2`);
        writeFileSync(`${path}/store-2/FORMAT`, "etcdlike-store 1.0\n");
        rmSync(`${path}/CURRENT`);
      },
      "STORE_DAMAGED",
      /CURRENT is missing, and there are several stores that it could name: store-1, store-2/,
    ],
  ];
  for (const [label, damage, reason, message] of cases) {
    withTempDir((path) => {
      switchTo(new StoreDir(path), nodeStoreDisk, "data");
      damage(path);
      const before = readdirSync(path, { recursive: true });
      assert.throws(
        () => new StoreDir(path),
        (error) => {
          assert.ok(error instanceof FatalError, label);
          assert.equal(error.reason, reason, label);
          assert.match(error.message, message, label);
          assert.ok(error.details.file?.startsWith(path), label);
          return true;
        },
      );
      assert.deepEqual(readdirSync(path, { recursive: true }), before, label);
    });
  }
});

test("accepts a newer minor format version", () =>
  withTempDir((path) => {
    switchTo(new StoreDir(path), nodeStoreDisk, "data");
    writeFileSync(`${path}/store-1/FORMAT`, "etcdlike-store 1.9\n");
    assert.equal(contentOf(new StoreDir(path)), "data");
  }));

test("tolerates an obsolete generation that disappears just before its removal", () =>
  withTempDir((path) => {
    const first = new StoreDir(path);
    const dead = switchTo(first, nodeStoreDisk, "old");
    switchTo(first, nodeStoreDisk, "new");
    // This process has just closed a store and emptied its directory, which the thread pool removes only now.
    const disk: StoreDisk = {
      ...nodeStoreDisk,
      readdir: (dir) => {
        if (dir === dead) rmSync(dead, { recursive: true });
        return nodeStoreDisk.readdir(dir);
      },
    };
    assert.equal(contentOf(new StoreDir(path, disk)), "new");
    assert.equal(existsSync(dead), false);
  }));
