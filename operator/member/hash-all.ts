// Hashes several members at one revision while clients write and compact.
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
/** The maximum number of waits for a member that has not applied the revision yet. */
const pausesMax = 20;

/** Starts again if a compaction has come between the requests, because a hash depends on the compacted revision. */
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
    // On an idle cluster these hashes are final. Passing the revision explicitly would not do: at the compacted revision, etcd
    // returns the hash from before the compaction.
    const newest = await Promise.all(members.map((member) => attempt(member, 0)));
    const revision = Math.max(...newest.map((one) => (one instanceof MemberError ? 0 : one.revision)));
    const found = await Promise.all(
      members.map(async (member, i) => {
        let one = newest[i] as KvHash | MemberError;
        if (one instanceof MemberError || one.revision === revision) return [member, one] as const;
        for (let pauses = 0; pauses <= pausesMax; pauses++) {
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
