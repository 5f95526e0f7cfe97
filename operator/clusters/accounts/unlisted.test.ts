// Users and roles whose objects cannot be listed, for example while their CRDs are being deleted.
import assert from "node:assert/strict";
import { test } from "node:test";
import { ApiError, type KubeClient } from "../../kube/client.ts";
import { kinds } from "../../kube/objects.ts";
import { readFresh, readRemainingObjects } from "../readers.ts";
import { Run } from "../testing/run.ts";

const forbidden = (path: string) =>
  new ApiError({ status: 403, reason: "Forbidden", message: `cannot get ${path}` });

test("etcd users and roles are not deleted while EtcdLikeUsers and EtcdLikeRoles cannot be listed", async () => {
  const run = new Run({ spec: {} });
  const { api, accounts } = run.sim;
  const declare = (plural: string, name: string, spec: object) =>
    api.request({
      method: "POST",
      path: `/apis/etcdlike.io/v1alpha1/namespaces/default/${plural}`,
      body: { metadata: { name }, spec: { clusterRef: { name: "c" }, adopt: false, ...spec } },
    });
  await declare("etcdlikeroles", "orders", { permissions: [] });
  await declare("etcdlikeusers", "shop", { roles: ["orders"], authentication: "Certificate" });
  const names = () => [...accounts.users.keys(), ...accounts.roles.keys()];
  await run.until(() => run.isReady() && names().includes("shop"));
  const before = names();
  run.accountsObstacle = "the definition is missing";
  for (let i = 0; i < 20; i++) {
    await run.reconcileUntilIdle();
    run.sim.tick(10);
  }
  assert.deepEqual(names(), before);
  run.accountsObstacle = undefined;
  api.erase("etcdlikeusers", "shop");
  await run.until(() => !names().includes("shop"));
});

/** Returns an API server with one cluster and nothing else. `reject` may throw. */
function clientOf(reject: (path: string) => void, definition: object = {}): KubeClient {
  return {
    async request({ path }) {
      reject(path);
      if (path.includes("/customresourcedefinitions/")) {
        return { metadata: { name: path, ...definition } };
      }
      return path.endsWith("/etcdlikeclusters/c")
        ? { metadata: { name: "c", namespace: "apps" }, spec: {} }
        : { items: [] };
    },
    watch: () => Promise.reject(new Error("nothing is watched")),
  };
}

const missing = (path: string) => new ApiError({ status: 404, reason: "NotFound", message: path });

test("distinguishes a failure to list EtcdLikeUsers or EtcdLikeRoles from an empty list", async () => {
  const obstacleOf = async (...given: Parameters<typeof clientOf>) =>
    (await readFresh(clientOf(...given), "apps", "c")).accountsObstacle;
  const rejecting = (part: string, error: (path: string) => ApiError) => (path: string) => {
    if (path.includes(part)) throw error(path);
  };
  assert.equal(await obstacleOf(() => {}), undefined);
  for (const plural of [kinds.user.plural, kinds.role.plural]) {
    assert.match((await obstacleOf(rejecting(`/${plural}`, missing))) ?? "", /404/);
    assert.match((await obstacleOf(rejecting(`/${plural}`, forbidden))) ?? "", /403/);
  }
  const leaving = { deletionTimestamp: "2026-01-01T00:00:00Z" };
  assert.match((await obstacleOf(() => {}, leaving)) ?? "", /is being deleted/);
});

test("reads a deleted cluster's remaining objects even if users cannot be listed", async () => {
  const client = clientOf((path) => {
    if (/etcdlike(users|roles)$/.test(path)) throw forbidden(path);
  });
  const { users, roles } = await readRemainingObjects(client, "apps", "c");
  assert.deepEqual([users, roles], [[], []]);
});
