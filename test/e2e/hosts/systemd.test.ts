// systemd kills a unit with Type=notify that does not report READY=1 within its start timeout.

import assert from "node:assert/strict";
import { join } from "node:path";
import { test } from "node:test";
import { eventually } from "../../../node/lib/testing/eventually.ts";
import { scratchDir } from "../../../node/lib/testing/scratch.ts";
import { listenForDatagrams } from "../../../node/observe/testing/datagram-listener.ts";
import { startMember } from "../../tools/member.ts";

test("a member reports to systemd that it is ready, and that it stops", async (t) => {
  const socket = join(scratchDir(t), "notify");
  const systemd = listenForDatagrams(socket);
  t.after(() => systemd.close());
  const nextState = () => systemd.received().toString();
  const member = await startMember(t, { kind: "etcdlike", env: { NOTIFY_SOCKET: socket } });
  assert.equal(await eventually("the member reports a state", nextState), "READY=1");
  await member.stop();
  assert.deepEqual([nextState(), nextState(), await member.exited], ["STOPPING=1", "", 0]);
});
