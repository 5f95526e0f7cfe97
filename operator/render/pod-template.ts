// Merges spec.template.pod into the members' Pods. It must not change the member's own program, its identity and its
// data.
import type { Json } from "../api/schema.ts";
import { canonical } from "../lib/canonical.ts";
import { strategicMerge } from "../lib/strategic-merge.ts";
import type { Cluster } from "../model/objects.ts";
import type { Settings } from "../model/observation.ts";
import { problemOfRepository, repositoryOf } from "./image.ts";

type JsonObject = { readonly [key: string]: Json };

export function withTemplate(spec: JsonObject, { spec: { template } }: Cluster): JsonObject {
  return template.pod === undefined ? spec : (strategicMerge(spec, template.pod) as JsonObject);
}

/** `spec`: of the Pod without the template. */
export function problemOfTemplate(
  spec: JsonObject,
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
  const misshapen = misshapenOf(merged, ["containers", "initContainers", "volumes"], "");
  if (misshapen !== undefined) return misshapen;
  const ofMember = misshapenOf(memberOf(merged), ["env", "volumeMounts"], "containers[0].");
  if (ofMember !== undefined) return ofMember;
  const changed = keptParts.find(({ of }) => canonical(of(spec, spec)) !== canonical(of(merged, spec)));
  if (changed !== undefined) return `spec.template.pod must not change ${changed.what}`;
  const own = imagesOf(spec);
  return imagesOf(merged)
    .filter((image) => !own.includes(image))
    .map((image) => problemOfRepository(repositoryOf(image), settings))
    .find((problem) => problem !== undefined);
}

/** Checks the form of the fields that are read here; the API server checks the rest. */
function misshapenOf(of: JsonObject, fields: readonly string[], path: string): string | undefined {
  const isObject = (item: Json) => typeof item === "object" && item !== null && !Array.isArray(item);
  const wrong = fields.find((field) => {
    const list = of[field];
    return list !== undefined && !(Array.isArray(list) && list.every(isObject));
  });
  return wrong === undefined ? undefined : `spec.template.pod.${path}${wrong} must be a list of objects`;
}

/** Returns the images of containers, and of volumes that are made from an image. */
function imagesOf(spec: JsonObject): readonly string[] {
  const listed = (field: string) => (spec[field] ?? []) as readonly JsonObject[];
  const references = [
    ...["initContainers", "containers"].flatMap(listed).map(({ image }) => image),
    ...listed("volumes").map(({ image }) => (image as JsonObject | null | undefined)?.["reference"]),
  ];
  return references.filter((image) => typeof image === "string");
}

/** `of`: that part of a Pod's spec, of the things that `base` has. */
const keptParts: readonly {
  readonly what: string;
  readonly of: (spec: JsonObject, base: JsonObject) => Json;
}[] = [
  ...["hostname", "subdomain", "restartPolicy"].map((field) => ({
    what: field,
    of: (spec: JsonObject) => spec[field] ?? null,
  })),
  { what: "the member's volumes", of: (spec, base) => named(spec["volumes"], base["volumes"], "name") },
  ...["image", "command", "args", "ports"].map((field) => ({
    what: `${field} of the member's container`,
    of: (spec: JsonObject) => memberOf(spec)[field] ?? null,
  })),
  {
    what: "environment variables that the operator sets",
    of: (spec, base) => named(memberOf(spec)["env"], memberOf(base)["env"], "name"),
  },
  {
    what: "the member's volume mounts",
    of: (spec, base) => named(memberOf(spec)["volumeMounts"], memberOf(base)["volumeMounts"], "mountPath"),
  },
];

/** It comes first, as it does before the merge. */
function memberOf(spec: JsonObject): JsonObject {
  return (spec["containers"] as readonly JsonObject[] | undefined)?.[0] ?? {};
}

/** The items of `list` that `base` has, too. */
function named(list: Json | undefined, base: Json | undefined, key: string): Json {
  const known = ((base ?? []) as readonly JsonObject[]).map((item) => item[key]);
  return ((list ?? []) as readonly JsonObject[]).filter((item) => known.includes(item[key]));
}
