// Stops the old members for a restore, unless the Pod of the restored member would be rejected.

import { must } from "../../../node/common/lib.ts";
import type { Observation } from "../../model/observation.ts";
import type { ActionOn } from "../base/action-table.ts";
import { dryRunPod } from "../members/pods.ts";
import { done, type Outcome } from "../requests.ts";
import { type LastWritePorts, stopMembers } from "./last-writes.ts";

export async function actOnRestore(
  ports: LastWritePorts,
  observation: Observation,
  { pods, keepsQuorum }: ActionOn<"restore">,
): Promise<Outcome> {
  const { member } = must(observation.cluster.status?.operation, "only a restore stops all members");
  const leaving = observation.pods.filter((pod) => !pod.isTerminating).map(({ name }) => name);
  await dryRunPod(ports.client, observation, member, leaving, "new");
  await stopMembers(ports, observation, pods, keepsQuorum);
  return done;
}
