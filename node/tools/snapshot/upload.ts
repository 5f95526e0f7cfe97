// Takes a snapshot from a member and stores it. An etcdlike member protects itself from a slow reader, so its snapshot is
// streamed to the storage. That of any other server goes through a temporary file (see spool.ts).

import { addAbortListener } from "node:events";
import {
  type ClusterAccess,
  type MemberClient,
  type MemberStatus,
  withClient,
} from "../../common/etcd-client/member-client.ts";
import type { Logger } from "../../lib/log.ts";
import { services } from "../../wire/services.ts";
import { type ArtifactStore, isTaken } from "../object-store/store.ts";
import { chooseMember } from "./choose-member.ts";
import { type Digest, Digester, digestOf } from "./digest.ts";
import { type Packing, pack } from "./packing.ts";
import { checkSpaceIn } from "./scratch-file.ts";
import { defaultScratchPlaces, spoolInFirstUsable } from "./scratch-places.ts";
import { isEtcdlike } from "./server-kind.ts";
import { spoolSnapshot } from "./spool.ts";

export interface UploadResult extends Digest {
  /** The member that sent the snapshot. Undefined if an earlier attempt had already written the file. */
  readonly member: MemberStatus | undefined;
  /** When the snapshot was requested from that member, in Unix time. */
  readonly takenMs?: number;
  /** Set for a snapshot of etcd. */
  readonly etcdSize?: EtcdSize;
}

export interface EtcdSize {
  readonly snapshotBytes: number;
  readonly inUseBytes: number;
}

export interface UploadOptions extends ClusterAccess {
  readonly store: ArtifactStore;
  readonly packing: Packing;
  /** Whether a file that exists counts as the result of an earlier attempt. Otherwise it makes the upload fail. */
  readonly reusesExisting: boolean;
  /** Whether a member without a leader may be used if there is no other. */
  readonly allowsNoLeader?: boolean;
  /** The directory for etcd's snapshot. If it is undefined, the default places are tried. */
  readonly scratchDir: string | undefined;
  /** The directory of `store`, if that is a file. */
  readonly destinationDir: string | undefined;
  /** The time for the download from etcd. The default depends on the snapshot's size. */
  readonly timeoutMs: number | undefined;
  readonly signal: AbortSignal;
  readonly log: Logger;
}

/** Takes and stores a snapshot. On failure, rejects with an Error and writes no file. */
export async function upload(options: UploadOptions): Promise<UploadResult> {
  const { store, access, packing, log } = options;
  if (await isTaken(store)) return existingFile(options);
  const member = await sourceMember(options);
  log.info("taking a snapshot", { endpoint: member.endpoint, "is-leader": member.isLeader });
  return withClient(member.endpoint, access, async (client) => {
    using _ = addAbortListener(options.signal, () => client.close());
    const digest = new Digester();
    const takenMs = Date.now();
    const write = (packed: AsyncIterable<Uint8Array>) => store.write(digest.through(packed));
    const { isWritten, ...size } = (await isEtcdlike(client))
      ? { isWritten: await write(pack(client.snapshot(), packing)) }
      : await copyFromEtcd(client, options, write);
    return isWritten ? { ...digest.result(), member, takenMs, ...size } : existingFile(options);
  });
}

async function existingFile({ store, reusesExisting }: UploadOptions): Promise<UploadResult> {
  if (!reusesExisting)
    throw new Error("no snapshot was stored, because the file exists: give each snapshot a name of its own");
  return { ...(await digestOf(store.read())), member: undefined };
}

async function copyFromEtcd(
  client: MemberClient,
  { scratchDir, destinationDir, timeoutMs, signal, packing, log }: UploadOptions,
  write: (packed: AsyncIterable<Uint8Array>) => Promise<boolean>,
): Promise<{ readonly isWritten: boolean; readonly etcdSize: EtcdSize }> {
  const { dbSize, dbSizeInUse } = await client.call(services.maintenance.status, {});
  const places = scratchDir === undefined ? defaultScratchPlaces(destinationDir, dbSize) : [{ scratchDir }];
  const snapshot = await spoolInFirstUsable(places, (place) =>
    spoolSnapshot(client, { ...place, signal, timeoutMs, expectedBytes: dbSize }),
  );
  try {
    log.info("downloaded the snapshot", { "size-bytes": snapshot.sizeBytes });
    const packed = pack(snapshot.read(), packing);
    const isWritten = await write(
      destinationDir === undefined ? packed : keepingReserve(packed, destinationDir),
    );
    return { isWritten, etcdSize: { snapshotBytes: snapshot.sizeBytes, inUseBytes: dbSizeInUse } };
  } finally {
    snapshot.close();
  }
}

/** Rejects before the chunks fill the file system of `dir`, which may be etcd's. */
async function* keepingReserve(chunks: AsyncIterable<Uint8Array>, dir: string): AsyncGenerator<Uint8Array> {
  for await (const chunk of chunks) {
    await checkSpaceIn(dir, chunk.length).catch((cause: Error) => {
      throw new Error(`cannot write the snapshot to ${dir}: ${cause.message}`, { cause });
    });
    yield chunk;
  }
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
