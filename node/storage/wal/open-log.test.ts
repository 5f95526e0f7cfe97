import assert from "node:assert/strict";
import { test } from "node:test";
import { nodeId } from "../../lib/ids.ts";
import { mebibyte } from "../../lib/memory-limit.ts";
import { scratchDir } from "../../lib/testing/scratch.ts";
import { nodeDisk, withoutSyncs } from "../disk.ts";
import { createLog, openLog } from "./open-log.ts";
import { SyncWal } from "./testing/sync-wal.ts";

test("loads only the entries that the store has not applied when the WAL is long", (t) => {
  const location = { disk: withoutSyncs(nodeDisk), memberDir: scratchDir(t), segmentBytes: 8 * mebibyte };
  const { position } = createLog(location, { nodeId: nodeId(1), clusterId: 7n });
  const wal = new SyncWal(location, position);
  for (let index = 1; index <= 80; index++) {
    wal.appendEntry({ type: "EntryNormal", term: index, index, data: new Uint8Array(mebibyte).fill(index) });
    wal.appendHardState({ term: index, vote: nodeId(1), commit: index });
    wal.write();
  }
  wal.close();
  for (const [appliedIndex, omittedIndex] of [
    [2, undefined],
    [70, 70],
  ]) {
    const { contents } = openLog(location, appliedIndex);
    assert.equal(contents.omittedIndex, omittedIndex);
    assert.deepEqual(
      contents.entries.map(({ index, term, data }) => [index, term, data.at(-1)]),
      Array.from({ length: 80 }, (_, i) => [i + 1, i + 1, i < (omittedIndex ?? 0) ? undefined : i + 1]),
    );
  }
});
