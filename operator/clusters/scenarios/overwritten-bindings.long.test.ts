// Tests the binding Secrets while another controller overwrites them, or the Secrets from which they get their certificates.
import assert from "node:assert/strict";
import { test } from "node:test";
import { ApiError } from "../../kube/client.ts";
import { bindingType } from "../../model/bindings.ts";
import { overwriteSecret } from "../testing/overwriter.ts";
import type { Run } from "../testing/run.ts";
import { secretOf, start } from "../testing/tls-scenarios.ts";
import { type Secret, textOf } from "../tls/secrets.ts";

const entryOf = (run: Run, name: string, key: string) => textOf(secretOf(run, name) as Secret, key);
const isCurrent = (run: Run) => run.condition("BindingsReady")?.status === "True";
const shopCopy = "default.shop-user-binding";

async function startWithPasswordUser(): Promise<Run> {
  const run = await start();
  await run.declare("etcdlikeusers", "shop", { roles: [], authentication: "Password", adopt: false });
  run.set({ binding: { deliverTo: [{ namespace: "web", user: "shop" }] } });
  await run.until(() => isCurrent(run) && run.sim.api.get("secrets", shopCopy) !== undefined);
  return run;
}

/** Overwrites the Secret twice, so that the operator delays the second correction. */
async function overwriteAgain(run: Run, name: string): Promise<void> {
  overwriteSecret(run.sim.api, name);
  await run.reconcileUntilIdle();
  overwriteSecret(run.sim.api, name);
  await run.reconcileUntilIdle();
}

test("publishes a new password while the client Secret holds a foreign certificate", async () => {
  const run = await startWithPasswordUser();
  await overwriteAgain(run, "c-client-tls");
  const certificate = entryOf(run, "shop-user-binding", "tls.crt");
  run.sim.api.edit("secrets", "shop-login", { data: { password: btoa("another") } });
  await run.runFor(3);
  for (const name of ["shop-user-binding", shopCopy]) {
    assert.equal(entryOf(run, name, "password"), "another");
    assert.equal(entryOf(run, name, "tls.crt"), certificate);
  }
});

test("corrects a binding's ca.crt while its certificate's Secret holds a foreign certificate", async () => {
  for (const [source, binding] of [
    ["c-client-tls", "c-binding"],
    ["c-client-tls", "shop-user-binding"],
    ["app-user-tls", "app-user-binding"],
  ] as const) {
    const run = await startWithPasswordUser();
    const caPem = entryOf(run, binding, "ca.crt");
    await overwriteAgain(run, source);
    const copied = entryOf(run, shopCopy, "tls.crt");
    overwriteSecret(run.sim.api, binding);
    await run.reconcileUntilIdle();
    assert.equal(entryOf(run, binding, "ca.crt"), caPem, binding);
    assert.equal(entryOf(run, shopCopy, "tls.crt"), copied);
    await run.until(() => isCurrent(run), 30);
    assert.equal(entryOf(run, binding, "tls.crt"), entryOf(run, source, "tls.crt"));
  }
});

test("BindingsReady is False, and no binding is created, while the client Secret cannot be corrected", async () => {
  const run = await startWithPasswordUser();
  const { api } = run.sim;
  const { beforeChange } = api;
  api.beforeChange = (request) => {
    if (request.path.endsWith("/c-client-tls"))
      throw new ApiError({ status: 422, reason: "Invalid", message: "field is immutable" });
    beforeChange(request);
  };
  overwriteSecret(api, "c-client-tls");
  await run.runFor(3);
  const { status, reason, message } = run.condition("BindingsReady") ?? {};
  assert.deepEqual(
    [status, reason, message],
    [
      "False",
      "Pending",
      "Secret default/c-binding is waiting for a valid certificate in Secret c-client-tls",
    ],
  );
  api.erase("secrets", "shop-user-binding");
  api.edit("secrets", "shop-login", { data: { password: btoa("another") } });
  await run.runFor(3);
  assert.equal(api.get("secrets", "shop-user-binding"), undefined);
  assert.equal(entryOf(run, shopCopy, "password"), "another");
});

