// Creates and updates EtcdLikeDefrag objects, and sends the defragmentation request to a member.

import { must } from "../../../node/common/lib.ts";
import type { DefragStatus } from "../../api/defrag.ts";
import { apiVersion, labels, resources } from "../../api/group.ts";
import type { KubeClient } from "../../kube/client.ts";
import { type KubeObject, kinds, resourcePath } from "../../kube/objects.ts";
import type { Defrag } from "../../model/objects.ts";
import type { Observation } from "../../model/observation.ts";
import type { Action } from "../base/action.ts";
import { endpointOf } from "../endpoint.ts";
import { ignoreGone, type MemberPorts, type Outcome, patch } from "../requests.ts";
import { withOutcome } from "./decide/defragment.ts";

export function defragObject(
  { cluster }: Observation,
  { name, spec }: Action & { kind: "CreateDefrag" },
): Defrag & KubeObject {
  const { namespace, uid } = cluster.metadata;
  return {
    apiVersion,
    kind: resources.defrag.kind,
    metadata: {
      name,
      namespace,
      labels: { [labels.cluster]: cluster.metadata.name },
      ownerReferences: [{ apiVersion, kind: resources.cluster.kind, name: cluster.metadata.name, uid }],
    },
    spec,
  };
}

export async function defragment(
  { client, members }: MemberPorts,
  observation: Observation,
  { run: name, member }: Action & { kind: "Defragment" },
): Promise<Outcome> {
  const at = endpointOf(observation, member);
  const outcome = await members.defragment(at);
  if (!outcome.isOver) return { kind: "NotYet", message: `${member} is being defragmented` };
  const { probe } = await members.probeMember(at);
  const run = must(
    observation.defrags.find((one) => one.metadata.name === name),
    "a member is defragmented for a run that exists",
    { name },
  );
  const status = withOutcome(run.status ?? {}, member, {
    outcome: outcome.problem === undefined ? "Defragmented" : "Failed",
    ...(outcome.problem === undefined ? {} : { reason: outcome.problem.slice(0, 512) }),
    ...(probe.hasResponded ? { dbSizeBytesAfter: probe.dbSizeBytes } : {}),
  });
  const { namespace } = observation.cluster.metadata;
  return ignoreGone(writeDefrag(client, resourcePath(kinds.defrag, { namespace, name }), status));
}

/** Patches an EtcdLikeDefrag's status. `message` defaults to null, as a merge patch would keep the stale message. */
export function writeDefrag(client: KubeClient, path: string, status: DefragStatus): Promise<Outcome> {
  return patch(client, `${path}/status`, { status: { message: null, ...status } });
}
