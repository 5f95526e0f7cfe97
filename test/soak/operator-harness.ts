// Runs the image's operator against a real API server, with more clusters than this machine could run. One stub process
// responds for all members, and this process reports their Pods as running. Needs root.
import { type ChildProcess, fork } from "node:child_process";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { KubeConfig } from "@kubernetes/client-node";
import { createTransport } from "../../node/common/kube/transport.ts";
import { isStatus, patchTypes } from "../../operator/kube/client.ts";
import { type KubeObject, kinds, resourcePath } from "../../operator/kube/objects.ts";
import { type ControlPlane, startControlPlane } from "../k8s/support/control-plane.ts";
import { installCrds, kubectlFor } from "../k8s/support/kubectl.ts";
import { type RunningOperator, startOperator } from "../k8s/support/operator.ts";
import { bundledProgram } from "../tools/bundle.ts";
import type { NewMember } from "./stub-members.ts";

type Client = ReturnType<typeof createTransport>;

type Pod = KubeObject & {
  readonly spec: {
    readonly containers: readonly { readonly args: readonly string[] }[];
    readonly volumes: readonly { readonly persistentVolumeClaim?: { readonly claimName: string } }[];
  };
};

export interface OperatorHarness {
  readonly operator: RunningOperator;
  /** An API server client with admin permissions. */
  readonly client: Client;
  readonly logFile: string;
  /** Creates an EtcdLikeCluster in the namespace `default`. */
  createCluster(name: string, spec: object): Promise<unknown>;
  stop(): Promise<void>;
}

export const namespace = "default";

/** `nodeFlags` are for the operator's process. */
export async function startOperatorHarness(nodeFlags: readonly string[] = []): Promise<OperatorHarness> {
  const plane = await startControlPlane({ withControllers: true });
  await installCrds(await kubectlFor(plane.adminKubeconfig));
  const operator = await startOperator(plane, [], commandOfPod(plane, nodeFlags));
  const config = new KubeConfig();
  config.loadFromFile(plane.adminKubeconfig);
  const client = createTransport(config, { userAgent: "etcdlike-bench" });
  const stub = fork(join(import.meta.dirname, "stub-members.ts"), { stdio: "inherit" });
  const stop = new AbortController();
  const kubelet = playKubelet(client, stub, stop.signal);
  const { apiVersion, kind } = kinds.cluster;
  return {
    operator,
    client,
    logFile: join(plane.dir, "operator.log"),
    createCluster: (name, spec) =>
      client.request({
        method: "POST",
        path: resourcePath(kinds.cluster, { namespace }),
        body: { apiVersion, kind, metadata: { name }, spec },
      }),
    async stop() {
      stop.abort();
      await kubelet;
      await operator.stop();
      stub.disconnect();
      await plane.stop();
    },
  };
}

/** Runs the image's bundle with a service account at its in-cluster path. */
function commandOfPod(plane: ControlPlane, nodeFlags: readonly string[]): [string, ...string[]] {
  const dir = "/var/run/secrets/kubernetes.io/serviceaccount";
  const script = `mount -t tmpfs tmpfs /var/run && mkdir -p ${dir} && cd ${dir} &&
    echo "$0" >token && echo "$1" >ca.crt && shift && exec env -i "$@"`;
  return [
    "unshare",
    ...["--mount", "sh", "-c", script, plane.adminToken, plane.ca],
    ...[`HOME=${dir}`, "KUBERNETES_SERVICE_HOST=127.0.0.1", `KUBERNETES_SERVICE_PORT=${plane.port}`],
    ...[process.execPath, ...nodeFlags, bundledProgram("operator/main.js")],
  ];
}

/** Gives every Pod a loopback address at which the stub responds, and marks the Pod as running. */
async function playKubelet(client: Client, stub: ChildProcess, signal: AbortSignal): Promise<void> {
  let count = 0;
  while (!signal.aborted) {
    const path = resourcePath(kinds.pod, { namespace });
    const { items } = (await client.request({
      method: "GET",
      path,
      query: { fieldSelector: "status.podIP=" },
    })) as { items: Pod[] };
    for (const pod of items) {
      const podIP = `127.77.${Math.floor(count / 200)}.${(count % 200) + 1}`;
      count++;
      await provision(client, pod);
      await register(stub, {
        address: `${podIP}:2379`,
        cluster: pod.metadata.labels?.["etcdlike.io/cluster"] ?? "",
        name: pod.metadata.name,
        peerUrl: flagOf(pod, "initial-advertise-peer-urls"),
      });
      const now = {
        phase: "Running",
        podIP,
        podIPs: [{ ip: podIP }],
        conditions: [{ type: "Ready", status: "True" }],
        containerStatuses: [
          {
            ...{ name: "etcdlike", image: "etcdlike", imageID: "etcdlike", ready: true, restartCount: 0 },
            state: { running: { startedAt: new Date().toISOString() } },
          },
        ],
      };
      await client.request({
        method: "PATCH",
        path: `${path}/${pod.metadata.name}/status`,
        contentType: patchTypes.merge,
        body: { status: now },
      });
    }
    await sleep(200);
  }
}

/** Creates a volume for the Pod's PVC. For a PVC that stays unbound, every reconcile lists the namespace's Events. */
async function provision(client: Client, pod: Pod): Promise<void> {
  const name = pod.spec.volumes.find((one) => one.persistentVolumeClaim)?.persistentVolumeClaim?.claimName;
  const spec = {
    claimRef: { namespace, name },
    capacity: { storage: "8Gi" },
    accessModes: ["ReadWriteOnce"],
    hostPath: { path: "/unused" },
  };
  const body = { apiVersion: "v1", kind: "PersistentVolume", metadata: { name }, spec };
  await client
    .request({ method: "POST", path: "/api/v1/persistentvolumes", body })
    .catch((error: unknown) => {
      // The Pod replaces an earlier one.
      if (!isStatus(error, 409)) throw error;
    });
}

function register(stub: ChildProcess, member: NewMember): Promise<void> {
  return new Promise((resolve) => {
    const onMessage = (name: unknown) => {
      if (name !== member.name) return;
      stub.off("message", onMessage);
      resolve();
    };
    stub.on("message", onMessage);
    stub.send(member);
  });
}

function flagOf(pod: Pod, flag: string): string {
  const found = pod.spec.containers[0]?.args.find((arg) => arg.startsWith(`--${flag}=`));
  if (found === undefined) throw new Error(`${pod.metadata.name} has no --${flag}`);
  return found.slice(flag.length + 3);
}
