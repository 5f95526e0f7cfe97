// The status names causes by codes, and each cause gets the advice that fits it.
import assert from "node:assert/strict";
import { test } from "node:test";
import { ApiError } from "../../kube/client.ts";
import { failToPull } from "../testing/kubelet.ts";
import { Run } from "../testing/run.ts";

const causeIn = (run: Run, type: string) =>
  run.cluster().status?.causes?.find(({ condition }) => condition === type);

test("a quota that needs a limit gets the advice to set it", async () => {
  const run = new Run({ spec: {} });
  run.sim.api.admit = (plural, { metadata }) => {
    const missing = "must specify limits.cpu for: etcdlike,proxy; limits.memory for: etcdlike";
    const message = `pods "${metadata.name}" is forbidden: failed quota: compute: ${missing}`;
    if (plural === "pods") throw new ApiError({ status: 403, reason: "Forbidden", message });
  };
  await run.runFor(5);
  const { reason, message = "" } = run.condition("Progressing") ?? {};
  assert.deepEqual([reason, causeIn(run, "Progressing")?.code], ["QuotaExceeded", "QuotaNeedsResources"]);
  assert.match(
    message,
    /^(?!.*raise).*To fix this, set limits.cpu and limits.memory in spec.template.resources/,
  );
});

test("an image that other members run is not blamed on the spec", async () => {
  const run = new Run({ spec: {} });
  await run.until(() => run.isReady());
  const [pod] = run.sim.pods.all;
  assert.ok(pod !== undefined);
  run.sim.kill(pod.metadata.name);
  failToPull(run.sim.api, pod, "etcdlike:0.6.0");
  await run.reconcileUntilIdle();
  const { code, member, advice = "" } = causeIn(run, "Degraded") ?? {};
  assert.deepEqual([code, member], ["ImageNotPulledOnNode", pod.metadata.name]);
  assert.match(advice, /^(?!.*spec.version)check that node node-a can reach the registry/);
});
