// No member is stopped for a replacement Pod that would be rejected, and such a Pod blocks no other work.
import assert from "node:assert/strict";
import { test } from "node:test";
import { ApiError } from "../../kube/client.ts";
import { Run } from "../testing/run.ts";

const noClass = new ApiError({
  status: 403,
  reason: "Forbidden",
  message: "pods is forbidden: no PriorityClass with name missing was found",
});
const wrong = { template: { priorityClassName: "missing" } };

/** Rejects Pods with the PriorityClass `missing`, including dry runs. */
function rejectMissingClass(run: Run, error = noClass): void {
  const { api } = run.sim;
  const { beforeChange } = api;
  api.beforeChange = (request) => {
    if (request.path.endsWith("/pods") && JSON.stringify(request.body).includes('"missing"')) {
      throw error;
    }
    beforeChange(request);
  };
}

function progressing(run: Run) {
  return run.cluster().status?.conditions?.find(({ type }) => type === "Progressing");
}

function uids(run: Run): readonly string[] {
  return run.sim.api.all("pods").map(({ metadata }) => metadata.uid);
}

/** Makes the containers of all members exit at once and restart, as after a power failure. */
async function restartAll(run: Run): Promise<void> {
  const { api } = run.sim;
  for (const name of run.sim.podNames()) {
    const state = { waiting: { reason: "CrashLoopBackOff" } };
    api.edit("pods", name, { status: { containerStatuses: [{ name: "etcdlike", restartCount: 1, state }] } });
    run.sim.kill(name);
  }
  await run.reconcileUntilIdle();
}

test("stops no member for a Pod that Kubernetes rejects", async () => {
  const run = new Run({ spec: { replicas: 1 } });
  rejectMissingClass(run);
  await run.until(() => run.isReady());
  const before = uids(run);
  run.set(wrong);
  await run.until(() => progressing(run)?.reason === "PriorityClassNotFound", 30);
  await run.runFor(30);
  assert.deepEqual(uids(run), before);
  run.set({ template: { priorityClassName: "there" } });
  await run.until(() => run.isReady(), 60);
  assert.notDeepEqual(uids(run), before);
});

test("does not delete Pods with restarting containers while the API server would reject their replacements", async () => {
  const run = new Run({ spec: {} });
  rejectMissingClass(run);
  await run.until(() => run.isReady());
  const before = uids(run);
  run.set(wrong);
  await run.until(() => progressing(run)?.reason === "PriorityClassNotFound", 30);
  await restartAll(run);
  await run.runFor(30);
  assert.deepEqual(uids(run), before);
  assert.ok(run.sim.hasQuorum);
  assert.equal(progressing(run)?.reason, "PriorityClassNotFound");
});

test("stops no member when the dry run of its new Pod times out or fails with a server error", async () => {
  const slow = "Timeout: request did not complete within requested timeout - context deadline exceeded";
  for (const [status, reason, message] of [
    [504, "Timeout", slow],
    [500, "InternalError", "Internal error occurred: resource quota evaluation timed out"],
  ] as const) {
    const run = new Run({ spec: {} });
    rejectMissingClass(run, new ApiError({ status, reason, message }));
    await run.until(() => run.isReady());
    const before = uids(run);
    run.set(wrong);
    await run.runFor(60);
    assert.deepEqual(uids(run), before, message);
    if (status === 504) {
      assert.match(progressing(run)?.message ?? "", /did not complete within/);
      run.set({ replicas: 1 });
      await run.until(() => run.sim.entries.length === 1, 60);
    }
    run.set({ template: { priorityClassName: null } });
    await run.until(() => run.isReady(), 60);
  }
});

test("does not delete an outdated Pod when the spec changes to a Pod template that is not allowed", async () => {
  const run = new Run({ spec: { replicas: 1 } });
  rejectMissingClass(run);
  await run.until(() => run.isReady());
  const before = uids(run);
  run.set(wrong);
  await run.until(() => progressing(run)?.reason === "PriorityClassNotFound", 30);
  run.set({ template: { priorityClassName: "there", pod: { spec: { dnsPolicy: "None" } } } });
  await run.runFor(30);
  assert.deepEqual(uids(run), before);
  assert.match(progressing(run)?.message ?? "", /spec.template.pod/);
});

