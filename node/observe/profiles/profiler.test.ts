import assert from "node:assert/strict";
import { test } from "node:test";
import { Profiler } from "./profiler.ts";

test("only one CPU profile runs at a time, and it stops when its client cancels", async () => {
  const profiler = await Profiler.start();
  const client = new AbortController();
  const first = profiler.cpu(600, client.signal);
  assert.equal(await profiler.cpu(1, client.signal), undefined);
  client.abort();
  assert.ok(((await first) ?? []).length > 0);
  assert.ok((await profiler.cpu(1, client.signal)) !== undefined);
  profiler.stop();
});
