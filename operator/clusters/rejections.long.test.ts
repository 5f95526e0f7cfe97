// A rejection by the API server appears in the conditions, with the server's message, until the request succeeds.
import assert from "node:assert/strict";
import { test } from "node:test";
import { ApiError } from "../kube/client.ts";
import { Run } from "./testing/run.ts";

/** Rejects writes to matching paths until the returned function is called. */
function reject(run: Run, method: "POST" | "PATCH", path: RegExp): () => void {
  const { api } = run.sim;
  const check = api.beforeChange;
  let isRejected = true;
  api.beforeChange = (request) => {
    if (isRejected && request.method === method && path.test(request.path)) {
      const message = `${request.path.split("/").at(-1)} is forbidden: exceeded quota: q`;
      throw new ApiError({ status: 403, reason: "Forbidden", message });
    }
    check(request);
  };
  return () => {
    isRejected = false;
  };
}

test("reports a ResourceQuota that rejects all Pods, and forms the cluster once they fit", async () => {
  const run = new Run({ spec: {} });
  const allowPods = reject(run, "POST", /\/pods$/);
  const conditionOf = (type: string) =>
    run.cluster().status?.conditions?.find((condition) => condition.type === type);
  await run.until(() => conditionOf("Progressing")?.reason === "QuotaExceeded", 60);
  assert.match(conditionOf("Progressing")?.message ?? "", /exceeded quota: q/);
  assert.match(conditionOf("Available")?.message ?? "", /exceeded quota: q/);
  assert.equal(run.events.filter((event) => event.startsWith("QuotaExceeded")).length, 3, "one for each Pod");
  allowPods();
  await run.until(() => run.isReady());
});

test("ignores a cluster that another operator manages, until that operator stops updating the status", async () => {
  const run = new Run({ spec: {} });
  const { api } = run.sim;
  const write = () => {
    const lastProbeTime = new Date(run.sim.nowMs).toISOString();
    api.edit("etcdlikeclusters", "c", { status: { operator: "other/operator", lastProbeTime } });
  };
  for (let second = 0; second < 300; second++) {
    if (second % 60 === 0) write();
    await run.reconcileUntilIdle();
    run.sim.tick();
  }
  assert.equal(run.changes, 0);
  assert.match(run.events[0] ?? "", /^ManagedByAnother: this cluster is managed by other\/operator,/);
  await run.until(() => run.isReady());
  assert.equal(run.cluster().status?.operator, "system/operator");
});

test("healing and scaling continue while the API server rejects a Service update, and ObjectsReady reports the rejection", async () => {
  const run = new Run({ spec: {} });
  await run.until(() => run.isReady());
  const allowObjects = reject(run, "PATCH", /\/(services|networkpolicies)\//);
  run.set({ services: { client: { type: "LoadBalancer" } } });
  const conditionOf = (type: string) =>
    run.cluster().status?.conditions?.find((condition) => condition.type === type);
  await run.until(() => conditionOf("ObjectsReady")?.reason === "Refused", 30);
  assert.match(conditionOf("ObjectsReady")?.message ?? "", /Service\/c-client: .*exceeded quota: q/);
  const [damaged = ""] = run.sim.podNames();
  run.sim.damage(damaged);
  await run.until(() => run.sim.entries.length === 3 && !run.sim.podNames().includes(damaged), 200);
  run.set({ replicas: 5 });
  await run.until(() => run.sim.entries.filter(({ isLearner }) => !isLearner).length === 5, 200);
  assert.equal(conditionOf("ObjectsReady")?.reason, "Refused");
  const warnings = run.warnings.filter((warning) => warning.startsWith("QuotaExceeded"));
  // There is one warning for the Service, and one for the NetworkPolicy that its type changes.
  assert.ok(warnings.length <= 2, warnings.join("\n"));
  allowObjects();
  await run.until(() => run.isReady());
});

test("the status does not flap while the API server rejects several objects", async () => {
  const run = new Run({ spec: {} });
  await run.until(() => run.isReady());
  reject(run, "PATCH", /\/(services|networkpolicies)\//);
  run.set({ services: { client: { type: "LoadBalancer" } } });
  await run.runFor(20);
  assert.ok(await run.isStable());
});

test("retries a rejected Service update even while the API server also rejects a Pod", async () => {
  const run = new Run({ spec: {} });
  const { api } = run.sim;
  await run.until(() => run.isReady());
  const allowServices = reject(run, "PATCH", /\/services\//);
  run.set({ services: { client: { type: "LoadBalancer" } } });
  const conditionOf = (type: string) =>
    run.cluster().status?.conditions?.find((condition) => condition.type === type);
  await run.until(() => conditionOf("ObjectsReady")?.reason === "Refused", 30);
  const allowPods = reject(run, "POST", /\/pods$/);
  const [first = ""] = run.sim.podNames();
  api.erase("pods", first);
  await run.until(() => conditionOf("Progressing")?.message.includes("the member has no Pod") === true, 30);
  allowServices();
  await run.until(() => conditionOf("ObjectsReady")?.reason !== "Refused", 60);
  assert.ok(!run.sim.podNames().includes(first));
  allowPods();
  await run.until(() => run.isReady());
});
