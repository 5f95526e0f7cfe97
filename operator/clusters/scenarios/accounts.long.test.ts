// Tests declared authentication, users and roles in the simulated cluster, which throws if the operator locks itself out.
import assert from "node:assert/strict";
import { test } from "node:test";
import { isDeepStrictEqual } from "node:util";
import { must } from "../../../node/common/lib.ts";
import { ApiError } from "../../kube/client.ts";
import type { Role, User } from "../../model/objects.ts";
import { crashPoints } from "../testing/crash-points.ts";
import type { StoredObject } from "../testing/memory-api.ts";
import { Run, type RunOptions } from "../testing/run.ts";

const base64 = (text: string) => Buffer.from(text).toString("base64");
const group = "/apis/etcdlike.io/v1alpha1/namespaces/default";

async function declare(run: Run, kind: "User" | "Role", name: string, spec: object): Promise<void> {
  const plural = `etcdlike${kind.toLowerCase()}s`;
  const defaults = kind === "User" ? { roles: [], authentication: "Password" } : { permissions: [] };
  const body = {
    kind: `EtcdLike${kind}`,
    metadata: { name },
    spec: { clusterRef: { name: "c" }, adopt: false, ...defaults, ...spec },
  };
  await run.sim.api.request({ method: "POST", path: `${group}/${plural}`, body });
}

function readyOf(run: Run, kind: "User" | "Role", name: string) {
  const object = run.sim.api.get(`etcdlike${kind.toLowerCase()}s`, name) as unknown as User | Role;
  const ready = object.status?.conditions?.find(({ type }) => type === "Ready");
  return [ready?.status, ready?.reason, ready?.message];
}

function passwordIn(run: Run, secret: string): string {
  const found = must(run.sim.api.get("secrets", secret), "the Secret is there", { secret });
  return Buffer.from((found["data"] as { password: string }).password, "base64").toString();
}

async function writeSecret(run: Run, name: string, password: string, user = "root"): Promise<void> {
  const data = { username: base64(user), password: base64(password) };
  if (run.sim.api.get("secrets", name) !== undefined) run.sim.api.edit("secrets", name, { data });
  else {
    const path = "/api/v1/namespaces/default/secrets";
    await run.sim.api.request({ method: "POST", path, body: { kind: "Secret", metadata: { name }, data } });
  }
}

function authReady(run: Run) {
  return run.cluster().status?.conditions?.find(({ type }) => type === "AuthReady");
}

async function runWithAuth(options: Omit<RunOptions, "spec"> = {}): Promise<Run> {
  const run = new Run({ spec: { auth: { enabled: true } }, ...options });
  await run.until(() => run.isReady());
  return run;
}

/** Fails if a member joins the client Service while authentication is disabled. */
async function untilServing(run: Run, done: () => boolean): Promise<void> {
  const { api, accounts } = run.sim;
  const { beforeChange } = api;
  let isOpen = false;
  api.beforeChange = (request) => {
    beforeChange(request);
    const { metadata } = request.body as Partial<StoredObject>;
    isOpen ||= metadata?.labels?.["etcdlike.io/role"] === "voter" && !accounts.isEnabled;
  };
  await run.until(done);
  api.beforeChange = beforeChange;
  assert.equal(isOpen, false, "clients get in without a user");
}

test("a new cluster serves no clients until authentication is enabled with a generated root password", async () => {
  const run = new Run({ spec: { auth: { enabled: true } } });
  const { sim } = run;
  await untilServing(run, () => run.isReady());
  const password = passwordIn(run, "c-root-login");
  assert.deepEqual(sim.accounts.users.get("root"), { password, roles: ["root"] });
  assert.equal(authReady(run)?.reason, "Enabled");
  const { metadata } = must(sim.api.get("secrets", "c-root-login"), "it was made");
  assert.equal(metadata.ownerReferences?.[0]?.uid, run.cluster().metadata.uid);
  assert.ok(!JSON.stringify([run.cluster(), run.events]).includes(password));
});

