import assert from "node:assert/strict";
import { test } from "node:test";
import { codecs } from "../wire/codecs.ts";
import { KvService } from "./kv-service.ts";
import { admissionOf } from "./testing/admission.ts";
import { FakeCall, ManualClock, memberApiOf } from "./testing/member.ts";

test("aborts a RangeStream whose client reads nothing for 60 s", async () => {
  const clock = new ManualClock();
  let isClosed = false;
  const job = {
    step: () => false,
    takeChunk: () => ({ kvs: [], end: undefined }),
    close: () => {
      isClosed = true;
    },
  };
  const replica = {
    store: { startRangeStream: () => ({ ok: true, job }) },
  };
  const call = new FakeCall();
  const request = codecs.RangeRequest.create({ key: Uint8Array.of(0), serializable: true });
  const chunks = new KvService(memberApiOf(replica, clock), admissionOf(clock), () => {}).rangeStream(
    request,
    call,
  );
  await chunks.next();
  const [first] = clock.timers;
  await chunks.next();
  const [second, ...others] = clock.timers;
  assert.notEqual(first, second);
  assert.deepEqual(others, []);
  assert.equal(second?.delayMs, 60_000);
  second?.fn();
  assert.match(call.aborted?.message ?? "", /took nothing of the range for 60s/);
  await chunks.return(undefined);
  assert.equal(clock.timers.size, 0);
  assert.equal(isClosed, true);
});
