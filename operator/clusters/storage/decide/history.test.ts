import assert from "node:assert/strict";
import { test } from "node:test";
import type { History } from "../../../model/observation.ts";
import { decide } from "../../decide/decide.ts";
import { nowMs, observationOf, type Situation } from "../../decide/testing/situation.ts";

function reasonFor(history: History | undefined, situation: Situation = {}): string | undefined {
  const observation = observationOf(situation);
  const leader = observation.probes["c-0"];
  assert.ok(leader?.hasResponded);
  const probes = { ...observation.probes, "c-0": { ...leader, ...(history && { history }) } };
  const { status } = decide({ ...observation, probes });
  return status.conditions?.find(({ type }) => type === "HistoryCompacted")?.reason;
}

const compacted = (minutesAgo: number): Situation => ({
  status: { compaction: { revision: 500, since: new Date(nowMs - minutesAgo * 60_000).toISOString() } },
});
const grown = { revision: 50_000, compactRevision: 0, keyCount: 10 };

test("reports NotCompacted when a large revision history is not being compacted", () => {
  assert.equal(reasonFor(grown), "NotCompacted");
  assert.equal(reasonFor({ ...grown, revision: 500 }), "Small");
  assert.equal(
    reasonFor({ ...grown, revision: 500 }, { sizes: [90, 60, 100] }),
    "NotCompacted",
    "large values",
  );
  assert.equal(reasonFor({ ...grown, keyCount: 49_999 }), "Small", "many keys, each written once");
  assert.equal(reasonFor({ ...grown, compactRevision: 500 }, compacted(10)), "Compacted");
  assert.equal(reasonFor({ ...grown, compactRevision: 500 }, compacted(90)), "NotCompacted");
  assert.equal(reasonFor({ ...grown, compactRevision: 600 }, compacted(90)), "Compacted");
  assert.equal(
    reasonFor(grown, { spec: { options: { autoCompaction: { mode: "periodic", retention: "1h" } } } }),
    "Automatic",
  );
  assert.equal(reasonFor(undefined), undefined);
});
