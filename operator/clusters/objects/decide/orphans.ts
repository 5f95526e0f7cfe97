// Maintains ownership, which decides what is deleted with the cluster: its objects, its PVCs if the spec says so, and root's
// password only if no data remains. It also restores lost labels. After a deletion with `--cascade=orphan`, a new cluster with
// the same name adopts the objects while they keep serving.

import { labels, resources } from "../../../api/group.ts";
import { passwordKeyOf, rootPasswordRefOf, rootSecretNameOf } from "../../../model/accounts.ts";
import { migrationOf } from "../../../model/migration.ts";
import type { Observation } from "../../../model/observation.ts";
import { memberLabelsOf, secretLabelsOf } from "../../../model/owner.ts";
import { usesCopy } from "../../../model/secret-copies.ts";
import { retainsData } from "../../../model/volumes.ts";
import { labelsOfPod } from "../../../render/pod.ts";
import { volumeLabelsOf } from "../../../render/volume.ts";
import { act, type Step } from "../../base/decision.ts";
import type { View } from "../../base/view.ts";

export function* stepsToOwnership(view: View): Generator<Step> {
  const { observation, members } = view;
  const { orphans = [], cluster } = observation;
  // The root password Secret loses its owner before the PVCs do, because the cluster may be deleted at any moment.
  yield* stepsToKeepPassword(observation);
  for (const object of orphans) {
    const why = `${object.kind} ${object.name} was orphaned by a previous cluster with this name`;
    yield act({ kind: "OwnObject", object, why });
  }
  const { uid } = cluster.metadata;
  const { reclaimPolicy } = cluster.spec.storage;
  const ownerUid = reclaimPolicy === "Delete" ? uid : undefined;
  for (const { member, volume } of members) {
    if (member === undefined || volume?.clusterUid === undefined) continue;
    // A quarantined PVC never has an owner, whatever the spec says.
    if (volume.isTerminating || volume.isQuarantined) continue;
    const { name, clusterId } = volume;
    if (volume.clusterUid !== uid) {
      yield act({ kind: "ClaimVolume", name, why: "the PVC belongs to a member of this cluster" });
    } else if (clusterId !== undefined && volume.ownerUid !== ownerUid) {
      yield act({ kind: "ClaimVolume", name, why: `spec.storage.reclaimPolicy is ${reclaimPolicy}` });
    }
  }
  yield* stepsToLabel(view);
}

/** Restores removed labels. Services and policies are skipped, as their next write restores the labels. */
function* stepsToLabel({ observation, members }: View): Generator<Step> {
  const { cluster, unlabelledSecrets = [] } = observation;
  const label = (kind: string, name: string, labelSet: Readonly<Record<string, string>>) =>
    act({ kind: "LabelObject", object: { kind, name }, labels: labelSet, why: "its labels were removed" });
  for (const { name, member, pod, volume } of members) {
    if (member === undefined) continue;
    if (pod?.isUnlabelled === true) yield label("Pod", name, labelsOfPod(cluster, member));
    const { metadata, spec } = member;
    const isFound = metadata.labels?.[labels.cluster] !== undefined;
    if (!isFound) yield label(resources.member.kind, name, memberLabelsOf(spec));
    if (volume?.isUnlabelled !== true || volume.isTerminating) continue;
    const labelSet = volumeLabelsOf(cluster, { name, slot: spec.slot });
    yield label("PersistentVolumeClaim", volume.name, labelSet);
  }
  for (const name of unlabelledSecrets) yield label("Secret", name, secretLabelsOf(cluster));
}

/** Lets root's Secret outlive the cluster, if it was created with reclaimPolicy Delete but some PVCs will now be retained. */
function* stepsToKeepPassword({ cluster, passwords, volumes }: Observation): Generator<Step> {
  const ref = rootPasswordRefOf(cluster);
  const { secret: name } = ref;
  const resourceVersion = passwords.get(passwordKeyOf(ref))?.ownedVersion;
  if (resourceVersion === undefined || !retainsData(cluster, volumes)) return;
  // Only a Secret that the operator created is retained, even if the spec names it explicitly.
  const isCopyOfOwnData = usesCopy(cluster, "root") && migrationOf(cluster) === undefined;
  if (name !== rootSecretNameOf(cluster) && !isCopyOfOwnData) return;
  const why = "the root password is needed to access the data on PVCs that outlive the cluster";
  yield act({ kind: "KeepPassword", name, resourceVersion, why });
}
