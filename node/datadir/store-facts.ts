// Reads the metadata (applied index, revisions, versions, members) of an LMDB or bbolt store, for users and scripts.

import { decodeMember } from "../core/membership/member.ts";
import { mainOf } from "../core/mvcc/revision.ts";
import { counterOf, decodeConfState } from "../core/replica/durable-state.ts";
import { textOf } from "../lib/bytes.ts";
import { hexId } from "../lib/ids.ts";
import type { ConfState } from "../wire/raft.ts";
import type { StoreContents } from "./store-summary.ts";

export interface StoreFacts {
  /** In this field and the following ones, null means that the store does not have the value. */
  readonly appliedIndex: number | null;
  readonly appliedTerm: number | null;
  readonly revision: number | null;
  readonly compactRevision: number | null;
  readonly storageVersion: string | null;
  readonly clusterVersion: string | null;
  readonly authEnabled: boolean;
  readonly confState: ConfStateFacts | null;
  readonly members: readonly MemberFacts[];
  readonly removedMembers: readonly string[];
}

export interface ConfStateFacts {
  readonly voters: readonly string[];
  readonly learners: readonly string[];
}

export interface MemberFacts {
  readonly id: string;
  readonly name: string;
  readonly peerURLs: readonly string[];
  readonly clientURLs: readonly string[];
  readonly isLearner: boolean;
}

export function factsOf({ small, lastRecord }: StoreContents): StoreFacts {
  const meta = small("meta");
  const cluster = small("cluster");
  const confState = readText(meta, "confState");
  // A compaction makes older revisions unreadable as soon as it is scheduled.
  const compacted = meta.get("scheduledCompactRev");
  return {
    appliedIndex: readCounter(meta, "consistent_index"),
    appliedTerm: readCounter(meta, "term"),
    revision: lastRecord === undefined ? null : mainOf(lastRecord.key),
    compactRevision: compacted === undefined ? null : mainOf(compacted),
    storageVersion: readText(meta, "storageVersion"),
    clusterVersion: readText(cluster, "clusterVersion"),
    authEnabled: small("auth").get("authEnabled")?.[0] === 1,
    confState: confState === null ? null : confStateFacts(decodeConfState(confState)),
    members: [...small("members").values()].map((value) => {
      const { id, name, peerUrls, clientUrls, isLearner } = decodeMember(textOf(value));
      return { id: hexId(id), name, peerURLs: peerUrls, clientURLs: clientUrls, isLearner };
    }),
    removedMembers: [...small("members_removed").keys()],
  };
}

export function confStateFacts({ voters, learners }: ConfState): ConfStateFacts {
  return { voters: voters.map(hexId), learners: learners.map(hexId) };
}

function readText(records: ReadonlyMap<string, Uint8Array>, name: string): string | null {
  const value = records.get(name);
  return value === undefined ? null : textOf(value);
}

function readCounter(records: ReadonlyMap<string, Uint8Array>, name: string): number | null {
  const value = records.get(name);
  return value === undefined ? null : counterOf(value);
}
