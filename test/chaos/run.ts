// Runs one scenario: traffic, the fault, more traffic after the fault, and then the checks.

import assert from "node:assert/strict";
import { dirname } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { checkStore } from "../../node/datadir/read-store.ts";
import { must } from "../../node/lib/assert.ts";
import { isFull } from "../../node/lib/testing/mode.ts";
import { readHistory } from "../e2e/kill/history.ts";
import { expectAgreement } from "../e2e/support/clusters.ts";
import { dataFileOf } from "../tools/data-file.ts";
import { checkTraffic } from "./checks.ts";
import type { Scenario } from "./faults.ts";
import { Harness } from "./harness.ts";

const windowMs = isFull ? 2_000 : 500;
/** A scenario without traffic would prove nothing; processes that just started may need a while. */
const warmUpWindows = 20_000 / windowMs;

export interface ScenarioOptions {
  readonly seed: number;
  /** The throughput that must be reached before the fault is injected. */
  readonly operationsPerSecondMin: number;
}

/** Resolves to a summary. Rejects when a guarantee was violated, or when the fault had no effect. */
export async function runScenario(
  { run, flags = [], diskMib, valueBytes = 40 }: Scenario,
  { seed, operationsPerSecondMin }: ScenarioOptions,
): Promise<string> {
  const harness = await Harness.open({ seed, flags, diskMib, valueBytes });
  const { cluster, traffic } = harness;
  try {
    for (const member of cluster.members) traffic.addMember(member);
    const rate = await warmUp(harness, operationsPerSecondMin);
    const effect = await run(harness);
    await cluster.leader();
    await harness.awaitProgress();
    await traffic.finish(cluster.running);
    await expectAgreement(cluster);
    const history = await readHistory(must(cluster.running[0], "a member runs").client, 1);
    checkTraffic(traffic, history);
    for (const member of cluster.running)
      assert.deepEqual(checkStore(dirname(dataFileOf(member))), [], "the checker warns");
    const watched = traffic.watched.reduce((sum, { events }) => sum + events.length, 0);
    return `${effect}; ${traffic.acknowledgedCount} operations (${rate.toFixed(0)}/s before), ${watched} events`;
  } finally {
    await harness.close();
  }
}

/** Waits until the throughput reaches the minimum, and returns it in operations per second. */
async function warmUp({ traffic }: Harness, operationsPerSecondMin: number): Promise<number> {
  let rate = 0;
  for (let window = 0; window < warmUpWindows; window++) {
    const [count, started] = [traffic.acknowledgedCount, performance.now()];
    await delay(windowMs);
    rate = ((traffic.acknowledgedCount - count) / (performance.now() - started)) * 1000;
    if (rate >= operationsPerSecondMin) return rate;
  }
  throw new Error(`only ${rate.toFixed(0)} operations/s before the fault, not ${operationsPerSecondMin}`);
}
