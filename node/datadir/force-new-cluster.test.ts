import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { type TestContext, test } from "node:test";
import { confChangeOf, type MembershipChange } from "../core/membership/change.ts";
import { emptyBytes, utf8 } from "../lib/bytes.ts";
import { type NodeId, nodeId } from "../lib/ids.ts";
import { silentLogger } from "../lib/log.ts";
import { scratchDir } from "../lib/testing/scratch.ts";
import { CommitHintWriter } from "../storage/commit-hint.ts";
import { nodeDisk } from "../storage/disk.ts";
import { createLog, type LogOptions, openLog } from "../storage/wal/open-log.ts";
import { SyncWal } from "../storage/wal/testing/sync-wal.ts";
import { codecs } from "../wire/codecs.ts";
import type { ConfState, Entry } from "../wire/raft.ts";
import { raftCodecs } from "../wire/raft-codec.ts";
import { AlarmAction, AlarmType, type InternalRaftRequest } from "../wire/rpc.ts";
import { forceNewCluster } from "./force-new-cluster.ts";
import type { StoredState } from "./stored-state.ts";

const [self, second, third, learner] = [1n, 2n, 3n, 4n].map(nodeId) as [NodeId, NodeId, NodeId, NodeId];
const term = 5;

interface Given {
  readonly changes: readonly MembershipChange[];
  readonly commit: number;
  readonly tail?: Uint8Array;
  /** A Raft snapshot to save, with this index and configuration. */
  readonly snapshot?: { readonly index: number; readonly confState: ConfState };
}

function member(id: NodeId, isLearner = false): MembershipChange {
  const peerUrls = [`http://127.0.0.1:${id}`];
  return { kind: "add", member: { id, name: "", peerUrls, clientUrls: [], isLearner } };
}

function entryOf(request: Partial<InternalRaftRequest>): Uint8Array {
  return codecs.InternalRaftRequest.encode(codecs.InternalRaftRequest.create(request));
}

function confStateOf(voters: readonly NodeId[], learners: readonly NodeId[] = []): ConfState {
  return { voters, learners, votersOutgoing: [], learnersNext: [], autoLeave: false };
}

/** Creates a WAL with one entry per membership change, followed by a normal entry. */
function logWith(
  t: TestContext,
  {
    changes,
    commit,
    snapshot,
    tail = entryOf({ put: codecs.PutRequest.create({ key: utf8("tail") }) }),
  }: Given,
): LogOptions {
  const memberDir = scratchDir(t);
  const options: LogOptions = { disk: nodeDisk, memberDir };
  const wal = new SyncWal(options, createLog(options, { nodeId: self, clusterId: 9n }).position);
  changes.forEach((change, i) => {
    const data = raftCodecs.ConfChange.encode(confChangeOf(change, 0n));
    wal.appendEntry({ type: "EntryConfChange", term, index: i + 1, data });
  });
  wal.appendEntry({ type: "EntryNormal", term, index: changes.length + 1, data: tail });
  wal.appendHardState({ term, vote: self, commit });
  wal.write();
  if (snapshot !== undefined) wal.saveSnapshot({ ...snapshot, term, data: utf8('{"Root":{}}') }, 0);
  wal.close();
  return options;
}

/** Forces a new cluster, and returns the entries after the old commit index as text. */
function forced(options: LogOptions, commit: number, stored?: StoredState): readonly string[] {
  const opened = forceNewCluster(options, openLog(options), stored, silentLogger);
  const { hardState, entries, snapshot } = opened.contents;
  assert.equal(hardState.commit, snapshot.index + entries.length, "everything in the log is committed");
  assert.equal(hardState.term, term);
  return entries.slice(commit - snapshot.index).map(textOf);
}

function textOf({ type, data }: Entry): string {
  if (data.length === 0) return "empty";
  if (type === "EntryNormal") {
    const { alarm } = codecs.InternalRaftRequest.decode(data);
    return alarm?.action === AlarmAction.DEACTIVATE ? `disarm ${alarm.memberID}` : "tail";
  }
  const { type: kind, nodeId: id } = raftCodecs.ConfChange.decode(data);
  return `${kind} ${id}`;
}

test("removes the other members in ID order, including learners, and drops an uncommitted membership change", (t) => {
  const changes = [member(self), member(third), member(second), member(learner, true), member(nodeId(7n))];
  const options = logWith(t, { changes, commit: 4 });
  assert.deepEqual(forced(options, 4), [
    "ConfChangeRemoveNode 2",
    "ConfChangeRemoveNode 3",
    "ConfChangeRemoveNode 4",
  ]);
});

