// Chooses the history whose newest backup `restore --latest` restores. It never chooses between unrelated ones. Pure.

import { historyText } from "../../node/common/lineage.ts";
import type { RestoreSpec } from "../api/restore.ts";
import { lineageOfCluster, lineageOfSnapshot } from "../model/history.ts";
import type { Cluster } from "../model/objects.ts";
import {
  lastListingsOf,
  otherHistoryTextsOf,
  snapshotHistoriesOf,
  summaryOf,
} from "../model/other-histories.ts";
import type { Snapshot } from "../model/snapshot-objects.ts";

export type ChosenHistory =
  /** `isOwn` says whether the cluster's archive belongs to the history too. */
  | { readonly kind: "objects"; readonly snapshots: readonly Snapshot[]; readonly isOwn: boolean }
  /** The history has files in a destination, and its EtcdLikeSnapshots are gone. */
  | { readonly kind: "files"; readonly source: Partial<RestoreSpec>; readonly description: string };

/** `wanted` is the value of --history. Throws an Error that lists the histories if it is needed and missing, or unknown. */
export function chooseHistory(
  cluster: Cluster,
  snapshots: readonly Snapshot[],
  wanted: string | undefined,
): ChosenHistory {
  const histories = snapshotHistoriesOf(cluster, snapshots);
  const { own, others } = histories;
  const lineage = lineageOfCluster(cluster);
  const ownChoice = { kind: "objects", snapshots: own, isOwn: true } as const;
  const hasArchive = cluster.status?.archive?.lastRecoverableTime !== undefined;
  const ownSummary = summaryOf(own);
  const ownText =
    ownSummary === undefined ? `history ${lineage.at(-1)} (the archive)` : historyText(ownSummary);
  const texts = [
    ...(own.length > 0 || hasArchive ? [`${ownText}, which is the cluster's own`] : []),
    ...otherHistoryTextsOf(cluster, histories, { isOwnNameOnly: wanted === undefined }),
  ];
  if (wanted === undefined) {
    const all = [...others.flat(), ...own];
    if (texts.length < 2 || predatesHistories(cluster, all)) return { ...ownChoice, snapshots: all };
    const problem = `cluster ${cluster.metadata.name} has backups of ${texts.length} unrelated histories`;
    throw new Error(
      `${problem}, so choose one with --history, --timeline or --snapshot: ${texts.join("; ")}`,
    );
  }
  const isWanted = (snapshot: Snapshot) => lineageOfSnapshot(snapshot).includes(wanted);
  if (lineage.includes(wanted) || own.some(isWanted)) return ownChoice;
  const other = others.find((history) => history.some(isWanted));
  if (other !== undefined) return { kind: "objects", snapshots: other, isOwn: false };
  for (const listing of lastListingsOf(histories)) {
    const found = listing.status?.otherHistories?.find(({ id }) => id === wanted);
    if (found !== undefined)
      return { kind: "files", source: latestBeside(listing, wanted), description: historyText(found) };
  }
  throw new Error(
    `cluster ${cluster.metadata.name} has no backups of history "${wanted}"; it has: ${texts.join("; ") || "none"}`,
  );
}

/** Returns the source of a restore that chooses among the files in the snapshot's destination. */
export function latestBeside({ spec }: Snapshot, history?: string): Partial<RestoreSpec> {
  const identity = spec.encryption?.identitySecretRef;
  return {
    latest: { ...spec.destination, ...(history && { history }) },
    ...(identity && { identitySecretRef: identity }),
  };
}

/** Whether only releases before 0.6.0 have made the backups. They did not record restores, so the newest one is taken. */
function predatesHistories({ status }: Cluster, snapshots: readonly Snapshot[]): boolean {
  const hasNewArchive = status?.lineage !== undefined && status.archive !== undefined;
  return !hasNewArchive && snapshots.every((one) => one.status?.lineage === undefined);
}
