// test/e2e/hosts/interruptions.test.ts has the signals, the kills and the other PID namespace.

import assert from "node:assert/strict";
import {
  closeSync,
  cpSync,
  existsSync,
  mkdirSync,
  readdirSync,
  renameSync,
  statSync,
  symlinkSync,
  utimesSync,
  writeFileSync,
} from "node:fs";
import { basename, join } from "node:path";
import { type TestContext, test } from "node:test";
import { must } from "../assert.ts";
import { scratchDir } from "../testing/scratch.ts";
import {
  createScratchDir,
  createUnnamedFile,
  hasScratchInUse,
  openUnnamedFile,
  removeAbandonedScratch,
} from "./scratch.ts";

/** Returns a directory as a killed process leaves it: a copy has the same files, but no lock. */
function abandonedIn(t: TestContext, parent: string): string {
  using original = createScratchDir(scratchDir(t));
  writeFileSync(join(original.path, "data"), "secret");
  const path = join(parent, basename(original.path));
  cpSync(original.path, path, { recursive: true });
  return path;
}

function moveToOtherHost(path: string): void {
  const scope = must(
    readdirSync(path).find((name) => name.startsWith(".lock-")),
    "the lock has a scope",
  );
  renameSync(join(path, scope), join(path, ".lock-other"));
}

function age(path: string, hours: number): void {
  const seconds = Date.now() / 1000 - hours * 3600;
  utimesSync(path, seconds, seconds);
}

const nextRun = (parent: string) => createScratchDir(parent)[Symbol.dispose]();

test("a file without a name and a disposed directory leave nothing", async (t) => {
  const parent = scratchDir(t);
  closeSync(createUnnamedFile(parent));
  await using _file = await openUnnamedFile(parent);
  {
    using scratch = createScratchDir(parent);
    writeFileSync(join(scratch.path, "data"), "secret");
  }
  assert.deepEqual(readdirSync(parent), []);
});

test("the next run removes an abandoned directory at once, and keeps one in use however old it is", (t) => {
  const parent = scratchDir(t);
  using live = createScratchDir(parent);
  age(live.path, 100);
  abandonedIn(t, parent);
  nextRun(parent);
  assert.deepEqual(readdirSync(parent), [basename(live.path)]);
  assert.equal(hasScratchInUse(parent), true);
});

test("the directory of another host is removed only if it is unlocked and has been idle for a day", (t) => {
  const parent = scratchDir(t);
  using locked = createScratchDir(parent);
  const paths = [locked.path, abandonedIn(t, parent), abandonedIn(t, parent)];
  for (const [i, path] of paths.entries()) {
    moveToOtherHost(path);
    age(path, i === 1 ? 23 : 25);
  }
  nextRun(parent);
  assert.deepEqual(paths.map(existsSync), [true, true, false]);
});

test("a directory that is still being created, another name and a symbolic link are kept", (t) => {
  const parent = scratchDir(t);
  const target = abandonedIn(t, scratchDir(t));
  symlinkSync(target, join(parent, basename(target)));
  mkdirSync(join(parent, `etcdlike-scratch-${"0".repeat(16)}`));
  renameSync(abandonedIn(t, parent), join(parent, "etcdlike-scratch-mine"));
  age(join(parent, "etcdlike-scratch-mine"), 100);
  const names = readdirSync(parent);
  nextRun(parent);
  assert.deepEqual([readdirSync(parent), existsSync(join(target, "data"))], [names, true]);
});

test("another user's directory is kept", (t) => {
  const parent = scratchDir(t);
  const path = abandonedIn(t, parent);
  const { uid } = statSync(path);
  removeAbandonedScratch(parent, uid + 1);
  assert.ok(existsSync(join(path, "data")));
  removeAbandonedScratch(parent, uid);
  assert.ok(!existsSync(path));
});

test("a host whose clock is days ahead of the file system's keeps its new directory", (t) => {
  t.mock.timers.enable({ apis: ["Date"], now: Date.now() + 100 * 3_600_000 });
  using scratch = createScratchDir(scratchDir(t));
  assert.ok(existsSync(scratch.path));
});
