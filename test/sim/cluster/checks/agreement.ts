// Consistency checks across members, and between the components of one member.

import type { Replica } from "../../../../node/core/replica/replica.ts";
import { prefixEnd } from "../../../../node/lib/bytes.ts";
import { hexId, type NodeId } from "../../../../node/lib/ids.ts";
import { codecs } from "../../../../node/wire/codecs.ts";
import { type RuleCounter, RuleViolation } from "../rules.ts";

export class Agreement {
  readonly #rules: RuleCounter;

  constructor(rules: RuleCounter) {
    this.#rules = rules;
  }

  /** Members with the same applied index must have the same data. */
  equalHashes(replicas: readonly Replica[]): void {
    const byIndex = new Map<number, { readonly id: NodeId; readonly digest: string }>();
    for (const replica of replicas) {
      if (replica.isInstalling) continue;
      const digest = digestOf(replica);
      const known = byIndex.get(replica.appliedIndex);
      if (known === undefined) byIndex.set(replica.appliedIndex, { id: replica.nodeId, digest });
      else {
        this.#rules.record("equalHashes");
        if (known.digest !== digest) {
          throw new RuleViolation(
            "equalHashes",
            `at index ${replica.appliedIndex} ${hexId(replica.nodeId)} holds ${digest}, ${hexId(known.id)} ${known.digest}`,
          );
        }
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
      this.#rules.record("prefixCounts");
      if (stored !== `${keys}/${bytes}`)
        throw new RuleViolation(
          "prefixCounts",
          `${hexId(nodeId)} counts ${keys}/${bytes}, and stores ${stored}`,
        );
    }
  }

  /** Raft's configuration must match the stored members. */
  membershipAgreement(replica: Replica): void {
    // Raft has already adopted the snapshot's configuration, but the store with its members is not installed yet.
    if (replica.isInstalling) return;
    this.#rules.record("membershipAgreement");
    const { config } = replica.raftStatus;
    const members = replica.members.list();
    const stored = [
      members.filter(({ isLearner }) => !isLearner).map(({ id }) => hexId(id)),
      members.filter(({ isLearner }) => isLearner).map(({ id }) => hexId(id)),
    ].map((ids) => ids.sort().join());
    const raft = [config.voters.map(hexId), config.learners.map(hexId)].map((ids) => ids.sort().join());
    if (stored.join(";") === raft.join(";")) return;
    throw new RuleViolation(
      "membershipAgreement",
      `${hexId(replica.nodeId)} stores ${stored.join(";")}, its Raft has ${raft.join(";")}`,
    );
  }
}

const everything = { recordsMax: Number.POSITIVE_INFINITY, bytesMax: Number.POSITIVE_INFINITY };

function digestOf(replica: Replica): string {
  const started = replica.store.startHashKv(0);
  if (!started.ok) throw new RuleViolation("equalHashes", `HashKV fails with ${started.reason}`);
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
