import assert from "node:assert/strict";
import { test } from "node:test";
import { ChangeList } from "./change-list.ts";

test("keeps every change after the time that it names, in whatever order they arrive", () => {
  const revisions = Array.from({ length: 101 }, (_, i) => i);
  const timeOf = (revision: number) => new Date(revision >> 1).toISOString();
  for (const order of [revisions, revisions.toReversed(), revisions.map((i) => (i * 37) % 101)]) {
    const list = new ChangeList(20);
    for (const revision of order) {
      const line = { ts: timeOf(revision), method: "KV.Put", member: "m1", outcome: "ok", revision };
      list.add(line, [{ line, operation: undefined, effect: "put the key", isProven: revision === 0 }]);
    }
    const kept = list.oldestFirst().map(({ line }) => line.revision);
    assert.ok(kept.length >= 14 && kept.length <= 20, `${kept.length} changes`);
    assert.deepEqual(
      kept,
      revisions.filter((revision) => timeOf(revision) > (list.omittedUntil ?? "")),
    );
    assert.ok(list.hasProof);
  }
});
