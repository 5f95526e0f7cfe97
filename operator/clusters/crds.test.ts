import assert from "node:assert/strict";
import { test } from "node:test";
import { schemaRevisionAnnotation } from "../api/group.ts";
import { ApiError, type KubeClient } from "../kube/client.ts";
import { CrdRevision } from "./crds.ts";

test("caches the CRD's schema revision for 10 s, and throws a server error only when the caller bypasses the cache", async () => {
  let [revision, status, nowMs] = [12, 200, 0];
  const client: KubeClient = {
    async request({ path }) {
      if (status !== 200) throw new ApiError({ status, reason: "Failed", message: path });
      return { metadata: { annotations: { [schemaRevisionAnnotation]: String(revision) } } };
    },
    watch: () => assert.fail("the CRD is not watched"),
  };
  const reader = new CrdRevision(client, { nowMs: () => nowMs });
  const [cached, fresh] = [() => reader.read({ isFresh: false }), () => reader.read({ isFresh: true })];

  assert.equal(await cached(), 12);
  revision = 13;
  assert.deepEqual([await cached(), await fresh()], [12, 13]);
  [revision, nowMs] = [14, 10_000];
  assert.equal(await cached(), 14);
  [status, nowMs] = [500, 20_000];
  assert.equal(await cached(), 14);
  await assert.rejects(fresh(), { status: 500 });
  status = 403;
  assert.equal(await fresh(), 14);
});
