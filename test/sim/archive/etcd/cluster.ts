// A model of Raft between the members of etcd. An entry enters the history when a quorum has written it and its leader
// knows that, so the truth about commits depends neither on HardState records nor on Status.

import { emptyBytes, utf8 } from "../../../../node/lib/bytes.ts";
import { nodeId } from "../../../../node/lib/ids.ts";
import { MemoryWal } from "../../../../node/tools/archive/etcd/testing/memory-wal.ts";
import { codecs } from "../../../../node/wire/codecs.ts";
import type { Entry } from "../../../../node/wire/raft.ts";
import { raftCodecs } from "../../../../node/wire/raft-codec.ts";
import type { Origin } from "../../../../node/wire/rpc.ts";
import type { History } from "../cluster.ts";
import type { SimEnvironment } from "../environment.ts";
import { type DataDirectory, Member } from "./member.ts";

/** "write" raises the revision, and "request" does not. "unknown" is a request of a later version of etcd. */
export type Proposal = "write" | "request" | "unknown" | "empty" | "membership";

/** The field 1999 of InternalRaftRequest, as an empty message. */
const unknownField = [0xfa, 0x7c, 0x00];
const tickMs = 500;
/** etcd's interval between purges, and its default for --max-wals. */
const purges = { intervalMs: 30_000, countMax: 5 };

export class EtcdCluster {
  readonly history: History;
  members: readonly Member[] = [];
  leader: Member | undefined;
  /** The origin in the store's `meta` bucket. */
  readonly storedOrigin: Origin | undefined;
  /** When the cluster last had a leader. */
  ledMs = 0;
  readonly #env: SimEnvironment;
  readonly #kinds = new Map<Uint8Array, Proposal>();
  readonly #matchIndexes = new Map<Member, number>();
  #electionMs: number | undefined;

