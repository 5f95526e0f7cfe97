import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { copyFileSync, mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { fileURLToPath } from "node:url";
import manifest from "../package.json" with { type: "json" };
import { scratchDir } from "./lib/testing/scratch.ts";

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

/**
 * Runs a copy of the launcher with a program that prints whether it may use huge pages. Node prints "start" each time
 * that it starts, and reports `hugeKib` of huge pages.
 */
function launch(
  t: TestContext,
  options: { ffi: "installed" | "missing" | "broken"; hugeKib: number },
): string {
  const dir = scratchDir(t);
  const koffi = `node_modules/@koromix/koffi-linux-${process.arch}`;
  mkdirSync(join(dir, "node_modules", "@koromix"), { recursive: true });
  if (options.ffi === "installed") symlinkSync(join(import.meta.dirname, "..", koffi), join(dir, koffi));
  if (options.ffi === "broken") writeFileSync(join(dir, `${koffi}.node`), "not a library");
  for (const file of ["bin.mjs", "required-node.mjs"])
    copyFileSync(join(import.meta.dirname, file), join(dir, file));
  writeFileSync(
    join(dir, "main.js"),
    `const status = require("node:fs").readFileSync("/proc/self/status", "latin1");
     exports.main = (argv) => console.log(argv.join(), /THP_enabled:\\s(\\d)/.exec(status)[1]);`,
  );
  writeFileSync(
    join(dir, "preload.cjs"),
    `const fs = require("node:fs"), read = fs.readFileSync;
     fs.readFileSync = (path, ...rest) =>
       path === "/proc/self/smaps_rollup" ? "AnonHugePages:  ${options.hugeKib} kB" : read(path, ...rest);
     fs.writeSync(1, "start\\n");`,
  );
  const { status, stdout, stderr } = spawnSync(
    process.execPath,
    ["-r", "./preload.cjs", "bin.mjs", "a", "b"],
    {
      cwd: dir,
      encoding: "utf8",
      timeout: 120_000,
    },
  );
  assert.deepEqual([status, stderr], [0, ""]);
  return stdout;
}

test("the launcher disables transparent huge pages before it loads the program", (t) => {
  assert.equal(launch(t, { ffi: "installed", hugeKib: 4096 }), "start\na,b 0\n");
});

test("the launcher restarts Node once if its startup has taken 32 MiB of huge pages", (t) => {
  assert.equal(launch(t, { ffi: "installed", hugeKib: 32_768 }), "start\nstart\na,b 0\n");
});

test("the launcher runs the program if the FFI package is missing or cannot be loaded", (t) => {
  for (const ffi of ["missing", "broken"] as const)
    assert.match(launch(t, { ffi, hugeKib: 32_768 }), /^start\na,b [01]\n$/, ffi);
});

test("a Node that is older than package.json's `engines` gets one sentence, and that version runs", () => {
  const required = manifest.engines.node.replace(">=", "");
  const [major = 0, minor = 0] = required.split(".").map(Number);
  const runAs = (version: string) => {
    const preload = `Object.defineProperty(process.versions, "node", { value: "${version}" })`;
    const argv = [`--import=data:text/javascript,${preload}`, join(import.meta.dirname, "required-node.mjs")];
    const { status, stderr } = spawnSync(process.execPath, argv, { encoding: "utf8", timeout: 120_000 });
    return [status, stderr];
  };
  for (const version of [`${major - 1}.99.0`, `${major}.${minor - 1}.9`])
    assert.deepEqual(runAs(version), [
      1,
      `etcdlike needs Node ${required} or newer, but this is Node ${version}.\n`,
    ]);
  for (const version of [`${required}.0`, `${major + 1}.0.0`]) assert.deepEqual(runAs(version), [0, ""]);
});
