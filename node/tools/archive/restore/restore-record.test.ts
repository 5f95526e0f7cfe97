import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { startRevisionAt } from "../../../common/start-revision.ts";
import { nodeId } from "../../../lib/ids.ts";
import { scratchDir } from "../../../lib/testing/scratch.ts";
import { FileStore } from "../../object-store/file-store.ts";
import { Archive } from "../format/archive.ts";
import { takePartInRestore } from "./restore-record.ts";

const startMs = Date.UTC(2027, 0, 1);
const minuteMs = 60_000;

/** An archive, and the runs of `archive restore` on it, which are a minute apart. */
function setUp(t: TestContext) {
  t.mock.timers.enable({ apis: ["Date"], now: startMs });
  const archive = new Archive(new FileStore(`${scratchDir(t)}/`));
  const members = [1n, 2n, 3n].map((id) => {
    return { id: nodeId(id), name: "", peerUrls: [], clientUrls: [], isLearner: false };
  });
  const run = (
    member: number,
    { position = "1:5", id = 7n, highestRevision = 11, isLatest = false } = {},
  ) => {
    t.mock.timers.tick(minuteMs);
    const cluster = { id, self: nodeId(BigInt(member)), members };
    return takePartInRestore(archive, {
      highestRevision,
      state: { position, revision: 4 },
      isLatest,
      cluster,
    });
  };
  return {
    run,

    /** Restores the members one after another, and returns the minute whose revision each one gets. */
    async minutesOf(order: readonly number[], options?: Parameters<typeof run>[1]) {
      const minutes = [];
      for (const member of order)
        minutes.push(
          ((await run(member, options)).startRevision - revisionAt(0)) / (revisionAt(1) - revisionAt(0)),
        );
      return minutes;
    },
  };
}

const revisionAt = (minute: number) => startRevisionAt(startMs + minute * minuteMs);

test("members get the revision of the first one, and a member's second run begins a new restore", async (t) => {
  const { minutesOf } = setUp(t);
  assert.deepEqual(await minutesOf([1, 1, 2, 3, 2, 3, 1]), [1, 2, 2, 2, 5, 5, 5]);
});

test("members that run at the same time get the same revision and cluster ID, which the next restore does not get", async (t) => {
  const { run } = setUp(t);
  const rounds = [];
  for (let round = 0; round < 2; round++) {
    const all = await Promise.all([1, 2, 3].map((member, i) => run(member, { highestRevision: 1e14 + i })));
    assert.equal(all.filter(({ isFirst }) => isFirst).length, 1);
    assert.equal(new Set(all.map((one) => `${one.startRevision} ${one.clusterId}`)).size, 1);
    rounds.push(...all.slice(0, 1));
  }
  const [first, second] = rounds;
  assert.ok(first && second && first.startRevision > 1e14 && second.startRevision > first.startRevision);
  assert.notEqual(first.clusterId, second.clusterId);
});

test("a late member gets the revision of a quorum that already serves and is archived", async (t) => {
  const { minutesOf } = setUp(t);
  assert.deepEqual(await minutesOf([1, 2]), [1, 1]);
  assert.deepEqual(await minutesOf([3], { highestRevision: revisionAt(1) + 50 }), [1]);
});

test("a restore without a quorum is not continued once another cluster has passed its revision", async (t) => {
  const { minutesOf } = setUp(t);
  await minutesOf([1]);
  assert.deepEqual(await minutesOf([2, 3, 1], { highestRevision: revisionAt(1) + 50 }), [2, 2, 2]);
});

test("another target or another cluster begins a new restore, which ends the earlier one", async (t) => {
  const { minutesOf } = setUp(t);
  await minutesOf([1]);
  assert.deepEqual(await minutesOf([2], { position: "1:4" }), [2]);
  assert.deepEqual(await minutesOf([3], { position: "1:4", id: 8n }), [3]);
  assert.deepEqual(await minutesOf([3]), [4]);
});

test("the latest state is rejected for a member whose peer was restored to an earlier one", async (t) => {
  const { run } = setUp(t);
  await run(1);
  await assert.rejects(run(2, { position: "1:6", isLatest: true }), /pass --to-position 1:5\. .* 1:6$/);
  assert.equal((await run(2, { isLatest: true })).isFirst, false);
  assert.equal((await run(1, { position: "1:6", isLatest: true })).isFirst, true);
});

test("a storage that does not respond fails the restore, with the flags that replace the record", async (t) => {
  const { run } = setUp(t);
  t.mock.timers.reset();
  t.mock.timers.enable({ apis: ["Date", "setTimeout"], now: startMs });
  t.mock.method(FileStore.prototype, "write", () => {
    t.mock.timers.tick(minuteMs);
    return new Promise(() => {});
  });
  const advice = `--to-position 1:5 and --bump-revision ${revisionAt(2) - 4}$`;
  await assert.rejects(run(1), new RegExp(`has not responded within 30 s.*${advice}`));
});
