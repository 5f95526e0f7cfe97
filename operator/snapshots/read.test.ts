// Tests Jobs whose Pods have a service mesh sidecar. The agent's exit decides the outcome, and the Job is then deleted.
import assert from "node:assert/strict";
import { test } from "node:test";
import { jobFactOf } from "./read.ts";

const job = { metadata: { name: "one-take", uid: "uid-job" } };
const owner = { apiVersion: "batch/v1", kind: "Job", name: "one-take", uid: "uid-job", controller: true };
const message = JSON.stringify({ artifact: { sizeBytes: 5, sha256: "a".repeat(64) } });

function factOf(exitCode: number | undefined, others: readonly string[]) {
  const agent = { name: "agent", state: exitCode === undefined ? {} : { terminated: { exitCode, message } } };
  const containerStatuses = [...others.map((name) => ({ name, state: {} })), agent];
  const pod = {
    metadata: { name: "one-take-x", ownerReferences: [owner] },
    status: { phase: "Running", containerStatuses },
  };
  const { outcome, isBlockedBySidecar, result } = jobFactOf(job, [pod]);
  return [outcome, isBlockedBySidecar, result?.artifact?.sizeBytes];
}

test("a Job counts as finished when its main container exits, even if a sidecar keeps the Pod running", () => {
  assert.deepEqual(factOf(undefined, ["istio-proxy"]), ["Active", undefined, undefined]);
  assert.deepEqual(factOf(0, ["istio-proxy"]), ["Complete", true, 5]);
  assert.deepEqual(factOf(1, ["istio-proxy"]), ["Failed", true, 5]);
  assert.deepEqual(factOf(1, []), ["Active", undefined, 5], "Kubernetes tries again by itself");
});

test("names an init container that keeps a Job's agent from starting", () => {
  const initContainerStatuses = [{ name: "istio-init", state: { terminated: { exitCode: 2 } } }];
  const metadata = { name: "one-take-x", ownerReferences: [owner] };
  assert.deepEqual(jobFactOf(job, [{ metadata, status: { initContainerStatuses } }]).problem, {
    reason: "InitContainerFailed",
    message: "its init container istio-init fails: it exited with code 2",
  });
});
