// What a restore records of its source: in the new data directory, and after `archive bootstrap` also in the archive.

import { joinLineages, type Lineage } from "../../../common/lineage.ts";
import type { Backup } from "../../../wire/rpc.ts";
import { directoryIdsOf } from "../../snapshot/descent.ts";
import type { Archive } from "../format/archive.ts";
import { encodeRecord, names } from "../format/format.ts";
import { unknownCluster } from "../format/legacy.ts";
import type { BootstrapRecord, RangeRecord } from "../format/records.ts";
import { openBootstrapOf } from "../read/bootstraps.ts";
import type { Overview } from "../read/overview.ts";
import type { Point } from "../read/points.ts";
import {
  endOf,
  endRevisionOf,
  endsOfReplaced,
  timelineOf,
  timelinesOfClusters,
  tipsOf,
} from "../read/timelines.ts";

/** The restored cluster keeps this, so that its timeline gets a parent, and replaces it unless that goes on. */
export type Ancestry = Pick<Backup, "range" | "lineage" | "endRevision" | "replaces">;

/** `stopped` has the IDs of the clusters that were stopped for good for this restore. */
export function ancestryOf(overview: Overview, { range, end }: Point, stopped: Lineage = []): Ancestry {
  const open = openBootstrapOf(overview);
  const isRepeated = !(open instanceof Error) && open?.rangeId === range.id && open.index === end.index;
  return {
    range: range.id,
    // Cluster IDs can recur, so this lineage has the IDs of data directories.
    lineage: joinLineages(...recordsUpTo(overview, range).map(({ members }) => directoryIdsOf(members))),
    endRevision: endRevisionOf(timelineOf(overview.tree, range)),
    replaces: joinLineages(stopped, isRepeated ? open.stoppedClusters : []),
  };
}

/** Returns the range's lineage as cluster IDs, for the operator, whose clusters never share one. */
export function clusterIdsOf(overview: Overview, range: RangeRecord): Lineage {
  const ids = recordsUpTo(overview, range).map(({ clusterId }) => clusterId);
  return joinLineages(ids.filter((id) => id !== unknownCluster));
}

/** Returns the records of the range and of all ranges that its data descends from, newest first. */
function recordsUpTo({ tree }: Overview, range: RangeRecord): readonly RangeRecord[] {
  return tree
    .ancestryOf(timelineOf(tree, range))
    .flatMap(({ ranges }) => ranges.toReversed().map(({ record }) => record))
    .filter(({ number }) => number <= range.number);
}

export interface Bootstrap
  extends Pick<BootstrapRecord, "index" | "revision" | "timeMs" | "startRevision" | "startedMs"> {
  readonly range: RangeRecord;
  readonly ancestry: Ancestry;
}

/** Stores a record, which supersedes all earlier ones. `overview` is the one that the restore has used. Rejects with an Error. */
export async function recordBootstrap(
  archive: Archive,
  { tree, lastNumber, bootstrapFiles }: Overview,
  { range, ancestry, ...fields }: Bootstrap,
): Promise<void> {
  const replaced = [timelineOf(tree, range), ...timelinesOfClusters(tree, ancestry.replaces)];
  const record: BootstrapRecord = {
    ...fields,
    lastRange: lastNumber,
    rangeId: range.id,
    stoppedClusters: ancestry.replaces,
    replaces: endsOfReplaced(tree, replaced),
    tips: tipsOf(tree).map(({ last }) => endOf(last)),
  };
  const name = names.bootstrap(lastNumber, (bootstrapFiles.at(-1)?.count ?? 0) + 1);
  if (!(await archive.create(name, [encodeRecord(record)])))
    throw new Error(`another restore has written ${name} meanwhile`);
}
