// Tests how failing init containers are reported for members and for Jobs.
import assert from "node:assert/strict";
import { test } from "node:test";
import { type ContainerStatus, problemOfPod } from "./pod-problems.ts";

const initializing = { waiting: { reason: "PodInitializing" } };
const backOff = { waiting: { reason: "CrashLoopBackOff" } };
const running = { running: {} };
const exit = (exitCode: number, reason = "Error") => ({ terminated: { exitCode, reason } });

function messageOf(init: Omit<ContainerStatus, "name">, state: object = initializing): string | undefined {
  const initContainerStatuses = [
    { name: "first", ready: true, state: exit(0) },
    { name: "vault", ...init },
    { name: "last", state: initializing },
  ];
  const status = { initContainerStatuses, containerStatuses: [{ name: "main", state }] };
  return problemOfPod({ metadata: { name: "p" }, status }, "main")?.message;
}

test("names a failing init container before, between and during its retries", () => {
  for (const init of [
    { state: exit(3) },
    ...[backOff, running].map((state) => ({ state, lastState: exit(3) })),
  ]) {
    assert.equal(messageOf(init), "its init container vault fails: it exited with code 3");
  }
});

test("names an init container that cannot be pulled or runs out of memory", () => {
  const state = { waiting: { reason: "ErrImagePull" } };
  assert.match(
    messageOf({ image: "vault:9", state }) ?? "",
    /vault fails: its image vault:9 cannot be pulled/,
  );
  assert.match(
    messageOf({ state: exit(137, "OOMKilled") }) ?? "",
    /vault fails: it exceeded its memory limit/,
  );
});

test("ignores init containers that are running for the first time, have recovered, or no longer block the Pod", () => {
  assert.equal(messageOf({ state: running }), undefined);
  assert.equal(messageOf({ state: exit(0), lastState: exit(3) }), undefined);
  assert.equal(messageOf({ ready: true, state: running, lastState: exit(3) }), undefined);
  assert.equal(messageOf({ state: backOff, lastState: exit(3) }, running), undefined);
});
