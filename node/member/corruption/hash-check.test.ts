// Each case says what the members answer; the outcome is who gets the CORRUPT alarm, in hex, and what the log complains of.
import assert from "node:assert/strict";
import { test } from "node:test";
import type { HashKv } from "../../core/mvcc/hash-kv.ts";
import { FatalError } from "../../lib/fatal.ts";
import { hexId, nodeId } from "../../lib/ids.ts";
import { silentLogger } from "../../lib/log.ts";
import { HashCheck, type OwnHash, type PeerHash } from "./hash-check.ts";

const good = 7;
const bad = 8;

const hashOf = (changes: Partial<OwnHash> = {}): OwnHash => ({
  ok: true,
  currentRevision: 20,
  hash: good,
  compactRevision: 10,
  hashRevision: 20,
  ...changes,
});

interface World {
  readonly own?: readonly OwnHash[];
  /** Of members 2, 3 and so on. */
  readonly peers?: readonly PeerHash["answer"][];
  readonly compactions?: readonly HashKv[];
}

function check({ own = [hashOf()], peers = [], compactions = [] }: World) {
  const alarms: string[] = [];
  const complaints: string[] = [];
  const asked: number[] = [];
  const complain = (text: string): void => void complaints.push(text);
  const owns = [...own];
  const hashes = new HashCheck({
    memberId: nodeId(1n),
    log: { ...silentLogger, warn: complain, error: complain },
    ownHash: async () => (owns.length > 1 ? owns.shift() : owns[0]) as OwnHash,
    compactionHashes: () => compactions,
    peerHashes: async (revision) => {
      asked.push(revision);
      return peers.map((answer, i) => ({ id: nodeId(BigInt(i + 2)), peerUrls: [], answer }));
    },
    readBarrier: async () => {},
    raiseAlarm: (id) => alarms.push(hexId(id)),
  });
  return { hashes, alarms, complaints, asked };
}

test("a member serves when nobody has other data, and who cannot be compared does not count", async () => {
  const peers = [
    hashOf(),
    hashOf({ hash: bad, compactRevision: 9 }),
    { ok: false, reason: "compacted" },
    { ok: false, reason: "futureRevision" },
    { ok: false, reason: "clusterMismatch" },
    undefined,
  ] as const;
  const { hashes, complaints, asked } = check({ peers });
  await hashes.beforeServing();
  assert.deepEqual(asked, [20]);
  assert.deepEqual(complaints, [
    "found different compact revision values from remote peer",
    "cannot fetch hash from remote peer; local member is behind",
    "cannot fetch hash from slow remote peer",
    "cluster ID mismatch",
  ]);
});

test("a member with other data does not serve, and is damaged when a majority agrees", async () => {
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

test("a leader accuses one member at a time of other data, and itself when its own changes", async () => {
  const cases: readonly (World & { readonly accused: readonly string[] })[] = [
    { peers: [hashOf(), hashOf({ currentRevision: 19 }), undefined], accused: [] },
    // Compacted meanwhile, or not yet: another span, another hash.
    { peers: [hashOf({ hash: bad, compactRevision: 9 })], accused: [] },
    { peers: [hashOf(), hashOf({ hash: bad })], accused: ["3"] },
    { peers: [hashOf({ hash: bad }), hashOf({ hash: bad })], accused: ["2"] },
    { peers: [hashOf({ currentRevision: 21 })], accused: ["2"] },
    { peers: [hashOf({ hash: bad, compactRevision: 11 })], accused: ["2"] },
    // What the leader wrote meanwhile it has applied by now.
    {
      own: [hashOf(), hashOf({ currentRevision: 21 })],
      peers: [hashOf({ currentRevision: 21 })],
      accused: [],
    },
    { own: [hashOf(), hashOf({ hash: bad })], peers: [hashOf()], accused: ["1"] },
    { own: [hashOf(), hashOf({ hash: bad, hashRevision: 21 })], peers: [hashOf()], accused: [] },
  ];
  for (const { accused, ...world } of cases) {
    const { hashes, alarms } = check(world);
    await hashes.everything();
    assert.deepEqual(alarms, accused, JSON.stringify(world));
  }
});

test("after compactions those are accused who differ from a majority, or the whole cluster", async () => {
  const compactions = [{ hash: good, compactRevision: 10, hashRevision: 20 }];
  const other = hashOf({ hash: bad });
  const third = hashOf({ hash: 9 });
  for (const [peers, accused] of [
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
    assert.deepEqual(alarms, accused, JSON.stringify(peers));
  }
});

test("the newest compaction that all have hashed is enough, and is not looked at again", async () => {
  const compactions = [20, 30].map((hashRevision) => ({ hash: good, compactRevision: 10, hashRevision }));
  const whole = check({ peers: [hashOf(), hashOf()], compactions });
  await whole.hashes.compactions();
  await whole.hashes.compactions();
  assert.deepEqual(whole.asked, [30]);
  const partly = check({ peers: [hashOf(), undefined], compactions });
  await partly.hashes.compactions();
  await partly.hashes.compactions();
  assert.deepEqual(partly.asked, [30, 20, 30, 20]);
});

test("without the gate the newest compaction is compared, and once", async () => {
  const compactions = [20, 30].map((hashRevision) => ({ hash: good, compactRevision: 10, hashRevision }));
  const { hashes, asked, complaints } = check({ peers: [hashOf({ hash: bad }), undefined], compactions });
  await hashes.newestCompaction();
  await hashes.newestCompaction();
  assert.deepEqual(asked, [30]);
  assert.ok(complaints.includes("Detected compaction hash mismatch"));
});