test("a cluster restored from a snapshot that has authentication disabled serves no clients until authentication is enabled", async () => {
  const run = await runWithAuth();
  await declare(run, "User", "shop", {});
  await run.until(() => readyOf(run, "User", "shop")[0] === "True");
  run.sim.accounts.isSnapshotOlder = true;
  await run.restore("back");
  await untilServing(run, () => run.cluster().status?.lastRestore?.name === "back" && run.isReady());
  assert.equal(run.sim.restorations, 1);
  assert.equal(run.sim.accounts.users.get("shop")?.password, passwordIn(run, "shop-login"));
});

test("a cluster that adopts PVCs that have authentication disabled serves no clients until authentication is enabled", async () => {
  const run = new Run({ spec: { storage: { size: "1Gi", reclaimPolicy: "Retain" } } });
  await run.until(() => run.isReady());
  const clusterId = run.cluster().status?.clusterId;
  await run.recreate();
  run.set({ bootstrap: { adoptFrom: { clusterId } }, auth: { enabled: true } });
  await untilServing(run, () => run.isReady());
  assert.equal(run.cluster().status?.clusterId, clusterId);
});

test("the root password Secret is retained with the PVCs, and its password still works in a cluster that adopts them", async () => {
  const storage = { size: "1Gi", reclaimPolicy: "Retain" };
  const run = new Run({ spec: { storage, auth: { enabled: true } } });
  await run.until(() => run.isReady());
  const [password, clusterId] = [passwordIn(run, "c-root-login"), run.cluster().status?.clusterId];
  await run.recreate();
  const { labels } = must(run.sim.api.get("secrets", "c-root-login"), "it is kept").metadata;
  assert.equal(labels?.["etcdlike.io/cluster"], "c");
  assert.ok(!("app.kubernetes.io/instance" in labels), "Argo CD would delete it");
  run.set({ bootstrap: { adoptFrom: { clusterId } } });
  await run.until(() => run.isReady());
  assert.equal(run.sim.accounts.users.get("root")?.password, password);
  assert.equal(passwordIn(run, "c-root-login"), password);
});

test("the root password Secret loses its owner reference when reclaimPolicy changes to Retain", async () => {
  const run = await runWithAuth();
  const metadataNow = () => run.sim.api.get("secrets", "c-root-login")?.metadata;
  const password = passwordIn(run, "c-root-login");
  assert.equal(metadataNow()?.ownerReferences?.length, 1);
  run.set({ storage: { reclaimPolicy: "Retain" } });
  await run.until(() => metadataNow()?.ownerReferences?.length === 0 && run.isReady());
  assert.ok(!("app.kubernetes.io/instance" in (metadataNow()?.labels ?? {})));
  assert.equal(run.sim.accounts.users.get("root")?.password, password);
});

test("a new cluster serves clients even if its members reject the creation of a role", async () => {
  const run = new Run({ spec: { auth: { enabled: true } } });
  run.sim.accounts.rejected.add("first");
  await declare(run, "Role", "first", {});
  await untilServing(run, () => run.cluster().status?.readyReplicas === 3);
});

test("enables and disables authentication on a running cluster without restarting a Pod", async () => {
  const run = new Run({ spec: {} });
  await run.until(() => run.isReady());
  const uids = () => run.sim.api.all("pods").map(({ metadata }) => metadata.uid);
  const before = uids();
  run.set({ auth: { enabled: true } });
  await run.until(() => run.isReady() && run.sim.accounts.isEnabled);
  run.set({ auth: { enabled: false } });
  await run.until(() => run.isReady() && !run.sim.accounts.isEnabled);
  assert.equal(authReady(run)?.reason, "Disabled");
  assert.deepEqual(uids(), before);
  // While authentication was disabled, anyone could change the users.
  run.sim.accounts.users.delete("etcdlike-operator");
  run.sim.accounts.users.set("root", { password: "forgotten", roles: ["root"] });
  run.set({ auth: { enabled: true } });
  await run.until(() => run.isReady() && run.sim.accounts.isEnabled);
  assert.equal(run.sim.accounts.users.get("root")?.password, passwordIn(run, "c-root-login"));
});

