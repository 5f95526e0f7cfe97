// Recreation of deleted alias Services, on a real API server that allocates the addresses.
import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { eventually } from "../../node/lib/testing/eventually.ts";
import { type ControlPlane, startControlPlane } from "./support/control-plane.ts";
import { apply, type Cli, installCrds, kubectlFor } from "./support/kubectl.ts";
import { type RunningOperator, startOperator } from "./support/operator.ts";

let controlPlane: ControlPlane;
let kubectl: Cli;
let operator: RunningOperator;

before(async () => {
  controlPlane = await startControlPlane();
  kubectl = await kubectlFor(controlPlane.adminKubeconfig);
  await installCrds(kubectl);
  operator = await startOperator(controlPlane);
});
after(async () => {
  await operator?.stop();
  await controlPlane.stop();
});

const patch = (object: string, change: object) =>
  kubectl("patch", object, "--type=merge", "-p", JSON.stringify(change));
const read = (object: string, path: string) =>
  kubectl("get", object, "--ignore-not-found", "-o", `jsonpath=${path}`);
const addressesOf = (name: string) =>
  read(`service/${name}`, "{.spec.type} {.spec.clusterIP} {.spec.ports[0].name} {.spec.ports[0].nodePort}");

/** Creates a cluster whose alias has a type and a port name that are not in the spec, like an adopted Service. */
async function aliasOfType(name: string, type: string): Promise<string> {
  const spec = { replicas: 0, services: { aliases: [{ name }] } };
  await apply(kubectl, {
    apiVersion: "etcdlike.io/v1alpha1",
    kind: "EtcdLikeCluster",
    metadata: { name },
    spec,
  });
  const recorded = () => read(`elc/${name}`, "{.status.aliases[0].type}");
  await eventually("the alias is recorded", async () => (await recorded()) === "ClusterIP");
  await patch(`service/${name}`, {
    spec: { type, ports: [{ name: "etcd-client", port: 2379, targetPort: "client" }] },
  });
  await eventually("its new type is recorded", async () => (await recorded()) === type);
  return addressesOf(name);
}

async function recreationEventOf(name: string): Promise<string> {
  const selector = `--field-selector=reason=ServiceRecreated,involvedObject.name=${name}`;
  const message = () => kubectl("get", "events", selector, "-o", "jsonpath={.items[*].message}");
  await eventually("the Service is recreated", async () => (await message()) !== "");
  return message();
}

test("a deleted alias Service is recreated with the same cluster IP, port name and node port", async () => {
  const before = await aliasOfType("kept", "NodePort");
  assert.match(before, /^NodePort [\d.]+ etcd-client \d+$/);
  await kubectl("delete", "service/kept");
  assert.match(await recreationEventOf("kept"), /kept its cluster IP [\d.]+, and kept its node port \d+$/);
  assert.equal(await addressesOf("kept"), before);
});

test("a deleted LoadBalancer alias Service is recreated as NodePort when the spec does not request a load balancer", async () => {
  const before = await aliasOfType("balanced", "LoadBalancer");
  await kubectl("delete", "service/balanced");
  assert.match(await recreationEventOf("balanced"), /lost its load balancer/);
  assert.equal(await addressesOf("balanced"), before.replace("LoadBalancer", "NodePort"));
});

test("an alias whose cluster IP was taken by another Service is recreated with a new IP, and the Event reports it", async () => {
  const [, clusterIP, , nodePort] = (await aliasOfType("moved", "NodePort")).split(" ");
  await patch("elc/moved", { spec: { paused: true } });
  await eventually("the cluster is paused", async () =>
    (await read("elc/moved", "{.status.conditions[*].reason}")).includes("Paused"),
  );
  await kubectl("delete", "service/moved");
  const other = {
    apiVersion: "v1",
    kind: "Service",
    metadata: { name: "other" },
    spec: { clusterIP, ports: [{ port: 80 }] },
  };
  assert.equal((await apply(kubectl, other)).code, 0);
  await patch("elc/moved", { spec: { paused: false } });
  const message = await recreationEventOf("moved");
  const [, now] = (await addressesOf("moved")).split(" ");
  assert.ok(
    message.endsWith(
      `changed its cluster IP from ${clusterIP} to ${now}, and kept its node port ${nodePort}`,
    ),
    message,
  );
});

test("a headless alias gets its EndpointSlice on a platform that restricts the addresses of Pods", async () => {
  const spec = { replicas: 0, services: { aliases: [{ name: "hosts", ordinals: { prefix: "host" } }] } };
  await apply(kubectl, {
    apiVersion: "etcdlike.io/v1alpha1",
    kind: "EtcdLikeCluster",
    metadata: { name: "named" },
    spec,
  });
  await kubectl("wait", "--for=condition=ObjectsReady", "elc/named", "--timeout=60s");
  assert.equal(await read("endpointslice/hosts-etcdlike", "{.addressType}"), "IPv4");
});
