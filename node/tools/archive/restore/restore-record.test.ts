import assert from "node:assert/strict";
import { test } from "node:test";
import { nodeId } from "../../../lib/ids.ts";
import { names, restoreRecordOf } from "../format/format.ts";
import type { RestoreRecord } from "../format/records.ts";
import {
  checkLatestState,
  clusterIdOf,
  planRestore,
  type RestoreRequest,
  type StoredRestoreRecord,
} from "./restore-record.ts";

const billion = 1_000_000_000;

/** An archive, and the runs of `archive restore` on it. Member 0 stands for a snapshot file. */
class Restores {
  highestRevision = 11;
  records: readonly StoredRestoreRecord[] = [];

  requestOf(member: number, { size = 3, id = 7n } = {}): RestoreRequest {
    const members = Array.from({ length: size }, (_, i) => {
      return { id: nodeId(BigInt(i + 1)), name: "", peerUrls: [], clientUrls: [], isLearner: false };
    });
    const cluster = member === 0 ? undefined : { id, self: nodeId(BigInt(member)), members };
    return { highestRevision: this.highestRevision, records: this.records, cluster };
  }

  /** Returns the start revision in billions. */
  run(member: number, { position = "1:5", size = 3, id = 7n } = {}): number {
    const record = planRestore(this.requestOf(member, { size, id }), position);
    this.records = [
      ...this.records,
      { ...(restoreRecordOf(names.restore(record)) as RestoreRecord), ageMs: 0 },
    ];
    return record.revision / billion;
  }

  waitAnHour(): void {
    this.records = this.records.map((record) => ({ ...record, ageMs: record.ageMs + 3_600_000 }));
  }
}

test("members get the same revision although the archive grows past a step between their restores", () => {
  const restores = new Restores();
  restores.highestRevision = billion - 1;
  assert.equal(restores.run(1), 2);
  restores.highestRevision = billion + 1;
  assert.deepEqual([restores.run(2), restores.run(3)], [2, 2]);
});

test("members get the same revision although retention deletes the highest timeline between their restores", () => {
  const restores = new Restores();
  restores.highestRevision = 5 * billion;
  assert.equal(restores.run(1), 7);
  restores.highestRevision = 11;
  assert.equal(restores.run(2), 7);
});

test("a late member gets the revision of a quorum that already serves and is archived", () => {
  const restores = new Restores();
  assert.deepEqual([restores.run(1), restores.run(2)], [2, 2]);
  restores.highestRevision = 2 * billion + 50;
  assert.equal(restores.run(3), 2);
});

test("members can repeat their restores in any order, also after a look at a snapshot file", () => {
  const restores = new Restores();
  assert.deepEqual(
    [1, 1, 0, 2, 3, 3, 1, 2, 3].map((member) => restores.run(member)),
    [2, 2, 4, 2, 2, 2, 2, 2, 2],
  );
});

test("members that disagree agree once each is restored again", () => {
  const restores = new Restores();
  for (const member of [1, 2]) restores.run(member);
  restores.highestRevision = 2 * billion;
  const all = () => [3, 1, 2].map((member) => restores.run(member));
  assert.deepEqual(
    [all(), all()],
    [
      [2, 4, 4],
      [4, 4, 4],
    ],
  );
});

test("a second restore starts above the first, which was never archived", () => {
  const restores = new Restores();
  const all = (options = {}) => [2, 3, 1].map((member) => restores.run(member, options));
  assert.deepEqual(all(), [2, 2, 2]);
  restores.waitAnHour();
  assert.deepEqual(all(), [4, 4, 4]);
  assert.deepEqual(all({ position: "1:4" }), [6, 6, 6]);
  assert.deepEqual([restores.run(1, { size: 1, id: 8n }), restores.run(1, { size: 1, id: 8n })], [8, 10]);
});

test("an abandoned restore is not continued after another restore, or once the old cluster has come close to it", () => {
  const restores = new Restores();
  assert.deepEqual([restores.run(1), restores.run(1, { id: 8n }), restores.run(2)], [2, 4, 6]);
  restores.highestRevision = 6 * billion - 1;
  assert.equal(restores.run(3), 8);
});

test("snapshot files of one state get the same revision until the archive shows that it has been used", () => {
  const restores = new Restores();
  assert.deepEqual([restores.run(0), restores.run(0)], [2, 2]);
  restores.highestRevision = 2 * billion;
  assert.deepEqual([restores.run(0), restores.run(0, { position: "1:4" })], [4, 6]);
});

test("the latest state is rejected for a member whose peer was restored to an earlier one", () => {
  const restores = new Restores();
  restores.run(1);
  assert.throws(() => checkLatestState(restores.requestOf(2), "1:6"), /pass --to-position 1:5\./);
  checkLatestState(restores.requestOf(2), "1:5");
  checkLatestState(restores.requestOf(1), "1:6");
});

test("members with different data or different revisions get different cluster IDs", () => {
  const record = { revision: billion, position: "1:5", clusterId: "7", memberId: "1" };
  assert.equal(clusterIdOf({ ...record, memberId: "2" }), clusterIdOf(record));
  for (const change of [{ revision: 2 * billion }, { position: "1:6" }, { clusterId: "8" }])
    assert.notEqual(clusterIdOf({ ...record, ...change }), clusterIdOf(record));
});
