// Keeps the Pods of members apart, so that one node or zone that fails does not take the quorum.
import { labels } from "../api/group.ts";
import type { Json } from "../api/schema.ts";
import type { Cluster } from "../model/objects.ts";

type JsonObject = { readonly [key: string]: Json };

const preferred = "preferredDuringSchedulingIgnoredDuringExecution";
const highestWeight = 100;

/** Returns the fields of a Pod's spec that follow from spec.spread. They are part of the template's hash. */
export function spreadOf({ metadata, spec: { spread } }: Cluster): JsonObject {
  if (spread.mode === "None") return {};
  return {
    topologySpreadConstraints: spread.topologyKeys.map((topologyKey) => ({
      maxSkew: 1,
      topologyKey,
      whenUnsatisfiable: spread.mode === "Required" ? "DoNotSchedule" : "ScheduleAnyway",
      labelSelector: { matchLabels: { [labels.cluster]: metadata.name } },
    })),
  };
}

/**
 * Adds to the Pod of the member `name` what only the scheduler reads. It is not part of the hash: running members need no
 * restart for it.
 *
 * A replacement is scheduled while the member that it replaces still has its Pod. If that one counted, all nodes would look
 * alike, and two of three members could end up on one. The scheduler also ignores preferred constraints altogether on nodes
 * that lack one of their keys, as nodes without zones do, so the same wish is given as an anti-affinity, too.
 */
export function withPlacement(
  spec: JsonObject,
  { metadata, spec: { spread }, status }: Cluster,
  name: string,
): JsonObject {
  if (spread.mode === "None") return spec;
  const replaced = status?.operation?.replacement === name ? status.operation.member : undefined;
  const withoutReplaced = (selector: JsonObject): JsonObject =>
    replaced === undefined
      ? selector
      : appended(selector, "matchExpressions", [
          { key: labels.member, operator: "NotIn", values: [replaced] },
        ]);
  const topologySpreadConstraints = listIn(spec, "topologySpreadConstraints").map((constraint) =>
    constraint["labelSelector"] === undefined
      ? constraint
      : { ...constraint, labelSelector: withoutReplaced(objectIn(constraint, "labelSelector")) },
  );
  if (spread.mode === "Required") return { ...spec, topologySpreadConstraints };
  const labelSelector = withoutReplaced({ matchLabels: { [labels.cluster]: metadata.name } });
  const terms = spread.topologyKeys.map((topologyKey) => ({
    weight: highestWeight,
    podAffinityTerm: { topologyKey, labelSelector },
  }));
  const affinity = objectIn(spec, "affinity");
  const podAntiAffinity = appended(objectIn(affinity, "podAntiAffinity"), preferred, terms);
  return { ...spec, topologySpreadConstraints, affinity: { ...affinity, podAntiAffinity } };
}

function appended(object: JsonObject, field: string, items: readonly JsonObject[]): JsonObject {
  return { ...object, [field]: [...listIn(object, field), ...items] };
}

function objectIn(object: JsonObject, field: string): JsonObject {
  return (object[field] ?? {}) as JsonObject;
}

/** Users write these fields, and nothing has checked them yet: what is no list counts as one item. */
function listIn(object: JsonObject, field: string): readonly JsonObject[] {
  return [object[field] ?? []].flat() as readonly JsonObject[];
}
