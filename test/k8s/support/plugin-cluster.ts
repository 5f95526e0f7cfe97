// A cluster that the kubectl plugin can reach through a real API server: a real member, and a stand-in for the part of a
// kubelet that forwards ports and serves logs. No operator runs.

import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:https";
import { type AddressInfo, connect } from "node:net";
import { WebSocketServer } from "ws";
import type { KeyPair } from "../../../node/common/pki/port.ts";
import { start } from "../../tools/member.ts";
import { apply, type Cli, installCrds } from "./kubectl.ts";
import { restricted } from "./strictness.ts";

/** Creates the cluster `first` in the namespace default. Returns a function that stops its member and its kubelet. */
export async function startPluginCluster(kubectl: Cli, serving: KeyPair): Promise<() => Promise<void>> {
  const member = await start({ kind: "etcdlike" });
  const kubelet = createServer({ cert: serving.certPem, key: serving.keyPem }, (_, response) =>
    response.end("2026-01-01T00:00:00Z a log line\n"),
  );
  // Every port of the Pod leads to the member's client port, which serves /metrics too.
  new WebSocketServer({ server: kubelet }).on("connection", (client) => {
    for (const channel of [0, 1]) client.send(Buffer.of(channel, 0, 0));
    const upstream = connect(member.ports.client, "127.0.0.1");
    upstream.on("data", (bytes: Buffer) => client.send(Buffer.concat([Buffer.of(0), bytes])));
    upstream.on("error", () => client.terminate()).on("close", () => client.close());
    client.on("message", (message: Buffer) => upstream.write(message.subarray(1)));
    client.on("error", () => upstream.destroy()).on("close", () => upstream.destroy());
  });
  await once(kubelet.listen(0, "127.0.0.1"), "listening");

  await installCrds(kubectl);
  const labels = { "etcdlike.io/cluster": "first", "etcdlike.io/member": "first-0" };
  const created = await apply(
    kubectl,
    { apiVersion: "v1", kind: "ServiceAccount", metadata: { name: "default" } },
    { apiVersion: "v1", kind: "Node", metadata: { name: "node" } },
    {
      apiVersion: "v1",
      kind: "Pod",
      metadata: { name: "first-0", labels },
      spec: {
        nodeName: "node",
        containers: [{ name: "etcdlike", image: "etcdlike", securityContext: restricted }],
      },
    },
    {
      apiVersion: "etcdlike.io/v1alpha1",
      kind: "EtcdLikeCluster",
      metadata: { name: "first" },
      spec: { replicas: 1, storage: { size: "1Gi" }, tls: { client: { mode: "None" } } },
    },
  );
  assert.equal(created.code, 0, created.stderr);
  await patchStatus(kubectl, "node/node", {
    addresses: [{ type: "InternalIP", address: "127.0.0.1" }],
    daemonEndpoints: { kubeletEndpoint: { Port: (kubelet.address() as AddressInfo).port } },
  });
  await patchStatus(kubectl, "elc/first", {
    members: [{ name: "first-0", role: "Leader", health: "Healthy", since: "2026-01-01T00:00:00Z" }],
  });
  return async () => {
    kubelet.close();
    await member.stop();
  };
}

export function patchStatus(kubectl: Cli, object: string, status: object): Promise<string> {
  return kubectl("patch", object, "--subresource=status", "--type=merge", "-p", JSON.stringify({ status }));
}
