import assert from "node:assert/strict";
import { test } from "node:test";
import { sweep } from "./sweep.ts";

test("a member responds correctly or stops after a few of the sweep's damages", async () => {
  let outcomeCount = 0;
  await sweep({
    format: 2,
    seed: 1,
    isChosen: (i) => i % 1009 === 0,
    onOutcome: () => outcomeCount++,
    onFailure: (text, cause) => assert.fail(new Error(text, { cause })),
  });
  assert.ok(outcomeCount >= 3, `${outcomeCount} outcomes`);
});

for (const format of [1, 2] as const) {
  test(`a member in store format ${format}.0 responds correctly or stops after a sample of the sweep's damages [long]`, async () => {
    const outcomes: string[] = [];
    await sweep({
      format,
      seed: 1,
      isChosen: (i, { kind }) => i % (kind === "bit flip" ? 211 : 53) === format,
      onOutcome: (outcome) => outcomes.push(outcome),
      onFailure: (text, cause) => assert.fail(new Error(text, { cause })),
    });
    for (const way of ["stopped at the start", "stopped by a request", "harmless"])
      assert.ok(
        outcomes.some((outcome) => outcome.endsWith(way)),
        way,
      );
  });
}