test("finds the members to remove in the snapshot's ConfState when the snapshot is at the commit index", (t) => {
  const changes = [member(self), member(second), member(learner, true), member(nodeId(7n))];
  const confState = confStateOf([self, second], [learner]);
  const options = logWith(t, { changes, commit: 3, snapshot: { index: 3, confState } });
  assert.deepEqual(forced(options, 3), ["ConfChangeRemoveNode 2", "ConfChangeRemoveNode 4"]);
});

test("does not remove an already removed member again, and removes a promoted learner", (t) => {
  const changes: MembershipChange[] = [
    ...[member(self), member(second), member(learner, true)],
    ...([
      { kind: "remove", id: second },
      { kind: "promote", id: learner },
    ] as const),
  ];
  const options = logWith(t, { changes, commit: 5 });
  assert.deepEqual(forced(options, 5), ["ConfChangeRemoveNode 4"]);
});

test("uses the store's applied index when it is ahead of the synced commit index", (t) => {
  const changes = [member(self), member(second), member(third)];
  const options = logWith(t, { changes, commit: 1 });
  const stored = { index: 2, term, confState: confStateOf([self, second]), alarms: [] };
  assert.deepEqual(forced(options, 2, stored), ["ConfChangeRemoveNode 2"]);
});

test("disarms the alarms of other members, in the store and in the WAL, once", (t) => {
  const tail = entryOf({
    alarm: { action: AlarmAction.ACTIVATE, memberID: third, alarm: AlarmType.CORRUPT },
  });
  const options = logWith(t, { changes: [member(self), member(second)], tail, commit: 3 });
  const alarms = [nodeId(0n), self, second].map((memberID) => ({ memberID, alarm: AlarmType.NOSPACE }));
  const stored = { index: 2, term, confState: confStateOf([self, second]), alarms };
  assert.deepEqual(forced(options, 3, stored), ["ConfChangeRemoveNode 2", "disarm 2", "disarm 3"]);
  assert.deepEqual(forced(options, 6, stored), []);
});

test("promotes the local learner before it removes the voters", (t) => {
  const options = logWith(t, { changes: [member(second), member(self, true)], commit: 2 });
  assert.deepEqual(forced(options, 2), ["ConfChangeAddNode 1", "ConfChangeRemoveNode 2"]);
});

test("forcing a single-member cluster drops only uncommitted entries, and is idempotent", (t) => {
  const options = logWith(t, { changes: [member(self)], commit: 1 });
  assert.deepEqual(forced(options, 1), ["empty"]);
  assert.deepEqual(forced(options, 1), ["empty"]);
  const { entries } = openLog(options).contents;
  assert.deepEqual(
    entries.map(({ data }) => data.length > 0),
    [true, false],
  );
  assert.equal(entries[1]?.data.length, emptyBytes.length);
});

const hints = [
  { what: "names an entry of the WAL", hint: { index: 2, term }, kept: 2 },
  { what: "is ahead of the WAL in the same term", hint: { index: 70, term }, kept: 4 },
  {
    what: "is of a later term, whose leader may have replaced the entries",
    hint: { index: 4, term: term + 1 },
    kept: 1,
  },
  { what: "is outdated", hint: { index: 1, term: term - 1 }, kept: 1 },
];

for (const { what, hint, kept } of hints)
  test(`keeps the entries up to ${kept} when member/commit ${what}`, async (t) => {
    const update: MembershipChange = { kind: "update", id: self, peerUrls: ["http://127.0.0.1:9"] };
    const options = logWith(t, { changes: [member(self), update, update], commit: 1 });
    const writer = new CommitHintWriter(options.memberDir, silentLogger);
    writer.write({ index: 1_000_000, term });
    writer.write(hint);
    await writer.close();
    assert.deepEqual(forced(options, kept), kept === 4 ? [] : ["empty"]);
    const { entries } = openLog(options).contents;
    assert.equal(entries.filter(({ data }) => data.length > 0).length, kept);
  });

test("ignores a damaged member/commit", (t) => {
  const options = logWith(t, { changes: [member(self)], commit: 1 });
  writeFileSync(`${options.memberDir}/commit`, new Uint8Array(45));
  assert.deepEqual(forced(options, 1), ["empty"]);
});

test("rejects a member that was removed from the cluster", (t) => {
  const changes: MembershipChange[] = [member(self), member(second), { kind: "remove", id: self }];
  const options = logWith(t, { changes, commit: 3 });
  assert.throws(() => forced(options, 3), /member 1 is not in the configuration/);
});
