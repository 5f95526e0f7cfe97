// Each case sets the hashes that the members report, and checks the CORRUPT alarms (hex member IDs) and logged
// warnings.
import assert from "node:assert/strict";
import { test } from "node:test";
import type { HashKv } from "../../core/mvcc/hash-kv.ts";
import { FatalError } from "../../lib/fatal.ts";
import { hexId, nodeId } from "../../lib/ids.ts";
import { silentLogger } from "../../lib/log.ts";
import type { LocalHash, PeerHash } from "./divergence.ts";
import { HashCheck } from "./hash-check.ts";

const good = 7;
const bad = 8;

const hashOf = (changes: Partial<LocalHash> = {}): LocalHash => ({
  ok: true,
  currentRevision: 20,
  hash: good,
  compactRevision: 10,
  hashRevision: 20,
  ...changes,
});

interface Scenario {
  readonly own?: readonly LocalHash[];
  /** The responses of members 2, 3 and so on. */
  readonly peers?: readonly PeerHash["result"][];
  /** Replaces `peers` with responses that depend on the number of the request, which starts at 1, or on its time. */
  readonly peersOf?: (count: number, nowMs: number) => readonly PeerHash["result"][];
  readonly compactions?: readonly HashKv[];
}

function check({ own = [hashOf()], peers = [], peersOf, compactions = [] }: Scenario) {
  const alarms: string[] = [];
  const warnings: string[] = [];
  const requested: number[] = [];
  /** The members that were asked to verify themselves. All of them go on, as etcd does. */
  const verified: string[] = [];
  const record = (text: string): void => void warnings.push(text);
  const owns = [...own];
  let nowMs = 0;
  const hashes = new HashCheck({
    memberId: nodeId(1n),
    log: { ...silentLogger, warn: record, error: record },
    localHash: async () => (owns.length > 1 ? owns.shift() : owns[0]) as LocalHash,
    revisions: () => owns[0] as LocalHash,
    // Each part has three revisions.
    localPartHash: async ({ first, last }, pauseMinMs) => {
      nowMs += pauseMinMs;
      return hashOf({ hashRevision: Math.min(first + 2, last) });
    },
    compactionHashes: () => compactions,
    peerHashes: async (revision, part) => {
      if (part?.verify !== true) requested.push(revision);
      return (peersOf?.(requested.length, nowMs) ?? peers).map((result, i) => {
        const id = nodeId(BigInt(i + 2));
        const isAsked = part?.skipped?.has(id) !== true;
        if (isAsked && part?.verify) verified.push(hexId(id));
        return { id, peerUrls: [], isLearner: false, result: isAsked ? result : undefined };
      });
    },
    readBarrier: async () => {},
    isLearner: () => false,
    verify: async () => void verified.push("1"),
    raiseAlarm: (id) => alarms.push(hexId(id)),
  });
  return { hashes, alarms, warnings, requested, verified };
}

test("the initial check passes when no peer's hash differs, and skips peers that cannot be compared", async () => {
  const peers = [
    hashOf(),
    hashOf({ hash: bad, compactRevision: 9 }),
    { ok: false, reason: "compacted" },
    { ok: false, reason: "futureRevision" },
    { ok: false, reason: "clusterMismatch" },
    undefined,
  ] as const;
  const { hashes, warnings, requested } = check({ peers });
  await hashes.beforeServing();
  assert.deepEqual(requested, [20]);
  assert.deepEqual(warnings, [
    "found different compact revision values from remote peer",
    "cannot fetch hash from remote peer; local member is behind",
    "cannot fetch hash from slow remote peer",
    "cluster ID mismatch",
  ]);
});

test("the initial corruption check fails on a hash mismatch, and reports STORE_DAMAGED if a majority agrees on a different hash", async () => {
  const message = "1 found data inconsistency with peers";
  const damaged = check({ peers: [hashOf({ hash: bad }), hashOf({ hash: bad })] });
  await assert.rejects(damaged.hashes.beforeServing(), (error) => {
    assert.ok(error instanceof FatalError);
    assert.deepEqual([error.reason, error.message], ["STORE_DAMAGED", message]);
    return true;
  });
  for (const peers of [
    [hashOf({ hash: bad }), hashOf()],
    [hashOf({ hash: bad }), hashOf({ hash: 9 })],
    [hashOf({ hash: bad }), undefined],
  ]) {
    await assert.rejects(check({ peers }).hashes.beforeServing(), { name: "Error", message });
  }
});

test("the periodic corruption check raises an alarm for a follower whose hash differs, or for the leader if the leader's two hashes differ", async () => {
  const cases: readonly (Scenario & { readonly alarmed: readonly string[] })[] = [
    { peers: [hashOf(), hashOf({ currentRevision: 19 }), undefined], alarmed: [] },
    // A different compact revision means a different revision range, so the hashes are not comparable.
    { peers: [hashOf({ hash: bad, compactRevision: 9 })], alarmed: [] },
    { peers: [hashOf(), hashOf({ hash: bad })], alarmed: ["3"] },
    { peers: [hashOf({ hash: bad }), hashOf({ hash: bad })], alarmed: ["2"] },
    { peers: [hashOf({ currentRevision: 21 })], alarmed: ["2"] },
    { peers: [hashOf({ hash: bad, compactRevision: 11 })], alarmed: ["2"] },
    // The leader has applied the concurrent write by the time of its second hash.
    {
      own: [hashOf(), hashOf({ currentRevision: 21 })],
      peers: [hashOf({ currentRevision: 21 })],
      alarmed: [],
    },
    { own: [hashOf(), hashOf({ hash: bad })], peers: [hashOf()], alarmed: ["1"] },
    { own: [hashOf(), hashOf({ hash: bad, hashRevision: 21 })], peers: [hashOf()], alarmed: [] },
  ];
  for (const { alarmed, ...scenario } of cases) {
    const { hashes, alarms } = check(scenario);
    await hashes.periodic();
    assert.deepEqual(alarms, alarmed, JSON.stringify(scenario));
  }
});

