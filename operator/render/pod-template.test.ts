// Tests what spec.template.pod can add to the members' Pods, and what it cannot change.
import assert from "node:assert/strict";
import { test } from "node:test";
import { observationOf } from "../clusters/decide/testing/situation.ts";
import { podOf, problemOfPod, templateHashOf } from "./pod.ts";

function templated(pod: object, allowsPodTemplates = true) {
  const observation = observationOf({ spec: { template: { terminationGracePeriodSeconds: 30, pod } } });
  return { ...observation, settings: { ...observation.settings, allowsPodTemplates } };
}

const sidecar = { name: "log", image: "log:1" };

test("adds containers, environment variables, mounts and a ServiceAccount", () => {
  const observation = templated({
    serviceAccountName: "db",
    securityContext: { runAsUser: 1_000 },
    containers: [
      {
        name: "etcdlike",
        env: [{ name: "GOGC", value: "50" }],
        volumeMounts: [{ name: "x", mountPath: "/x" }],
      },
      sidecar,
    ],
    volumes: [{ name: "x", emptyDir: {} }],
  });
  assert.equal(problemOfPod(observation, "c-0"), undefined);
  const { spec } = podOf(observation, "c-0", "existing");
  assert.deepEqual(
    spec.containers.map(({ name }) => name),
    ["etcdlike", "log"],
  );
  assert.equal(spec.containers[0]?.image, "etcdlike:0.6.0");
  assert.ok(spec.containers[0].env?.some(({ name }) => name === "GOGC"));
  assert.deepEqual([spec.serviceAccountName, spec.securityContext?.runAsUser], ["db", 1_000]);
  assert.equal(spec.securityContext?.runAsNonRoot, true);
  assert.deepEqual(spec.volumes?.map(({ name }) => name).toSorted(), ["data", "live-settings", "tmp", "x"]);
  assert.notEqual(templateHashOf(observation, "c-0"), templateHashOf(observationOf({}), "c-0"));
});

test("rejects a Pod patch if patches are disabled, or if it changes the member's command, identity or volumes", () => {
  const problem = (pod: object, isAllowed = true) => problemOfPod(templated(pod, isAllowed), "c-0") ?? "";
  const ours = (change: object) => ({ containers: [{ name: "etcdlike", ...change }] });
  assert.match(problem({ hostname: "x" }), /must not change hostname/);
  assert.match(problem(ours({ image: "x" })), /must not change image/);
  assert.match(problem(ours({ command: ["sh"] })), /must not change command/);
  assert.match(problem(ours({ env: [{ name: "ETCD_INITIAL_CLUSTER", value: "x" }] })), /variables/);
  assert.match(problem({ volumes: [{ name: "data", emptyDir: {} }] }), /the member's volumes/);
  assert.match(problem({ containers: null }), /must not change/);
  for (const list of ["x", [null], { name: "x" }]) {
    for (const field of ["containers", "initContainers", "volumes"]) {
      assert.match(problem({ [field]: list }), new RegExp(`pod.${field} must be a list of objects`));
    }
    assert.match(problem(ours({ env: list })), /containers\[0\].env must be a list of objects/);
  }
  assert.match(problem({ containers: [sidecar] }, false), /spec.template.pod is not allowed/);
});

test("rejects images from other repositories in containers, init containers and image volumes", () => {
  const problem = (pod: object) => {
    const observation = templated(pod);
    const allowedImageRepositories = ["registry.example:5000/team/"];
    const restoreFrom = { source: { pvc: { claimName: "backups", path: "a.db" } }, bumpRevision: 1 };
    const members = observation.members.map((one) => ({ ...one, spec: { ...one.spec, restoreFrom } }));
    const settings = { ...observation.settings, allowedImageRepositories };
    return problemOfPod({ ...observation, members, settings }, "c-0");
  };
  const of = (image: string) => ({ name: "log", image });
  assert.match(problem({ containers: [of("log:1")] }) ?? "", /image repository log is not allowed/);
  assert.match(
    problem({ initContainers: [of("other.example/log")] }) ?? "",
    /image repository other.example\/log /,
  );
  const restore = { name: "restore", image: "other.example/log" };
  assert.match(problem({ initContainers: [restore] }) ?? "", /image repository other.example\/log /);
  const volumeOf = (image: unknown) => ({ volumes: [{ name: "models", image }] });
  assert.match(
    problem(volumeOf({ reference: "other.example/log:1" })) ?? "",
    /image repository other.example\/log /,
  );
  assert.equal(problem(volumeOf({ reference: "registry.example:5000/team/models:1" })), undefined);
  for (const image of [null, "x", {}]) assert.equal(problem(volumeOf(image)), undefined);
  for (const rest of ["log", "log:1", `log:1@sha256:${"a".repeat(64)}`]) {
    assert.equal(problem({ containers: [of(`registry.example:5000/team/${rest}`)] }), undefined);
  }
});
