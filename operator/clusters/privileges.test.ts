// The permission to create a cluster grants nothing else. These tests cover Secrets, images and client access.
import assert from "node:assert/strict";
import { test } from "node:test";
import { must } from "../../node/common/lib.ts";
import type * as k8s from "../lib/manifests.ts";
import { wasOpenBeforeAdoption } from "../model/client-access.ts";
import type { Observation } from "../model/observation.ts";
import { renderedObjects } from "../render/objects.ts";
import { decide } from "./decide/decide.ts";
import { observationOf, type Situation } from "./decide/testing/situation.ts";
import { userSecretFactOf } from "./tls/secrets.ts";

test("members get no Secret that belongs to another cluster or holds a CA's key", () => {
  const { cluster } = observationOf({});
  const secretOf = (uid: string, annotations = {}) => ({
    metadata: {
      name: "given",
      annotations,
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

function policyOf(observation: Observation): k8s.NetworkPolicy["spec"] {
  const objects = renderedObjects(observation, 3).map(({ object }) => object);
  return must(
    objects.find((object) => object.kind === "NetworkPolicy"),
    "there is a policy",
  ).spec;
}

function rulesFor(observation: Observation, wanted: number) {
  const { ingress = [] } = policyOf(observation);
  return ingress.filter(({ ports = [] }) => ports.some(({ port }) => port === wanted));
}

function access(situation: Situation): readonly [string | undefined, string] {
  const observation = observationOf(situation);
  const { status } = decide(observation);
  const [rule] = rulesFor(observation, 2379);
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
  assert.equal(policyOf(observation).podSelector?.matchLabels?.["etcdlike.io/role"], "none");
});

test("the NetworkPolicy has no named port, which OpenShift's network plugin reads as all ports", () => {
  const migrateFrom = { endpoints: ["http://old:2379"], goal: "Join", snapshotTo: {} };
  for (const spec of [{}, { access: { from: "OwnNamespace" } }, { bootstrap: { migrateFrom } }]) {
    const { ingress = [] } = policyOf(observationOf({ spec }));
    const ports = ingress.flatMap(({ ports = [] }) => ports.map(({ port }) => port));
    assert.deepEqual(new Set(ports.map((port) => typeof port)), new Set(["number"]));
  }
});

test("an adopted cluster stays open, whether its policy names the client port or has its number", () => {
  const observation = observationOf({});
  const wasOpen = (port: string | number) => {
    const content = { spec: { ingress: [{ ports: [{ port }] }] } };
    const objects = {
      "NetworkPolicy/c": { owner: "Ours", uid: "uid", hash: "", writtenAtMs: 0, content },
    } as const;
    return wasOpenBeforeAdoption({ ...observation, volumes: [], objects });
  };
  assert.deepEqual(["client", 2379, "metrics", 2381].map(wasOpen), [true, true, false, false]);
});

test("a mesh's tunnel admits the members and the operator, and other clients only if TLS protects the peer port", () => {
  const peers = [{ namespaceSelector: { matchLabels: { team: "shop" } } }];
  const sourcesOf = (port: number, mode: string, from: string) => {
    const tls = { peer: { mode }, client: { mode: "None" } };
    const rules = rulesFor(observationOf({ spec: { tls, access: { from, peers } } }), port);
    const text = JSON.stringify(rules.map((rule) => rule.from ?? "anyone"));
    return ["etcdlike.io/cluster", "operator", "shop", "anyone"].filter((one) => text.includes(one));
  };
  for (const port of [4143, 15_008]) {
    assert.deepEqual(sourcesOf(port, "Mutual", "Listed"), ["etcdlike.io/cluster", "operator", "shop"]);
    assert.ok(sourcesOf(port, "Mutual", "Anywhere").includes("anyone"));
    for (const from of ["Listed", "Anywhere"])
      assert.deepEqual(sourcesOf(port, "None", from), ["etcdlike.io/cluster", "operator"]);
  }
});
