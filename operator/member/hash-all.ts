// Gets the KV hashes of several members at the same revision, despite concurrent writes and compactions.
import type { HashResult } from "../model/observation.ts";
import { MemberError } from "./port.ts";

export interface KvHash {
  readonly revision: number;
  readonly compactRevision: number;
  readonly hash: number;
}

/** Requests a member's KV hash at a revision; 0 means its current revision. */
type RequestHash = (member: string, revision: number) => Promise<KvHash>;

const roundsMax = 3;
/** The maximum number of retries for a member that has not applied the revision yet. */
const retriesMax = 20;

/** Returns each member's KV hash. Retries after a concurrent compaction, as hashes depend on the compacted revision. */
export async function hashAll(
  members: readonly string[],
  requestHash: RequestHash,
  pause: () => Promise<void>,
): Promise<ReadonlyMap<string, HashResult>> {
  const attempt = (member: string, revision: number) =>
    requestHash(member, revision).catch((error: unknown) => {
      if (!(error instanceof MemberError)) throw error;
      return error;
    });
  for (let round = 1; ; round++) {
    // Hash at the current revision (0) first, which is enough on an idle cluster. With an explicit revision that equals
    // the compacted revision, etcd would return the hash from before the compaction.
    const newest = await Promise.all(members.map((member) => attempt(member, 0)));
    const revision = Math.max(...newest.map((one) => (one instanceof MemberError ? 0 : one.revision)));
    const found = await Promise.all(
      members.map(async (member, i) => {
        let one = newest[i] as KvHash | MemberError;
        if (one instanceof MemberError || one.revision === revision) return [member, one] as const;
        for (let retries = 0; retries <= retriesMax; retries++) {
          one = await attempt(member, revision);
          if (!(one instanceof MemberError && one.text.includes("future revision"))) break;
          await pause();
        }
        return [member, one] as const;
      }),
    );
    const served = found.filter(([, one]) => !(one instanceof MemberError && one.isRejectedByLearner));
    const compactions = new Set(
      served.map(([, one]) => (one instanceof MemberError ? -1 : Math.max(0, one.compactRevision))),
    );
    if (compactions.size <= 1 || round === roundsMax)
      return new Map(served.map(([member, one]) => [member, resultOf(one)]));
    await pause();
  }
}

function resultOf(one: KvHash | MemberError): HashResult {
  if (!(one instanceof MemberError)) return { hash: `${Math.max(0, one.compactRevision)}/${one.hash}` };
  return {
    error: one.text.includes("future revision") ? "it lacks revisions that another member has" : one.text,
  };
}
