// The permission to create a cluster grants nothing else. These tests cover Secrets, images and client access.
import assert from "node:assert/strict";
import { test } from "node:test";
import { must } from "../lib/assert.ts";
import type { Observation } from "../model/observation.ts";
import { renderedObjects } from "../render/objects.ts";
import { decide } from "./decide/decide.ts";
import { observationOf, type Situation } from "./decide/testing/situation.ts";
import { userSecretFactOf } from "./secrets.ts";

test("members get no Secret that belongs to another cluster or holds a CA's key", () => {
  const { cluster } = observationOf({});
  const secretOf = (uid: string, annotations = {}) => ({
    metadata: {
      ...{ name: "given", annotations },
      ownerReferences: [{ apiVersion: "etcdlike.io/v1alpha1", kind: "EtcdLikeCluster", name: "x", uid }],
    },
  });
  const problemOf = (...of: Parameters<typeof secretOf>) =>
    userSecretFactOf(secretOf(...of), cluster).problem;
  assert.match(problemOf("uid-x") ?? "", /belongs to EtcdLikeCluster x/);
  assert.match(
    problemOf("uid", { "etcdlike.io/authority-phase": "Steady" }) ?? "",
    /holds a CA's private key/,
  );
  assert.equal(problemOf("uid"), "tls.crt is missing");
});

test("an image outside of the allowed repositories is not started", () => {
  const stepFor = (repository: string) => {
    const observation = observationOf({
      withoutPod: ["c-1"],
      spec: { image: { repository, pullPolicy: "IfNotPresent" } },
    });
    const allowedImageRepositories = ["registry.example/team/"];
    return decide({ ...observation, settings: { ...observation.settings, allowedImageRepositories } }).step;
  };
  const rejected = stepFor("registry.example/teammate/reader");
  assert.ok(rejected.kind === "Wait" && rejected.reason === "ImageNotAllowed", JSON.stringify(rejected));
  assert.equal(stepFor("registry.example/team/etcdlike").kind, "Act");
});

function policyOf(observation: Observation): unknown {
  const objects = renderedObjects(observation, 3).map(({ object }) => object);
  return must(
    objects.find((object) => object.kind === "NetworkPolicy"),
    "there is a policy",
  ).spec;
}

function access(situation: Situation): readonly [string | undefined, string] {
  const observation = observationOf(situation);
  const { status } = decide(observation);
  const policy = policyOf(observation);
  const { ingress } = policy as { ingress: { from?: object[]; ports: { port: string }[] }[] };
  const rule = ingress.find(({ ports }) => ports.some(({ port }) => port === "client"));
  return [
    status.conditions?.find(({ type }) => type === "AccessLimited")?.reason,
    JSON.stringify(rule?.from),
  ];
}

test("new clusters accept clients only from their namespace, and older clusters stay open until the spec restricts them", () => {
  assert.deepEqual(access({}), ["Anywhere", undefined]);
  const [reason, from] = access({ status: { accessFrom: "OwnNamespace" } });
  assert.equal(reason, "OwnNamespace");
  assert.match(from, /^\[\{"podSelector":\{\}\},.*"kubernetes.io\/metadata.name":"system"/);
  const peers = [{ namespaceSelector: { matchLabels: { team: "shop" } } }];
  assert.match(access({ spec: { access: { from: "Listed", peers } } })[1], /"team":"shop"/);
  const outside = { spec: { services: { client: { type: "LoadBalancer" } } } };
  assert.equal(access({ ...outside, status: { accessFrom: "OwnNamespace" } })[0], "Anywhere");
});

test("with access Unmanaged, the NetworkPolicy selects no Pod", () => {
  const observation = observationOf({ spec: { access: { from: "Unmanaged" } } });
  const policy = policyOf(observation);
  const { podSelector } = policy as { podSelector: { matchLabels: Record<string, string> } };
  assert.equal(podSelector.matchLabels["etcdlike.io/role"], "none");
});
