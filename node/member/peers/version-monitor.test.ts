import assert from "node:assert/strict";
import { once } from "node:events";
import { test } from "node:test";
import type { Replica } from "../../core/replica/replica.ts";
import { nodeId } from "../../lib/ids.ts";
import { silentLogger } from "../../lib/log.ts";
import { VersionMonitor } from "./version-monitor.ts";

test("a stopping leader does not wait for the version of a hung peer", async () => {
  const own = nodeId(1n);
  const members = {
    clusterVersion: "3.6.0",
    list: () => [
      { id: own, peerUrls: ["http://own:2380"] },
      { id: nodeId(2n), peerUrls: ["http://hangs:2380"] },
    ],
  };
  const asked = new EventTarget();
  const monitor = new VersionMonitor({
    replica: { isLeader: true, nodeId: own, members } as unknown as Replica,
    calls: {
      versions() {
        queueMicrotask(() => asked.dispatchEvent(new Event("call")));
        return new Promise(() => {});
      },
    },
    log: silentLogger,
  });
  const isAsked = once(asked, "call");
  const ended = monitor.run();
  await isAsked;
  monitor.stop();
  assert.equal(await ended, undefined);
});
