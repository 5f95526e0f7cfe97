// How requests of one turn of the event loop reach the log.

import assert from "node:assert/strict";
import { test } from "node:test";
import { utf8 } from "../../lib/bytes.ts";
import { noLease } from "../../lib/ids.ts";
import type { Outcome } from "../apply/outcome.ts";
import type { Operation } from "./proposals/proposer.ts";
import { HeldLog, leaderOfItself } from "./testing/held-replica.ts";
import { TurnClock } from "./testing/turn-clock.ts";

function putOf(number: number): Operation {
  const lacks = { lease: noLease, prevKv: false, ignoreValue: false, ignoreLease: false };
  return { put: { key: utf8(`k${number}`), value: utf8("v"), ...lacks } };
}

test("the log gets to work on the first of many requests of a turn while more of them come", () => {
  const clock = new TurnClock();
  const log = new HeldLog();
  const replica = leaderOfItself(clock, log);
  log.appended.length = 0;
  const outcomes: Outcome[] = [];
  const put = (number: number) => replica.propose(putOf(number), (outcome) => outcomes.push(outcome));
  for (let number = 0; number < 249; number++) put(number);
  assert.deepEqual(log.appended, []);
  for (let number = 249; number < 600; number++) put(number);
  assert.deepEqual(log.appended, [250, 250]);
  clock.endTurn();
  assert.deepEqual(log.appended, [250, 250, 100], "the rest goes together when the turn ends");
  assert.equal(outcomes.length, 0, "nothing is answered before it is synced");
  for (let turn = 0; turn < 4; turn++) {
    log.sync();
    clock.endTurn();
  }
  assert.equal(outcomes.filter(({ ok }) => ok).length, 600);
  assert.equal(replica.store.currentRevision, 601);
});

test("the only voter writes the commit with its entries, and never by itself", () => {
  const clock = new TurnClock();
  const log = new HeldLog();
  const replica = leaderOfItself(clock, log);
  const first = replica.appliedIndex + 1;
  log.appended.length = 0;
  log.commits.length = 0;
  let answers = 0;
  for (let number = 0; number < 3; number++) {
    replica.propose(putOf(number), () => answers++);
    clock.endTurn();
    assert.equal(answers, number, "nothing is answered before it is synced");
    log.sync();
    clock.endTurn();
  }
  assert.equal(answers, 3);
  assert.deepEqual(log.appended, [1, 1, 1]);
  assert.deepEqual(log.commits, [first, first + 1, first + 2]);
});