test("corrects a copy in another namespace that is replaced without its labels and annotations", async () => {
  const run = await startWithPasswordUser();
  const stateOf = () => {
    const { data, metadata } = secretOf(run, shopCopy);
    return [data, metadata.labels, metadata.annotations, metadata.ownerReferences];
  };
  const before = stateOf();
  overwriteSecret(run.sim.api, shopCopy, "leaf", "removed");
  await run.reconcileUntilIdle();
  assert.deepEqual(stateOf(), before);
  overwriteSecret(run.sim.api, shopCopy, "leaf", "removed");
  await run.reconcileUntilIdle();
  assert.equal(run.condition("BindingsReady")?.reason, "Overwritten");
  await run.until(() => isCurrent(run), 600);
  assert.deepEqual(stateOf(), before);
});

test("corrects bindings and copies that lose all their metadata while the operator is not running", async () => {
  for (const name of ["c-binding", "shop-user-binding", "app-user-binding", shopCopy]) {
    const run = await startWithPasswordUser();
    const stateOf = () => {
      const { data, metadata } = secretOf(run, name);
      return [data, metadata.labels, metadata.annotations, metadata.ownerReferences];
    };
    const before = stateOf();
    run.restartOperator();
    overwriteSecret(run.sim.api, name, "leaf", "removed");
    await run.runFor(3);
    assert.deepEqual([stateOf(), isCurrent(run)], [before, true], name);
  }
});

test("deletes a copy that has lost its metadata together with its cluster, while the operator was not running", async () => {
  const run = await startWithPasswordUser();
  const { api } = run.sim;
  run.restartOperator();
  overwriteSecret(api, shopCopy, "leaf", "removed");
  api.delete("etcdlikeclusters", "c");
  await run.until(() => api.all("etcdlikemembers").length === 0, 120);
  assert.equal(api.get("secrets", shopCopy), undefined);
});

test("corrects a copy that has lost its metadata while its cluster object was created again", async () => {
  const run = await startWithPasswordUser();
  const { data } = secretOf(run, shopCopy);
  run.restartOperator();
  overwriteSecret(run.sim.api, shopCopy, "leaf", "removed");
  await run.recreateWithOrphans();
  await run.until(() => isCurrent(run), 120);
  assert.deepEqual(secretOf(run, shopCopy)["data"], data);
});

test("leaves a Secret unchanged that an edited status lists as a copy", async () => {
  const run = await startWithPasswordUser();
  const { api } = run.sim;
  const body = { kind: "Secret", metadata: { name: "database" }, data: { uri: "eA==" } };
  await api.request({ method: "POST", path: "/api/v1/namespaces/web/secrets", body });
  const before = secretOf(run, "database");
  const deliveries = [{ namespace: "web", name: "database", uid: before.metadata.uid }];
  api.edit("etcdlikeclusters", "c", { status: { deliveries } });
  await run.runFor(3);
  assert.deepEqual(api.get("secrets", "database"), before);
});

test("leaves a Secret unchanged that had the name of a user's binding first, also after a restart", async () => {
  const run = await start();
  const { api } = run.sim;
  const body = { kind: "Secret", metadata: { name: "shop-user-binding" }, data: { uri: "eA==" } };
  await api.request({ method: "POST", path: "/api/v1/namespaces/default/secrets", body });
  const before = secretOf(run, "shop-user-binding");
  await run.declare("etcdlikeusers", "shop", { roles: [], authentication: "Password", adopt: false });
  await run.until(() => run.condition("BindingsReady")?.reason === "NotWritten");
  run.restartOperator();
  await run.runFor(30);
  assert.deepEqual(secretOf(run, "shop-user-binding"), before);
});

test("leaves another Secret unchanged that takes the name of a deleted copy", async () => {
  const run = await startWithPasswordUser();
  const { api } = run.sim;
  api.erase("secrets", shopCopy);
  const body = { kind: "Secret", metadata: { name: shopCopy }, type: bindingType, data: { uri: "eA==" } };
  await api.request({ method: "POST", path: "/api/v1/namespaces/web/secrets", body });
  const before = secretOf(run, shopCopy);
  await run.runFor(3);
  assert.deepEqual(secretOf(run, shopCopy), before);
  assert.equal(run.condition("BindingsReady")?.reason, "NotWritten");
});

test("keeps reconciling if a copy's namespace is deleted together with the operator's RBAC permissions there", async () => {
  const run = await startWithPasswordUser();
  const { api } = run.sim;
  const request = api.request.bind(api);
  api.request = (one) =>
    one.path.includes("/namespaces/web/")
      ? Promise.reject(new ApiError({ status: 403, reason: "Forbidden", message: "no" }))
      : request(one);
  api.erase("secrets", shopCopy);
  await run.until(() => run.isReady() && run.condition("BindingsReady")?.reason === "NotWritten", 10);
});
