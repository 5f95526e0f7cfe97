import assert from "node:assert/strict";
import { test } from "node:test";
import { ApiError, type KubeClient } from "../kube/client.ts";
import { ManualClock } from "../runtime/testing/manual-clock.ts";
import { SecretReader } from "./secret-reader.ts";

test("caches a Secret for 30 s, but never caches that it is missing", async () => {
  let [requests, exists] = [0, false];
  const client: KubeClient = {
    async request({ path }) {
      requests++;
      assert.equal(path, "/api/v1/namespaces/apps/secrets/given");
      if (!exists) throw new ApiError({ status: 404, reason: "NotFound", message: "no" });
      return { metadata: { name: "given", resourceVersion: String(requests) } };
    },
    watch: () => Promise.reject(new Error("nothing is watched")),
  };
  const clock = new ManualClock();
  const reader = new SecretReader(client, clock);
  const version = async () => (await reader.read("apps", "given"))?.metadata.resourceVersion;
  assert.deepEqual([await version(), await version()], [undefined, undefined]);
  exists = true;
  assert.deepEqual([await version(), await version()], ["3", "3"]);
  await clock.advance(30_000);
  assert.deepEqual([await version(), await version()], ["4", "4"]);
});

test("treats a forbidden read as an error, not as a missing Secret", async () => {
  const client: KubeClient = {
    request: () => Promise.reject(new ApiError({ status: 403, reason: "Forbidden", message: "no" })),
    watch: () => Promise.reject(new Error("nothing is watched")),
  };
  await assert.rejects(new SecretReader(client, new ManualClock()).read("apps", "given"), { status: 403 });
});
