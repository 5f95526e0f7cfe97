// Tells an etcdlike member from etcd, which some requests harm. Both report etcd's version.

import { type MemberClient, RequestError } from "../../common/etcd-client/member-client.ts";
import { emptyBytes } from "../../lib/bytes.ts";
import { services } from "../../wire/services.ts";

const timeoutMs = 5_000;

/** True only if the server responds to a request that etcd lacks. Ask on the connection that the result is for. */
export async function isEtcdlike(client: MemberClient): Promise<boolean> {
  const probe = { prefix: emptyBytes, pattern: emptyBytes, isGlob: false, limit: 1, startKey: emptyBytes };
  try {
    await client.call(services.usage.search, probe, timeoutMs);
    return true;
  } catch (error) {
    if (error instanceof RequestError) return false;
    throw error;
  }
}
