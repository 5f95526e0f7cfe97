// Consistency checks across members, and between the components of one member.

import type { Replica } from "../../../../node/core/replica/replica.ts";
import { prefixEnd } from "../../../../node/lib/bytes.ts";
import { hexId, type NodeId } from "../../../../node/lib/ids.ts";
import { codecs } from "../../../../node/wire/codecs.ts";
import { type Guarantees, GuaranteeViolation } from "./guarantees.ts";

export class Agreement {
  readonly #guarantees: Guarantees;

  constructor(guarantees: Guarantees) {
    this.#guarantees = guarantees;
  }

  /** Members with the same applied index must have the same data. */
  equalHashes(replicas: readonly Replica[]): void {
    const byIndex = new Map<number, { readonly id: NodeId; readonly digest: string }>();
    for (const replica of replicas) {
      if (replica.isInstalling || replica.store.isInterrupted || isInsideEntry(replica)) continue;
      const digest = digestOf(replica);
      const known = byIndex.get(replica.appliedIndex);
      if (known === undefined) byIndex.set(replica.appliedIndex, { id: replica.nodeId, digest });
      else {
        const what = () => `${hexId(replica.nodeId)} and ${hexId(known.id)} at index ${replica.appliedIndex}`;
        this.#guarantees.equal("equalHashes", digest, known.digest, what);
      }
    }
  }

  /** The use of a prefix quota must equal what a range over the prefix returns. */
  prefixCounts({ store, nodeId }: Replica): void {
    for (const { prefix, keys, bytes } of store.isInTransaction ? [] : store.prefixes.uses) {
      const found = store.range(
        codecs.RangeRequest.create({ key: prefix, rangeEnd: prefixEnd(prefix) ?? prefix }),
      );
      const stored = found.ok
        ? `${found.kvs.length}/${found.kvs.reduce((sum, kv) => sum + kv.length, 0)}`
        : "";
      this.#guarantees.equal("prefixCounts", `${keys}/${bytes}`, stored, () => `the use on ${hexId(nodeId)}`);
    }
  }

  /** Raft's configuration must match the stored members. */
  membershipAgreement(replica: Replica): void {
    // Raft has already adopted the snapshot's configuration, but the store with its members is not installed yet.
    if (replica.isInstalling) return;
    const { config } = replica.raftStatus;
    const members = replica.members.list();
    const stored = [
      members.filter(({ isLearner }) => !isLearner).map(({ id }) => hexId(id)),
      members.filter(({ isLearner }) => isLearner).map(({ id }) => hexId(id)),
    ].map((ids) => ids.sort().join());
    const raft = [config.voters.map(hexId), config.learners.map(hexId)].map((ids) => ids.sort().join());
    const what = () => `the stored voters and learners of ${hexId(replica.nodeId)}`;
    this.#guarantees.equal("membershipAgreement", stored.join(";"), raft.join(";"), what);
  }
}

/** Says whether an entry is partly applied, and continues in a later event loop iteration. */
export function isInsideEntry(replica: Replica): boolean {
  let isWhole = false;
  replica.betweenEntries(() => {
    isWhole = true;
  });
  return !isWhole;
}

const everything = { recordsMax: Number.POSITIVE_INFINITY, bytesMax: Number.POSITIVE_INFINITY };

function digestOf(replica: Replica): string {
  const started = replica.store.startHashKv(0);
  if (!started.ok) throw new GuaranteeViolation("equalHashes", `HashKV fails with ${started.reason}`);
  let hash: number;
  if ("known" in started) ({ hash } = started.known);
  else {
    while (!started.job.step(everything));
    ({ hash } = started.job.result());
    started.job.close();
  }
  const members = replica.members
    .list()
    .map(({ id, isLearner, peerUrls }) => `${hexId(id)}${isLearner}${peerUrls}`);
  const leases = replica.lessor.leases().map(String).sort();
  return `${replica.store.currentRevision}/${replica.store.compactRevision} ${hash} ${leases} ${members}`;
}
