// Of a cluster that is gone only what waits for the operator is read: roles and definitions may be gone with it.
import assert from "node:assert/strict";
import { test } from "node:test";
import { ApiError, type KubeClient } from "../kube/client.ts";
import { readRemainingObjects } from "./readers.ts";

test("members are found although other kinds are refused, and definitions missing", async () => {
  const member = { metadata: { name: "c-0", namespace: "apps" }, spec: { clusterName: "c" } };
  const client: KubeClient = {
    async request({ path }) {
      if (path.endsWith("/etcdlikemembers")) return { items: [member] };
      const [status, reason] = path.includes("/etcdlike") ? [404, "NotFound"] : [403, "Forbidden"];
      throw new ApiError({ status: status as number, reason: reason as string, message: path });
    },
    watch: () => Promise.reject(new Error("nothing is watched")),
  };
  const remaining = await readRemainingObjects(client, "apps", "c");
  assert.deepEqual([remaining.cluster, remaining.members, remaining.defrags], [undefined, [member], []]);
});
