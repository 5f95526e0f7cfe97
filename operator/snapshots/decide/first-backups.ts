// Finds the backup locations of a restored cluster that do not know of its restore yet. A restore writes its record only beside
// its source, so a recovery from another location would still bring back the discarded data. The function is pure.
import type { ArtifactSource } from "../../api/artifact.ts";
import type { Cluster } from "../../model/objects.ts";
import type { Schedule, Snapshot } from "../../model/snapshot-objects.ts";
import { archiveIn } from "../../render/archive.ts";
import { sourceIn, uriOf, uriOfSource } from "../../render/artifact.ts";

export interface Backups {
  readonly cluster: Cluster;
  readonly schedules: readonly Schedule[];
  readonly snapshots: readonly Snapshot[];
}

export interface AwaitedLocation {
  readonly uri: string;
  /** True if the restored cluster's snapshot has failed there, so that waiting is of no use. */
  readonly hasFailed: boolean;
}

/** `source` is undefined for a restore that has left no record, such as one from a survivor. */
export function awaitedLocationsOf(
  { cluster: { metadata, spec, status = {} }, schedules, snapshots }: Backups,
  source: ArtifactSource | undefined,
): readonly AwaitedLocation[] {
  const isIn = (uri: string, dir: string) => `${uri}/`.startsWith(`${dir}/`);
  const awaited: AwaitedLocation[] = [];
  const destination = spec.backup?.continuous?.destination;
  if (
    destination !== undefined &&
    !status.archive?.ranges?.some(({ clusterId }) => clusterId === status.clusterId)
  )
    awaited.push({ uri: uriOfSource(archiveIn(destination, metadata)), hasFailed: false });
  const active = schedules.filter((one) => one.spec.clusterRef.name === metadata.name && !one.spec.suspend);
  for (const uri of new Set(
    active.map((one) => uriOfSource(sourceIn(one.spec.template.destination, metadata.name))),
  )) {
    const own = snapshots.filter(
      (one) => one.status?.clusterId === status.clusterId && isIn(uriOf(one), uri),
    );
    const phases = own.map((one) => one.status?.phase);
    if (!phases.includes("Succeeded")) awaited.push({ uri, hasFailed: phases.includes("Failed") });
  }
  const isRecorded = source !== undefined && status.restoredData?.missingRecord === undefined;
  return awaited.filter(({ uri }) => !(isRecorded && isIn(uriOfSource(source), uri)));
}
