// Tests the binding Secrets that applications mount: their entries, their updates, and their copies in other namespaces.
import assert from "node:assert/strict";
import { X509Certificate } from "node:crypto";
import { test } from "node:test";
import { ApiError } from "../../kube/client.ts";
import { Run } from "../testing/run.ts";
import { type Secret, textOf } from "../tls/secrets.ts";

const shop = { roles: [], authentication: "Password", adopt: false };

function entriesOf(run: Run, name: string): Readonly<Record<string, string | undefined>> {
  const secret = run.sim.api.get("secrets", name) as Secret | undefined;
  return Object.fromEntries(
    Object.keys(secret?.data ?? {}).map((key) => [key, secret && textOf(secret, key)]),
  );
}

const isCurrent = (run: Run) => () => run.isReady() && run.condition("BindingsReady")?.status === "True";

test("the binding Secret exists when the cluster becomes Ready, and external changes to it are reverted", async () => {
  const run = new Run({ spec: { replicas: 1 } });
  await run.until(() => run.isReady());
  const uri = "http://c-client.default.svc:2379";
  const wanted = {
    type: "etcd",
    provider: "etcdlike",
    host: "c-client.default.svc",
    port: "2379",
    uri,
    endpoints: uri,
  };
  assert.deepEqual(
    [entriesOf(run, "c-binding"), run.cluster().status?.binding],
    [wanted, { name: "c-binding" }],
  );
  run.sim.api.edit("secrets", "c-binding", { data: { uri: "eA==", password: "eA==", mine: "eA==" } });
  await run.reconcileUntilIdle();
  assert.deepEqual(entriesOf(run, "c-binding"), { ...wanted, mine: "x" });
  assert.ok(await run.isStable());
});

test("a binding Secret gets a new password only after etcd accepts that password, and also gets renewed certificates", async () => {
  const run = new Run({ spec: { replicas: 1, auth: { enabled: true }, tls: mutual() } });
  const { api, accounts } = run.sim;
  const { beforeChange } = api;
  api.beforeChange = (request) => {
    beforeChange(request);
    const { data = {} } = request.body as Secret;
    if (data["provider"] === undefined) return;
    const [username = "", password] = ["username", "password"].map((key) =>
      textOf(request.body as Secret, key),
    );
    assert.equal(accounts.users.get(username)?.password, password);
  };
  await run.declare("etcdlikeusers", "shop", shop);
  await run.until(isCurrent(run));
  assert.equal(entriesOf(run, "c-binding")["username"], "root");
  const before = entriesOf(run, "shop-user-binding");
  assert.deepEqual([before["username"], before["uri"]], ["shop", "https://c-client.default.svc:2379"]);
  api.edit("secrets", "shop-login", { data: { password: btoa("another") } });
  run.annotate({ "etcdlike.io/rotate-certificates": "now" });
  await run.runFor(3);
  const after = entriesOf(run, "shop-user-binding");
  assert.equal(after["password"], "another");
  assert.notEqual(after["tls.crt"], before["tls.crt"]);
  assert.equal(after["tls.crt"], entriesOf(run, "c-client-tls")["tls.crt"]);
});

function mutual(client: object = {}) {
  const rotation = { renewBeforeSeconds: 30 * 86_400, caOverlapSeconds: 600 };
  return {
    peer: { mode: "Mutual", source: "Auto" },
    client: { mode: "Mutual", source: "Auto", ...client },
    rotation,
  };
}

test("issues a client certificate for a declared user, but not for the name of an unmanaged user", async () => {
  const run = new Run({ spec: { replicas: 1, auth: { enabled: true }, tls: mutual() } });
  await run.until(() => run.isReady());
  run.sim.accounts.users.set("admin", { password: "x", roles: ["root"] });
  for (const name of ["shop", "admin"])
    await run.declare("etcdlikeusers", name, { ...shop, authentication: "Certificate" });
  await run.runFor(3);
  assert.equal(new X509Certificate(entriesOf(run, "shop-user-binding")["tls.crt"] ?? "").subject, "CN=shop");
  assert.deepEqual(
    run.sim.api.all("secrets").filter(({ metadata }) => metadata.name.startsWith("admin")),
    [],
  );
});

