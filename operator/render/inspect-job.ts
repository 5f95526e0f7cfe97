// Renders the read-only Job that reads the last Raft log position from the volume of an unreachable member.

import { labels } from "../api/group.ts";
import { fnv1a } from "../lib/fnv1a.ts";
import type * as k8s from "../lib/manifests.ts";
import type { Cluster } from "../model/objects.ts";
import type { Settings } from "../model/observation.ts";
import type { Restore } from "../model/snapshot-objects.ts";
import { containerBasicsOf, jobWithPodSpec, podBasicsOf } from "./agent-job.ts";
import { tmpMount, tmpVolume } from "./pod-parts.ts";

const mountDir = "/survivor";

/** The Job's deadline. A volume that cannot be mounted within this time is most likely on a lost node. */
const inspectTimeoutSeconds = 120;

export function inspectJobNameOf(restore: string, member: string): string {
  return `${restore}-i${fnv1a(member).toString(36)}`;
}

export function inspectJobOf(of: {
  readonly restore: Restore;
  readonly kind: string;
  readonly cluster: Cluster;
  readonly member: string;
  readonly volumeName: string;
  readonly settings: Settings;
}): k8s.Job {
  const { restore, kind, cluster, member, volumeName, settings } = of;
  const { metadata } = restore;
  const name = inspectJobNameOf(metadata.name, member);
  return jobWithPodSpec(
    { name, owner: { kind, metadata }, activeDeadlineSeconds: inspectTimeoutSeconds, retries: 1, cluster },
    {
      ...podBasicsOf(cluster, settings),
      // While the member's Pod exists, the volume can only be mounted on that Pod's node.
      affinity: {
        podAffinity: {
          preferredDuringSchedulingIgnoredDuringExecution: [
            {
              weight: 100,
              podAffinityTerm: {
                topologyKey: "kubernetes.io/hostname",
                labelSelector: { matchLabels: { [labels.member]: member } },
              },
            },
          ],
        },
      },
      containers: [
        {
          ...containerBasicsOf(cluster, settings),
          args: ["inspect", `${mountDir}/data`, "--result-file=/dev/termination-log"],
          volumeMounts: [{ name: "survivor", mountPath: mountDir, readOnly: true }, tmpMount],
        },
      ],
      volumes: [{ name: "survivor", persistentVolumeClaim: { claimName: volumeName } }, tmpVolume],
    },
  );
}
