import assert from "node:assert/strict";
import { test } from "node:test";
import { nodeId } from "../../../lib/ids.ts";
import { silentLogger } from "../../../lib/log.ts";
import { silentMetrics } from "../../../lib/silent-metrics.ts";
import { TurnClock } from "../testing/turn-clock.ts";
import { HeartbeatMonitor } from "./late-heartbeats.ts";

test("a heartbeat is late when more than twice the interval has passed since the last heartbeat to that member", () => {
  let nowMs = 0;
  const lines: unknown[] = [];
  let failures = 0;
  const heartbeats = new HeartbeatMonitor({
    heartbeatIntervalMs: 100,
    clock: Object.assign(new TurnClock(), { nowMs: () => nowMs }),
    logger: { ...silentLogger, warn: (_message, fields) => lines.push(fields) },
    metrics: { ...silentMetrics, heartbeatSendFailures: { increment: () => (failures += 1) } },
  });
  const sendAt = (ms: number, to: bigint): void => {
    nowMs = ms;
    heartbeats.observe([
      { type: "MsgHeartbeat", to: nodeId(to) },
      { type: "MsgApp", to: nodeId(9n) },
    ]);
  };
  sendAt(0, 2n);
  sendAt(200, 2n);
  sendAt(300, 3n);
  assert.deepEqual(lines, []);
  sendAt(450, 2n);
  assert.deepEqual(lines, [
    {
      to: "2",
      "heartbeat-interval": "100ms",
      "expected-duration": "200ms",
      "exceeded-duration": "50ms",
    },
  ]);
  heartbeats.reset();
  sendAt(9000, 2n);
  assert.equal(failures, 1);
});
