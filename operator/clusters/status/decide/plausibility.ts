// Finds values in the spec that are valid but probably not meant. They are only reported, and still apply as written.
import type { Destination } from "../../../api/artifact.ts";
import type { ClusterSpec } from "../../../api/cluster-spec.ts";
import { labels } from "../../../api/group.ts";
import type { ClusterConditionOf } from "../../../api/reasons.ts";
import { amountOf, milliValueOf } from "../../../lib/quantity.ts";
import { conditionOf } from "../../../model/conditions.ts";
import type { Observation } from "../../../model/observation.ts";
import { placeOf, sourceIn } from "../../../render/artifact.ts";

export function plausibilityConditionOf(
  observation: Observation,
): readonly ClusterConditionOf<"SpecPlausible">[] {
  const type = "SpecPlausible";
  const { cluster } = observation;
  const tiny = tinyQuantitiesOf(cluster.spec).join("; ");
  if (tiny !== "") return [{ type, isTrue: false, reason: "TinyQuantity", message: tiny }];
  const zone = zoneMistakeOf(observation);
  if (zone !== undefined) return [{ type, isTrue: false, reason: "ZoneWithoutMembers", message: zone }];
  const recovery = recoveryMistakeOf(observation);
  if (recovery !== undefined) return [{ type, isTrue: false, reason: "BackupsElsewhere", message: recovery }];
  return [{ type, isTrue: true, reason: "Plausible", message: "" }];
}

/** Finds numbers of bytes with the unit m, which means a thousandth, and memory or volumes of less than 1Mi. */
function tinyQuantitiesOf({
  storage,
  template,
  prefixQuotas = [],
  maintenance,
}: ClusterSpec): readonly string[] {
  const sizes: Record<string, string | number | undefined> = { "storage.size": storage.size };
  for (const field of ["resources", "agentResources"] as const) {
    for (const kind of ["requests", "limits"] as const) {
      for (const [name, value] of Object.entries(template[field]?.[kind] ?? {})) {
        if (/^(memory|ephemeral-storage|hugepages-.*)$/.test(name))
          sizes[`template.${field}.${kind}.${name}`] = value;
      }
    }
  }
  return Object.entries({
    ...sizes,
    ...Object.fromEntries(prefixQuotas.map(({ bytes }, i) => [`prefixQuotas[${i}].bytes`, bytes])),
    "maintenance.defrag.freeSpaceAbove": maintenance.defrag?.freeSpaceAbove,
    "maintenance.defrag.minReclaim": maintenance.defrag?.minReclaim,
  }).flatMap(([path, value = 0]) => {
    const isTiny = amountOf(value) > 0 && amountOf(value) < 2 ** 20;
    if (!isTiny || !(path in sizes || /[mun]$/.test(String(value)))) return [];
    return `spec.${path} is ${value}, which is ${milliValueOf(value) / 1_000} bytes: use a unit such as Mi or Gi`;
  });
}

/** The operator cannot read Nodes, so it compares the preferred zones with those of the members. */
function zoneMistakeOf({ cluster, members, zones }: Observation): string | undefined {
  const { replicas, leadership: { preferredZones = [] } = {} } = cluster.spec;
  const found = members.flatMap(({ metadata }) => zones?.[metadata.name] ?? []);
  if (found.length === 0 || found.length < replicas) {
    // A restarting member has no zone, which must not make the condition flap.
    const { reason, observedGeneration, message } = conditionOf(cluster, "SpecPlausible") ?? {};
    return reason === "ZoneWithoutMembers" && observedGeneration === cluster.metadata.generation
      ? message
      : undefined;
  }
  const empty = preferredZones.filter((zone) => !found.includes(zone));
  const hasSpareZones =
    preferredZones.length > replicas && found.every((zone) => preferredZones.includes(zone));
  if (empty.length === 0 || hasSpareZones) return undefined;
  const names = [...new Set(found)].filter(Boolean).toSorted().join(", ");
  const actual =
    names === ""
      ? "the members' nodes have no label topology.kubernetes.io/zone"
      : `the members are in ${names}`;
  return `spec.leadership.preferredZones names ${empty.join(", ")}, where no member runs; ${actual}`;
}

/** A bootstrap that may start empty is next read after a disaster, when it is too late to notice that the backups have moved. */
function recoveryMistakeOf(observation: Observation): string | undefined {
  const { bootstrap, backup } = observation.cluster.spec;
  const { ifNoBackup, latest, archive } = bootstrap?.restoreFrom ?? {};
  if (ifNoBackup !== "StartEmpty") return undefined;
  const outcome = "so a recovery would restore old data or start empty";
  if (archive !== undefined) {
    const written = backup?.continuous && directoryOf(backup.continuous.destination);
    if (written === directoryOf(archive)) return undefined;
    const actual =
      written === undefined ? "the cluster has no spec.backup.continuous" : `the archive goes to ${written}`;
    return `spec.bootstrap.restoreFrom.archive names ${directoryOf(archive)}, but ${actual}, ${outcome}`;
  }
  const written = scheduledPlacesOf(observation);
  if (latest === undefined || written.length === 0 || written.includes(directoryOf(latest))) return undefined;
  return `spec.bootstrap.restoreFrom.latest names ${directoryOf(latest)}, but the scheduled snapshots go to ${written[0]}, ${outcome}`;
}

/** Returns where the newest snapshot of each schedule goes, sorted. */
function scheduledPlacesOf({ cluster, snapshots }: Observation): readonly string[] {
  const oldestFirst = snapshots
    .filter(
      ({ metadata, spec }) =>
        spec.clusterRef.name === cluster.metadata.name && metadata.labels?.[labels.schedule] !== undefined,
    )
    .toSorted((a, b) =>
      (a.metadata.creationTimestamp ?? "").localeCompare(b.metadata.creationTimestamp ?? ""),
    );
  const bySchedule = new Map(
    oldestFirst.map(({ metadata, spec }) => [
      metadata.labels?.[labels.schedule],
      directoryOf(spec.destination),
    ]),
  );
  return [...bySchedule.values()].sort();
}

function directoryOf(destination: Destination): string {
  return placeOf(sourceIn(destination, ""));
}
