import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { globSync, mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { type TestContext, test } from "node:test";
import { scratchDir } from "../node/lib/testing/scratch.ts";
import { checkout } from "./release/version.ts";
import { Checkout } from "./tiers/inputs.ts";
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

test("a suite covers the top-level directories that its tests read", () => {
  const named = /(?:checkout|root|"\.\."), "(docs|charts|crds|Dockerfile|README\.md)[/"]/g;
  for (const { name, covers } of suites.filter((suite) => suite.tier === "release")) {
    const files = [...(inputs.get(name) ?? [])].filter((file) => /^test\/.*\.ts$/.test(file));
    for (const file of files) {
      for (const [, dir = ""] of readFileSync(join(checkout, file), "utf8").matchAll(named)) {
        assert.ok(
          covers.some((start) => start.startsWith(dir)),
          `${name} must cover ${dir}, for ${file}`,
        );
      }
    }
  }
});

/** Returns the programs and test files that a suite runs, and everything that they import. */
function codeRunBy({ name, command }: Suite): ReadonlySet<string> {
  const [, program = "", ...args] = command.split(" ");
  const parts = args.filter((word) => !word.startsWith("-"));
  const isSelected = (file: string) =>
    name === "test"
      ? /^(node\/|operator\/|test\/(sim\/|chaos\/|damage\/|[^/]+$))/.test(file)
      : program.endsWith("/main.ts") &&
        file.startsWith(`${dirname(program)}/`) &&
        (parts.length === 0 || parts.some((part) => file.includes(part)));
  const tests = [...(inputs.get(name) ?? [])].filter((file) => file.endsWith(".test.ts") && isSelected(file));
  return own.inputsOf({ command: [command, ...tests].join(" "), covers: [] });
}

test("the gate neither declares root nor changes owners, users, mounts or cgroups", () => {
  const needsRoot = /"chown"|\bchown(Sync)?\(|--reuid|\("mount"|"netns"|cgroup\.procs/;
  const usersOfRoot = (suite: Suite) =>
    [...codeRunBy(suite)].filter(
      (file) => file !== "test/tiers.test.ts" && needsRoot.test(readFileSync(join(checkout, file), "utf8")),
    );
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
  const always = ["check", "test", "operator-scenarios"];
  assert.deepEqual(affected("ARCHITECTURE.md"), always);
  assert.deepEqual(affected("node/network/tls/tls.test.ts"), always);
  assert.deepEqual(affected("docs/kubernetes/migration.md"), [...always, "k8s", "nodes"]);
  assert.deepEqual(affected("test/chaos/faults.ts"), [...always, "chaos"]);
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
      covers: [`${name}/`],
    }),
  );
  const run = async (reusesResults: boolean) => {
    write("ran", "");
    const lines: string[] = [];
    const print = (line: string) => lines.push(line);
    const hasPassed = await runSuites(two, {
      checkout: dir,
      directory: join(dir, "results"),
      reusesResults,
      print,
    });
    return { hasPassed, text: lines.join("\n"), ran: readFileSync(join(dir, "ran"), "utf8") };
  };
  const changed = () => new Checkout(dir).affectedSince("main", two).map(({ name }) => name);
  return { dir, write, run, changed };
}

test("a result is reused until an input changes, and the report says so", async (t) => {
  const { write, run } = repository(t);
  const first = await run(true);
  assert.deepEqual([first.hasPassed, first.ran], [false, "good\nbad\n"]);
  assert.match(first.text, /^ok +good \(\d+ s\)\n +all is well\nFAILED +bad \(exit 3, \d+ s\)\n +FAIL two\n/);
  assert.match(first.text, /\n1 passed, 1 failed$/);

  const second = await run(true);
  assert.deepEqual([second.hasPassed, second.ran], [false, ""]);
  assert.match(second.text, /good \(\d+ s, from an earlier run\)[\s\S]*results from earlier runs: 2/);

  write("bad/run.sh", "echo bad >>ran");
  const third = await run(true);
  assert.deepEqual([third.hasPassed, third.ran], [true, "bad\n"]);
  assert.equal((await run(false)).ran, "good\nbad\n");
});

test("a result is not cached if an input changed while its suite ran", async (t) => {
  const { write, run } = repository(t);
  write("good/run.sh", "echo good >>ran; echo edited >good/data");
  await run(true);
  write("good/data", "");
  assert.equal((await run(true)).ran, "good\n");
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
