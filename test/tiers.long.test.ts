import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { globSync, mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { type TestContext, test } from "node:test";
import { modeVariable } from "../node/lib/testing/mode.ts";
import { scratchDir } from "../node/lib/testing/scratch.ts";
import { checkout } from "./release/version.ts";
import { batchesOf, isLongFile, longSuffix } from "./runner/selection.ts";
import { Checkout } from "./tiers/inputs.ts";
import { printStatus } from "./tiers/results.ts";
import { runSuites } from "./tiers/runner.ts";
import { type Suite, suites, suitesOf } from "./tiers/table.ts";

const own = new Checkout(checkout);
const inputs = new Map(suites.map((suite) => [suite.name, own.inputsOf(suite)]));

test("the times in the table fit the budgets of the gate and the release tier", () => {
  const minutesOf = (chosen: readonly Suite[]) =>
    chosen.reduce((sum, { minutes, isLight }) => sum + minutes / (isLight ? 2 : 1), 0);
  assert.ok(minutesOf(suitesOf("gate")) <= 20, `the gate takes ${minutesOf(suitesOf("gate"))} minutes`);
  assert.ok(
    minutesOf(suitesOf("release")) <= 150,
    `the release tier takes ${minutesOf(suitesOf("release"))} minutes`,
  );
});

test("a suite that contains another suite covers all of that suite's files", () => {
  for (const { name, partOf } of suites.filter((suite) => suite.partOf !== undefined)) {
    const whole = inputs.get(partOf ?? "");
    assert.deepEqual(
      [...(inputs.get(name) ?? [])].filter((file) => whole?.has(file) !== true),
      [],
      name,
    );
  }
});

test("a suite depends on the pages, charts and other files that its tests read", () => {
  // Matches the constant beginning of a path, as in `join(checkout, "docs", "kubernetes", page)`.
  const named =
    /(?:checkout|root|"\.\."), ("(?:docs|charts|crds|Dockerfile|README\.md)(?:\/[^"]*)?"(?:, "[^"]+")*)/g;
  const everyFile = [...(inputs.get("check") ?? [])];
  for (const { name } of suites.filter((suite) => suite.tier === "release")) {
    const files = inputs.get(name) ?? new Set();
    for (const file of [...files].filter((one) => /^test\/.*\.ts$/.test(one))) {
      for (const [, parts] of readFileSync(join(checkout, file), "utf8").matchAll(named)) {
        const path = join(...(JSON.parse(`[${parts}]`) as string[]));
        const read = everyFile.filter((one) => one === path || one.startsWith(`${path}/`));
        assert.ok(
          read.length > 0 && read.every((one) => files.has(one)),
          `${name} must cover ${path}, for ${file}`,
        );
      }
    }
  }
});