test("no binding Secret contains the private key that members use", async () => {
  const issuer = new Run({ spec: { replicas: 1, tls: mutual() } });
  await issuer.until(() => issuer.isReady());
  const { data } = issuer.sim.api.get("secrets", `${issuer.sim.podNames()[0]}-client-tls`) as Secret;
  const run = new Run({ spec: { replicas: 1, tls: mutual({ source: "Secret", secretName: "given" }) } });
  const body = { kind: "Secret", metadata: { name: "given" }, data };
  await run.sim.api.request({ method: "POST", path: "/api/v1/namespaces/default/secrets", body });
  await run.until(isCurrent(run));
  const keys = Object.keys(entriesOf(run, "c-binding"));
  assert.deepEqual(
    keys.filter((key) => /crt|key|cert/.test(key)),
    ["ca.crt"],
  );
});

test("the binding Secret switches to https only when every member serves TLS", async () => {
  const run = new Run({ spec: {} });
  await run.until(() => run.isReady());
  run.set({ tls: { client: { mode: "Server", allowPlaintext: true } } });
  await run.until(() => {
    const isTls = entriesOf(run, "c-binding")["uri"]?.startsWith("https:");
    if (run.cluster().status?.plaintextMembers !== undefined) assert.equal(isTls, false);
    return run.isReady() && isTls === true;
  });
});

test("keeps copies of a binding Secret in other namespaces up to date, and deletes them when they are no longer needed", async () => {
  const deliverTo = [{ namespace: "web", user: "shop" }, { namespace: "admin" }];
  const run = new Run({ spec: { replicas: 1, auth: { enabled: true }, binding: { deliverTo } } });
  const { api } = run.sim;
  const copies = () =>
    api
      .all("secrets")
      .flatMap(({ metadata: { namespace, name } }) =>
        namespace === "default" ? [] : `${namespace}/${name}`,
      );
  await run.until(() => run.isReady());
  assert.equal(run.condition("BindingsReady")?.reason, "UserNotFound");
  await run.declare("etcdlikeusers", "shop", shop);
  await run.until(isCurrent(run));
  assert.deepEqual(copies().toSorted(), ["admin/default.c-binding", "web/default.shop-user-binding"]);
  api.edit("secrets", "shop-login", { data: { password: btoa("another") } });
  await run.until(() => entriesOf(run, "default.shop-user-binding")["password"] === "another", 3);

  run.accountsObstacle = "the CRD is missing";
  await run.runFor(3);
  assert.equal(copies().length, 2);
  run.accountsObstacle = undefined;
  api.erase("etcdlikeusers", "shop");
  await run.until(() => copies().length === 1, 3);
  run.set({ binding: { deliverTo: [] } });
  await run.until(() => copies().length === 0, 3);
  run.set({ binding: { deliverTo: [{ namespace: "admin" }] } });
  await run.until(() => copies().length === 1, 3);
  api.erase("etcdlikeclusters", "c");
  await run.until(() => copies().length === 0, 3);
});

test("a cluster stays Ready and replaces failed members while the API server rejects a copy of its binding Secret", async () => {
  const run = new Run({ spec: { binding: { deliverTo: [{ namespace: "closed" }] } } });
  const { api } = run.sim;
  const { beforeChange } = api;
  api.beforeChange = (request) => {
    if (request.path.includes("/closed/"))
      throw new ApiError({ status: 403, reason: "Forbidden", message: "no" });
    beforeChange(request);
  };
  await run.until(() => run.isReady() && run.condition("BindingsReady")?.reason === "NotWritten");
  assert.match(run.condition("BindingsReady")?.message ?? "", /closed\/default\.c-binding/);
  const [name = ""] = run.sim.podNames();
  run.sim.damage(name);
  await run.until(() => run.isReady() && !run.sim.podNames().includes(name));
});
