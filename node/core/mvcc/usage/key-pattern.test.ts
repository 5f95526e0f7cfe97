import assert from "node:assert/strict";
import { test } from "node:test";
import { utf8 } from "../../../lib/bytes.ts";
import { SeededRandom } from "../../../lib/random.ts";
import { KeyPattern } from "./key-pattern.ts";

test("glob and substring patterns match the same keys as reference implementations, even for patterns with more than 32 states", () => {
  const random = new SeededRandom(1);
  let matchCount = 0;
  for (let round = 0; round < 600; round++) {
    const key = Array.from({ length: random.below(80) }, () => "aab*"[random.below(4)]).join("");
    let starsLeft = 3;
    const parts = [...key].map((char): readonly [glob: string, regex: string] => {
      const kind = random.below(60);
      if (kind < 4 && starsLeft-- > 0) return ["*", ".*"];
      if (kind === 4) return random.below(2) === 0 ? ["", ""] : ["b", "b"];
      if (kind < 10) return ["?", "."];
      return char === "*" ? ["\\*", "\\*"] : [char, char];
    });
    const glob = parts.map((part) => part[0]).join("");
    const isMatch = new RegExp(`^${parts.map((part) => part[1]).join("")}$`).test(key);
    assert.equal(KeyPattern.glob(utf8(glob))?.matches(utf8(key)), isMatch, `${glob} with ${key}`);
    if (isMatch) matchCount++;
    const text = `${key.slice(random.below(40), random.below(80))}${random.below(2) === 0 ? "b" : ""}`;
    assert.equal(
      KeyPattern.substring(utf8(text)).matches(utf8(key)),
      key.includes(text),
      `${text} in ${key}`,
    );
  }
  assert.ok(matchCount > 120 && matchCount < 560, `${matchCount} globs matched`);
});

test("matches a glob that would cause catastrophic backtracking", () => {
  const pattern = KeyPattern.glob(utf8(`${"*a".repeat(127)}*b`));
  assert.equal(pattern?.matches(utf8("a".repeat(100_000))), false);
  assert.equal(pattern?.matches(utf8(`${"a".repeat(100_000)}b`)), true);
});

test("a glob cannot end with a lone backslash", () => {
  assert.equal(KeyPattern.glob(utf8("a\\")), undefined);
  assert.equal(KeyPattern.glob(utf8("a\\\\"))?.matches(utf8("a\\")), true);
});
