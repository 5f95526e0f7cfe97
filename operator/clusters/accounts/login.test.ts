// The Secret that spec.auth names provides the credentials for the operator's own requests and for its Jobs.
import assert from "node:assert/strict";
import { test } from "node:test";
import type { Login } from "../../model/observation.ts";
import { needsLoginCheck } from "../../model/restore-login.ts";
import type { Task } from "../../model/snapshot-objects.ts";
import { agentJobOf } from "../../render/agent-job.ts";
import { loginEnvOf } from "../../render/login.ts";
import { templateHashOf } from "../../render/pod.ts";
import { observationOf } from "../decide/testing/situation.ts";
import { Run } from "../testing/run.ts";
import { passwordFactOf } from "./passwords.ts";

const auth = { credentialsSecretRef: { name: "root-login" } };
const base64 = (text: string) => Buffer.from(text).toString("base64");
const secret = {
  apiVersion: "v1",
  kind: "Secret",
  metadata: { name: "root-login" },
  data: { username: base64("root"), password: base64("a:b") },
};

test("the operator authenticates to members with the username and password from credentialsSecretRef", async () => {
  const run = new Run({ spec: { auth } });
  const { sim } = run;
  const logins: (readonly Login[] | undefined)[] = [];
  const probeMember = sim.probeMember.bind(sim);
  sim.probeMember = (at) => {
    logins.push(at.logins);
    return probeMember(at);
  };
  await run.until(() => run.isReady());
  assert.ok(logins.every((login) => login === undefined));
  const { namespace } = run.cluster().metadata;
  const path = `/api/v1/namespaces/${namespace}/secrets`;
  await sim.api.request({ method: "POST", path, body: secret });
  await run.reconcileUntilIdle();
  assert.deepEqual(logins.at(-1), [{ name: "root", password: "a:b" }]);
});

test("rejects a credentials Secret that lacks a username or password, or belongs to another cluster", () => {
  const { cluster } = observationOf({ spec: { auth } });
  const problemOf = (changed: object) =>
    passwordFactOf({ ...secret, ...changed }, { user: "root" }, cluster).problem;
  assert.equal(problemOf({}), undefined);
  assert.equal(problemOf({ data: { username: base64("root") } }), "it has no password");
  assert.equal(problemOf({ data: { password: base64("a:b") } }), "it has no username");
  const owner = { apiVersion: "etcdlike.io/v1alpha1", kind: "EtcdLikeCluster", name: "x", uid: "uid-x" };
  const metadata = { name: "x-root-login", ownerReferences: [owner] };
  assert.match(problemOf({ metadata }) ?? "", /belongs to EtcdLikeCluster x/);
  // Root's password outlives its cluster, so its Secret has no owner.
  const kept = { name: "x-root-login", labels: { "etcdlike.io/cluster": "x" } };
  assert.match(problemOf({ metadata: kept }) ?? "", /belongs to EtcdLikeCluster x/);
  assert.equal(problemOf({ metadata: { ...kept, labels: { "etcdlike.io/cluster": "c" } } }), undefined);
});

test("when etcd already has authentication enabled, AuthReady reports that the credentials Secret belongs to another cluster", async () => {
  for (const enabled of [{ enabled: true }, {}]) {
    const named = { ...enabled, credentialsSecretRef: { name: "x-root-login" } };
    const run = new Run({ spec: { replicas: 1, auth: named } });
    const { accounts, api } = run.sim;
    const path = "/api/v1/namespaces/default/secrets";
    const write = (metadata: object) => api.request({ method: "POST", path, body: { ...secret, metadata } });
    await write({ name: "x-root-login", labels: { "etcdlike.io/cluster": "x" } });
    accounts.users.set("root", { password: "a:b", roles: ["root"] });
    accounts.roles.set("root", []);
    accounts.isEnabled = true;
    const ready = () => run.cluster().status?.conditions?.find(({ type }) => type === "AuthReady");
    await run.until(() => ready()?.reason === "LoginRefused", 60);
    assert.match(ready()?.message ?? "", /x-root-login is not usable: it belongs to EtcdLikeCluster x.*copy/);
    await write({ name: "copy" });
    run.set({ auth: { credentialsSecretRef: { name: "copy" } } });
    await run.until(() => run.isReady());
  }
});

test("the Job that takes a snapshot gets the etcd credentials, and the Job that verifies it does not", () => {
  const { cluster, settings } = observationOf({ spec: { auth } });
  const envOf = (task: Task): string => {
    const metadata = { name: "s", namespace: "n", uid: "u" };
    const job = agentJobOf({
      name: "s-job",
      task,
      owner: { kind: "EtcdLikeSnapshot", metadata },
      cluster,
      settings,
      source: { pvc: { claimName: "p", path: "a.db" } },
      known: {},
      dbBytes: 0,
      activeDeadlineSeconds: 60,
      endpoints: ["http://c-0:2379"],
      tlsSecret: undefined,
    });
    return JSON.stringify(job);
  };
  const password = { secretKeyRef: { name: "root-login", key: "password", optional: true } };
  assert.ok(envOf("Take").includes(JSON.stringify({ name: "ETCDCTL_PASSWORD", valueFrom: password })));
  assert.ok(!envOf("Verify").includes("root-login"));
});

test("the trial restore's Job checks the operator's credentials, unless the restore sets root's password", () => {
  const envOf = (spec: object): string => {
    const { cluster, settings } = observationOf({ spec });
    const owner = { kind: "EtcdLikeRestore", metadata: { name: "r", namespace: "n", uid: "u" } };
    const job = agentJobOf({
      name: "r-verify",
      task: "Verify",
      owner,
      cluster,
      settings,
      checksLogin: needsLoginCheck(cluster),
      source: { pvc: { claimName: "p", path: "a.db" } },
      known: {},
      dbBytes: 0,
      activeDeadlineSeconds: 60,
      endpoints: [],
      tlsSecret: undefined,
    });
    return JSON.stringify(job);
  };
  assert.match(envOf({ version: "0.3.0", auth }), /ETCDLIKE_CHECK_LOGIN.*root-login/);
  assert.doesNotMatch(envOf({ version: "0.3.0", auth: { ...auth, enabled: true } }), /LOGIN|login/);
});

test("a Pod gets neither root's nor the operator's credentials from an unusable Secret", () => {
  const envOf = (spec: object, key: string) => {
    const { cluster } = observationOf({ spec });
    const fact = { version: "1", password: "" };
    const counts = loginEnvOf(cluster, new Map([[key, fact]])).length;
    return [counts, loginEnvOf(cluster, new Map([[key, { ...fact, problem: "it is another's" }]])).length];
  };
  assert.deepEqual(envOf({ auth }, "root@root-login"), [2, 0]);
  assert.deepEqual(envOf({ auth: { enabled: true } }, "etcdlike-operator@c-operator-login"), [2, 0]);
});

test("setting credentialsSecretRef restarts no member", () => {
  const hash = (spec: object) => templateHashOf(observationOf({ spec }), "c-0");
  assert.equal(hash({ auth }), hash({}));
});
