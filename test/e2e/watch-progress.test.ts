// Progress requests on a watch stream whose client reads slowly. A GET through kube-apiserver waits for the response.

import assert from "node:assert/strict";
import { test } from "node:test";
import { TestClient } from "../conformance/client.ts";
import type { Message } from "../conformance/messages.ts";
import { startMember } from "../tools/member.ts";

const eventsOf = (response: Message) => (response["events"] ?? []) as readonly Message[];
const isProgress = (response: Message) => Number(response["watch_id"]) === -1;
const revisionOf = (response: Message) => Number((response["header"] as Message)["revision"]);

// The larger backlog exceeds the stream's queue and all transport buffers, so that its watcher lags.
for (const putCount of [60, 400]) {
  test(`one progress request behind ${putCount} unread events of 100 kB gets its response after them`, async (t) => {
    const member = await startMember(t, { kind: "etcdlike" });
    const client = new TestClient(member.endpoint);
    t.after(() => client.close());
    const watch = client.watch();
    watch.send({ create_request: { key: "watched" } });
    assert.ok(await watch.until((received) => received.length === 1, 30_000));
    watch.pause();
    for (let i = 0; i < putCount; i++)
      assert.ok((await client.call("Put", { key: "watched", value: "v".repeat(100_000) })).ok);
    const last = await client.call("Put", { key: "other", value: "1" });
    assert.ok(last.ok);
    watch.send({ progress_request: {} });
    // The member has read the request once it responds to a later one on the same connection.
    assert.ok((await client.call("Range", { key: "other" })).ok);
    watch.resume();

    assert.ok(await watch.until((received) => received.some(isProgress), 30_000), "there is no response");
    const at = watch.received.findIndex(isProgress);
    assert.equal(watch.received.slice(0, at).flatMap(eventsOf).length, putCount);
    assert.equal(revisionOf(watch.received[at] as Message), revisionOf(last.response));
  });
}
