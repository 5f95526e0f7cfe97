// Reads the metadata (applied index, revisions, versions, members) of an LMDB or bbolt store, for users and scripts.

import { decodeMember } from "../core/membership/member.ts";
import { mainOf } from "../core/mvcc/revision.ts";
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

export function factsOf({ small, metadata, lastRecord }: StoreContents): StoreFacts {
  const { confState } = metadata;
  return {
    appliedIndex: metadata.appliedIndex ?? null,
    appliedTerm: metadata.appliedTerm ?? null,
    revision: lastRecord === undefined ? null : mainOf(lastRecord.key),
    compactRevision: metadata.compactRevision ?? null,
    storageVersion: metadata.storageVersion ?? null,
    clusterVersion: metadata.clusterVersion ?? null,
    authEnabled: metadata.isAuthEnabled,
    confState: confState === undefined ? null : confStateFacts(confState),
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
