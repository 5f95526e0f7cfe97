import assert from "node:assert/strict";
import { test } from "node:test";
import { utf8 } from "../../../../node/lib/bytes.ts";
import { nodeId, noLease } from "../../../../node/lib/ids.ts";
import { encodeKeyValue } from "../../../../node/wire/hot-kv.ts";
import type { Entry } from "../../../../node/wire/raft.ts";
import { RuleCounter } from "../rules.ts";
import { History } from "./history.ts";

const [one, two, three] = [nodeId(1n), nodeId(2n), nodeId(3n)];

function historyOf(): {
  readonly history: History;
  /** Elects a leader, whose log ends at `lastIndex`. */
  readonly lead: (id: typeof one, term: number, lastIndex: number) => void;
  /** Acknowledges the write of the entry at `index`. */
  readonly acknowledge: (index: number) => void;
} {
  const history = new History(new RuleCounter());
  const lead = (id: typeof one, term: number, lastIndex: number): void => {
    assert.ok(history.electionSafety(id, term));
    history.leaderCompleteness(id, term, lastIndex);
  };
  const acknowledge = (index: number): void => {
    const key = utf8("k");
    const revision = history.newest + 1;
    const numbers = { createRevision: revision, modRevision: revision, version: 1, lease: noLease };
    const kv = encodeKeyValue({ key, value: utf8("v"), ...numbers });
    history.revision(one, { revision, events: [{ type: "put", key, modRevision: revision, kv }] });
    history.acknowledgedWrite({ key: "k", value: "v", revision, floor: 0, index });
  };
  return { history, lead, acknowledge };
}

test("a leader's log must contain all writes acknowledged before its term", () => {
  const { lead, acknowledge } = historyOf();
  lead(one, 2, 5);
  acknowledge(8);
  assert.throws(() => lead(two, 3, 7), /leaderCompleteness/);
});

test("a leader whose election completes after a later term has begun needs only the writes acknowledged before its own term", () => {
  const { lead, acknowledge } = historyOf();
  lead(one, 2, 5);
  acknowledge(8);
  lead(two, 5, 8);
  acknowledge(20);
  lead(three, 4, 8);
  assert.throws(() => lead(three, 3, 7), /leaderCompleteness/);
});

function entry(index: number, type: Entry["type"]): Entry {
  return { index, term: 1, type, data: utf8("x") };
}

test("a leader must not append a membership change while its log has one that is not applied", () => {
  const { history } = historyOf();
  history.logOpened(one, []);
  history.oneChangeAtATime(one, entry(5, "EntryConfChange"), undefined);
  history.oneChangeAtATime(one, entry(6, "EntryNormal"), 4);
  assert.throws(() => history.oneChangeAtATime(one, entry(7, "EntryConfChange"), 4), /oneChangeAtATime/);
});

test("a membership change that was overwritten by another entry is not pending", () => {
  const { history } = historyOf();
  history.logOpened(one, [entry(5, "EntryConfChange")]);
  history.oneChangeAtATime(one, entry(5, "EntryNormal"), undefined);
  history.oneChangeAtATime(one, entry(6, "EntryConfChange"), 4);
});

test("after a crash, the pending membership changes are those in the recovered log", () => {
  const { history } = historyOf();
  history.logOpened(one, []);
  history.oneChangeAtATime(one, entry(5, "EntryConfChange"), undefined);
  history.logOpened(one, [entry(5, "EntryNormal")]);
  history.oneChangeAtATime(one, entry(6, "EntryConfChange"), 4);
  history.oneChangeAtATime(one, entry(6, "EntryNormal"), undefined);
  history.logOpened(one, [entry(5, "EntryNormal"), entry(6, "EntryConfChange")]);
  assert.throws(() => history.oneChangeAtATime(one, entry(7, "EntryConfChange"), 4), /oneChangeAtATime/);
});