// While the cache lacks a new Secret, the operator reads it by name. It must not fall back to that stale read later.
for (const lag of [0, 1]) {
  test(`applies a changed root password, and keeps that password when its Secret is deleted (cache lag ${lag})`, async () => {
    const run = await runWithAuth({ staleness: () => lag });
    const { users } = run.sim.accounts;
    await writeSecret(run, "c-root-login", "changed");
    await run.until(() => users.get("root")?.password === "changed");
    run.sim.api.erase("secrets", "c-root-login");
    await run.until(() => authReady(run)?.reason === "SecretMissing");
    assert.equal(users.get("root")?.password, "changed");
    assert.equal(run.sim.api.get("secrets", "c-root-login"), undefined, "another one would lock people out");
    run.set({ replicas: 5 });
    await run.until(() => run.sim.entries.length === 5);
    await writeSecret(run, "c-root-login", "new");
    await run.until(() => users.get("root")?.password === "new" && run.isReady());
  });
}

test("gives the operator's etcd user a new password when its password Secret is deleted", async () => {
  const run = await runWithAuth();
  run.sim.api.erase("secrets", "c-operator-login");
  await run.until(() => run.isReady() && run.sim.api.get("secrets", "c-operator-login") !== undefined);
  const password = passwordIn(run, "c-operator-login");
  await run.until(() => run.sim.accounts.users.get("etcdlike-operator")?.password === password);
});

test("changes nothing when etcd rejects both the operator's and root's password, and the status says how to fix that", async () => {
  const run = await runWithAuth();
  const { users } = run.sim.accounts;
  for (const name of ["root", "etcdlike-operator"]) users.set(name, { password: "other", roles: ["root"] });
  const { history } = run.sim;
  const count = history.length;
  await run.until(() => authReady(run)?.reason === "LoginRefused");
  run.sim.tick(3_600);
  await run.reconcileUntilIdle();
  assert.match(authReady(run)?.message ?? "", /into Secret c-root-login/);
  assert.equal(history.length, count);
  await writeSecret(run, "c-root-login", "other");
  await run.until(() => run.isReady());
  assert.equal(users.get("etcdlike-operator")?.password, passwordIn(run, "c-operator-login"));
});

test("takes over manually enabled authentication when spec.auth.enabled is set, even if the operator crashes meanwhile", async () => {
  /** Returns the number of changes before and after the spec took over. */
  const play = async (crashAt?: RunOptions["crashAt"]) => {
    const spec = { replicas: 1, auth: { credentialsSecretRef: { name: "given" } } };
    const run = new Run({ spec, ...(crashAt === undefined ? {} : { crashAt }) });
    const { accounts } = run.sim;
    await writeSecret(run, "given", "by hand", "admin");
    await run.until(() => run.isReady());
    for (const name of ["root", "admin"]) accounts.users.set(name, { password: "by hand", roles: ["root"] });
    accounts.isEnabled = true;
    const before = run.changes;
    run.set({ auth: { enabled: true } });
    await run.until(() => accounts.users.get("etcdlike-operator")?.roles.includes("root") === true);
    await run.until(() => authReady(run)?.reason === "SecretUnfit");
    assert.match(authReady(run)?.message ?? "", /its username is not root/);
    assert.equal(accounts.users.get("root")?.password, "by hand");
    await writeSecret(run, "given", "new");
    await run.until(() => run.isReady() && accounts.users.get("root")?.password === "new");
    return [before, run.changes] as const;
  };
  const [before, after] = await play();
  for (const point of crashPoints({ start: before, end: after, stride: 3 })) await play(point);
});

test("a new cluster serves no clients until the Secret in credentialsSecretRef exists", async () => {
  const run = new Run({ spec: { auth: { enabled: true, credentialsSecretRef: { name: "given" } } } });
  await run.until(() => authReady(run)?.reason === "SecretMissing");
  run.sim.tick(60);
  await run.reconcileUntilIdle();
  assert.ok(run.sim.api.all("pods").every(({ metadata }) => !metadata.labels?.["etcdlike.io/role"]));
  await writeSecret(run, "given", "secret");
  await run.until(() => run.isReady());
  assert.equal(run.sim.accounts.users.get("root")?.password, "secret");
});

