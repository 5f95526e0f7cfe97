// Finds unused exports. The compiler reports unused declarations within a file, but not exported ones.

import assert from "node:assert/strict";
import { globSync, readFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { test } from "node:test";

type Files = ReadonlyMap<string, string>;

const root = join(import.meta.dirname, "..");
/** The npm package's public API, whose users are outside this repository. */
const publicEntry = "node/index.ts";

const isTest = (path: string): boolean => /^test\/|\.test\.ts$|\/testing\//.test(path);
const withoutComments = (text: string): string => text.replace(/\/\*[\s\S]*?\*\/|(?<![:"'`])\/\/.*/g, "");
const usesOf = (name: string, code: string): number =>
  code.split(new RegExp(`(?<![\\w$])${name}(?![\\w$])`)).length - 1;

/** Returns a line for each export of the product that no other file imports, or that only tests need. */
function deadExports(files: Files): string[] {
  const code = new Map([...files].map(([path, text]) => [path, withoutComments(text)]));
  const importers = new Map<string, string[]>();
  for (const [path, text] of code) {
    for (const [, target = ""] of text.matchAll(/"(\.\.?\/[^"]+\.tsx?)"/g)) {
      const module = join(dirname(path), target);
      importers.set(module, [...(importers.get(module) ?? []), path]);
    }
  }
  return [...code].flatMap(([path, text]) => {
    if (isTest(path) || path === publicEntry) return [];
    const declared = text.matchAll(
      /^export (?:async |abstract )?(function\*?|const|let|class|interface|type) (\w+)/gm,
    );
    return [...declared].flatMap(([, kind = "", name = ""]) => {
      const users = (importers.get(path) ?? []).filter((user) => usesOf(name, code.get(user) ?? "") > 0);
      const isUsedInside = usesOf(name, text) > 1;
      // A type that is used in its own file, such as in a signature, is part of that file's API even if no caller
      // imports it.
      const isSignature = isUsedInside && (kind === "interface" || kind === "type");
      if (users.length === 0 && !isSignature) return [`${path}: nothing imports ${name}`];
      if (users.every(isTest) && !isUsedInside) return [`${path}: only tests use ${name}`];
      return [];
    });
  });
}

test("the product has no dead exports", () => {
  const paths = globSync(["{node,operator,test}/**/*.{ts,tsx,mjs}", ".ci/release/*.ts"], { cwd: root });
  assert.ok(paths.length > 1000);
  assert.deepEqual(
    deadExports(new Map(paths.map((path) => [path, readFileSync(join(root, path), "utf8")]))),
    [],
  );
});

test("planted dead exports are found", () => {
  const files = new Map([
    [
      "node/a.ts",
      "export const used = helper;\nexport const helper = 1;\nexport type Lost = 1;\nexport class Tested {}",
    ],
    ["node/b.ts", 'import { used } from "./a.ts"; // Lost'],
    ["node/a.test.ts", 'import { Tested } from "./a.ts";'],
  ]);
  assert.deepEqual(deadExports(files), [
    "node/a.ts: nothing imports helper",
    "node/a.ts: nothing imports Lost",
    "node/a.ts: only tests use Tested",
  ]);
});
