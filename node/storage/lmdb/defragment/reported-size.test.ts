// The quota is checked against the size that the engine reports, so a rise of that size can raise the NOSPACE alarm.

import assert from "node:assert/strict";
import { statSync } from "node:fs";
import { test } from "node:test";
import type { DefragmentOutcome } from "../../../lib/backend.ts";
import { flushed, put } from "../../testing/engine-contract.ts";
import { closed, newMemberPath, openEngine, walkAndRemove } from "../testing/test-store.ts";

const keys = Array.from({ length: 2000 }, (_, i) => `k${100_000 + i}`);

test("overwrites during a defragmentation, and the delayed flushes after it, do not raise the reported size", async () => {
  const memberPath = newMemberPath();
  const engine = openEngine(memberPath);
  const sizes: number[] = [];
  const overwrite = async (count: number): Promise<void> => {
    const value = String(sizes.length % 10).repeat(1000);
    await flushed(
      engine,
      keys.slice(0, count).map((key) => put("index", key, value)),
    );
    sizes.push(engine.size().sizeBytes);
  };
  await overwrite(keys.length);
  for (let i = 0; i < 5; i++) await overwrite(1);

  let outcome: DefragmentOutcome | undefined;
  engine.defragment((ended) => {
    outcome = ended;
  });
  // The copy begins when this flush ends.
  await overwrite(1);
  const before = engine.size().sizeBytes;
  while (outcome === undefined) await overwrite(keys.length / 2);
  await overwrite(keys.length / 2);
  for (let i = 0; i < 5; i++) await overwrite(1);

  assert.deepEqual(outcome, { ok: true });
  assert.ok(statSync(engine.pages.path).size > 1.3 * before, "the file has grown");
  assert.ok(Math.max(...sizes) < 1.05 * before, `from ${before} bytes to ${sizes.join(", ")}`);
  await closed(engine);
  await walkAndRemove(memberPath);
});