test("keeps etcd users and roles in sync with EtcdLikeUsers and EtcdLikeRoles, and leaves manually created ones unchanged", async () => {
  const run = await runWithAuth();
  const { users, roles } = run.sim.accounts;
  users.set("by-hand", { password: "x", roles: [] });
  roles.set("by-hand", []);
  await declare(run, "User", "shop", { roles: ["orders"] });
  await run.until(() => readyOf(run, "User", "shop")[1] === "RoleNotFound");
  await declare(run, "Role", "orders", { permissions: [{ access: "ReadWrite", prefix: "/orders/" }] });
  await declare(run, "User", "by-hand", {});
  await declare(run, "Role", "by-hand", {});
  await declare(run, "User", "shop-2", { name: "shop" });
  await run.until(() => readyOf(run, "User", "shop")[0] === "True");
  assert.deepEqual(users.get("shop"), { password: passwordIn(run, "shop-login"), roles: ["orders"] });
  assert.deepEqual(roles.get("orders"), [
    { access: "ReadWrite", key: "2f6f72646572732f", rangeEnd: "2f6f726465727330" },
  ]);
  assert.deepEqual(readyOf(run, "User", "by-hand").slice(0, 2), ["False", "NameTaken"]);
  assert.deepEqual(readyOf(run, "Role", "by-hand").slice(0, 2), ["False", "NameTaken"]);
  assert.deepEqual(readyOf(run, "User", "shop-2")[2], "another object already declares the user shop");

  run.sim.api.edit("etcdlikeroles", "orders", { spec: { permissions: [{ access: "Read", key: "a" }] } });
  await writeSecret(run, "shop-login", "changed", "shop");
  const changed = [{ access: "Read", key: "61", rangeEnd: "" }];
  await run.until(() => isDeepStrictEqual(roles.get("orders"), changed));
  await run.until(() => users.get("shop")?.password === "changed");

  // A backup of the objects drops this record.
  run.sim.api.edit("etcdlikeclusters", "c", { status: { accounts: null } });
  await run.until(() => run.cluster().status?.accounts?.users.some(({ name }) => name === "shop") === true);
  assert.equal(readyOf(run, "User", "shop")[0], "True");
  assert.deepEqual(readyOf(run, "User", "by-hand").slice(0, 2), ["False", "NameTaken"]);

  for (const name of ["shop-2", "by-hand", "shop"]) run.sim.api.erase("etcdlikeusers", name);
  for (const name of ["by-hand", "orders"]) run.sim.api.erase("etcdlikeroles", name);
  await run.until(() => !users.has("shop") && !roles.has("orders"));
  assert.ok(users.has("by-hand") && roles.has("by-hand"));
});

test("updates each of several permissions with the same start key exactly once", async () => {
  const run = await runWithAuth();
  const { roles } = run.sim.accounts;
  const declared = (access: string) => [
    { access: "Read", key: "/a" },
    { access, prefix: "/a" },
  ];
  await declare(run, "Role", "both", { permissions: declared("Read") });
  await run.until(() => readyOf(run, "Role", "both")[0] === "True");
  run.sim.api.edit("etcdlikeroles", "both", { spec: { permissions: declared("ReadWrite") } });
  const wanted = [
    { access: "Read", key: "2f61", rangeEnd: "" },
    { access: "ReadWrite", key: "2f61", rangeEnd: "2f62" },
  ];
  await run.until(() => isDeepStrictEqual(roles.get("both"), wanted));
  assert.equal(readyOf(run, "Role", "both")[0], "True");
  const copy = { access: "Read", key: "2f61", rangeEnd: "2f62" } as const;
  roles.set("both", [...(roles.get("both") ?? []), copy]);
  await run.until(() => isDeepStrictEqual(roles.get("both"), wanted));
});

