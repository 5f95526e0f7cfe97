// The rules of space (docs/internals/maintenance.md) as properties of the decision, against a model of a store. Each
// rule has defects of the decision that it must find.

import assert from "node:assert/strict";
import { test } from "node:test";
import { SeededRandom } from "../../../lib/random.ts";
import { isFull } from "../../../lib/testing/mode.ts";
import {
  type Decide,
  overdueMs,
  percent,
  quotaBytes,
  requestTimeoutMs,
  SpaceModel,
  type Traits,
  tickMs,
} from "../testing/space-model.ts";
import { decideSpace, initialTrend, type SpaceState, type Trend, usedBytesOf } from "./space-decision.ts";

type Pick = <T>(...choices: readonly T[]) => T;

interface Rule {
  /** Replaces traits that are otherwise drawn from all possible ones. */
  traits(pick: Pick): Partial<Traits>;
  check(model: SpaceModel, pick: Pick): void;
  readonly defects: Readonly<Record<string, Decide>>;
}

const blindTo =
  (changed: (state: SpaceState) => Partial<SpaceState>): Decide =>
  (state) =>
    decideSpace({ ...state, ...changed(state) });
const forgetting = (changed: Partial<Trend>) => blindTo(({ trend }) => ({ trend: { ...trend, ...changed } }));
const healthy = (pick: Pick) =>
  ({ leader: pick("self", "other", "busy"), failsToDefragment: false }) as const;

function fillUntilAlarm(model: SpaceModel, bytes: number, newBytes: number): void {
  for (let i = 0; i < 5_000 && !model.hasAlarm; i++) model.put(bytes, newBytes);
  assert.ok(model.hasAlarm, "a full store raises the alarm");
}

