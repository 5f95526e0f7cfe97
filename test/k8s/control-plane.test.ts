// Tests the control plane harness that the other tests depend on.

import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { eventually } from "../../node/lib/testing/eventually.ts";
import { kubernetesVersions } from "../tools/toolchain.ts";
import { type ControlPlane, chosenRelease, startControlPlane } from "./support/control-plane.ts";
import { apply, type Cli, helmFor, kubectlFor } from "./support/kubectl.ts";

let plane: ControlPlane;
let kubectl: Cli;

before(async () => {
  plane = await startControlPlane({ withControllers: true });
  kubectl = await kubectlFor(plane.adminKubeconfig);
});
after(() => plane.stop());

test("kubectl and helm talk to a real API server", async () => {
  const version = JSON.parse(await kubectl("version", "-o", "json")) as Record<
    string,
    { gitVersion: string }
  >;
  assert.equal(version["serverVersion"]?.gitVersion, `v${kubernetesVersions[chosenRelease()]}`);
  const helm = await helmFor(plane.adminKubeconfig, plane.dir);
  assert.equal((await helm("list", "-o", "json")).trim(), "[]");
});

test("Helm 3 is available beside Helm 4", async () => {
  const helm = await helmFor(plane.adminKubeconfig, plane.dir, "helm-3");
  assert.match(await helm("version", "--short"), /^v3\./);
  assert.equal((await helm("list", "-o", "json")).trim(), "[]");
});

test("the controller manager garbage-collects the dependents of a deleted owner", async () => {
  await kubectl("create", "configmap", "owner");
  const uid = await kubectl("get", "configmap", "owner", "-o", "jsonpath={.metadata.uid}");
  const owned = {
    apiVersion: "v1",
    kind: "ConfigMap",
    metadata: {
      name: "owned",
      ownerReferences: [{ apiVersion: "v1", kind: "ConfigMap", name: "owner", uid }],
    },
  };
  assert.equal((await apply(kubectl, owned)).code, 0);
  await kubectl("delete", "configmap", "owner");
  await eventually("the owned object is gone", async () => {
    const outcome = await kubectl.attempt("get", "configmap", "owned");
    return outcome.code !== 0 && outcome.stderr.includes("NotFound");
  });
});

test("objects outlive a restart of the API server", async () => {
  await kubectl("create", "configmap", "kept", "--from-literal=a=1");
  await plane.killApiServer();
  assert.notEqual((await kubectl.attempt("get", "configmap", "kept")).code, 0);
  await plane.startApiServer();
  assert.equal(await kubectl("get", "configmap", "kept", "-o", "jsonpath={.data.a}"), "1");
});
