import assert from "node:assert/strict";
import { test } from "node:test";
import { FatalError } from "../../lib/fatal.ts";
import { SeededRandom } from "../../lib/random.ts";
import { openLog } from "./open-log.ts";
import { appendSynced, entry, hardState, newLog, reopened } from "./testing/log.ts";

test("rewrites the data that a failed sync left in the page cache before treating it as durable", () => {
  const { disk, options, wal } = newLog();
  appendSynced(wal, [entry(1), entry(2)]);
  wal.appendEntry(entry(3));
  wal.appendHardState(hardState(2));
  // The bytes reach the page cache, and their sync fails.
  disk.failAfter(1, "EIO");
  assert.throws(() => wal.write(), FatalError);
  disk.kill();

  const { wal: again, log } = reopened(options);
  assert.equal(log.contents.entries.length, 3);
  appendSynced(again, [entry(4)]);
  disk.crash(new SeededRandom(1));

  assert.deepEqual(
    openLog(options).contents.entries.map(({ index }) => index),
    [1, 2, 3, 4],
  );
});
