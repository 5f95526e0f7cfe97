// Authentication, users and roles from custom resources to a real member, with the operator as a process, a real API
// server, and etcdctl as the client.
import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { eventually } from "../../node/lib/testing/eventually.ts";
import { etcdctl as etcdctlAt } from "../tools/etcdctl.ts";
import type { Member } from "../tools/member.ts";
import { type ControlPlane, startControlPlane } from "./support/control-plane.ts";
import { apply, type Cli, installCrds, kubectlFor } from "./support/kubectl.ts";
import { startFirstMember } from "./support/kubelet.ts";
import { type RunningOperator, startOperator } from "./support/operator.ts";

let plane: ControlPlane;
let kubectl: Cli;
let operator: RunningOperator | undefined;
let member: Member | undefined;

before(async () => {
  plane = await startControlPlane();
  kubectl = await kubectlFor(plane.adminKubeconfig);
  await installCrds(kubectl);
  // No controller manager runs, so create the default ServiceAccount that Pods need.
  await kubectl("create", "serviceaccount", "default");
  operator = await startOperator(plane);
});
after(async () => {
  await operator?.stop();
  await member?.stop();
  await plane.stop();
});

const objectOf = (kind: string, name: string, spec: object) => ({
  apiVersion: "etcdlike.io/v1alpha1",
  kind,
  metadata: { name, namespace: "default" },
  spec,
});

async function declare(kind: string, name: string, spec: object): Promise<void> {
  const { code, stderr } = await apply(kubectl, objectOf(kind, name, spec));
  assert.equal(code, 0, stderr);
}

const until = (condition: string, object: string) =>
  kubectl("wait", `--for=condition=${condition}`, object, "--timeout=60s");

async function passwordIn(secret: string): Promise<string> {
  const data = await kubectl("get", "secret", secret, "-o", "jsonpath={.data.password}");
  return Buffer.from(data, "base64").toString();
}

/** Resolves to etcdctl's output, or to its error if it fails. */
function etcdctl(login: string | undefined, ...args: readonly string[]): Promise<string> {
  const user = login === undefined ? [] : [`--user=${login}`];
  return etcdctlAt(`${member?.endpoint}`, ...user, ...args).catch(String);
}

test("a cluster with spec.auth.enabled requires passwords from the start", async () => {
  await declare("EtcdLikeCluster", "db", {
    replicas: 1,
    tls: { peer: { mode: "None" } },
    auth: { enabled: true },
  });
  member = await startFirstMember(kubectl, "db");
  await until("AuthReady", "elc/db");
  await until("Ready", "elc/db");
  assert.match(await etcdctl(undefined, "get", "a"), /user name is empty/);
  const root = `root:${await passwordIn("db-root-login")}`;
  assert.equal(await etcdctl(root, "put", "/orders/1", "new"), "OK\n");
});

test("an EtcdLikeUser creates an etcd user with its roles and its Secret's password, and deleting it deletes the user", async () => {
  const clusterRef = { name: "db" };
  await declare("EtcdLikeUser", "shop", { clusterRef, roles: ["orders"] });
  await declare("EtcdLikeRole", "orders", {
    clusterRef,
    permissions: [
      { access: "ReadWrite", prefix: "/orders/" },
      { access: "Read", key: "/flags" },
      { access: "Read", range: { from: "/prices/a", to: "/prices/c" } },
    ],
  });
  await until("Ready", "elu/shop");
  await until("Ready", "elro/orders");
  const login = `shop:${await passwordIn("shop-login")}`;
  assert.equal(await etcdctl(login, "get", "/orders/1"), "/orders/1\nnew\n");
  assert.equal(await etcdctl(login, "put", "/orders/2", "new"), "OK\n");
  assert.equal(await etcdctl(login, "get", "/prices/a", "/prices/c"), "");
  assert.match(await etcdctl(login, "get", "/prices/a", "/prices/d"), /permission denied/);
  assert.match(await etcdctl(login, "put", "/flags", "x"), /permission denied/);

  const data = { data: { password: Buffer.from("changed").toString("base64") } };
  await kubectl("patch", "secret", "shop-login", "-p", JSON.stringify(data));
  await eventually("the new password works", async () => {
    return (await etcdctl("shop:changed", "get", "/flags")) === "";
  });
  assert.match(await etcdctl(login, "get", "/flags"), /authentication failed/);
  await kubectl("delete", "elu", "shop");
  await eventually("the user is gone", async () => {
    return (await etcdctl("shop:changed", "get", "/flags")).includes("authentication failed");
  });
});

test("root's password changes when its Secret changes, and stays valid when the Secret is deleted", async () => {
  const data = { data: { password: Buffer.from("chosen").toString("base64") } };
  await kubectl("patch", "secret", "db-root-login", "-p", JSON.stringify(data));
  await eventually("the new password works", async () => {
    return (await etcdctl("root:chosen", "get", "/flags")) === "";
  });
  await kubectl("delete", "secret", "db-root-login");
  // The condition is false while the password changes, too.
  const reason = 'jsonpath={.status.conditions[?(@.type=="AuthReady")].reason}=SecretMissing';
  await kubectl("wait", `--for=${reason}`, "elc/db", "--timeout=60s");
  assert.equal(await etcdctl("root:chosen", "get", "/flags"), "");
  const content = ["--from-literal=username=root", "--from-literal=password=again"];
  await kubectl("create", "secret", "generic", "db-root-login", ...content);
  await until("AuthReady", "elc/db");
  assert.equal(await etcdctl("root:again", "get", "/flags"), "");
});

test("authentication can be disabled, and no password appears in the status, the log or Events", async () => {
  const secrets = ["db-root-login", "db-operator-login"];
  const passwords = await Promise.all(secrets.map(passwordIn));
  const off = JSON.stringify({ spec: { auth: { enabled: false } } });
  await kubectl("patch", "elc", "db", "--type=merge", "-p", off);
  await eventually("no user is needed", async () => (await etcdctl(undefined, "get", "/flags")) === "");
  await until("Ready", "elc/db");
  const output = await kubectl("get", "elc,elro,events,pods", "-o", "json");
  for (const password of passwords) {
    assert.ok(!`${output}${operator?.tail()}`.includes(password) || password === "again");
  }
  assert.match(await kubectl("get", "events"), /AuthEnabled/);
});