const rules: Readonly<Record<string, Rule>> = {
  "no write is rejected while the live data takes less than 70 % of the quota": {
    traits: (pick) => ({ ...healthy(pick), workTicksMax: pick(1, 5, 10) }),
    check(model, pick) {
      const liveMax = pick(30, 60, 69) * percent;
      for (let phase = 0; phase < 8; phase++) {
        const [bytes, newShare] = [pick(0.2, 1, 5) * percent, pick(0, 0.25, 1)];
        model.delete(pick(0, 0, 0.5) * model.liveBytes);
        for (let i = 0; i < 100; i++) model.put(bytes, Math.min(newShare * bytes, liveMax - model.liveBytes));
      }
      assert.equal(model.counts.rejections, 0);
    },
    defects: {
      "only the leader compacts": (state) => ({
        ...decideSpace(state),
        ...(!state.isLeader && { history: "none" }),
      }),
      "sparse pages are not seen": forgetting({ sample: initialTrend.sample }),
      "a write does not wait": blindTo(() => ({ requestTimeoutMs: 0 })),
    },
  },

  "recent history stays while writes have space, and older history goes": {
    traits: (pick) => ({ ...healthy(pick), leader: "self", sparseShare: 0, workTicksMax: pick(1, 5) }),
    check(model, pick) {
      const [oldShare, liveShare] = pick<readonly [number, number]>([0, 84], [0, 97], [10, 75], [10, 85]);
      for (let i = 0; i < oldShare; i++) model.put(percent, 0);
      model.oldRevision = oldShare > 0 ? model.revision : 0;
      for (let i = 0; i < 2 * liveShare; i++) model.put(0.5 * percent, 0.5 * percent);
      for (let i = pick(1, 20); i > 0; i--) model.delete(0.4 * model.liveBytes);
      for (let i = 0; i < 100; i++) model.put(0.01 * percent, pick(0, 0.01) * percent);
      assert.ok(model.compactRevision <= model.oldRevision, `compacted at ${model.compactRevision}`);
      assert.deepEqual([model.compactRevision > 0, model.counts.rejections], [oldShare > 0, 0]);
    },
    defects: {
      "all history is old": blindTo(() => ({ oldRevision: () => Infinity })),
      "no history is old": blindTo(() => ({ oldRevision: () => 0 })),
      "a nearly full store counts as one with an alarm": blindTo(() => ({ hasAlarm: true })),
    },
  },

  "new keys after a deletion are not rejected, even if freeing its space takes longer than a write may wait":
    {
      traits: (pick) => ({ ...healthy(pick), leader: "self", errorShare: 0, workTicksMax: 100 }),
      check(model) {
        for (let i = 0; i < 84; i++) model.put(percent, percent);
        for (let i = 0; i < 10; i++) model.delete(5 * percent);
        for (let i = 0; i < 1_000; i++) model.put(0.02 * percent, 0.02 * percent);
        assert.equal(model.counts.rejections, 0);
      },
      defects: { "puts are not counted": blindTo(() => ({ putBytes: 0 })) },
    },

  "beside an etcd, whose file is larger, puts never take the store far above 80 % of the quota": {
    traits: (pick) => ({ ...healthy(pick), leader: "self", sparseShare: 0, workTicksMax: pick(1, 5) }),
    check(model, pick) {
      model.hasSilentMember = true;
      for (let i = pick(5, 60); i > 0; i--) model.put(percent, percent);
      model.delete(pick(0, 0.9) * model.liveBytes);
      for (let i = 0; i < 600; i++) {
        model.put(0.2 * percent, 0);
        assert.ok(model.sizeBytes < 88 * percent, `the file has ${model.sizeBytes} bytes`);
      }
    },
    defects: { "the etcd is not seen": blindTo(() => ({ hasSilentMember: false })) },
  },

  "after a large deletion, the alarm is disarmed and writes go on": {
    traits: (pick) => ({ ...healthy(pick), workTicksMax: pick(1, 5) }),
    check(model, pick) {
      fillUntilAlarm(model, percent, pick(0.5, 1) * percent);
      model.delete(pick(0.35, 0.9) * model.liveBytes);
      for (let i = 0; i < 200; i++) model.tick();
      const { rejections } = model.counts;
      for (let i = 0; i < 50; i++) model.put(percent, 0);
      assert.equal(model.counts.rejections, rejections);
    },
    defects: {
      "a scan is not repeated": blindTo(({ scan }) => ({ currentRevision: scan?.coveredRevision ?? 0 })),
      "nothing disarms": (state) => ({ ...decideSpace(state), disarms: false }),
    },
  },

  "a write waits only for work, and no longer than the request timeout before the alarm is raised": {
    traits: () => ({}),
    check(model, pick) {
      fillUntilAlarm(model, percent, pick(0.25, 1) * percent);
      assert.ok(model.longest.waitMs <= requestTimeoutMs, `waited for ${model.longest.waitMs} ms`);
      assert.ok(
        model.longest.idleWaitMs <= overdueMs + 3 * tickMs,
        `idle for ${model.longest.idleWaitMs} ms`,
      );
    },
    defects: {
      "every leader gives out permits": blindTo(({ defragmenter }) => ({
        defragmenter: defragmenter === "unpermitted" ? "ready" : defragmenter,
      })),
      "a write waits for as long as work runs": blindTo(() => ({ requestTimeoutMs: Infinity })),
    },
  },

  "deletions of single bytes from a full store start no work but paced scans, and the alarm stays": {
    traits: (pick) => ({ ...healthy(pick), sparseShare: 0, workTicksMax: pick(1, 5) }),
    check(model) {
      fillUntilAlarm(model, percent, percent);
      for (let i = 0; i < 50; i++) model.tick();
      const before = { ...model.counts };
      for (let i = 0; i < 300; i++) {
        model.delete(1);
        model.put(percent, percent);
      }
      const { scans, rejections } = model.counts;
      assert.deepEqual(model.counts, { ...before, scans, rejections });
      assert.equal(rejections - before.rejections, 300);
      assert.ok(scans - before.scans <= 30, `${scans - before.scans} scans in 30 s`);
    },
    defects: {
      "a futile defragmentation is forgotten": forgetting({ errorBytes: 0 }),
      "a futile scan is forgotten": blindTo(({ hasAlarm }) => (hasAlarm ? { scan: undefined } : {})),
      "a full store disarms": (state) => ({ ...decideSpace(state), disarms: state.hasAlarm }),
    },
  },

  "a defragmentation that freed nothing is repeated only after a tenth of the quota has been written": {
    traits: (pick) => ({ ...healthy(pick), errorShare: pick(0.15, 0.3) }),
    check(model, pick) {
      const newBytes = pick(0.1, 0.5, 1) * percent;
      for (let i = 0; i < 1_000; i++) model.put(percent, newBytes);
      for (const [i, bytes] of model.futileAt.entries())
        assert.ok(bytes - (model.futileAt[i - 1] ?? 0) >= 10 * percent, `after ${model.futileAt} bytes`);
    },
    defects: { "any write is reason enough": forgetting({ growthBytes: Infinity }) },
  },

  "a defragmentation that fails is repeated once a minute at most": {
    traits: () => ({ failsToDefragment: true, sparseShare: 1 }),
    check(model) {
      for (let i = 0; i < 1_000; i++) model.put(percent, 0.25 * percent);
      assert.ok(model.counts.defragmentations <= 1 + model.nowMs / 60_000);
    },
    defects: {
      "a failure is forgotten": blindTo(({ defragmenter }) => ({
        defragmenter: defragmenter === "failed" ? "ready" : defragmenter,
      })),
    },
  },

  "under steady overwrites with little live data, the file settles below 95 % of the quota": {
    traits: (pick) => ({
      leader: "self",
      failsToDefragment: false,
      sparseShare: 0,
      workTicksMax: pick(1, 3, 5),
    }),
    check(model, pick) {
      // Up to a tenth of the quota is written in a second.
      const bytes = pick(0.1, 0.3, 1) * percent;
      for (let i = pick(1, 30); i > 0; i--) model.put(percent, percent);
      while (model.writtenBytes < 2 * quotaBytes) model.put(bytes, 0);
      const { defragmentations } = model.counts;
      while (model.writtenBytes < 4 * quotaBytes) {
        model.put(bytes, 0);
        assert.ok(model.sizeBytes < 95 * percent, `the file has ${model.sizeBytes} bytes`);
      }
      assert.equal(model.counts.defragmentations, defragmentations);
    },
    defects: {
      "the rate of writes is ignored": forgetting({ recentGrowthBytes: 0 }),
    },
  },

  "a file that a burst of overwrites has left above 95 % of the quota shrinks": {
    traits: (pick) => ({
      leader: "self",
      failsToDefragment: false,
      sparseShare: 0,
      workTicksMax: pick(1, 5),
    }),
    check(model, pick) {
      const bytes = pick(2, 5) * percent;
      for (let i = 0; i < 1_000 && model.sizeBytes < 95 * percent; i++) model.put(bytes, 0);
      for (let i = 0; i < 200; i++) model.tick();
      assert.ok(model.sizeBytes < 95 * percent, `the file has ${model.sizeBytes} bytes`);
    },
    defects: {
      "free pages are given back only if they block writes": forgetting({ restsUntilMs: Infinity }),
    },
  },
};

