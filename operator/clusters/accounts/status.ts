// Writes the status of EtcdLikeUser and EtcdLikeRole objects.
import type { AccountStatus } from "../../api/accounts.ts";
import type { KubeClient } from "../../kube/client.ts";
import { kinds } from "../../kube/objects.ts";
import { canonical } from "../../lib/canonical.ts";
import type { Clock } from "../../lib/clock.ts";
import { type AccountReport, passwordRefOf } from "../../model/accounts.ts";
import { userBindingNameOf } from "../../model/bindings.ts";
import { nextCondition } from "../../model/conditions.ts";
import type { Role, User } from "../../model/objects.ts";
import { patchStatus } from "../requests.ts";

interface Ports {
  readonly client: KubeClient;
  readonly clock: Clock;
}

/** Returns a ClusterNotFound report for each user and role. They are applied once their cluster is created. */
export function reportsWithoutCluster(
  name: string,
  { users, roles }: { readonly users: readonly User[]; readonly roles: readonly Role[] },
): readonly AccountReport[] {
  const message = `EtcdLikeCluster ${name} does not exist in this namespace`;
  const reason = "ClusterNotFound";
  return [
    ...users.map((object) => ({ kind: "User" as const, object, reason, message }) as const),
    ...roles.map((object) => ({ kind: "Role" as const, object, reason, message }) as const),
  ];
}

export async function writeAccountStatuses(
  { client, clock }: Ports,
  reports: readonly AccountReport[],
): Promise<void> {
  for (const report of reports) {
    const { status = {} } = report.object;
    const wanted = statusOf(report, clock.wallMs());
    if (canonical(status) === canonical(wanted)) continue;
    const resource = report.kind === "User" ? kinds.user : kinds.role;
    // A merge patch only deletes a field that is set to null.
    const cleared = Object.fromEntries(Object.keys(status).map((key) => [key, null]));
    await patchStatus(client, resource, report.object, { ...cleared, ...wanted });
  }
}

function statusOf(report: AccountReport, nowMs: number): AccountStatus {
  const { kind, object, reason, message } = report;
  const status = reason === "Applied" ? "True" : "False";
  const secretName = kind === "User" ? passwordRefOf(object as User)?.secret : undefined;
  const { clusterId = object.status?.clusterId } = report;
  const { hasBindingSecret = kind === "User" && (object as User).status?.hasBindingSecret } = report;
  const name = reason === "Applied" ? (object.spec.name ?? object.metadata.name) : object.status?.name;
  const isManaged = clusterId !== undefined && name !== undefined && reason !== "NameTaken";
  return {
    observedGeneration: object.metadata.generation ?? 0,
    ...(isManaged ? { clusterId, name } : {}),
    ...(secretName === undefined ? {} : { secretName }),
    ...(kind === "User" && isManaged ? { binding: { name: userBindingNameOf(object.metadata) } } : {}),
    ...(hasBindingSecret === true && { hasBindingSecret }),
    conditions: [nextCondition(object, { type: "Ready", status, reason, message }, nowMs)],
  };
}
