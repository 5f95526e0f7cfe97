import assert from "node:assert/strict";
import { PassThrough } from "node:stream";
import { test } from "node:test";
import { setImmediate as turn } from "node:timers/promises";
import type { ReadDone } from "../core/replica/read-barrier.ts";
import type { LeaderCalls, LeaderClient } from "./leader-calls.ts";
import { LeaseService } from "./lease-service.ts";
import { admissionOf } from "./testing/admission.ts";
import { FakeCall, ManualClock, memberApiOf } from "./testing/member.ts";

/** Opens a keepalive stream. Each renewal waits in `barriers` until the test confirms it, also if it is forwarded. */
function openStream(isLeader = true) {
  const barriers: ReadDone[] = [];
  const replica = {
    isLeader,
    store: { currentRevision: 1 },
    renewals: { barrier: (done: ReadDone) => barriers.push(done) },
    lessor: { renew: () => ({ ok: true, ttlSeconds: 10, hasCheckpoint: false }) },
  };
  const service = new LeaseService({
    api: memberApiOf(replica, new ManualClock()),
    leader: { send: () => new Promise((done) => barriers.push(done)) } as unknown as LeaderClient,
    calls: {} as LeaderCalls,
    newLeaseId: () => 1n,
    admission: admissionOf(new ManualClock()),
  });
  const requests = new PassThrough({ objectMode: true });
  const received: (number | string)[] = [];
  void (async () => {
    for await (const { ID } of service.leaseKeepAlive(requests, new FakeCall())) received.push(Number(ID));
    received.push("end");
  })().catch((error: Error) => received.push(error.message));
  return {
    barriers,
    requests,
    received,
    async send(count: number) {
      for (let id = 1; id <= count; id++) requests.write({ ID: BigInt(id) });
      await turn();
    },
    async confirm(...positions: number[]) {
      for (const position of positions) barriers[position]?.({ ok: true });
      await turn();
    },
  };
}

test("the renewals of one stream wait concurrently, and their responses keep the order of the requests", async () => {
  const { barriers, received, send, confirm } = openStream();
  await send(3);
  assert.equal(barriers.length, 3);
  await confirm(2, 1);
  assert.deepEqual(received, []);
  await confirm(0);
  assert.deepEqual(received, [1, 2, 3]);
});

for (const role of ["leader", "follower"]) {
  const countMax = 64;
  test(`a stream to a ${role} has at most ${countMax} renewals in progress`, async () => {
    const { barriers, send, confirm } = openStream(role === "leader");
    await send(100);
    assert.equal(barriers.length, countMax);
    await confirm(0, 1);
    assert.equal(barriers.length, countMax + 2);
  });
}

for (const last of ["end", "malformed request"]) {
  test(`renewals in progress get their responses before the stream's ${last}`, async () => {
    const { requests, received, send, confirm } = openStream();
    await send(2);
    if (last === "end") requests.end();
    else requests.destroy(new Error(last));
    await turn();
    await confirm(0, 1);
    assert.deepEqual(received, [1, 2, last]);
  });
}

test("a failed renewal ends the stream after the earlier responses, whatever becomes of later renewals", async () => {
  const { barriers, received, send, confirm } = openStream();
  await send(4);
  barriers[2]?.({ ok: false, reason: "stopped" });
  barriers[1]?.({ ok: false, reason: "timeout" });
  await turn();
  await confirm(0, 3);
  assert.deepEqual(received, [1, "etcdserver: request timed out"]);
});
