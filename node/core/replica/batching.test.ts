// Tests how the requests of one event loop iteration are batched into WAL appends.

import assert from "node:assert/strict";
import { test } from "node:test";
import { utf8 } from "../../lib/bytes.ts";
import { noLease } from "../../lib/ids.ts";
import type { Outcome } from "../apply/outcome.ts";
import type { Operation } from "./proposals/proposer.ts";
import { ManualWal, startSoleLeader } from "./testing/manual-wal.ts";
import { TurnClock } from "./testing/turn-clock.ts";

function putOf(number: number): Operation {
  const defaults = { lease: noLease, prevKv: false, ignoreValue: false, ignoreLease: false };
  return { put: { key: utf8(`k${number}`), value: utf8("v"), ...defaults } };
}

test("a large burst of requests is appended to the WAL in batches of 250 while more requests arrive", () => {
  const clock = new TurnClock();
  const log = new ManualWal();
  const replica = startSoleLeader(clock, log);
  log.appended.length = 0;
  const outcomes: Outcome[] = [];
  const put = (number: number) => replica.writes.propose(putOf(number), (outcome) => outcomes.push(outcome));
  for (let number = 0; number < 249; number++) put(number);
  assert.deepEqual(log.appended, []);
  for (let number = 249; number < 600; number++) put(number);
  assert.deepEqual(log.appended, [250, 250]);
  clock.endTurn();
  assert.deepEqual(log.appended, [250, 250, 100], "the rest goes together when the turn ends");
  assert.equal(outcomes.length, 0, "no request completes before it is synced");
  for (let turn = 0; turn < 4; turn++) {
    log.sync();
    clock.endTurn();
  }
  assert.equal(outcomes.filter(({ ok }) => ok).length, 600);
  assert.equal(replica.store.currentRevision, 601);
});

test("a sole voter writes the commit index together with its entries, never separately", () => {
  const clock = new TurnClock();
  const log = new ManualWal();
  const replica = startSoleLeader(clock, log);
  const first = replica.appliedIndex + 1;
  log.appended.length = 0;
  log.commits.length = 0;
  let results = 0;
  for (let number = 0; number < 3; number++) {
    replica.writes.propose(putOf(number), () => results++);
    clock.endTurn();
    assert.equal(results, number, "no request completes before it is synced");
    log.sync();
    clock.endTurn();
  }
  assert.equal(results, 3);
  assert.deepEqual(log.appended, [1, 1, 1]);
  assert.deepEqual(log.commits, [first, first + 1, first + 2]);
});
