// For a deleted cluster, only objects that wait for the operator are read, because RBAC roles and CRDs may be gone too.
import assert from "node:assert/strict";
import { test } from "node:test";
import { ApiError, type KubeClient } from "../kube/client.ts";
import { readRemainingObjects } from "./readers.ts";

test("finds a deleted cluster's EtcdLikeMembers even if listing other kinds fails with 403 or 404", async () => {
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
