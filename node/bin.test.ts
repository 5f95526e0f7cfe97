import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { mkdtempSync, rmSync, symlinkSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { fileURLToPath } from "node:url";

test("the command runs through a symlink, from any directory, with etcd's exit codes", () => {
  const dir = mkdtempSync(join(tmpdir(), "etcdlike-bin-"));
  try {
    const link = join(dir, "etcdlike");
    symlinkSync(fileURLToPath(new URL("./bin.mjs", import.meta.url)), link);
    const run = (argument: string) =>
      spawnSync(process.execPath, [link, argument], { cwd: dir, encoding: "utf8", timeout: 120_000 });
    const version = run("--version");
    assert.deepEqual([version.status, version.stderr], [0, ""]);
    assert.match(version.stdout, /^etcd Version: \d+\.\d+\.\d+\n/);
    const unknown = run("--bogus");
    assert.deepEqual([unknown.status, unknown.stdout], [2, ""]);
    assert.match(unknown.stderr, /^Usage:\n[\s\S]*\nflag provided but not defined: -bogus\n$/);
    const rejected = run("--enable-log-rotation");
    assert.equal(rejected.status, 1);
    const last: unknown = JSON.parse(rejected.stderr.trimEnd().split("\n").at(-1) ?? "");
    const { level, msg, error } = last as Record<string, string>;
    assert.deepEqual([level, msg], ["warn", "failed to verify flags"]);
    assert.match(error ?? "", /^--log-outputs requires a single file path/);
  } finally {
    rmSync(dir, { recursive: true });
  }
});