function checkSeeds(rule: Rule, decide: Decide): void {
  for (let seed = 1; seed <= (isFull ? 400 : 30); seed++) {
    const random = new SeededRandom(seed);
    const pick: Pick = (...choices) => choices[random.below(choices.length)] as (typeof choices)[number];
    const traits: Traits = {
      leader: pick("self", "other", "busy", "etcd"),
      failsToDefragment: pick(false, false, true),
      sparseShare: pick(0, 0.5, 1),
      errorShare: pick(0, 0.15, 0.3),
      workTicksMax: pick(1, 10, 200),
      ...rule.traits(pick),
    };
    try {
      rule.check(new SpaceModel(traits, decide, random), pick);
    } catch (cause) {
      throw new Error(`seed ${seed}: ${JSON.stringify(traits)}`, { cause });
    }
  }
}

for (const [name, rule] of Object.entries(rules)) {
  test(name, () => checkSeeds(rule, decideSpace));
  for (const [defect, decide] of Object.entries(rule.defects))
    test(`the rule finds the defect: ${defect}`, () =>
      assert.throws(
        () => checkSeeds(rule, decide),
        ({ cause }: Error) => cause instanceof assert.AssertionError,
      ));
}

test("free pages count not at all up to a tenth of the quota or two flushes, and half beyond that", () => {
  for (const [sizeBytes, quota, flushBytesMax, expected] of [
    [600, 1_000, 10, 500],
    [800, 1_000, 10, 600],
    [800, 1_000, 100, 550],
    [800, Infinity, 10, 500],
  ] as const)
    assert.equal(usedBytesOf({ sizeBytes, sizeInUseBytes: 500 }, quota, flushBytesMax), expected);
});

const full: SpaceState = {
  nowMs: 0,
  quotaBytes,
  sizeBytes: quotaBytes,
  sizeInUseBytes: quotaBytes,
  usedBytes: quotaBytes,
  currentRevision: 9,
  compactRevision: 0,
  oldRevision: () => 0,
  putBytes: 0,
  hasSilentMember: false,
  watchedRevision: Infinity,
  compactedLast: false,
  compactsNearQuota: false,
  write: { bytes: 1, sinceMs: 0 },
  requestTimeoutMs,
  isCompacting: false,
  defragmenter: "ready",
  isLeader: true,
  hasAlarm: false,
  scan: undefined,
  trend: initialTrend,
};

// A compaction may have thinned out the pages while the last defragmentation copied them.
test("unused space that a defragmentation has left is tried again for a blocked write, if the store has grown since", () => {
  const sample = { bytes: 20 * percent, sizeInUseBytes: quotaBytes, compactRevision: 0 };
  for (const [growthBytes, write, expected] of [
    [10 * percent, full.write, "needed"],
    [9 * percent, full.write, "none"],
    [10 * percent, undefined, "none"],
  ] as const) {
    const trend = { ...full.trend, sample, errorBytes: sample.bytes, growthBytes };
    assert.equal(decideSpace({ ...full, compactsNearQuota: true, write, trend }).defragmentation, expected);
  }
});

test("without --compact-near-quota, no step is taken, and a write waits only for running work", () => {
  for (const [changed, write] of [
    [{}, "noSpace"],
    [{ isCompacting: true }, "waits"],
    [{ defragmenter: "running" }, "waits"],
    [{ isCompacting: true, hasAlarm: true }, "noSpace"],
    [{ isCompacting: true, nowMs: requestTimeoutMs }, "noSpace"],
    [{ usedBytes: 0 }, "fits"],
    [{ usedBytes: 0, hasAlarm: true, write: undefined }, "fits"],
  ] as const)
    assert.deepEqual(decideSpace({ ...full, sizeBytes: 2 * quotaBytes, ...changed }), {
      write,
      history: "none",
      defragmentation: "none",
      disarms: false,
    });
});
