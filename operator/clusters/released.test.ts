// Tests a new operator with the CRDs and RBAC roles of the first release, which an administrator installs separately.
import assert from "node:assert/strict";
import { test } from "node:test";
import { ApiError, type ApiRequest, type KubeClient } from "../kube/client.ts";
import { kinds } from "../kube/objects.ts";
import { readFresh, readRemainingObjects } from "./readers.ts";
import { Run } from "./testing/run.ts";

type Fields = Readonly<Record<string, unknown>>;

/** The first cluster CRD silently prunes the fields that it does not know. */
function pruned(status: Fields): Fields {
  const { operator, quotaBackendBytes, storageSize, accessFrom, accounts, ...known } = status;
  const members = (known["members"] ?? []) as readonly Fields[];
  const without = ({ lastLogTerm, lastLogIndex, seenAt, ...member }: Fields) => member;
  return { ...known, members: members.map(without) };
}

const forbidden = (path: string) =>
  new ApiError({ status: 403, reason: "Forbidden", message: `cannot get ${path}` });

test("forms, scales and heals a cluster with the CRDs and RBAC roles of the first release", async () => {
  const run = new Run({ spec: {} });
  const { api } = run.sim;
  const request = api.request.bind(api);
  const rejected = /\/(events|(services|poddisruptionbudgets|networkpolicies)\/[^/]+)$/;
  api.request = async (asked: ApiRequest) => {
    if (asked.method === "GET" && rejected.test(asked.path)) throw forbidden(asked.path);
    if (asked.method !== "PUT" || !asked.path.endsWith("/c/status")) return request(asked);
    const body = asked.body as { readonly status: Fields };
    return request({ ...asked, body: { ...body, status: pruned(body.status) } });
  };
  await run.until(() => run.isReady());
  run.set({ replicas: 5 });
  await run.until(() => run.isReady() && run.sim.entries.length === 5);
  const [first = ""] = run.sim.podNames();
  run.sim.damage(first);
  await run.until(() => run.isReady() && !run.sim.podNames().includes(first));
});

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
        const annotations = { "etcdlike.io/schema-revision": "7" };
        return { metadata: { name: path, annotations, ...definition } };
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
  const older = { annotations: { "etcdlike.io/schema-revision": "4" } };
  assert.match((await obstacleOf(() => {}, older)) ?? "", /schema revision 4/);
});

test("reads a deleted cluster's remaining objects even if users cannot be listed", async () => {
  const client = clientOf((path) => {
    if (/etcdlike(users|roles)$/.test(path)) throw forbidden(path);
  });
  const { users, roles } = await readRemainingObjects(client, "apps", "c");
  assert.deepEqual([users, roles], [[], []]);
});
