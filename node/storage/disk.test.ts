import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { scratchFolder } from "../lib/testing/scratch.ts";
import { type Disk, makeDirectory, nodeDisk } from "./disk.ts";

function failingToSync(code: string): Disk {
  return {
    ...nodeDisk,
    fsyncDir() {
      throw Object.assign(new Error(code), { code });
    },
  };
}

test("a directory is created below a parent that may not be synced", (t) => {
  for (const code of ["EACCES", "EPERM", "EROFS"]) {
    const path = join(scratchFolder(t), "a", "b");
    makeDirectory(failingToSync(code), path);
    assert.ok(existsSync(path), code);
  }
});

test("an error of the disk while the parent is synced is reported", (t) => {
  assert.throws(() => makeDirectory(failingToSync("EIO"), join(scratchFolder(t), "a")), { code: "EIO" });
});

test("a file system that cannot sync directories is tolerated", { skip: !existsSync("/proc/self") }, () => {
  nodeDisk.fsyncDir("/proc");
});
