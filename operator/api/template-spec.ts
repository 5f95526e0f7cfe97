// spec.template of EtcdLikeCluster: settings for the member Pods and the snapshot agent Pods.
import type * as k8s from "../lib/manifests.ts";
import { shortString, stringMap } from "./fields.ts";
import { integer, type Json, list, map, object, optional, quantity, unvalidated } from "./schema.ts";

const amounts = (kind: "requests" | "limits") =>
  map(quantity({ description: "A resource quantity, such as 500m or 1Gi." }), {
    description: `Resource ${kind} of the container, by resource name, such as cpu and memory.`,
    maxProperties: 16,
  });

const containerResources = (description: string) =>
  object({ requests: optional(amounts("requests")), limits: optional(amounts("limits")) }, { description });

export const templateSpec = object(
  {
    labels: optional(
      stringMap(
        "Additional labels for the member Pods. Keys must not start with etcdlike.io/. Changing it " +
          "triggers a rolling update.",
      ),
    ),
    annotations: optional(
      stringMap(
        "Additional annotations for the member Pods. Keys must not start with etcdlike.io/. Changing " +
          "it triggers a rolling update.",
      ),
    ),
    resources: optional(
      containerResources(
        "CPU and memory requests and limits of the member container. If unset, members of clusters that " +
          "0.5.0 or later has created request 100m CPU and 256Mi of memory, unless a LimitRange covers that resource. " +
          "Changing it triggers a rolling update.",
      ),
    ),
    agentResources: optional(
      containerResources(
        "CPU and memory requests and limits of the agent containers, which take, verify and restore " +
          "snapshots. If unset, they request 100m CPU and 256Mi memory, with limits of 2 CPUs and 1Gi. " +
          "Unless it sets ephemeral-storage, a Job that verifies a backup requests that by the size of the data.",
      ),
    ),
    agentLabels: optional(
      stringMap(
        "Additional labels for the Pods that take, verify and restore snapshots, for example labels " +
          "that an admission policy requires. Keys must not start with etcdlike.io/.",
      ),
    ),
    agentAnnotations: optional(
      stringMap("Additional annotations for the Pods that take, verify and restore snapshots."),
    ),
    nodeSelector: optional(
      stringMap("Node selector for the member Pods. Changing it triggers a rolling update."),
    ),
    tolerations: optional(
      list(unvalidated<k8s.Toleration>("A toleration, in the same format as in a Pod spec."), {
        description: "Tolerations for the member Pods. Changing it triggers a rolling update.",
        maxItems: 32,
      }),
    ),
    affinity: optional(
      unvalidated<k8s.Affinity>(
        "Affinity for the member Pods, in the same format as in a Pod spec. It applies in addition to " +
          "spec.spread. Changing it triggers a rolling update.",
      ),
    ),
    priorityClassName: optional(
      shortString("Name of the PriorityClass of the member Pods. Changing it triggers a rolling update."),
    ),
    pod: optional(
      unvalidated<Readonly<Record<string, Json>>>(
        "A strategic merge patch for the spec of the member Pods, for example to add sidecars, " +
          "environment variables, volumes, a ServiceAccount or a security context. It requires the chart " +
          "value allowPodTemplates, because it grants more access than the permission to create a " +
          "cluster otherwise does. Changing it triggers a rolling update.",
      ),
    ),
    terminationGracePeriodSeconds: integer({
      description:
        "Time that a member has to shut down gracefully, in seconds. Defaults to 30. Changing it " +
        "triggers a rolling update.",
      minimum: 1,
      maximum: 3600,
      default: 30,
    }),
  },
  {
    description: "Settings for the member Pods and for the Pods that take, verify and restore snapshots.",
    default: {},
    rules: [
      {
        rule: "!has(self.labels) || self.labels.all(name, !name.startsWith('etcdlike.io/'))",
        message: "labels with the prefix etcdlike.io/ are reserved for the operator",
        fieldPath: ".labels",
      },
      {
        rule: "!has(self.annotations) || self.annotations.all(name, !name.startsWith('etcdlike.io/'))",
        message: "annotations with the prefix etcdlike.io/ are reserved for the operator",
        fieldPath: ".annotations",
      },
      {
        rule: "!has(self.agentLabels) || self.agentLabels.all(name, !name.startsWith('etcdlike.io/'))",
        message: "labels with the prefix etcdlike.io/ are reserved for the operator",
        fieldPath: ".agentLabels",
      },
    ],
  },
);
