// Checks that the commands which the manual, the workflows, comments and messages name exist.
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { checkout } from "./release/version.ts";

const read = (file: string): string => readFileSync(join(checkout, file), "utf8");
const texts = execFileSync("git", ["grep", "-lI", "--untracked", "-E", "npm|node "], { cwd: checkout })
  .toString()
  .trim()
  .split("\n")
  // A command may continue on the next line of a comment or paragraph.
  .map((file) => ({ file, text: read(file).replace(/\n *(\/\/|\*|#)? */g, " ") }));

/** Returns "FILE: NAME" for each name that the pattern captures anywhere, and that does not exist. */
function missing(pattern: RegExp, exists: (name: string) => boolean): string[] {
  const named = texts.flatMap(({ file, text }) =>
    [...text.matchAll(pattern)].map(([, name = ""]) => ({ file, name })),
  );
  assert.ok(named.length > 5, `only ${named.length} matches of ${pattern}`);
  return named.filter(({ name }) => !exists(name)).map(({ file, name }) => `${file}: ${name}`);
}

test("every npm script that a file names exists", () => {
  const { scripts } = JSON.parse(read("package.json")) as { scripts: Record<string, string> };
  assert.deepEqual(
    missing(/npm run (?:--silent )?([a-z][\w-]*(?::[\w-]+)*)/g, (name) => Object.hasOwn(scripts, name)),
    [],
  );
});

test("every program that a file runs with node exists", () => {
  assert.deepEqual(
    missing(/\bnode ((?:test|node|operator|proto|\.ci)\/[\w/.-]+\.(?:ts|mjs))/g, (path) =>
      existsSync(join(checkout, path)),
    ),
    [],
  );
});

test("every benchmark scenario that a file names exists", () => {
  const help = execFileSync(process.execPath, ["test/bench/main.ts", "--help"], { cwd: checkout }).toString();
  assert.deepEqual(
    missing(/npm run bench -- ([a-z][\w-]*)/g, (name) => help.includes(`\n  ${name} `)),
    [],
  );
});
