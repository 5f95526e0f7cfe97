// Merges spec.template.pod into the members' Pods. The patch must not change the member's command, identity or data.

import { canonical } from "../lib/canonical.ts";
import type * as k8s from "../lib/manifests.ts";
import { strategicMerge } from "../lib/strategic-merge.ts";
import type { Cluster } from "../model/objects.ts";
import type { Settings } from "../model/observation.ts";
import { repositoryError, repositoryOf } from "./image.ts";

/** The patch is unvalidated user input. The result has the type PodSpec only if podTemplateError finds no problem. */
export function withTemplate(spec: k8s.PodSpec, { spec: { template } }: Cluster): k8s.PodSpec {
  return template.pod === undefined ? spec : (strategicMerge(spec, template.pod) as k8s.PodSpec);
}

/** Validates spec.template.pod. `spec` is the Pod spec before the patch. */
export function podTemplateError(
  spec: k8s.PodSpec,
  cluster: Cluster,
  settings: Settings,
): string | undefined {
  if (cluster.spec.template.pod === undefined) return undefined;
  if (settings.allowsPodTemplates !== true) {
    return (
      "spec.template.pod is not allowed (chart value allowPodTemplates), because it can give Pods " +
      "access to every Secret and ServiceAccount in the namespace"
    );
  }
  const merged = withTemplate(spec, cluster);
  const malformed = listTypeError(merged, ["containers", "initContainers", "volumes"], "");
  if (malformed !== undefined) return malformed;
  const containerError = listTypeError(mainContainer(merged), ["env", "volumeMounts"], "containers[0].");
  if (containerError !== undefined) return containerError;
  const [before, after] = [protectedPartsOf(spec, spec), protectedPartsOf(merged, spec)];
  const changed = Object.keys(before).find((part) => canonical(before[part]) !== canonical(after[part]));
  if (changed !== undefined) return `spec.template.pod must not change ${changed}`;
  const own = imagesOf(spec);
  return imagesOf(merged)
    .filter((image) => !own.includes(image))
    .map((image) => repositoryError(repositoryOf(image), settings))
    .find((problem) => problem !== undefined);
}

/** Checks only the types of the fields that this file reads; the API server validates the rest. */
function listTypeError<T>(of: T, fields: readonly (keyof T & string)[], path: string): string | undefined {
  const isObject = (item: unknown) => typeof item === "object" && item !== null && !Array.isArray(item);
  const wrong = fields.find((field) => {
    const list = of[field];
    return list !== undefined && !(Array.isArray(list) && list.every(isObject));
  });
  return wrong === undefined ? undefined : `spec.template.pod.${path}${wrong} must be a list of objects`;
}

/** Returns the images of all containers and image volumes. */
function imagesOf({ initContainers = [], containers, volumes = [] }: k8s.PodSpec): readonly string[] {
  const references = [
    ...[...initContainers, ...containers].map(({ image }) => image),
    ...volumes.map(({ image }) => image?.reference),
  ];
  return references.filter((image) => typeof image === "string");
}

/** Returns the Pod fields that the patch must not change, by description. List items not in `base` are ignored. */
function protectedPartsOf(spec: k8s.PodSpec, base: k8s.PodSpec): Readonly<Record<string, unknown>> {
  const { image, command, args, ports, env, volumeMounts } = mainContainer(spec);
  return {
    hostname: spec.hostname,
    subdomain: spec.subdomain,
    restartPolicy: spec.restartPolicy,
    "the member's volumes": itemsAlsoIn(base.volumes, spec.volumes, "name"),
    "image of the member's container": image,
    "command of the member's container": command,
    "args of the member's container": args,
    "ports of the member's container": ports,
    "environment variables that the operator sets": itemsAlsoIn(mainContainer(base).env, env, "name"),
    "the member's volume mounts": itemsAlsoIn(mainContainer(base).volumeMounts, volumeMounts, "mountPath"),
  };
}

/** Returns the member's container, which stays first after the merge unless the patch deletes the whole list. */
function mainContainer({ containers }: Partial<k8s.PodSpec>): Partial<k8s.Container> {
  return containers?.[0] ?? {};
}

function itemsAlsoIn<T>(base: readonly T[] | undefined, list: readonly T[] | undefined, key: keyof T) {
  return (list ?? []).filter((item) => base?.some((one) => one[key] === item[key]));
}
