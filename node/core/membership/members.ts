// Keeps the members and the version of the cluster. The store holds the membership, and this class caches it in memory.
// It does not know Raft, sockets or time. It is covered by the table tests in this directory.

import { assert } from "../../lib/assert.ts";
import type { Backend } from "../../lib/backend.ts";
import { emptyBytes, textOf, utf8 } from "../../lib/bytes.ts";
import { hexId, type NodeId, nodeId } from "../../lib/ids.ts";
import { clusterKeys } from "../../lib/store-keys.ts";
import { type Downgrade, isDowngrade, parseVersion, versionOf } from "./cluster-version.ts";
import { decodeDowngrade, encodeDowngrade } from "./downgrade-record.ts";
import { decodeMember, encodeMember, type Member, type MemberAttributes } from "./member.ts";

const clusterVersionKey = utf8(clusterKeys.version);
const downgradeKey = utf8(clusterKeys.downgrade);
const removedValue = utf8("removed");

export class Members {
  readonly #backend: Backend;
  readonly #members = new Map<NodeId, Member>();
  readonly #removed = new Set<NodeId>();
  #clusterVersion: string | undefined;
  #downgradeCount = 0;
  #downgrade: Downgrade = { isEnabled: false };

  /** Loads the membership from the store. An empty store has no members. */
  constructor(backend: Backend) {
    this.#backend = backend;
    this.restored();
  }

  /** Reads the membership again after the store was replaced. */
  restored(): void {
    const backend = this.#backend;
    this.#members.clear();
    this.#removed.clear();
    for (const [key, value] of records(backend, "members")) {
      const member = decodeMember(value);
      assert(hexId(member.id) === key, "a member is stored under the id of another", { key, id: member.id });
      this.#members.set(member.id, member);
    }
    for (const [key] of records(backend, "members_removed")) this.#removed.add(nodeId(BigInt(`0x${key}`)));
    const version = backend.get("cluster", clusterVersionKey);
    this.#clusterVersion = version === undefined ? undefined : textOf(version);
    const downgrade = backend.get("cluster", downgradeKey);
    this.#downgrade = downgrade === undefined ? { isEnabled: false } : decodeDowngrade(textOf(downgrade));
  }

  /** Returns the members sorted by id, as etcd lists them. */
  list(): readonly Member[] {
    return [...this.#members.values()].sort((a, b) => (a.id < b.id ? -1 : a.id > b.id ? 1 : 0));
  }

  /** The number of members, learners included. */
  get count(): number {
    return this.#members.size;
  }

  get(id: NodeId): Member | undefined {
    return this.#members.get(id);
  }

  /** The members that were removed since the cluster began. */
  get removedIds(): readonly NodeId[] {
    return [...this.#removed];
  }

  isRemoved(id: NodeId): boolean {
    return this.#removed.has(id);
  }

  /** The cluster version, such as "3.6.0", or undefined before the leader has decided it. */
  get clusterVersion(): string | undefined {
    return this.#clusterVersion;
  }

  /** True while the cluster's version is 3.7, whose behaviour differs from that of 3.6 in a few places. */
  get isAt37(): boolean {
    return this.#clusterVersion === "3.7.0";
  }

  get downgrade(): Downgrade {
    return this.#downgrade;
  }

  add(member: Member): void {
    assert(!this.#removed.has(member.id), "a removed member was added again with the same id", {
      id: member.id,
    });
    this.#store(member);
  }

  /** Makes a learner a voter. Does nothing if no member has this id. */
  promote(id: NodeId): void {
    const member = this.#members.get(id);
    if (member !== undefined) this.#store({ ...member, isLearner: false });
  }

  updatePeerUrls(id: NodeId, peerUrls: readonly string[]): void {
    const member = this.#members.get(id);
    if (member !== undefined) this.#store({ ...member, peerUrls });
  }

  /** Stores the attributes that a member published. A member that was removed meanwhile stays removed. */
  updateAttributes(id: NodeId, attributes: MemberAttributes): void {
    const member = this.#members.get(id);
    if (member !== undefined) this.#store({ ...member, ...attributes });
  }

  remove(id: NodeId): void {
    const key = utf8(hexId(id));
    this.#members.delete(id);
    this.#removed.add(id);
    this.#backend.delete("members", key);
    this.#backend.put("members_removed", key, removedValue);
  }

  /** How often the cluster version was lowered since this member started. */
  get downgradeCount(): number {
    return this.#downgradeCount;
  }

  setClusterVersion(version: string): void {
    const before = parseVersion(this.#clusterVersion ?? "");
    if (before !== undefined && isDowngrade(before, versionOf(version))) this.#downgradeCount++;
    this.#clusterVersion = version;
    this.#backend.put("cluster", clusterVersionKey, utf8(version));
  }

  setDowngrade(downgrade: Downgrade): void {
    this.#downgrade = downgrade;
    this.#backend.put("cluster", downgradeKey, utf8(encodeDowngrade(downgrade)));
  }

  #store(member: Member): void {
    const plain: Member = {
      id: member.id,
      name: member.name,
      peerUrls: [...member.peerUrls],
      clientUrls: [...member.clientUrls],
      isLearner: member.isLearner,
    };
    this.#members.set(plain.id, plain);
    this.#backend.put("members", utf8(hexId(plain.id)), utf8(encodeMember(plain)));
  }
}

function* records(backend: Backend, bucket: "members" | "members_removed"): Generator<[string, string]> {
  const cursor = backend.cursor(bucket, { start: emptyBytes });
  while (cursor.next()) yield [textOf(cursor.key), textOf(cursor.value)];
  cursor.close();
}
