// What the status of a cluster says about its snapshots and its archive.
import type { ClusterStatus } from "../../api/cluster-status.ts";
import { secondTime } from "../../lib/time.ts";
import type { Observation } from "../../model/observation.ts";
import { takenMsOf } from "../../model/snapshot-objects.ts";

export function backupStatusOf({
  cluster,
  snapshots,
  pods,
  archive = cluster.status?.archive,
}: Observation): Pick<ClusterStatus, "lastBackup" | "restoredFrom" | "archive"> {
  const [newest] = snapshots
    .filter(
      ({ metadata, spec }) =>
        spec.clusterRef.name === cluster.metadata.name && metadata.deletionTimestamp === undefined,
    )
    .filter(({ status }) =>
      status?.conditions?.some((one) => one.type === "Verified" && one.status === "True"),
    )
    .toSorted((a, b) => takenMsOf(b) - takenMsOf(a));
  const { artifact, revision = 0 } = newest?.status ?? {};
  const restoredFrom =
    pods.find((pod) => pod.restoredFrom !== undefined)?.restoredFrom ?? cluster.status?.restoredFrom;
  return {
    ...(newest &&
      artifact && {
        lastBackup: {
          name: newest.metadata.name,
          takenAt: secondTime(takenMsOf(newest)),
          uri: artifact.uri,
          revision,
        },
      }),
    ...(cluster.spec.backup?.continuous && archive && { archive }),
    ...(restoredFrom === undefined ? {} : { restoredFrom }),
  };
}
