// Takes a snapshot from a member and streams it directly to storage, without a copy on the local disk.

import { type ClusterAccess, type MemberStatus, withClient } from "../../common/etcd-client/member-client.ts";
import type { Logger } from "../../lib/log.ts";
import type { ArtifactStore } from "../object-store/store.ts";
import { chooseMember } from "./choose-member.ts";
import { type Digest, Digester, digestOf } from "./digest.ts";
import { type Packing, pack } from "./packing.ts";

export interface UploadResult extends Digest {
  /** The member that sent the snapshot. Undefined if an earlier attempt had already written the file. */
  readonly member: MemberStatus | undefined;
  /** When the snapshot was requested from that member, in Unix time. */
  readonly takenMs?: number;
}

export interface UploadOptions extends ClusterAccess {
  readonly store: ArtifactStore;
  readonly packing: Packing;
  /** Whether a member without a leader may be used if there is no other. */
  readonly allowsNoLeader?: boolean;
  readonly log: Logger;
}

/** Takes and stores a snapshot. On failure, rejects with an Error and writes no file. */
export async function upload(options: UploadOptions): Promise<UploadResult> {
  const { store, access, packing, log } = options;
  // Each snapshot has a unique location, so an existing file is from an earlier attempt that did not report its result.
  if (await store.exists()) return { ...(await digestOf(store.read())), member: undefined };
  const member = await sourceMember(options);
  log.info("taking a snapshot", { endpoint: member.endpoint, "is-leader": member.isLeader });
  return withClient(member.endpoint, access, async (client) => {
    const digest = new Digester();
    const takenMs = Date.now();
    const isWritten = await store.write(digest.through(pack(client.snapshot(), packing)));
    if (!isWritten) return { ...(await digestOf(store.read())), member: undefined };
    return { ...digest.result(), member, takenMs };
  });
}

async function sourceMember({
  endpoints,
  access,
  allowsNoLeader,
  log,
}: UploadOptions): Promise<MemberStatus> {
  const statusOf = (endpoint: string) => withClient(endpoint, access, (client) => client.status());
  const requests = await Promise.allSettled(endpoints.map(statusOf));
  const statuses = requests.flatMap((one) => (one.status === "fulfilled" ? [one.value] : []));
  const chosen = chooseMember(statuses);
  if (chosen !== undefined) return chosen;
  const [survivor] = statuses
    .filter(({ hasLeader }) => !hasLeader)
    .toSorted((a, b) => b.raftIndex - a.raftIndex);
  if (survivor !== undefined && allowsNoLeader) {
    log.warn("the member has no leader, so its snapshot may lack acknowledged writes", {
      endpoint: survivor.endpoint,
    });
    return survivor;
  }
  const reasons = requests.map((one, i) =>
    one.status === "rejected"
      ? String((one.reason as Error).message)
      : `${endpoints[i]} has no leader, is a learner or is far behind`,
  );
  const advice = survivor === undefined ? "" : ". If the quorum is lost, pass --without-quorum";
  throw new Error(`no member can give a snapshot: ${reasons.join("; ")}${advice}`);
}
