// The audit log of a cluster on real nodes, read as the manual says.
import assert from "node:assert/strict";
import { before, test } from "node:test";
import { binPath } from "../e2e/support/command.ts";
import { applyObjects, etcdctl, firstCluster, kubectl, untilReady } from "./first-cluster.ts";
import { installOperator } from "./install.ts";
import { namespace } from "./namespaces.ts";
import { poll } from "./poll.ts";
import { runWithInput } from "./shell.ts";

before(() => installOperator());

test("the members' logs tell which client has deleted a key, and have no value", async (t) => {
  await applyObjects(firstCluster({ auditLog: { enabled: true, prefixes: ["/app/"] } }));
  await untilReady(t, "three members", performance.now());
  await etcdctl(["put", "/other/key", "value"]);
  await etcdctl(["put", "/app/config", "a secret value"]);
  await etcdctl(["del", "--prefix", "/app/"]);

  const selector = "etcdlike.io/cluster=first,etcdlike.io/member";
  const logs = () => kubectl("logs", "-n", namespace, "-l", selector, "--tail=-1");
  await poll("the deletion is logged", async () => (await logs()).includes("KV.DeleteRange"));
  const text = await logs();
  assert.doesNotMatch(text, /a secret value|\/other\/key/);
  const answer = await runWithInput(text, process.execPath, binPath, "audit", "who-deleted", "/app/config");
  t.diagnostic(answer);
  assert.match(answer, /:\d+ +first-\S+ +KV\.DeleteRange +deleted 1 key in \[\/app\/, \/app0\)/);
});
