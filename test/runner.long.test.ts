import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { scratchDir } from "../node/lib/testing/scratch.ts";
import { runBatches } from "./runner/run.ts";
import { batchesOf, longSuffix, type Selection } from "./runner/selection.ts";

/** Writes the test files, which are below node/, and returns a function that runs a selection of them. */
function project(t: TestContext, files: Readonly<Record<string, string>>) {
  const root = scratchDir(t);
  mkdirSync(join(root, "node"));
  writeFileSync(join(root, "package.json"), '{ "type": "module" }');
  for (const [name, code] of Object.entries(files)) {
    const path = join(root, "node", `${name}.test.ts`);
    writeFileSync(path, `import { after, describe, test } from "node:test";\n${code}`);
  }
  return async (selection: Partial<Selection> = {}, onLine = (_interrupt: () => void) => {}) => {
    const lines: string[] = [];
    const interrupt = new AbortController();
    const print = (line: string) => {
      lines.push(line.replace(/, CPU [\d.]+ s/, ""));
      onLine(() => interrupt.abort());
    };
    const batches = batchesOf(root, { length: "short", parts: [], ...selection });
    const hasPassed = await runBatches(batches, { root, signal: interrupt.signal, print });
    return { hasPassed, lines, text: lines.join("\n") };
  };
}

const passes = 'test("passes", () => console.log("noise"));';

test("a run that passes prints only a line for each file and the counts", async (t) => {
  const run = project(t, { a: `${passes} test.skip("is skipped");`, b: passes });
  const { hasPassed, lines } = await run();
  assert.ok(hasPassed);
  assert.deepEqual(lines, [
    "ok   node/a.test.ts (1 passed, 1 skipped)",
    "ok   node/b.test.ts (1 passed)",
    "2 passed, 0 failed, 1 skipped (2 files)",
  ]);
});

test("a failure shows its file, its test, its error and only that file's output", async (t) => {
  const failing = `describe("outer", () => test("inner", () => {
    console.log("to stdout");
    console.error("to stderr");
    throw new Error("wrong", { cause: "the reason" });
  }));`;
  const { hasPassed, text } = await project(t, { a: passes, b: failing, c: passes })();
  assert.ok(!hasPassed);
  assert.match(text, /^FAIL node\/b\.test\.ts \(0 passed, 1 failed\)$/m);
  assert.match(text, /\nfailed:\nFAIL node\/b\.test\.ts: outer > inner\n +Error: wrong\n.*b\.test\.ts:5:/);
  assert.match(text, /the reason/);
  assert.match(text, /\noutput of node\/b\.test\.ts:\n +to stdout\n +to stderr\n2 passed, 1 failed, /);
});

test("a file that crashes, exits early or does not load is named, and the later files still run", async (t) => {
  const broken = {
    "a-exit": ['test("exits", () => process.exit(0));', /exits\n +The process exited with code 0 before/],
    "b-kill": ['test("dies", () => process.kill(process.pid, 9));', /dies\n.* was killed by SIGKILL/],
    "c-import": ['import "./missing.ts";', /outside a test\n.*Cannot find module/],
    "d-syntax": ["test(;", /outside a test\n[\s\S]*SyntaxError/],
    "e-throw": [`${passes} throw new Error("at load");`, /outside a test\n +Error: at load/],
    "f-hook": [`${passes} after(() => { throw new Error("in hook"); });`, /outside a test\n +Error: in hook/],
    "g-await": ["await new Promise(() => {});", /outside a test\n +The process exited/],
  } as const;
  const files = Object.fromEntries(Object.entries(broken).map(([name, [code]]) => [name, code]));
  const { hasPassed, lines } = await project(t, { ...files, z: passes })();
  assert.ok(!hasPassed);
  for (const [name, [, expected]] of Object.entries(broken))
    assert.match(lines.find((line) => line.startsWith(`FAIL node/${name}.test.ts: `)) ?? name, expected);
  assert.ok(lines.includes("ok   node/z.test.ts (1 passed)"));
});

test("an error after the end of its test fails the run", async (t) => {
  const late = 'test("leaks", () => { setTimeout(() => { throw new Error("too late"); }, 1); });';
  const { hasPassed, text } = await project(t, { a: late })();
  assert.ok(!hasPassed);
  assert.match(text, /Test "leaks" at node\/a\.test\.ts.*too late/);
});

test("a crash while the process exits fails the run", async (t) => {
  const run = project(t, { a: `${passes} process.on("exit", () => process.kill(process.pid, 9));` });
  const { hasPassed, text } = await run();
  assert.ok(!hasPassed);
  assert.match(text, /was killed by SIGKILL\. It ran these files:\n +node\/a\.test\.ts\n/);
});

test("an interrupt names the file that is running", async (t) => {
  const hangs = 'test("hangs", () => new Promise(() => setInterval(() => {}, 1000)));';
  const { hasPassed, text } = await project(t, { a: passes, b: hangs })({}, (interrupt) => interrupt());
  assert.ok(!hasPassed);
  assert.match(text, /^FAIL node\/b\.test\.ts: .*\n +The run was interrupted\./m);
});

test("each test is either short or long, and a part of a path selects both", async (t) => {
  const run = project(t, {
    mixed: `${passes}
      test("sweeps${longSuffix}", async (t) => { await t.test("a subtest"); });
      describe("a group${longSuffix}", () => { test("one"); test("two"); });`,
    "whole.long": passes,
    short: passes,
  });
  const filesOf = async (selection: Partial<Selection>) => (await run(selection)).lines.slice(0, -1).sort();
  assert.deepEqual(await filesOf({ length: "short" }), [
    "ok   node/mixed.test.ts (1 passed)",
    "ok   node/short.test.ts (1 passed)",
  ]);
  assert.deepEqual(await filesOf({ length: "long" }), [
    "ok   node/mixed.test.ts (4 passed)",
    "ok   node/whole.long.test.ts (1 passed)",
  ]);
  assert.deepEqual(await filesOf({ length: "any", parts: ["mixed", "whole"] }), [
    "ok   node/mixed.test.ts (5 passed)",
    "ok   node/whole.long.test.ts (1 passed)",
  ]);
});

test("an older Node gets one sentence", () => {
  const older = 'data:text/javascript,Object.defineProperty(process.versions, "node", { value: "24.18.1" })';
  const program = join(import.meta.dirname, "run.mjs");
  const { status, stderr } = spawnSync(process.execPath, ["--import", older, program], { encoding: "utf8" });
  assert.equal(status, 1);
  assert.match(stderr, /^etcdlike needs Node 26[\d.]* or newer, but this is Node 24\.18\.1\.\n$/);
});
