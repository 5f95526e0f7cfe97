// A Pod, a Lease and an Event of typical sizes, and the values that a real kube-apiserver stores for them.
import { execFileSync } from "node:child_process";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { startControlPlane } from "../k8s/support/control-plane.ts";
import { start } from "../tools/member.ts";
import { toolPath } from "../tools/toolchain.ts";
import { ApiClient } from "./api-client.ts";

export const pods = "/api/v1/namespaces/default/pods";

/** Returns a Pod that takes about 15 kB in the store, with its managed fields. */
export function podNamed(name: string): object {
  const probe = { httpGet: { path: "/healthz", port: 8080 } };
  const containers = ["application", "proxy", "logs", "metrics"].map((container) => ({
    name: container,
    image: `images.example/team/${container}:1.24.3`,
    env: Array.from({ length: 19 }, (_, i) => ({
      name: `APPLICATION_SETTING_${i}`,
      value: `service-${i}.team.svc.cluster.local`,
    })),
    resources: { requests: { cpu: "100m", memory: "128Mi" }, limits: { memory: "256Mi" } },
    livenessProbe: probe,
    readinessProbe: probe,
  }));
  return { metadata: { name, labels: { application: "shop" } }, spec: { containers } };
}

/** Creates the ServiceAccount without which kube-apiserver rejects Pods. */
export async function createServiceAccount(client: ApiClient): Promise<void> {
  await client.call("POST", "/api/v1/namespaces/default/serviceaccounts", { metadata: { name: "default" } });
}

const metadata = { name: "sample" };
const samples = [
  { file: "pod", path: pods, body: podNamed(metadata.name) },
  {
    file: "lease",
    path: "/apis/coordination.k8s.io/v1/namespaces/default/leases",
    body: {
      metadata,
      spec: { holderIdentity: "node-1", leaseDurationSeconds: 40, renewTime: "2026-01-01T00:00:00.000000Z" },
    },
  },
  {
    file: "event",
    path: "/api/v1/namespaces/default/events",
    body: {
      metadata,
      involvedObject: { apiVersion: "v1", kind: "Pod", namespace: "default", name: metadata.name },
      reason: "Pulled",
      message: 'Successfully pulled image "images.example/team/application:1.24.3" in 1.2s',
      source: { component: "kubelet", host: "node-1" },
      type: "Normal",
    },
  },
];

let directory: Promise<string> | undefined;

/** Returns a temporary directory with the stored values in the files `pod`, `lease` and `event`. */
export function storedObjects(): Promise<string> {
  directory ??= readStoredObjects();
  return directory;
}

async function readStoredObjects(): Promise<string> {
  const dir = mkdtempSync(join(tmpdir(), "objects-test-"));
  process.once("exit", () => rmSync(dir, { recursive: true, force: true }));
  const etcdctl = await toolPath("etcdctl");
  const member = await start({ kind: "etcd" });
  const plane = await startControlPlane({
    release: "newest",
    storage: { flags: [`--etcd-servers=${member.clientUrl}`] },
  });
  const client = new ApiClient(plane);
  try {
    await createServiceAccount(client);
    for (const { file, path, body } of samples) {
      await client.call("POST", path, body);
      const get = ["get", `/registry/${file}s/default/${metadata.name}`, "--write-out=json"];
      const { kvs } = JSON.parse(String(execFileSync(etcdctl, [`--endpoints=${member.endpoint}`, ...get])));
      const value = Buffer.from(kvs[0].value, "base64");
      console.log(`kube-apiserver stores the ${file} in ${value.length} bytes`);
      writeFileSync(join(dir, file), value);
    }
    return dir;
  } finally {
    client.close();
    await plane.stop();
    await member.stop();
  }
}
