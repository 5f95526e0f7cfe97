// A small application in the namespace "shop", which responds only if its Deployment, Service, ConfigMap and Secret work.
import { inNodeNetwork, type KubeNode } from "./harness.ts";
import { images } from "./images.ts";
import { attempt } from "./shell.ts";

const clusterIp = "10.96.0.80";
const server = `echo "$STATE $PASSWORD" > /tmp/index.html; trap exit TERM; busybox httpd -f -p 8080 -h /tmp & wait`;

/** Returns the application's objects. Its Pods tolerate the taint. */
export function shop(taint: string): readonly object[] {
  const metadata = { name: "web", namespace: "shop" };
  const labels = { app: "web" };
  const container = {
    name: "web",
    image: images.pause,
    command: ["/bin/busybox", "sh", "-c", server],
    envFrom: [{ configMapRef: { name: "web" } }, { secretRef: { name: "web" } }],
    readinessProbe: { httpGet: { port: 8080 }, periodSeconds: 2 },
    volumeMounts: [{ name: "tmp", mountPath: "/tmp" }],
  };
  const pod = {
    containers: [container],
    volumes: [{ name: "tmp", emptyDir: {} }],
    tolerations: [{ key: taint, operator: "Exists" }],
  };
  const template = { metadata: { labels }, spec: pod };
  return [
    { apiVersion: "v1", kind: "Namespace", metadata: { name: "shop" } },
    { apiVersion: "v1", kind: "ConfigMap", metadata, data: { STATE: "open" } },
    { apiVersion: "v1", kind: "Secret", metadata, stringData: { PASSWORD: "secret" } },
    {
      apiVersion: "v1",
      kind: "Service",
      metadata,
      spec: { clusterIP: clusterIp, selector: labels, ports: [{ port: 8080 }] },
    },
    {
      apiVersion: "apps/v1",
      kind: "Deployment",
      metadata,
      spec: { replicas: 2, selector: { matchLabels: labels }, template },
    },
  ];
}

/** Requests the page through the Service, from a node. Returns "" if that fails. */
export async function shopResponse(node: KubeNode): Promise<string> {
  const request = ["3", "busybox", "wget", "-q", "-Y", "off", "-O", "-", `http://${clusterIp}:8080/`];
  const [command, args] = inNodeNetwork(node, "timeout", request);
  return (await attempt(command, ...args)).trim();
}
