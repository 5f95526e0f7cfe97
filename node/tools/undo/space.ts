// Checks that the writes of an undo fit into the store. The deleted values are still in its history, so an undo needs their
// space a second time, and etcd stops accepting all writes when it exceeds its quota.

import { type MemberClient, RequestError } from "../../common/etcd-client/member-client.ts";
import { humanBytes } from "../../lib/text/human-bytes.ts";
import { services } from "../../wire/services.ts";

export interface Writes {
  readonly writeBytes: number;
  readonly writeCount: number;
}

/** A record has a header, and the pages of a B-tree are not full. */
const bytesPerWrite = 150;
const pageOverhead = 1.25;
/** Other clients write meanwhile. */
const usableShare = 0.95;

/** Returns why the writes must not begin. Rejects if the member tells neither its status nor its metrics. */
export async function spaceProblemOf(
  client: MemberClient,
  { writeBytes, writeCount }: Writes,
): Promise<string | undefined> {
  if (writeCount === 0) return undefined;
  const { usedBytes, quotaBytes } = await spaceOf(client);
  const neededBytes = Math.ceil((writeBytes + bytesPerWrite * writeCount) * pageOverhead);
  if (quotaBytes <= 0 || usedBytes + neededBytes <= usableShare * quotaBytes) return undefined;
  return (
    `the undo needs about ${humanBytes(neededBytes)}, and the store uses ${humanBytes(usedBytes)} of its quota of ${humanBytes(quotaBytes)}: ` +
    "raise --quota-backend-bytes, or save a snapshot, compact the history, and undo from that snapshot"
  );
}

/** etcd 3.5 has its quota only in the metrics, and some releases give their status only to root. */
async function spaceOf(
  client: MemberClient,
): Promise<{ readonly usedBytes: number; readonly quotaBytes: number }> {
  const status = await client.call(services.maintenance.status, {}).catch((error: unknown) => {
    if (!(error instanceof RequestError && error.status === "PERMISSION_DENIED")) throw error;
  });
  if (status?.dbSizeQuota) return { usedBytes: status.dbSizeInUse, quotaBytes: status.dbSizeQuota };
  const text = await client.metrics().catch((error: Error) => {
    throw new Error(
      `cannot find out whether the store has space for the undo: ${client.endpoint}/metrics: ${error.message}`,
    );
  });
  const sample = (name: string) => Number(new RegExp(`^${name} (\\S+)`, "m").exec(text)?.[1] ?? 0);
  return {
    usedBytes: sample("etcd_mvcc_db_total_size_in_use_in_bytes"),
    quotaBytes: sample("etcd_server_quota_backend_bytes"),
  };
}
