import assert from "node:assert/strict";
import { test } from "node:test";
import { schemaRevisionAnnotation, schemaRevisionMin } from "../api/group.ts";
import { ApiError, type KubeClient } from "../kube/client.ts";
import { InstalledCrds } from "./crds.ts";

/** An API server whose CRDs have `revision`, unless `others` has another one for the plural, or undefined for no CRD. */
function installed() {
  const server = {
    revision: schemaRevisionMin,
    others: new Map<string, number | undefined>(),
    status: 200,
    nowMs: 0,
    requestCount: 0,
  };
  const client: KubeClient = {
    async request({ path }) {
      server.requestCount++;
      const plural = /(\w+)\.etcdlike\.io$/.exec(path)?.[1] ?? "";
      const revision = server.others.has(plural) ? server.others.get(plural) : server.revision;
      const status = revision === undefined ? 404 : server.status;
      if (status !== 200) throw new ApiError({ status, reason: "Failed", message: path });
      return { metadata: { annotations: { [schemaRevisionAnnotation]: String(revision) } } };
    },
    watch: () => assert.fail("the CRD is not watched"),
  };
  const crds = new InstalledCrds(client, { nowMs: () => server.nowMs });
  return { server, cached: () => crds.read({ isFresh: false }), fresh: () => crds.read({ isFresh: true }) };
}

test("caches the schema revision for 10 s, and throws a server error only when the caller bypasses the cache", async () => {
  const { server, cached, fresh } = installed();
  server.revision = 112;
  assert.equal((await cached()).revision, 112);
  server.revision = 113;
  assert.deepEqual([(await cached()).revision, (await fresh()).revision], [112, 113]);
  Object.assign(server, { revision: 114, nowMs: 10_000 });
  assert.equal((await cached()).revision, 114);
  Object.assign(server, { status: 500, nowMs: 20_000 });
  assert.equal((await cached()).revision, 114);
  await assert.rejects(fresh(), { status: 500 });
  server.status = 403;
  assert.equal((await fresh()).revision, 114);
});

test("names any CRD that is too old until it is upgraded, and then reads only that of clusters", async () => {
  const { server, fresh } = installed();
  for (const plural of ["etcdlikeclusters", "etcdlikesnapshots", "etcdlikeroles"]) {
    server.others = new Map([[plural, 23]]);
    assert.deepEqual((await fresh()).oldCrd, { name: `${plural}.etcdlike.io`, revision: 23 });
  }
  server.others.clear();
  assert.equal((await fresh()).oldCrd, undefined);
  server.requestCount = 0;
  await fresh();
  assert.equal(server.requestCount, 1);
  server.revision = 23;
  assert.equal((await fresh()).oldCrd?.revision, 23, "a rollback is noticed");
});

test("rejects while a CRD is missing, unless it is that of users or roles", async () => {
  const { server, cached } = installed();
  server.others = new Map([["etcdlikerestores", undefined]]);
  await assert.rejects(cached(), { status: 404 });
  server.others = new Map([["etcdlikeusers", undefined]]);
  assert.deepEqual(await cached(), { revision: schemaRevisionMin, oldCrd: undefined });
});