test("a suite that runs a bundled program depends on all of that program's sources", () => {
  const sourcesIn = (directories: RegExp) =>
    [...(inputs.get("check") ?? [])].filter(
      (file) => directories.test(file) && !/\.test\.ts$|\/testing\//.test(file),
    );
  const programs = [
    { starter: "test/tools/member.ts", sources: sourcesIn(/^(node|proto)\//) },
    { starter: "test/k8s/support/operator.ts", sources: sourcesIn(/^(operator|crds|charts)\//) },
  ];
  for (const { starter, sources } of programs) {
    const users = [...inputs].filter(([, files]) => files.has(starter));
    assert.ok(users.length > 3 && sources.length > 100, starter);
    for (const [name, files] of users)
      assert.deepEqual(
        sources.filter((file) => !files.has(file)),
        [],
        name,
      );
  }
});

const testFiles = [...(inputs.get("check") ?? [])].filter((file) => file.endsWith(".test.ts"));
const textOf = (file: string): string => readFileSync(join(checkout, file), "utf8");

/** Returns the test files that a suite's command selects. */
function testsRunBy({ command }: Suite): readonly string[] {
  if (/^npm test( -- --long)?$/.test(command)) {
    const length = command.endsWith("--long") ? "long" : "short";
    return batchesOf(checkout, { length, parts: [] }).flatMap(({ files }) => files);
  }
  const [, program = "", ...args] = command.split(" ");
  if (program === "--test") return args;
  // This program fails unless each file of its directory has a stage.
  if (program === "test/nodes/main.ts") return testFiles.filter((file) => file.startsWith("test/nodes/"));
  if (!program.endsWith("/main.ts") || !textOf(program).includes("runSuite(")) return [];
  const except = args.filter((_, i) => args[i - 1] === "--except");
  const parts = args.filter((word) => !word.startsWith("-") && !except.includes(word));
  return testFiles
    .filter((file) => file.startsWith(`${dirname(program)}/`))
    .filter((file) => parts.length === 0 || parts.some((part) => file.includes(part)))
    .filter((file) => !except.some((part) => file.includes(part)));
}

test("every test file belongs to a suite", () => {
  const selected = new Set(suitesOf("nightly").flatMap(testsRunBy));
  assert.ok(testFiles.length > 500);
  assert.deepEqual(
    testFiles.filter((file) => !selected.has(file)),
    [],
  );
});

test("the gate runs every long test", () => {
  const selected = suitesOf("gate")
    .filter(({ name }) => name === "long-tests")
    .flatMap(testsRunBy);
  const withLongTests = testFiles.filter((file) => isLongFile(file) || textOf(file).includes(longSuffix));
  assert.ok(withLongTests.length > 10);
  assert.deepEqual(selected.sort(), withLongTests);
  // Node does not run a test to find its subtests, so a long subtest of a short test would never run.
  const longSubtest = new RegExp(`\\.test\\(\\s*["\`].*${RegExp.escape(longSuffix)}`);
  assert.deepEqual(
    withLongTests.filter((file) => longSubtest.test(textOf(file))),
    [],
  );
});

/** Returns the programs and test files that a suite runs, and everything that they import. */
function codeRunBy(suite: Suite): ReadonlySet<string> {
  return own.inputsOf({ command: [suite.command, ...testsRunBy(suite)].join(" "), covers: [] });
}

test("the gate neither declares root nor changes owners, users, mounts or cgroups", () => {
  const needsRoot = /"chown"|\bchown(Sync)?\(|--reuid|\("mount"|"netns"|cgroup\.procs/;
  // The second file is a part of every member, and changes an owner only if it already runs as root.
  const harmless = ["test/tiers.long.test.ts", "node/member/drop-root.ts"];
  const usersOfRoot = (suite: Suite) =>
    [...codeRunBy(suite)].filter((file) => !harmless.includes(file) && needsRoot.test(textOf(file)));
  for (const suite of suitesOf("gate")) {
    assert.ok(!suite.needs?.includes("root"), suite.name);
    assert.deepEqual(usersOfRoot(suite), [], suite.name);
  }
  const withRoot = suites.filter(({ name }) => name === "e2e").flatMap(usersOfRoot);
  assert.ok(withRoot.includes("test/e2e/hosts/global-install.test.ts"));
});

test("every workflow runs on GitHub's own runners", () => {
  for (const file of globSync(join(checkout, ".github", "workflows", "*.yml")))
    assert.doesNotMatch(readFileSync(file, "utf8"), /self-hosted/, file);
});

test("an edit affects exactly the suites that depend on the file", () => {
  const affected = (file: string) =>
    suitesOf("release")
      .filter(({ name }) => inputs.get(name)?.has(file))
      .map(({ name }) => name);
  const expected = {
    "ARCHITECTURE.md": [],
    "README.md": ["package", "manifests"],
    "docs/CHANGELOG.md": ["manifests"],
    "docs/kubernetes/migration.md": ["manifests", "k8s", "nodes"],
    "node/network/tls/tls.test.ts": [],
    "operator/clusters/scenarios/accounts.long.test.ts": [],
    "test/chaos/faults.ts": ["chaos"],
    "test/e2e/cluster/quotas.test.ts": ["e2e"],
    "test/k8s/chart.test.ts": ["k8s"],
    "test/nodes/disaster.test.ts": ["nodes"],
    "test/sim/cluster/cluster.test.ts": [],
  };
  for (const [file, names] of Object.entries(expected))
    assert.deepEqual(affected(file), ["check", "test", "long-tests", ...names], file);
  assert.ok(affected("test/e2e/support/clusters.ts").includes("chaos"));
  assert.ok(!affected("operator/operator.ts").includes("etcd-suites"));
  assert.ok(affected("node/main.ts").includes("etcd-suites"));
});

/** A repository with the suites `good` and `bad`, each of which appends its name to the file `ran`. */
function repository(t: TestContext) {
  const dir = scratchDir(t);
  const write = (file: string, text: string) => {
    mkdirSync(dirname(join(dir, file)), { recursive: true });
    writeFileSync(join(dir, file), text);
  };
  write(".gitignore", "ran\nresults\n");
  write("good/run.sh", "echo good >>ran; echo all is well");
  write("good/data", "");
  write("product/code", "");
  write("bad/run.sh", "echo bad >>ran; printf 'ok one\\nfailed:\\nFAIL two\\n'; exit 3");
  const identity = ["-c", "user.name=test", "-c", "user.email=test@example.com"];
  for (const args of ["init -q -b main", "add .", "commit -q -m first"]) {
    execFileSync("git", [...identity, ...args.split(" ")], { cwd: dir });
  }
  const two = ["good", "bad"].map(
    (name): Suite => ({
      name,
      tier: "release",
      checks: "",
      command: `sh ${name}/run.sh`,
      minutes: 1,
      covers: ["product/", `${name}/`],
    }),
  );
  const places = { checkout: dir, directory: join(dir, "results") };
  const run = async (reusesResults: boolean) => {
    write("ran", "");
    const lines: string[] = [];
    const print = (line: string) => lines.push(line);
    const hasPassed = await runSuites(two, { ...places, reusesResults, print });
    return { hasPassed, text: lines.join("\n"), ran: readFileSync(join(dir, "ran"), "utf8") };
  };
  const changed = () => new Checkout(dir).affectedSince("main", two).map(({ name }) => name);
  /** Returns the start of each line for a suite that a release still needs. */
  const missing = () => {
    const lines: string[] = [];
    const isComplete = printStatus(two, places, (line) => lines.push(line));
    assert.equal(isComplete, lines.length === 1);
    assert.equal(lines.pop(), `${2 - lines.length} of 2 suites have passed with these files`);
    return lines.map((line) => line.replace(/ +(\w+) .*/, " $1"));
  };
  return { dir, write, run, changed, missing };
}

test("a suite that has passed is skipped, and one that has failed runs again", async (t) => {
  const { write, run } = repository(t);
  const first = await run(true);
  assert.deepEqual([first.hasPassed, first.ran], [false, "good\nbad\n"]);
  assert.match(first.text, /^ok +good \(\d+ s\)\n +all is well\nFAILED +bad \(exit 3, \d+ s\)\n +FAIL two\n/);
  assert.match(first.text, /\n1 passed, 1 failed$/);

  const second = await run(true);
  assert.deepEqual([second.hasPassed, second.ran], [false, "bad\n"]);
  assert.match(second.text, /good \(\d+ s, from an earlier run\)[\s\S]*results from earlier runs: 1/);

  write("bad/run.sh", "echo bad >>ran");
  const third = await run(true);
  assert.deepEqual([third.hasPassed, third.ran], [true, "bad\n"]);
  assert.equal((await run(false)).ran, "good\nbad\n");
});

test("passes from several runs count for a release until the product changes", async (t) => {
  const { write, run, missing } = repository(t);
  assert.deepEqual(missing(), ["MISSING good", "MISSING bad"]);
  await run(true);
  assert.deepEqual(missing(), ["FAILED bad"]);
  write("bad/run.sh", "echo bad >>ran");
  assert.deepEqual(missing(), ["MISSING bad"]);
  await run(true);
  write("notes.md", "");
  assert.deepEqual(missing(), []);
  write("product/code", "edited");
  assert.deepEqual(missing(), ["MISSING good", "MISSING bad"]);
  assert.equal((await run(true)).ran, "good\nbad\n");
});

test("a later failure with the same files replaces a pass", async (t) => {
  const { write, run, missing } = repository(t);
  write("bad/run.sh", "test ! -e results/unlucky");
  await run(true);
  assert.deepEqual(missing(), []);
  write("results/unlucky", "");
  await run(false);
  assert.deepEqual(missing(), ["FAILED bad"]);
});

test("a pass does not count if the product changed later in the same run", async (t) => {
  const { write, run, missing } = repository(t);
  write("bad/run.sh", "echo edited >product/code");
  await run(true);
  assert.deepEqual(missing(), ["MISSING good", "MISSING bad"]);
});

test("a pass of the short form does not count for the full form", async (t) => {
  const { run, missing } = repository(t);
  const before = process.env[modeVariable] ?? "";
  t.after(() => {
    process.env[modeVariable] = before;
  });
  process.env[modeVariable] = "";
  await run(true);
  process.env[modeVariable] = "full";
  assert.deepEqual(missing(), ["MISSING good", "MISSING bad"]);
});

test("a result is not cached if an input changed while its suite ran", async (t) => {
  const { write, run } = repository(t);
  write("good/run.sh", "echo good >>ran; echo edited >good/data");
  await run(true);
  write("good/data", "");
  assert.equal((await run(true)).ran, "good\nbad\n");
});

test("two light suites run together, and the next suite waits for both", async (t) => {
  const { dir, write } = repository(t);
  // Opening a named pipe blocks until its other end is opened.
  execFileSync("mkfifo", [join(dir, "ran")]);
  const scripts = {
    writer: "timeout 60 sh -c 'echo hello >ran'",
    reader: "timeout 60 cat ran >/dev/null && sleep 0.2 && touch results/read",
    last: "test -e results/read",
  };
  const three = Object.entries(scripts).map(([name, script]): Suite => {
    write(`${name}.sh`, script);
    const command = `sh ${name}.sh`;
    return { name, tier: "release", checks: "", command, minutes: 1, covers: [], isLight: name !== "last" };
  });
  const lines: string[] = [];
  const print = (line: string) => lines.push(line);
  await runSuites(three, { checkout: dir, directory: join(dir, "results"), reusesResults: false, print });
  assert.equal(lines.at(-1), "3 passed, 0 failed", lines.join("\n"));
});

test("--changed detects edited, new and deleted files", (t) => {
  const { dir, write, changed } = repository(t);
  assert.deepEqual(changed(), []);
  write("notes.txt", "");
  assert.deepEqual(changed(), []);
  rmSync(join(dir, "good/data"));
  assert.deepEqual(changed(), ["good"]);
  write("bad/new", "");
  assert.deepEqual(changed(), ["good", "bad"]);
});
