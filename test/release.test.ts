import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { optionsOf } from "../.ci/release/options.ts";
import { scratchFolder } from "../node/lib/testing/scratch.ts";
import { parts } from "./release/parts.ts";
import { runParts } from "./release/runner.ts";
import { checkout } from "./release/version.ts";

test("every suite runs in the gate or in the release suite", () => {
  const { scripts } = JSON.parse(readFileSync(join(checkout, "package.json"), "utf8")) as {
    scripts: Record<string, string>;
  };
  const gate = readFileSync(join(checkout, ".ci", "run"), "utf8");
  const run = new Set([
    ...parts.map(({ script }) => script[0]),
    ...(gate.match(/(?<=npm run )[\w:-]+/g) ?? []),
  ]);
  const isAlias = (name: string) => scripts[name]?.startsWith("npm run ");
  // The first is this suite. The second replays a single seed; its seeds are part of `npm test`.
  const others = ["test:release", "test:sim:member"];
  const suites = Object.keys(scripts).filter((name) => name.startsWith("test:") && !isAlias(name));
  assert.deepEqual(
    suites.filter((name) => !run.has(name) && !others.includes(name)),
    [],
  );
  assert.deepEqual(
    [...run].filter((name) => name === undefined || !(name in scripts)),
    [],
  );
});

test("a run resumes after the parts that have a result, and repeats a failed part only by name", async (t) => {
  const folder = scratchFolder(t);
  const scripts = { good: "echo good >>ran; echo all is well", bad: "echo bad >>ran; exit 3" };
  writeFileSync(join(folder, "package.json"), JSON.stringify({ scripts }));
  const two = Object.keys(scripts).map((name) => ({ name, script: [name], limitMinutes: 5 }));
  const run = async (...named: string[]) => {
    const lines: string[] = [];
    const print = (line: string) => lines.push(line);
    const hasPassed = await runParts(two, {
      named,
      checkout: folder,
      folder: join(folder, "results"),
      print,
    });
    return { hasPassed, text: lines.join("\n"), ran: readFileSync(join(folder, "ran"), "utf8") };
  };

  const first = await run("good");
  assert.deepEqual([first.hasPassed, first.ran], [true, "good\n"]);
  assert.match(first.text, /^good +passed +\d+ s +all is well\nbad +not run$/m);
  const second = await run();
  assert.deepEqual([second.hasPassed, second.ran], [false, "good\nbad\n"]);
  assert.match(second.text, /^bad +FAILED[\s\S]*^1 passed, 1 failed$/m);
  const third = await run();
  assert.deepEqual([third.hasPassed, third.ran], [false, "good\nbad\n"]);
  assert.equal((await run("bad")).ran, "good\nbad\nbad\n");
});

test("the release command accepts registries as docker and helm both read them, and names what it rejects", () => {
  for (const registry of ["localhost", "127.0.0.1:5000", "registry.example/team/a-b_c", "registry:5000/x"]) {
    assert.equal(optionsOf(["--registry", `${registry}/`])?.registry, registry);
  }
  assert.deepEqual(optionsOf(["--registry=localhost"])?.platforms, ["linux/amd64", "linux/arm64"]);
  for (const registry of [
    "",
    "team",
    "https://registry.example",
    "registry.example/Team",
    "a.example/b,push=false",
  ]) {
    assert.throws(
      () => optionsOf([`--registry=${registry}`]),
      (error: Error) => error.message.startsWith(`--registry is "${registry}"; expected`),
    );
  }
  assert.throws(() => optionsOf([]), /--registry is required/);
  assert.throws(
    () => optionsOf(["--registry=localhost", "--platforms=arm"]),
    /--platforms is "arm"; expected/,
  );
  assert.throws(() => optionsOf(["--push"]), /Unknown option '--push'/);
});