test("recreates a user whose authentication method has changed", async () => {
  const run = await runWithAuth();
  const { users } = run.sim.accounts;
  await declare(run, "User", "shop", {});
  await run.until(
    () => users.get("shop")?.password !== undefined && readyOf(run, "User", "shop")[0] === "True",
  );
  const replace = async (authentication: string) => {
    run.sim.api.erase("etcdlikeusers", "shop");
    await declare(run, "User", "shop", { authentication });
    await run.until(() => readyOf(run, "User", "shop")[0] === "True");
  };
  await replace("Certificate");
  assert.deepEqual(users.get("shop"), { password: undefined, roles: [] }, "the old password does not count");
  await replace("Password");
  assert.equal(users.get("shop")?.password, passwordIn(run, "shop-login"));
});

test("generates a new password when the reference to a password Secret is removed from the spec", async () => {
  const run = new Run({ spec: { auth: { enabled: true, credentialsSecretRef: { name: "given" } } } });
  const { users } = run.sim.accounts;
  await writeSecret(run, "given", "secret");
  await writeSecret(run, "given-to-shop", "secret", "shop");
  await declare(run, "User", "shop", { passwordSecretRef: { name: "given-to-shop" } });
  await run.until(() => run.isReady() && readyOf(run, "User", "shop")[0] === "True");
  run.set({ auth: { credentialsSecretRef: null } });
  run.sim.api.edit("etcdlikeusers", "shop", { spec: { passwordSecretRef: null } });
  await run.until(() => users.get("root")?.password !== "secret" && users.get("shop")?.password !== "secret");
  assert.equal(users.get("root")?.password, passwordIn(run, "c-root-login"));
  assert.equal(users.get("shop")?.password, passwordIn(run, "shop-login"));
});

test("reports a change that the members reject, and still applies the others", async () => {
  const run = await runWithAuth();
  const { accounts } = run.sim;
  accounts.rejected.add("first");
  await declare(run, "Role", "first", {});
  await declare(run, "Role", "second", {});
  await run.until(() => accounts.roles.has("second"));
  await run.until(() => run.warnings.some((warning) => warning.includes("first is refused")));
  accounts.rejected.clear();
  await run.until(() => readyOf(run, "Role", "first")[0] === "True");
});

test("creates etcd roles even while the API server rejects new Pods and Secrets", async () => {
  const run = await runWithAuth();
  const { accounts, api } = run.sim;
  const check = api.beforeChange;
  let isFull = true;
  api.beforeChange = (request) => {
    if (isFull && request.method === "POST" && /\/(pods|secrets)$/.test(request.path)) {
      throw new ApiError({ status: 403, reason: "Forbidden", message: "exceeded quota: q" });
    }
    check(request);
  };
  api.erase("pods", run.sim.podNames()[0] ?? "");
  await declare(run, "Role", "orders", {});
  await run.until(() => accounts.roles.has("orders"), 60);
  accounts.rejected.add("refused");
  await declare(run, "Role", "refused", {});
  await declare(run, "User", "shop", {});
  await run.runFor(30);
  assert.ok(await run.isStable());
  isFull = false;
  await run.until(() => accounts.users.get("shop")?.password !== undefined);
  accounts.rejected.clear();
  await run.until(() => run.isReady() && readyOf(run, "Role", "refused")[0] === "True");
});

test("converges without locking anyone out when the operator crashes at any change", async () => {
  const play = async (crashAt?: { readonly change: number; readonly isDone: boolean }) => {
    const run = new Run({
      spec: { replicas: 1, auth: { enabled: true } },
      ...(crashAt === undefined ? {} : { crashAt }),
    });
    await declare(run, "Role", "orders", { permissions: [{ access: "Read", prefix: "" }] });
    await declare(run, "User", "shop", { roles: ["orders"] });
    await run.until(() => run.isReady() && readyOf(run, "User", "shop")[0] === "True");
    const { users } = run.sim.accounts;
    for (const [name, secret] of [
      ["root", "c-root-login"],
      ["shop", "shop-login"],
      ["etcdlike-operator", "c-operator-login"],
    ] as const) {
      assert.equal(users.get(name)?.password, passwordIn(run, secret), name);
    }
    return run.changes;
  };
  const changes = await play();
  for (const point of crashPoints({ end: changes, stride: 7 })) await play(point);
});
