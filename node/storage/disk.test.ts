import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { scratchDir } from "../lib/testing/scratch.ts";
import { type Disk, ensureDir, nodeDisk } from "./disk.ts";

function failingToSync(code: string): Disk {
  return {
    ...nodeDisk,
    fsyncDir() {
      throw Object.assign(new Error(code), { code });
    },
  };
}

test("creates a directory even if syncing its parent is not permitted", (t) => {
  for (const code of ["EACCES", "EPERM", "EROFS"]) {
    const path = join(scratchDir(t), "a", "b");
    ensureDir(failingToSync(code), path);
    assert.ok(existsSync(path), code);
  }
});

test("reports an I/O error from syncing the parent directory", (t) => {
  assert.throws(() => ensureDir(failingToSync("EIO"), join(scratchDir(t), "a")), { code: "EIO" });
});

test("a file system that cannot sync directories is tolerated", { skip: !existsSync("/proc/self") }, () => {
  nodeDisk.fsyncDir("/proc");
});
