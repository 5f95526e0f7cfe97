import assert from "node:assert/strict";
import { test } from "node:test";
import { type LogFields, silentLogger } from "../lib/log.ts";
import { silentMetrics } from "../lib/silent-metrics.ts";
import { walWriteReporter } from "./wal-writes.ts";

test("logs a warning for a WAL sync that takes more than 1 s", () => {
  const lines: unknown[] = [];
  const warn = (message: string, fields?: LogFields) => lines.push([message, fields]);
  const reports = walWriteReporter(silentMetrics, { ...silentLogger, warn });
  for (const seconds of [0.9, 1.25]) reports.onWrite(1, seconds);
  assert.deepEqual(lines, [["slow fdatasync", { took: "1.25s", "expected-duration": "1s" }]]);
});