test("the compaction hash check raises an alarm for each member that differs from the majority, or for member ID 0 if there is no majority", async () => {
  const compactions = [{ hash: good, compactRevision: 10, hashRevision: 20 }];
  const other = hashOf({ hash: bad });
  const third = hashOf({ hash: 9 });
  for (const [peers, alarmed] of [
    [[hashOf(), hashOf()], []],
    [[hashOf(), other], ["3"]],
    [[other, other], ["1"]],
    [[other, third], ["0"]],
    [[other, undefined], ["0"]],
    [
      [hashOf(), hashOf(), other, third],
      ["4", "5"],
    ],
    [[{ ok: false, reason: "compacted" }, hashOf({ hash: bad, compactRevision: 9 })], []],
  ] as const) {
    const { hashes, alarms } = check({ peers, compactions });
    await hashes.compactions();
    assert.deepEqual(alarms, alarmed, JSON.stringify(peers));
  }
});

test("only a member that differs from a majority verifies itself, and a slow one only after a compaction with a hash", async () => {
  const compactions = [{ hash: good, compactRevision: 10, hashRevision: 20 }];
  const other = hashOf({ hash: bad });
  for (const [peers, afterPeriodic, afterCompaction] of [
    [[hashOf(), other], ["3"], ["3"]],
    [[other, other], ["1"], ["1"]],
    [[other, undefined], [], []],
    [[hashOf(), { ok: false, reason: "futureRevision" }], [], ["3"]],
    [[hashOf(), hashOf({ hash: bad, compactRevision: 20 })], [], []],
  ] as const) {
    const [periodic, compaction] = [check({ peers }), check({ peers, compactions })];
    await periodic.hashes.periodic();
    await compaction.hashes.newestCompaction();
    assert.deepEqual([periodic.verified, compaction.verified], [afterPeriodic, afterCompaction]);
  }
});

test("the compaction hash check stops at the newest compaction that all members have hashed, and does not check that compaction again", async () => {
  const compactions = [20, 30].map((hashRevision) => ({ hash: good, compactRevision: 10, hashRevision }));
  const whole = check({ peers: [hashOf(), hashOf()], compactions });
  await whole.hashes.compactions();
  await whole.hashes.compactions();
  assert.deepEqual(whole.requested, [30]);
  const partly = check({ peers: [hashOf(), undefined], compactions });
  await partly.hashes.compactions();
  await partly.hashes.compactions();
  assert.deepEqual(partly.requested, [30, 20, 30, 20]);
});

test("without the CompactHashCheck feature gate, only the hash of the newest compaction is compared, and only once", async () => {
  const compactions = [20, 30].map((hashRevision) => ({ hash: good, compactRevision: 10, hashRevision }));
  const { hashes, requested, warnings } = check({ peers: [hashOf({ hash: bad }), undefined], compactions });
  await hashes.newestCompaction();
  await hashes.newestCompaction();
  assert.deepEqual(requested, [30]);
  assert.ok(warnings.includes("Detected compaction hash mismatch"));
});

test("the check of parts covers every revision once, and ends at the first part that differs", async () => {
  const equal = check({ peers: [hashOf(), hashOf()] });
  assert.equal(await equal.hashes.parts(9), true);
  assert.deepEqual([equal.requested, equal.alarms, equal.warnings], [[2, 5, 8, 9], [], []]);

  const different = check({ peersOf: (count) => [hashOf(), hashOf({ hash: count === 2 ? bad : good })] });
  assert.equal(await different.hashes.parts(9), true);
  assert.deepEqual([different.requested, different.alarms], [[2, 5], ["3"]]);
});

test("the check of parts repeats a part that a compaction has made incomparable", async () => {
  const compacted = hashOf({ hash: bad, compactRevision: 11 });
  const { hashes, requested, alarms, warnings } = check({
    peersOf: (count) => [hashOf(), count === 2 || count === 3 || count === 5 ? compacted : hashOf()],
  });
  await hashes.parts(9);
  assert.deepEqual([requested, alarms, warnings], [[2, 5, 5, 5, 8, 8, 9], [], []]);
});

test("the check of parts waits for a follower that is some seconds behind, and finds its damage", async () => {
  const { hashes, alarms } = check({
    peersOf: (_, nowMs) => [hashOf(), hashOf({ hash: bad, compactRevision: nowMs < 8000 ? 9 : 10 })],
  });
  await hashes.parts(9);
  assert.deepEqual(alarms, ["3"]);
});

test("the check of parts goes on without a member that is down, and does not report success", async () => {
  const equal = check({ peers: [hashOf(), undefined] });
  await equal.hashes.parts(9);
  assert.deepEqual(equal.requested, [2, 2, 2, 5, 8, 9]);
  assert.match(equal.warnings.join(), /was not able to check all peers/);

  const different = check({ peersOf: (count) => [hashOf({ hash: count === 5 ? bad : good }), undefined] });
  await different.hashes.parts(9);
  assert.deepEqual(different.alarms, ["0"]);
});

test("the check of parts gives up without an alarm if a peer knows no parts", async () => {
  const { hashes, requested, alarms } = check({ peers: [hashOf(), { ok: false, reason: "compacted" }] });
  assert.equal(await hashes.parts(9), false);
  assert.deepEqual([requested, alarms], [[2], []]);
});