  constructor(env: SimEnvironment, history: History, storedOrigin: Origin | undefined) {
    this.#env = env;
    this.history = history;
    this.storedOrigin = storedOrigin;
    this.#every(tickMs, () => this.#tick());
    this.#every(purges.intervalMs, () => {
      for (const member of this.members) if (member.run !== undefined) member.purge(purges.countMax);
    });
  }

  /** Commits entries of term 1 before the cluster has members. */
  bootstrap(kinds: readonly Proposal[]): void {
    const { log } = this.history;
    for (const kind of kinds) this.#record({ ...this.#proposalOf(kind), term: 1, index: log.length + 1 });
  }

  /** Adds a member that is down. A founder's WAL has the entries so far, and that of a restored one also a snapshot. */
  add(id: bigint, role: "founder" | "restored" | "joining", directory: Omit<DataDirectory, "wal">): Member {
    const { origin, log } = this.history;
    const segmentBytes = 8 * this.#env.between(100, 500);
    const wal = new MemoryWal({ nodeId: nodeId(id), clusterId: origin.clusterId }, segmentBytes);
    for (const entry of role === "joining" ? [] : log) {
      const state = { term: 1, vote: nodeId(0n), commit: entry.index };
      wal.add({ kind: "entry", entry });
      if (entry.index % 8 !== 0 && entry.index < log.length) continue;
      wal.add({ kind: "state", state });
      if (wal.isFull) wal.cut(state);
      wal.flush();
    }
    if (role === "restored") wal.add({ kind: "snapshot", index: log.length, term: 1 });
    wal.flush();
    const member = new Member(this.#env, { id, cluster: this, directory: { ...directory, wal } });
    this.members = [...this.members, member];
    return member;
  }

  remove(member: Member): void {
    this.stop(member);
    this.members = this.members.filter((one) => one !== member);
  }

  start(member: Member): void {
    if (member.run !== undefined || !this.members.includes(member) || this.#hasEnded) return;
    this.#env.trace(`member ${member.id} starts`);
    member.publication = this.#proposalOf("request").data;
    member.start();
  }

  /**
   * Restarts a member with --force-new-cluster, which commits the removal of its peers after the last entry in its store.
   * Returns the member as the only one of a new cluster. This cluster goes on without it.
   */
  force(old: Member): Member {
    const { history, storedOrigin } = this;
    const peers = this.members.filter((one) => one !== old);
    this.remove(old);
    const fork = { index: old.storeIndex, knownRevision: history.log[old.storeIndex - 1]?.revision ?? 0 };
    const forcedHistory = this.#env.create({
      ...history.origin,
      parent: history,
      fork,
      stopped: undefined,
      restoredFrom: undefined,
    });
    forcedHistory.log.push(...history.log.slice(0, old.storeIndex));
    const forced = new EtcdCluster(this.#env, forcedHistory, storedOrigin);
    for (const [data, kind] of this.#kinds) forced.#kinds.set(data, kind);
    const member = new Member(this.#env, { id: old.id, cluster: forced, directory: old.directory });
    forced.members = [member];
    const { wal } = member.directory;
    wal.repair();
    const term = wal.written.findLast((one) => one.kind === "state")?.state.term ?? 0;
    for (const { id } of peers) {
      const removal = {
        id: 0n,
        type: "ConfChangeRemoveNode",
        nodeId: nodeId(id),
        context: emptyBytes,
      } as const;
      const data = raftCodecs.ConfChange.encode(removal);
      const entry = { type: "EntryConfChange", data, term, index: forcedHistory.log.length + 1 } as const;
      wal.add({ kind: "entry", entry });
      forced.#record(entry);
    }
    wal.flush();
    forced.start(member);
    member.commit = forcedHistory.log.length;
    member.wake();
    return member;
  }

  stop(member: Member): void {
    this.#env.trace(`member ${member.id} stops`);
    member.run = undefined;
    if (this.leader === member) this.leader = undefined;
  }

  /** Stops a member, which its supervisor starts again. */
  crash(member: Member): void {
    this.stop(member);
    this.#env.after(this.#env.between(200, 4_000), () => this.start(member));
  }

  end(): void {
    for (const member of this.members) this.stop(member);
    this.history.end();
  }

  /** Does nothing unless the member has the leader's whole log. */
  moveLeader(member: Member): void {
    const { leader } = this;
    if (
      member !== leader &&
      member.isConnected &&
      member.log.at(-1) === leader?.log.at(-1) &&
      leader !== undefined
    )
      this.#lead(member);
  }

  /** Cuts a member off from its peers. If it is the leader, it still accepts `writeCount` writes. */
  isolate(member: Member, writeCount: number): void {
    member.faults.isIsolated = true;
    if (this.leader !== member || this.members.length === 1) return;
    this.leader = undefined;
    for (let i = 0; i < writeCount; i++) member.append(this.#proposalOf("write"));
  }

  /** Returns the entry's data. The proposal is lost if there is no leader. */
  propose(kind: Proposal): Uint8Array | undefined {
    const proposal = this.leader && this.#proposalOf(kind);
    if (proposal !== undefined) this.leader?.append(proposal);
    this.#broadcast();
    return proposal?.data;
  }

  kindOf({ data }: Entry): Proposal | undefined {
    return this.#kinds.get(data);
  }

  /** Returns the index that a linearizable read on the member waits for, or undefined if no leader can confirm one. */
  readIndex(member: Member): number | undefined {
    const { leader } = this;
    if (leader === undefined || !member.isConnected || !this.#hasQuorum) return undefined;
    return leader.log[leader.commit - 1]?.term === leader.term ? leader.commit : undefined;
  }

  /** Tells the leader of `term` that the member has written its log up to `index`. */
  acknowledge(member: Member, { term, index }: Pick<Entry, "term" | "index">): void {
    if (index <= (this.#matchIndexes.get(member) ?? 0)) return;
    this.#env.after(member === this.leader ? 0 : this.#env.between(1, 5), () => {
      const { leader } = this;
      if (leader?.term !== term || !member.isConnected) return;
      this.#matchIndexes.set(member, Math.max(index, this.#matchIndexes.get(member) ?? 0));
      const sorted = this.members.map((one) => this.#matchIndexes.get(one) ?? 0).sort((a, b) => b - a);
      const commit = sorted[Math.floor(sorted.length / 2)] ?? 0;
      if (commit <= leader.commit || leader.log[commit - 1]?.term !== term) return;
      for (const entry of leader.log.slice(this.history.log.length, commit)) this.#record(entry);
      leader.commit = commit;
      leader.wake();
      this.#broadcast();
    });
  }

  get #hasEnded(): boolean {
    return this.history.endedMs <= this.#env.trueMs;
  }

  get #hasQuorum(): boolean {
    return this.members.filter(({ isConnected }) => isConnected).length > this.members.length / 2;
  }

  #every(intervalMs: number, run: () => void): void {
    this.#env.after(intervalMs, () => {
      if (this.#hasEnded) return;
      run();
      this.#every(intervalMs, run);
    });
  }

  /** Stands for heartbeats, election timeouts, and the members' retries of their publication. */
  #tick(): void {
    const { trueMs } = this.#env;
    if (!this.#hasQuorum) [this.leader, this.#electionMs] = [undefined, undefined];
    else if (this.leader === undefined) {
      this.#electionMs ??= trueMs + this.#env.random.below(1_000);
      if (trueMs >= this.#electionMs) this.#elect();
    }
    const { leader } = this;
    if (leader === undefined) return;
    this.ledMs = trueMs;
    for (const member of this.members.filter(({ isConnected }) => isConnected)) {
      const { publication } = member;
      // A member that gets its publication in a snapshot times out, and proposes it again.
      const isPending = leader.log.slice(member.storeIndex).some(({ data }) => data === publication);
      if (publication !== undefined && !isPending) leader.append({ type: "EntryNormal", data: publication });
    }
    for (const member of this.members) {
      const isBehind = member.commit < leader.commit || this.#matchIndexes.get(member) !== leader.log.length;
      if (isBehind) this.#send(member);
    }
  }

  /** Membership changes take effect at once here, so a vote alone would not protect the committed entries. */
  #elect(): void {
    const voters = this.members.filter(({ isConnected }) => isConnected);
    const { index, term } = this.history.last;
    const rankOf = ({ log }: Member) => (log.at(-1)?.term ?? 0) * 1e6 + log.length;
    const best = Math.max(...voters.map(rankOf));
    const leader = this.#env.pick(voters.filter((one) => rankOf(one) === best));
    if (leader?.log[index - 1]?.term !== term) return;
    this.#lead(leader);
  }

  #lead(leader: Member): void {
    leader.term = Math.max(...this.members.map((one) => one.term)) + 1;
    this.#env.trace(`member ${leader.id} leads term ${leader.term} after entry ${leader.log.length}`);
    [this.leader, this.#electionMs] = [leader, undefined];
    this.#matchIndexes.clear();
    this.propose("empty");
  }

  #broadcast(): void {
    for (const member of this.members) this.#send(member);
  }

  #send(member: Member): void {
    const { leader } = this;
    if (leader === undefined || member === leader || !member.isConnected) return;
    const { term, log, commit, compactedIndex, storeIndex } = leader;
    const { run } = member;
    this.#env.after(this.#env.between(1, 5) + member.faults.lagMs, () => {
      if (!member.isConnected || member.run !== run) return;
      if (member.receive({ term, log, commit, compactedIndex, storeIndex })) this.#send(member);
    });
  }

  #record(entry: Entry): void {
    const { log, origin } = this.history;
    const revision = (log.at(-1)?.revision ?? origin.revision) + Number(this.kindOf(entry) === "write");
    this.#env.trace(
      `  commit ${entry.index} of term ${entry.term}: ${this.kindOf(entry)}, revision ${revision}`,
    );
    log.push({ ...entry, revision, trueMs: this.#env.trueMs });
  }

  #proposalOf(kind: Proposal): Pick<Entry, "type" | "data"> {
    const data = kind === "empty" ? emptyBytes : this.#dataOf(kind);
    this.#kinds.set(data, kind);
    return { type: kind === "membership" ? "EntryConfChange" : "EntryNormal", data };
  }

  #dataOf(kind: Proposal): Uint8Array {
    if (kind === "membership") return Uint8Array.of(0x08, 0x01);
    const env = this.#env;
    const ID = BigInt(this.history.origin.number * 1_000_000 + this.#kinds.size);
    // A few values are larger than the reader's buffer, and than most segments.
    const value = new Uint8Array(env.chance(60) ? env.between(300, 3_000) : env.random.below(16));
    const operation =
      kind === "write"
        ? { put: codecs.PutRequest.create({ key: utf8("key"), value }) }
        : { leaseGrant: codecs.LeaseGrantRequest.create({ TTL: 60 }) };
    const header = codecs.RequestHeader.create({ ID });
    const data = codecs.InternalRaftRequest.encode(
      codecs.InternalRaftRequest.create({ header, ...operation }),
    );
    return kind === "unknown" ? Uint8Array.of(...data, ...unknownField) : data;
  }
}