test("updates a member only if its new Pod fits the ResourceQuota once the old one is gone", async () => {
  const rejections: readonly (readonly [string, boolean])[] = [
    ["failed quota: q: must specify limits.memory for: etcdlike", false],
    ["exceeded quota: of-the-cluster, requested: pods=1, used: pods=1, limited: pods=1", false],
    ["exceeded quota: pods, requested: pods=1, used: pods=1, limited: pods=1", true],
  ];
  for (const [text, fits] of rejections) {
    const run = new Run({ spec: { replicas: 1 } });
    await run.until(() => run.isReady());
    run.sim.pods.nodes.quota.pods = 1;
    const before = uids(run);
    const { api } = run.sim;
    const { beforeChange } = api;
    api.beforeChange = (request) => {
      if (request.path.endsWith("/pods") && (api.all("pods").length > 0 || !fits)) {
        throw new ApiError({ status: 403, reason: "Forbidden", message: `pods "c" is forbidden: ${text}` });
      }
      beforeChange(request);
    };
    run.set({ options: { snapshotCount: 5_000 } });
    await run.runFor(30);
    assert.deepEqual([uids(run).length, uids(run)[0] === before[0]], [1, !fits], text);
    assert.equal(progressing(run)?.reason, fits ? "Idle" : "QuotaExceeded");
  }
});

for (const [what, spec] of [
  ["that Kubernetes rejects", wrong],
  ["that the operator does not allow", { template: { pod: { spec: { dnsPolicy: "None" } } } }],
] as const) {
  test(`defragmentation and scaling in proceed while a rolling update is stuck on Pods ${what}`, async () => {
    const run = new Run({ spec: {} });
    rejectMissingClass(run);
    await run.until(() => run.isReady());
    run.set(spec);
    await run.until(() => progressing(run)?.status === "False", 30);
    await run.defragment("run");
    await run.until(() => run.sim.api.get("etcdlikedefrags", "run")?.["status"] !== undefined, 60);
    await run.until(() => run.sim.history.filter((what) => what.startsWith("defragment ")).length >= 3, 60);
    run.set({ replicas: 1 });
    await run.until(() => run.sim.entries.length === 1 && run.sim.podNames().length === 1, 60);
    const abandoned = run.warnings.filter((warning) => warning.startsWith("UpdateAbandoned"));
    assert.ok(abandoned.length <= 1, run.warnings.join("\n"));
    run.set({ template: { priorityClassName: null, pod: null } });
    await run.until(() => run.isReady(), 60);
  });
}

test("a rolling update starts only once while Pod deletion is rejected, and completes when deletion is allowed", async () => {
  for (const replicas of [1, 3]) {
    const run = new Run({ spec: { replicas } });
    await run.until(() => run.isReady());
    const { api } = run.sim;
    const { beforeChange } = api;
    api.beforeChange = (request) => {
      // This webhook is not called for dry runs.
      const isTrial = request.query?.["dryRun"] !== undefined;
      if (request.method === "DELETE" && request.path.includes("/pods/") && !isTrial) {
        const message = 'admission webhook "freeze" denied the request: nothing is deleted today';
        throw new ApiError({ status: 403, reason: "Forbidden", message });
      }
      beforeChange(request);
    };
    const before = uids(run);
    run.set({ options: { snapshotCount: 5_000 } });
    await run.runFor(120);
    assert.deepEqual(uids(run), before);
    assert.equal(progressing(run)?.reason, "WebhookRefused");
    assert.deepEqual(
      [...run.events, ...run.warnings].filter((one) => one.startsWith("UpdateStarted")).length,
      1,
    );
    api.beforeChange = beforeChange;
    await run.until(() => run.isReady(), 200);
    assert.ok(uids(run).every((uid) => !before.includes(uid)));
  }
});
