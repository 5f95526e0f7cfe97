import assert from "node:assert/strict";
import { test } from "node:test";
import { utf8 } from "../../../../node/lib/bytes.ts";
import { type NodeId, nodeId } from "../../../../node/lib/ids.ts";
import type { Entry } from "../../../../node/wire/raft.ts";
import { Guarantees } from "./guarantees.ts";
import { History } from "./history.ts";

const voters = [1n, 2n, 3n].map(nodeId);
const [one, two, three] = voters as [NodeId, NodeId, NodeId];

/** All members start with a snapshot at index 4. */
function historyOf(): History {
  const history = new History(new Guarantees());
  for (const id of voters) history.opened(id, 4, []);
  return history;
}

function entry(index: number, term: number, type: Entry["type"] = "EntryNormal"): Entry {
  return { index, term, type, data: utf8("x") };
}

function commit(history: History, committed: Entry, holders: readonly NodeId[]): void {
  for (const id of holders) {
    history.appended(id, committed);
    history.synced(id, committed);
  }
  history.commit(one, committed.index, [voters]);
}

test("an entry is committed only when a quorum has synced it", () => {
  const history = historyOf();
  history.appended(two, entry(5, 2));
  assert.throws(() => commit(history, entry(5, 2), [one]), /committedIsDurable/);
  commit(history, entry(5, 2), [one, two]);
});

test("a crash may lose a synced entry only if it is not committed", () => {
  const history = historyOf();
  commit(history, entry(5, 2), [one, two]);
  history.appended(one, entry(6, 2));
  history.synced(one, entry(6, 2));
  history.opened(one, 4, [entry(5, 2)]);
  assert.throws(() => history.opened(two, 4, []), /committedEntriesSurvive/);
});

test("a leader's log must contain all entries committed before its term, but not those of later terms", () => {
  const history = historyOf();
  history.leads(one, 2);
  commit(history, entry(5, 2), [one, two]);
  assert.throws(() => history.leads(three, 3), /leaderCompleteness/);
  history.leads(one, 5);
  commit(history, entry(6, 5), [one, three]);
  history.leads(two, 4);
});

test("a leader must not append a membership change while its log has one that is not applied", () => {
  const history = historyOf();
  history.appended(one, entry(5, 2, "EntryConfChange"));
  history.appended(one, entry(6, 3), 4);
  assert.throws(() => history.appended(one, entry(7, 3, "EntryConfChange"), 4), /oneChangeAtATime/);
});

test("a membership change that was overwritten is not pending, unless a crash has restored it", () => {
  const history = historyOf();
  history.appended(one, entry(5, 2, "EntryConfChange"));
  history.appended(one, entry(5, 3));
  history.appended(one, entry(6, 3, "EntryConfChange"), 4);
  history.opened(one, 4, [entry(5, 2, "EntryConfChange")]);
  assert.throws(() => history.appended(one, entry(6, 4, "EntryConfChange"), 4), /oneChangeAtATime/);
});
