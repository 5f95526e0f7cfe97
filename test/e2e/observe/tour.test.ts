// Compares what etcd and etcdlike log on the same tour. Alerts and log parsers depend on levels, messages and field names.

import assert from "node:assert/strict";
import { globSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { occasionalMessages, omittedFields, omittedInfo, omittedWarnings } from "./log-differences.ts";
import { type Line, runTour } from "./tour.ts";

/** Raft's other lines depend on who wins each election. The transcripts of node/core/raft compare them. */
const comparedRaftLines = /(elected|lost|became) leader|switched to configuration/;

/** Returns the field names of the lines, by "level message". */
function fieldsByMessage(lines: readonly Line[]): ReadonlyMap<string, ReadonlySet<string>> {
  const result = new Map<string, Set<string>>();
  for (const { level, msg, ...fields } of lines) {
    const message = fields["logger"] === "raft" ? comparedRaftLines.exec(String(msg))?.[0] : String(msg);
    if (message === undefined) continue;
    const key = `${level} ${message}`;
    result.set(key, new Set([...(result.get(key) ?? []), ...Object.keys(fields)]));
  }
  return result;
}

function isExplained(key: string): boolean {
  const message = key.slice(key.indexOf(" ") + 1);
  const patterns = (key.startsWith("info ") ? omittedInfo : omittedWarnings).flatMap(
    ({ messages }) => messages,
  );
  return (
    occasionalMessages.includes(message) || patterns.some((one) => new RegExp(`^(${one})`).test(message))
  );
}

test("logs every message that etcd logs on a tour of all subsystems, at its level and with its fields", {
  timeout: 600_000,
}, async (t) => {
  // Both tours mostly wait for timers. Each must end before the test does, because the test stops their members.
  const tours = [runTour(t, "etcd"), runTour(t, "etcdlike")] as const;
  await Promise.allSettled(tours);
  const theirs = fieldsByMessage(await tours[0]);
  const ours = fieldsByMessage(await tours[1]);
  assert.ok(theirs.size > 150, `etcd logged ${theirs.size} messages`);

  const missing: string[] = [];
  for (const [key, names] of theirs) {
    const ourNames = ours.get(key);
    if (ourNames === undefined) {
      if (!isExplained(key)) missing.push(key);
      continue;
    }
    for (const name of names) {
      if (!ourNames.has(name) && !omittedFields.some(({ fields }) => fields.test(name)))
        missing.push(`${key}: field ${name}`);
    }
  }
  assert.deepEqual(missing, []);
  // Only etcd 3.5 has these lines.
  for (const key of ["warn alarm raised", "warn alarm disarmed"]) {
    assert.ok(ours.get(key)?.has("alarm") && ours.get(key)?.has("from"), key);
  }
});

test("the member's code has every message that the tour causes only occasionally", () => {
  const cwd = join(import.meta.dirname, "..", "..", "..", "node");
  const sources = globSync("**/*.ts", { cwd, exclude: ["**/*.test.ts"] })
    .map((path) => readFileSync(join(cwd, path), "utf8"))
    .join("\n");
  assert.deepEqual(
    occasionalMessages.filter((message) => !sources.includes(`"${message}"`)),
    [],
  );
});
