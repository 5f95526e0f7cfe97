import { type Endpoint, MemberError, type Members } from "../../member/port.ts";
import { migrationOf } from "../../model/migration.ts";
import type { Cluster } from "../../model/objects.ts";
import type { Observation } from "../../model/observation.ts";
import { hasLostLabel } from "../objects/unlabelled.ts";
import type { SecretReader } from "../secret-reader.ts";
import type { ClusterState } from "../state.ts";
import { readPasswords } from "./passwords.ts";

export async function observePasswords(reader: SecretReader, state: ClusterState, cluster: Cluster) {
  const unlabelledSecrets: string[] = [];
  const found = await readPasswords(cluster, state.users, async ({ secret: name, isGenerated, owner }) => {
    const copy = state.secrets.find(({ metadata }) => metadata.name === name);
    if (copy !== undefined) return copy;
    const secret = await reader.read(cluster.metadata.namespace, name);
    if (isGenerated && secret !== undefined && hasLostLabel(secret, owner ?? cluster))
      unlabelledSecrets.push(name);
    return secret;
  });
  return { ...found, unlabelledSecrets };
}

/** Reads the users and roles from the member `at`, which has quorum, if the cluster declares any. */
export async function observeAuth(
  members: Members,
  { users, roles, accountsObstacle }: ClusterState,
  cluster: Cluster,
  at: Endpoint | undefined,
): Promise<Pick<Observation, "auth" | "authError">> {
  const authError =
    migrationOf(cluster) === undefined
      ? accountsObstacle
      : "users and roles are left unchanged until the migration is completed";
  if (authError !== undefined) return { auth: undefined, authError };
  const hasAccounts =
    cluster.spec.auth !== undefined ||
    cluster.status?.accounts !== undefined ||
    users.length + roles.length > 0;
  try {
    return { auth: hasAccounts && at !== undefined ? await members.readAuth(at) : undefined };
  } catch (error) {
    if (!(error instanceof MemberError)) throw error;
    return { auth: undefined, authError: error.text };
  }
}
