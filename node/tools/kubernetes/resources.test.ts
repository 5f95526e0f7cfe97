// test/k8s/undo.test.ts compares the table of built-in resources with a real kube-apiserver.

import assert from "node:assert/strict";
import { test } from "node:test";
import { utf8 } from "../../lib/bytes.ts";
import { builtInResources, crdNameOf, resourceNamed, resourceOfCrd } from "./resources.ts";

function crd(name: string, names: object, scope = "Namespaced") {
  return resourceOfCrd(
    name,
    utf8(JSON.stringify({ kind: "CustomResourceDefinition", spec: { names, scope } })),
  );
}

const resources = [
  ...builtInResources,
  crd("services.serving.knative.dev", { kind: "Service", singular: "service", shortNames: ["ksvc"] }),
  crd("octopi.example.com", { kind: "Octopus", singular: "kraken" }, "Cluster"),
  resourceOfCrd("vaults.example.com", utf8("k8s:enc:aescbc:v1:key1:abc")),
];

test("a kind is found by the names that kubectl accepts", () => {
  for (const [typed, path] of [
    ...["deployment", "Deployment", "deploy", "deployments.apps", "deployments.v1.apps"].map((one) => [
      one,
      "deployments",
    ]),
    ...["svc", "service.core", "services.v1."].map((one) => [one, "services/specs"]),
    ...["ksvc", "service.serving.knative.dev"].map((one) => [one, "serving.knative.dev/services"]),
    ...["Octopus", "octopi", "kraken"].map((one) => [one, "example.com/octopi"]),
    ["vaults", "example.com/vaults"],
    ["endpoints", "services/endpoints"],
    ["node", "minions"],
    ["rc", "controllers"],
    ["ingresses", "ingress"],
    ["networkpolicies", "networkpolicies"],
    ["crd", "apiextensions.k8s.io/customresourcedefinitions"],
    ["deployments.batch", undefined],
    ["minions", undefined],
  ])
    assert.equal(resourceNamed(typed ?? "", resources)?.path, path, typed);
});

test("an ambiguous kind is rejected with the choices", () => {
  assert.throws(
    () => resourceNamed("Service", resources),
    /one of services\.core, services\.serving\.knative\.dev$/,
  );
});

test("the scope of a custom resource comes from its CRD, unless that is encrypted", () => {
  const scopes = ["ksvc", "octopi", "vaults"].map((typed) => resourceNamed(typed, resources)?.isNamespaced);
  assert.deepEqual(scopes, [true, false, undefined]);
});

test("only the path of a custom resource has a CRD", () => {
  const paths = ["example.com/octopi", "apiregistration.k8s.io/apiservices", "services/specs", "pods"];
  assert.deepEqual(paths.map(crdNameOf), ["octopi.example.com", undefined, undefined, undefined]);
});
