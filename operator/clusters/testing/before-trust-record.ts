// Turns a simulated cluster into one that operator 0.5.0 has left behind.
import { annotations } from "../../api/group.ts";
import type * as k8s from "../../lib/manifests.ts";
import type { Run } from "./run.ts";

/** Makes the members read ca.crt from their Secrets. */
export function mountCasFromSecrets({ sim: { api, pods } }: Run): void {
  const isKept = ({ name }: { readonly name: string }) => !name.endsWith("-ca-bundle");
  for (const pod of pods.all) {
    const { containers, volumes = [] } = pod["spec"] as k8s.PodSpec;
    api.edit("pods", pod.metadata.name, {
      metadata: { annotations: { [annotations.peerCaBundle]: null, [annotations.clientCaBundle]: null } },
      spec: {
        volumes: volumes.filter(isKept),
        containers: containers.map(({ args, volumeMounts, ...rest }) => ({
          ...rest,
          args: args?.map((arg) => arg.replace(/etcdlike-(peer|client)-ca/, "etcdlike/$1")),
          volumeMounts: volumeMounts?.filter(isKept),
        })),
      },
    });
  }
}

/** Removes the record of trusted CAs from the status and the PVCs, and starts another operator. */
export function removeTrustRecord(run: Run): void {
  const { api } = run.sim;
  const certificates = run.cluster().status?.certificates?.map(({ trust: _, ...rest }) => rest);
  api.edit("etcdlikeclusters", "c", { status: { certificates } });
  for (const { metadata } of api.all("persistentvolumeclaims")) {
    const { trust: _, ...record } = JSON.parse(metadata.annotations?.[annotations.record] ?? "{}");
    api.edit("persistentvolumeclaims", metadata.name, {
      metadata: { annotations: { [annotations.record]: JSON.stringify(record) } },
    });
  }
  run.restartOperator();
}
