// Renders a member's Pod as it was when the member was last healthy (model/previous-pod.ts).

import { annotations } from "../api/group.ts";
import { canonical } from "../lib/canonical.ts";
import type * as k8s from "../lib/manifests.ts";
import { definedOf } from "../model/defined.ts";
import type { Observation } from "../model/observation.ts";
import type { PreviousPod, RejectedUpdate } from "../model/previous-pod.ts";
import { podOf } from "./pod.ts";

export function restoredPodOf(
  observation: Observation,
  name: string,
  { previous, rejectedUpdate }: { readonly previous: PreviousPod; readonly rejectedUpdate?: RejectedUpdate },
): k8s.Pod {
  const { metadata, spec, ...pod } = podOf(withSpecOf(previous, observation), name, "existing");
  const withResources = (container: k8s.Container) => ({
    ...container,
    ...definedOf({ resources: previous.resources[container.name] }),
  });
  const mark = rejectedUpdate && { [annotations.rejectedUpdate]: canonical(rejectedUpdate) };
  return {
    ...pod,
    metadata: { ...metadata, annotations: { ...metadata.annotations, ...mark } },
    spec: {
      ...spec,
      containers: spec.containers.map(withResources),
      ...definedOf({ initContainers: spec.initContainers?.map(withResources) }),
    },
  };
}

/** Returns the observation as if the cluster still had the recorded spec. */
export function withSpecOf({ spec }: PreviousPod, observation: Observation): Observation {
  return { ...observation, cluster: { ...observation.cluster, spec } };
}

const referenceFields = ["secret", "secretRef", "secretKeyRef", "persistentVolumeClaim"];

/** Returns the references to Secrets and PVCs at any depth of a Pod's spec, as canonical JSON. */
export function referencesOf(value: unknown): readonly string[] {
  if (typeof value !== "object" || value === null) return [];
  return Object.entries(value).flatMap(([field, inner]) =>
    referenceFields.includes(field) ? [canonical({ [field]: inner })] : referencesOf(inner),
  );
}
