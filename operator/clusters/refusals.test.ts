// What the API server refuses stands in the conditions, in its own words, until it is refused no more.
import assert from "node:assert/strict";
import { test } from "node:test";
import { ApiError } from "../kube/client.ts";
import { Run } from "./testing/run.ts";

/** Refuses changes of what has such a path until the function that it returns is called. */
function refuse(run: Run, method: "POST" | "PATCH", path: RegExp): () => void {
  const { api } = run.world;
  const check = api.beforeChange;
  let isRefused = true;
  api.beforeChange = (request) => {
    if (isRefused && request.method === method && path.test(request.path)) {
      const message = `${request.path.split("/").at(-1)} is forbidden: exceeded quota: q`;
      throw new ApiError({ status: 403, reason: "Forbidden", message });
    }
    check(request);
  };
  return () => {
    isRefused = false;
  };
}

test("a quota that lets no Pod in is told, and the cluster forms once there is room", async () => {
  const run = new Run({ spec: {} });
  const takePods = refuse(run, "POST", /\/pods$/);
  const conditionOf = (type: string) =>
    run.cluster().status?.conditions?.find((condition) => condition.type === type);
  await run.until(() => conditionOf("Progressing")?.reason === "QuotaExceeded", 60);
  assert.match(conditionOf("Progressing")?.message ?? "", /exceeded quota: q/);
  assert.match(conditionOf("Available")?.message ?? "", /exceeded quota: q/);
  assert.equal(run.told.filter((event) => event.startsWith("QuotaExceeded")).length, 1);
  takePods();
  await run.until(() => run.isReady());
});

test("a cluster that another operator looks after is left alone until that one is silent", async () => {
  const run = new Run({ spec: {} });
  const { api } = run.world;
  const write = () => {
    const lastProbeTime = new Date(run.world.nowMs).toISOString();
    api.edit("etcdlikeclusters", "c", { status: { operator: "other/operator", lastProbeTime } });
  };
  for (let second = 0; second < 300; second++) {
    if (second % 60 === 0) write();
    await run.passes();
    run.world.tick();
  }
  assert.equal(run.changes, 0);
  assert.match(run.told[0] ?? "", /^ManagedByAnother: this cluster is managed by other\/operator,/);
  await run.until(() => run.isReady());
  assert.equal(run.cluster().status?.operator, "system/operator");
});

test("an object that is refused holds up nothing else of a running cluster, and is told until it is taken", async () => {
  const run = new Run({ spec: {} });
  await run.until(() => run.isReady());
  const takeObjects = refuse(run, "PATCH", /\/(services|networkpolicies)\//);
  run.set({ services: { client: { type: "LoadBalancer" } } });
  const conditionOf = (type: string) =>
    run.cluster().status?.conditions?.find((condition) => condition.type === type);
  await run.until(() => conditionOf("ObjectsReady")?.reason === "Refused", 30);
  assert.match(conditionOf("ObjectsReady")?.message ?? "", /Service\/c-client: .*exceeded quota: q/);
  const [damaged = ""] = run.world.podNames();
  run.world.damage(damaged);
  await run.until(() => run.world.entries.length === 3 && !run.world.podNames().includes(damaged), 200);
  run.set({ replicas: 5 });
  await run.until(() => run.world.entries.filter(({ isLearner }) => !isLearner).length === 5, 200);
  assert.equal(conditionOf("ObjectsReady")?.reason, "Refused");
  const warnings = run.warnings.filter((warning) => warning.startsWith("QuotaExceeded"));
  // One each for the Service, and for the policy that follows from its type.
  assert.ok(warnings.length <= 2, warnings.join("\n"));
  takeObjects();
  await run.until(() => run.isReady());
});

test("several objects that are refused change the status no more once it tells them", async () => {
  const run = new Run({ spec: {} });
  await run.until(() => run.isReady());
  refuse(run, "PATCH", /\/(services|networkpolicies)\//);
  run.set({ services: { client: { type: "LoadBalancer" } } });
  await run.passFor(20);
  assert.ok(await run.isAtRest());
});

test("a Pod that is refused does not keep other refused objects from being tried again", async () => {
  const run = new Run({ spec: {} });
  const { api } = run.world;
  await run.until(() => run.isReady());
  const takeServices = refuse(run, "PATCH", /\/services\//);
  run.set({ services: { client: { type: "LoadBalancer" } } });
  const conditionOf = (type: string) =>
    run.cluster().status?.conditions?.find((condition) => condition.type === type);
  await run.until(() => conditionOf("ObjectsReady")?.reason === "Refused", 30);
  const takePods = refuse(run, "POST", /\/pods$/);
  const [first = ""] = run.world.podNames();
  api.erase("pods", first);
  await run.until(() => conditionOf("Progressing")?.message.includes("the member has no Pod") === true, 30);
  takeServices();
  await run.until(() => conditionOf("ObjectsReady")?.reason !== "Refused", 60);
  assert.ok(!run.world.podNames().includes(first));
  takePods();
  await run.until(() => run.isReady());
});
