// Discards a founder. The decision rests on the state of its Pod or PVC, which can change at any moment, so the first request
// carries that state as a precondition.

import { annotations } from "../../api/group.ts";
import { kinds } from "../../kube/objects.ts";
import { deleteIfUnchanged } from "../../kube/requests.ts";
import { volumeNameOf } from "../../model/names.ts";
import type { Observation } from "../../model/observation.ts";
import { isUsable } from "../../model/volumes.ts";
import type { ActionOn } from "../base/action-table.ts";
import { inNamespaceOf, type MemberPorts, type Outcome, remove } from "../requests.ts";
import { actOnStorage } from "../storage/act.ts";

export async function actOnBootstrap(
  ports: MemberPorts,
  observation: Observation,
  { member: name, volumeFate, why }: ActionOn<"bootstrap">,
): Promise<Outcome> {
  const { client } = ports;
  const { at, patchIfPresent } = inNamespaceOf(client, observation.cluster);
  const pod = observation.pods.find((one) => one.name === name && !one.isTerminating);
  const volume = observation.volumes.find((one) => one.name === volumeNameOf(name) && isUsable(one));
  const changed = { kind: "NotYet", message: `${name} may have started` } as const;
  if (volume !== undefined && volume.bound === undefined) {
    if (!(await deleteIfUnchanged(client, at(kinds.pvc, volume.name), volume.resourceVersion ?? "")))
      return changed;
    if (pod !== undefined) await remove(client, at(kinds.pod, name), pod.uid);
  } else {
    if (pod && !(await deleteIfUnchanged(client, at(kinds.pod, name), pod.resourceVersion ?? "")))
      return changed;
    const kind = `${volumeFate}Volume` as const;
    if (volume !== undefined)
      await actOnStorage(ports, observation, { kind, name: volume.name, reason: why, why });
  }
  return patchIfPresent(kinds.member, name, {
    metadata: { annotations: { [annotations.discarded]: "true" } },
  });
}
