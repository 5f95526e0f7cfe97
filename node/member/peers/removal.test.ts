import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate as turn } from "node:timers/promises";
import { ManualClock } from "../../api/testing/member.ts";
import { nodeId } from "../../lib/ids.ts";
import { silentLogger } from "../../lib/log.ts";
import { Removal } from "./removal.ts";

const timeoutMs = 7_000;

function fireTimers({ timers }: ManualClock): void {
  const due = [...timers];
  timers.clear();
  for (const { fn } of due) fn();
}

function setUp() {
  const clock = new ManualClock();
  const exits: string[] = [];
  const removal = new Removal({
    contents: { nodeId: nodeId(1n), clusterId: 2n },
    clock,
    log: silentLogger,
    onFatal: ({ message }) => exits.push(message),
  });
  const request = () => removal.removeSelf(async () => "removed", timeoutMs).catch(({ message }) => message);
  return { clock, exits, removal, request };
}

test("a member exits at the first report if no client waits for its removal", () => {
  const { exits, removal } = setUp();
  removal.onReported({ isVoter: false });
  assert.match(exits.join(), /permanently removed from the cluster: member 1 of cluster 2$/);
});

test("a member responds to its own removal when a voter reports it, and exits after that", async () => {
  const { clock, exits, removal, request } = setUp();
  const response = request();
  removal.onReported({ isVoter: false });
  removal.exit();
  assert.equal(await Promise.race([response, turn("waiting")]), "waiting");
  removal.onReported({ isVoter: true });
  assert.deepEqual([await response, exits.length], ["removed", 0]);
  fireTimers(clock);
  assert.equal(exits.length, 1);
});

test("without a voter's report the request times out, and a further one does not postpone the exit", async () => {
  const { clock, exits, removal, request } = setUp();
  const response = request();
  await turn();
  removal.exit();
  fireTimers(clock);
  assert.deepEqual(
    [await response, await request()],
    ["etcdserver: request timed out", "etcdserver: server stopped"],
  );
  fireTimers(clock);
  assert.equal(exits.length, 1);
});

test("a rejected removal does not end the member", async () => {
  const { clock, exits, removal } = setUp();
  await assert.rejects(removal.removeSelf(() => Promise.reject(new Error("rejected")), timeoutMs));
  fireTimers(clock);
  assert.deepEqual(exits, []);
});
