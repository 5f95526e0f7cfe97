import assert from "node:assert/strict";
import { test } from "node:test";
import type { ApiRequest } from "../kube/client.ts";
import { silentLogger } from "../lib/testing/silent-logger.ts";
import { fencedClient } from "./fenced-client.ts";
import { LeaderElection } from "./leader-election.ts";
import { LeaseApi } from "./testing/lease-api.ts";
import { ManualClock, settled } from "./testing/manual-clock.ts";

function candidate(api: LeaseApi, clock: ManualClock, identity: string, onReconnect?: () => void) {
  return new LeaderElection({
    client: api,
    clock,
    log: silentLogger,
    namespace: "default",
    name: "operator",
    identity,
    ...(onReconnect === undefined ? {} : { onReconnect }),
  });
}

test("one of two candidates acquires the Lease, and the other gets it when it is released", async () => {
  const [api, clock, signal] = [new LeaseApi(), new ManualClock(), new AbortController().signal];
  const [first, second] = [candidate(api, clock, "first"), candidate(api, clock, "second")];
  assert.equal(await first.acquire(signal), true);
  let secondLeads = false;
  void second.acquire(signal).then((leads) => {
    secondLeads = leads;
  });
  await clock.advance(5_000);
  assert.equal(secondLeads, false);
  await first.release();
  assert.equal(first.mayAct, false);
  await clock.advance(4_000);
  assert.equal(secondLeads, true);
  assert.deepEqual((api.lease as unknown as { spec: object }).spec, {
    holderIdentity: "second",
    leaseDurationSeconds: 15,
    acquireTime: "2023-11-14T22:13:26.000000Z",
    renewTime: "2023-11-14T22:13:26.000000Z",
    leaseTransitions: 1,
  });
});

test("a suspended leader stops acting before another candidate starts", async () => {
  const [api, signal] = [new LeaseApi(), new AbortController().signal];
  const [firstClock, secondClock] = [new ManualClock(), new ManualClock()];
  const first = candidate(api, firstClock, "first");
  const second = candidate(api, secondClock, "second");
  await first.acquire(signal);
  let secondLeads = false;
  void second.acquire(signal).then((leads) => {
    secondLeads = leads;
  });
  for (let second = 0; second < 20; second++) {
    firstClock.jump(1_000);
    await secondClock.advance(1_000);
    assert.ok(!(first.mayAct && secondLeads), `both act after ${second} s`);
  }
  assert.equal(secondLeads, true);
  assert.equal(first.mayAct, false);
});

test("a leader that resumes after losing the Lease cannot write", async () => {
  const [api, clock, signal] = [new LeaseApi(), new ManualClock(), new AbortController().signal];
  const first = candidate(api, clock, "first");
  await first.acquire(signal);
  const fenced = fencedClient(api, first, clock);
  clock.jump(10_000);
  await assert.rejects(fenced.request({ method: "DELETE", path: "/x" }), /this operator is not the leader/);
});

test("a candidate waits a full Lease duration on its own clock before it takes over, however old renewTime is", async () => {
  const [api, clock, signal] = [new LeaseApi(), new ManualClock(), new AbortController().signal];
  api.lease = {
    metadata: { name: "operator", resourceVersion: "old" },
    spec: { holderIdentity: "gone", leaseDurationSeconds: 15, renewTime: "1999-01-01T00:00:00.000000Z" },
  };
  let leads = false;
  void candidate(api, clock, "second")
    .acquire(signal)
    .then((result) => {
      leads = result;
    });
  await clock.advance(14_000);
  assert.equal(leads, false);
  await clock.advance(4_000);
  assert.equal(leads, true);
});

test("a leader pauses while it cannot renew the Lease, and resumes only if no other candidate held the Lease meanwhile", async () => {
  const [api, clock] = [new LeaseApi(), new ManualClock()];
  let reconnects = 0;
  const election = candidate(api, clock, "first", () => reconnects++);
  await election.acquire(new AbortController().signal);
  let outcome: string | undefined;
  void election.keep(new AbortController().signal).then((result) => {
    outcome = result;
  });
  for (const seconds of [6, 600]) {
    api.isDown = true;
    await clock.advance(seconds * 1_000);
    assert.equal(election.mayAct, seconds < 10);
    api.isDown = false;
    await clock.advance(3_000);
    assert.deepEqual([outcome, election.mayAct], [undefined, true]);
  }
  assert.equal(reconnects, 2);
  api.isDown = true;
  await clock.advance(20_000);
  const { metadata } = api.lease ?? assert.fail("there is a Lease");
  const spec = { holderIdentity: "", leaseDurationSeconds: 1, leaseTransitions: 1 };
  api.lease = { metadata, spec };
  api.isDown = false;
  await clock.advance(3_000);
  assert.equal(outcome, "lost", "somebody had it meanwhile, and gave it up");
});

test("a slow API write keeps running while the Lease is renewed, and is aborted once renewal fails", async () => {
  const [api, clock] = [new LeaseApi(), new ManualClock()];
  const election = candidate(api, clock, "first");
  await election.acquire(new AbortController().signal);
  void election.keep(new AbortController().signal);
  let signal: AbortSignal | undefined;
  const slow = {
    request: (request: ApiRequest) => {
      signal = request.signal;
      return new Promise(() => {});
    },
    watch: () => Promise.resolve(),
  };
  void fencedClient(slow, election, clock).request({ method: "POST", path: "/x" });
  await clock.advance(30_000);
  assert.equal(signal?.aborted, false);
  api.isDown = true;
  await clock.advance(14_000);
  assert.equal(signal?.aborted, true);
});

test("loses leadership immediately when another candidate holds the Lease", async () => {
  const [api, clock] = [new LeaseApi(), new ManualClock()];
  const election = candidate(api, clock, "first");
  await election.acquire(new AbortController().signal);
  let outcome: string | undefined;
  void election.keep(new AbortController().signal).then((result) => {
    outcome = result;
  });
  await settled();
  api.lease = {
    metadata: { name: "operator", resourceVersion: "999" },
    spec: { holderIdentity: "second", leaseDurationSeconds: 15 },
  };
  await clock.advance(2_000);
  assert.equal(outcome, "lost");
  assert.equal(election.mayAct, false);
});
