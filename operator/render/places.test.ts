// Rendering for other environments: IPv6, platform-assigned UIDs, ResourceQuotas, and policies that require labels.
import assert from "node:assert/strict";
import { test } from "node:test";
import { observationOf } from "../clusters/decide/testing/situation.ts";
import { endpointOf } from "../clusters/endpoint.ts";
import type { Settings } from "../model/observation.ts";
import { jobWithPodSpec } from "./agent-job.ts";
import { podOf } from "./pod.ts";

function specOf(settings: Partial<Settings>, spec: object = {}) {
  const observation = observationOf({ spec });
  const restoreFrom = { source: { pvc: { claimName: "backups", path: "a.db" } }, bumpRevision: 1 };
  const members = observation.members.map((one) => ({ ...one, spec: { ...one.spec, restoreFrom } }));
  const given = { ...observation, members, settings: { ...observation.settings, ...settings } };
  return podOf(given, "c-0", "new").spec;
}

test("members listen on IPv6 when it is the primary IP family, and their addresses get brackets", () => {
  const args = specOf({ isIpv6: true }).containers[0]?.args ?? [];
  assert.equal(args.filter((arg) => arg.includes("://[::]:")).length, 3);
  const observation = observationOf({});
  const pods = observation.pods.map((pod) => ({ ...pod, address: "fd00::7" }));
  assert.equal(endpointOf({ ...observation, pods }, "c-0").address, "[fd00::7]:2379");
});

test("omits the UID and GID from the security context when the platform is configured to assign them", () => {
  assert.equal(specOf({}).securityContext?.runAsUser, 65_532);
  const { securityContext = {} } = specOf({ leavesIdsToPlatform: true });
  assert.deepEqual(Object.keys(securityContext), ["runAsNonRoot", "fsGroupChangePolicy", "seccompProfile"]);
});

test("the restore container has default resources, which the spec can override", () => {
  const resourcesOf = (spec?: object) => specOf({}, spec).initContainers?.[0]?.resources;
  assert.ok(resourcesOf()?.requests !== undefined && resourcesOf()?.limits !== undefined);
  const agentResources = { limits: { memory: "4Gi" } };
  const template = { terminationGracePeriodSeconds: 30, agentResources };
  assert.deepEqual(resourcesOf({ template }), agentResources);
});

test("Job Pods get agentLabels and agentAnnotations, but not the labels of member Pods", () => {
  const template = {
    labels: { app: "shop" },
    agentLabels: { team: "shop" },
    agentAnnotations: { inject: "no" },
    terminationGracePeriodSeconds: 30,
  };
  const { cluster } = observationOf({ spec: { template } });
  const owner = { kind: "EtcdLikeSnapshot", metadata: { name: "s", namespace: "n", uid: "u" } };
  const job = jobWithPodSpec(
    { name: "s-take", owner, activeDeadlineSeconds: 60, cluster },
    { containers: [] },
  );
  const { labels = {}, annotations = {} } = job.spec.template.metadata ?? {};
  assert.deepEqual([labels["app"], labels["team"]], [undefined, "shop"]);
  assert.equal(annotations["inject"], "no");
});
