import assert from "node:assert/strict";
import { test } from "node:test";
import { nodeId } from "../../lib/ids.ts";
import { SeededRandom } from "../../lib/random.ts";
import { Progress } from "./progress.ts";

function newProgress(): Progress {
  return new Progress(nodeId(2), {
    isLearner: false,
    next: 1,
    recentActive: true,
    inflightCountMax: 2,
    inflightBytesMax: 100,
  });
}

test("a follower's match index stays below its next index through any sequence of events", () => {
  const random = new SeededRandom(4);
  for (let round = 0; round < 500; round++) {
    const progress = newProgress();
    for (let i = 0; i < 50; i++) {
      switch (random.below(8)) {
        case 0:
          progress.becomeProbe();
          break;
        case 1:
          progress.becomeReplicate();
          break;
        case 2:
          // A snapshot is sent only when the entry after match is gone, so it reaches further than match.
          progress.becomeSnapshot(progress.match + 1 + random.below(5));
          break;
        case 3:
          if (progress.isPaused) break;
          progress.sentEntries(progress.windowIsFull ? 0 : random.below(4), random.below(60));
          break;
        case 4:
          progress.acknowledge(random.below(40));
          break;
        case 5:
          progress.handleRejection(random.below(40), random.below(40));
          break;
        case 6:
          progress.freeInflights(random.below(40));
          break;
        case 7:
          progress.forgetSnapshot();
          break;
      }
      assert.ok(progress.match < progress.next, `match ${progress.match}, next ${progress.next}`);
    }
  }
});

test("StateProbe pauses after one message, and StateReplicate after a full window", () => {
  const progress = newProgress();
  progress.sentEntries(1, 10);
  assert.equal(progress.isPaused, true);
  assert.equal(progress.next, 1);

  progress.acknowledge(1);
  progress.becomeReplicate();
  progress.sentEntries(1, 10);
  assert.equal(progress.isPaused, false);
  progress.sentEntries(1, 10);
  assert.equal(progress.isPaused, true);
  assert.equal(progress.next, 4);
});

test("ignores a stale rejection at or below the match index", () => {
  const progress = newProgress();
  progress.acknowledge(5);
  progress.becomeReplicate();
  assert.equal(progress.handleRejection(5, 3), false);
  assert.equal(progress.handleRejection(6, 3), true);
  assert.equal(progress.next, 6);
});

test("probing resumes after the snapshot index, or after the match index if the snapshot failed", () => {
  const progress = newProgress();
  progress.acknowledge(3);
  progress.becomeSnapshot(10);
  assert.equal(progress.isPaused, true);
  progress.becomeProbe();
  assert.equal(progress.next, 11);

  progress.becomeSnapshot(20);
  progress.forgetSnapshot();
  progress.becomeProbe();
  assert.equal(progress.next, 4);
});

test("canBumpCommit is true only if the follower's commit index would advance", () => {
  const progress = newProgress();
  progress.acknowledge(5);
  progress.becomeReplicate();
  progress.sentCommit(3);
  assert.equal(progress.canBumpCommit(3), false);
  assert.equal(progress.canBumpCommit(4), true);
  progress.sentCommit(5);
  assert.equal(progress.canBumpCommit(9), false);
});
