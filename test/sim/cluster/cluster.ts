// The simulated cluster: its members, virtual time, the network, and the history that their actions are checked
// against. Clients and faults are attached from outside, through hooks.

import { encodeMember, type Member } from "../../../node/core/membership/member.ts";
import type { Replica } from "../../../node/core/replica/replica.ts";
import { assert } from "../../../node/lib/assert.ts";
import { utf8 } from "../../../node/lib/bytes.ts";
import { FatalError } from "../../../node/lib/fatal.ts";
import { type LeaseId, leaseId, type NodeId } from "../../../node/lib/ids.ts";
import type { Random } from "../../../node/lib/random.ts";
import type { MemoryImage } from "../../../node/storage/testing/memory-engine.ts";
import type { Entry, Message } from "../../../node/wire/raft.ts";
import { raftCodecs } from "../../../node/wire/raft-codec.ts";
import { Scheduler, type SimEvent } from "../scheduler.ts";
import { Agreement } from "./checks/agreement.ts";
import { Feeds } from "./checks/feeds.ts";
import { History } from "./checks/history.ts";
import { VirtualNetwork } from "./network.ts";
import { RuleCounter } from "./rules.ts";
import type { ClusterSettings } from "./settings.ts";
import { type MemberDefect, SimMember } from "./sim-member.ts";
import { wrapApplier } from "./wrap-applier.ts";

export interface ClusterHooks {
  /** Called when this member has sent a granted vote. */
  readonly onVoted: (id: NodeId) => void;
  /** Called when this leader has sent a heartbeat that confirms a ReadIndex request. */
  readonly onReadHeartbeat: (id: NodeId) => void;
  readonly onFatal: (member: SimMember, error: FatalError) => void;
  /** Called once per term, when its leader is elected. */
  readonly onElected: (leader: Replica) => void;
  /** A leader proposes to revoke a lease that has expired. */
  readonly onLeaseExpiring: (leader: Replica, id: LeaseId) => void;
  readonly onLeaseRevoked: (id: LeaseId) => void;
  /** Called just before a member stops. `isReadable` is false if its pending responses can no longer be read. */
  readonly onExit: (replica: Replica, isReadable: boolean) => void;
}

export interface SimClusterOptions {
  readonly settings: ClusterSettings;
  readonly defect: MemberDefect | undefined;
  readonly print: ((line: string) => void) | undefined;
  /** Separate random streams for the members and for the network. */
  readonly faultRandom: Random;
  readonly networkRandom: Random;
  readonly hooks: ClusterHooks;
}

const clusterId = 0x14f7c3a90bd2e681n;
const checkEveryEvents = 200;
/** The delay before peers redial a closed connection; `noticePercent` of them then see it refused. */
const redialMs = 100;
const noticePercent = 70;
/** The delay until a sender learns that its snapshot has arrived. */
const storeReportMs = 600;

export class SimCluster {
  readonly scheduler = new Scheduler();
  readonly rules = new RuleCounter();
  readonly history = new History(this.rules);
  readonly agreement = new Agreement(this.rules);
  readonly #feeds = new Feeds(this.history, (what) => this.note(what));
  readonly settings: ClusterSettings;
  readonly network: VirtualNetwork;
  readonly members = new Map<NodeId, SimMember>();
  readonly happened = new Map<string, number>();
  readonly #options: SimClusterOptions;
  readonly #memberByIncarnation = new Map<number, SimMember>();
  /** The member that has just read a damaged record from its store. */
  #damaged: SimMember | undefined;
  /** True once fault injection has ended. */
  isHealed = false;
  events = 0;

  constructor(options: SimClusterOptions) {
    this.#options = options;
    this.settings = options.settings;
    this.network = new VirtualNetwork({
      scheduler: this.scheduler,
      random: options.networkRandom,
      settings: options.settings.network,
      deliver: (message, store) => this.#deliver(message, store),
      onUnreachable: (from, to) => this.members.get(from)?.replica?.peers.reportUnreachable(to),
    });
  }

  /** Runs the next scheduled event. */
  step(): void {
    const event = this.scheduler.next();
    assert(event !== undefined, "an event is always scheduled");
    const member = this.#memberByIncarnation.get(event.incarnation);
    if (member !== undefined && member.pausedUntilUs > event.timeUs) {
      this.#postpone(event, member);
      return;
    }
    this.events++;
    this.#options.print?.(`${this.scheduler.nowMs.toFixed(3)} m${member?.id ?? "-"} ${event.kind}`);
    this.attempt(() => {
      event.run();
      if (member?.replica?.isLeader === true) this.#onLeads(member, member.replica);
      if (this.events % checkEveryEvents === 0) this.check();
    });
  }

  /** Runs code that reads from members. A member that reads a damaged record crashes, as its process would. */
  attempt(run: () => void): void {
    try {
      run();
    } catch (error) {
      if (!(error instanceof FatalError) || error.reason !== "STORE_DAMAGED") throw error;
    }
    const damaged = this.#damaged;
    this.#damaged = undefined;
    if (damaged !== undefined) this.crash(damaged, false);
  }

  /** Throws RuleViolation when members with the same applied index differ. */
  check(): void {
    const replicas = this.running();
    for (const replica of replicas) this.agreement.membershipAgreement(replica);
    this.agreement.equalHashes(replicas);
    for (const replica of replicas) {
      this.agreement.prefixCounts(replica);
      for (const step of ["compaction", "defragmentation"] as const)
        if (replica.maintenance.keeper.counts[step]) this.note(`checks after a ${step} near the quota`);
    }
    for (const member of this.members.values()) this.#feeds.read(member);
  }

  running(): Replica[] {
    return [...this.members.values()]
      .map(({ replica }) => replica)
      .filter((replica) => replica !== undefined);
  }

  leader(): Replica | undefined {
    return this.running().find(({ isLeader }) => isLeader);
  }

  note(what: string): void {
    this.happened.set(what, (this.happened.get(what) ?? 0) + 1);
  }

  after(delayMs: number, kind: string, run: () => void): void {
    this.scheduler.at(delayMs, { incarnation: 0, kind, run });
  }

  /** Adds a stopped member with an empty disk. */
  add(id: NodeId, bootstrap: readonly Entry[]): SimMember {
    const { hooks, defect, faultRandom } = this.#options;
    const member = new SimMember(id, {
      scheduler: this.scheduler,
      random: faultRandom,
      settings: this.settings.member,
      clusterId,
      bootstrap,
      defect,
      send: (message, store) => this.#send(message, store),
      onLogOpened: (one, entries) => this.history.logOpened(one.id, entries),
      onAppend: (one, entry) => this.#onAppend(one, entry),
      onReplica: (one, replica) => this.#observe(one, replica),
      onRemoved: (one) => {
        this.note("removals");
        one.isRemoved = true;
        this.crash(one, false);
      },
      onFatal: (one, error) => {
        // The member is in the middle of an operation, which the error about to be thrown will abort.
        if (error.reason === "STORE_DAMAGED") this.#damaged = one;
        hooks.onFatal(one, error);
      },
    });
    this.members.set(id, member);
    return member;
  }

  /** Crashes a member. A power cut may also lose its unsynced writes. */
  crash(member: SimMember, isPowerCut: boolean): void {
    const { replica } = member;
    if (replica !== undefined) this.#options.hooks.onExit(replica, !member.isLost);
    member.crash(isPowerCut);
    if (replica !== undefined && !isPowerCut) this.#reportExit(member);
  }

  /** After a process crash its machine refuses connections, so peers that redial soon enough detect the crash. */
  #reportExit(gone: SimMember): void {
    const { networkRandom } = this.#options;
    for (const other of this.members.values()) {
      if (other === gone || networkRandom.below(100) >= noticePercent) continue;
      this.after(redialMs + networkRandom.below(redialMs), "refused", () => {
        if (gone.replica === undefined) other.replica?.peers.reportGone(gone.id);
      });
    }
  }

  /**
   * Messages to a paused member are queued, as in its socket buffers. It later processes them one at a time, so it can
   * act on old responses before it learns of a new term.
   */
  #deliver(message: Message, store: MemoryImage | undefined): void {
    const member = this.members.get(message.to);
    if (member === undefined) return;
    const waitUs = member.pausedUntilUs - this.scheduler.nowUs;
    if (waitUs <= 0) {
      member.receive(message, store);
      return;
    }
    const lateMs = waitUs / 1000 + ++member.backlogCount * member.backlogReadMs;
    this.after(lateMs, "deliver late", () => this.#deliver(message, store));
  }

  #send(message: Message, store: MemoryImage | undefined): void {
    const { type, from, to, term, reject, context } = message;
    // A candidate has voted for itself.
    if (type === "MsgVote") this.history.oneVotePerTerm(from, term, from);
    if (type === "MsgVoteResp" && !reject) {
      this.history.oneVotePerTerm(from, term, to);
      this.#options.hooks.onVoted(from);
    }
    const priorityOf = this.settings.member.priorityOf ?? (() => 0);
    if (type === "MsgTimeoutNow" && priorityOf(to) > priorityOf(from))
      this.note("transfers to a higher priority");
    if (type === "MsgHeartbeat" && context.length > 0) this.#options.hooks.onReadHeartbeat(from);
    this.network.send(message, store);
    if (store === undefined) return;
    this.note("snapshots sent");
    const sender = this.members.get(message.from);
    const replica = sender?.replica;
    const run = (): void => replica?.peers.reportSnapshot(message.to, true, message.snapshot?.metadata.index);
    this.scheduler.at(storeReportMs, { incarnation: sender?.incarnation ?? 0, kind: "sent", run });
  }

  #postpone({ kind, incarnation, run }: SimEvent, member: SimMember): void {
    const delayMs = (member.pausedUntilUs - this.scheduler.nowUs) / 1000;
    this.scheduler.at(delayMs, { kind, incarnation, run });
  }

  #onLeads(member: SimMember, leader: Replica): void {
    const { nodeId, term } = leader;
    if (!this.history.electionSafety(nodeId, term)) return;
    this.note("elections");
    this.#options.hooks.onElected(leader);
    this.history.leaderCompleteness(nodeId, term, member.lastIndex);
  }

  #onAppend({ id, replica }: SimMember, entry: Entry): void {
    this.history.logMatching(id, entry);
    const isOwn = replica?.isLeader === true && replica.term === entry.term;
    this.history.oneChangeAtATime(id, entry, isOwn ? replica.appliedIndex : undefined);
  }

  #observe(member: SimMember, replica: Replica): void {
    const { history } = this;
    this.#memberByIncarnation.set(member.incarnation, member);
    const { applier, hub, store } = replica;
    wrapApplier(applier, {
      applied: (request, outcome, index) => {
        const effect = outcome.ok ? `${outcome.applied.case} ${outcome.revision}` : outcome.rejection;
        history.stateMachineSafety(member.id, index, `${request.idHigh} ${request.idLow}`, effect);
        if (request.leaseRevoke === undefined || !outcome.ok) return;
        this.#options.hooks.onLeaseRevoked(leaseId(request.leaseRevoke.ID));
      },
    });
    const proposeAsLeader = replica.writes.proposeAsLeader.bind(replica.writes);
    replica.writes.proposeAsLeader = (operation, done) => {
      const { leaseRevoke } = operation;
      if (leaseRevoke !== undefined) this.#options.hooks.onLeaseExpiring(replica, leaseId(leaseRevoke.ID));
      proposeAsLeader(operation, done);
    };
    const notify = hub.notify.bind(hub);
    hub.notify = (revisionEvents) => {
      history.revision(member.id, revisionEvents);
      notify(revisionEvents);
    };
    // The events of a revision that took several slices are in the store only.
    const notifyUnbuffered = hub.notifyUnbuffered.bind(hub);
    hub.notifyUnbuffered = (revision) => {
      const limits = { revisionsMax: 1, bytesMax: Infinity, eventsMax: Infinity };
      for (const one of store.history.readEvents(revision, limits).revisions)
        history.revision(member.id, one);
      notifyUnbuffered(revision);
    };
  }
}

export function newestOf(replicas: readonly Replica[]): Replica {
  return replicas.reduce((a, b) => (b.appliedIndex > a.appliedIndex ? b : a));
}

export function memberOf(id: NodeId, isLearner: boolean): Member {
  return { id, name: "", peerUrls: [`http://m${id}:2380`], clientUrls: [], isLearner };
}

/** Returns the bootstrap entries of a new cluster, which add each initial member. */
export function firstEntries(ids: readonly NodeId[]): readonly Entry[] {
  return ids.map((id, at) => {
    const context = utf8(encodeMember({ ...memberOf(id, false), name: `m${id}` }));
    const data = raftCodecs.ConfChange.encode({ id: 0n, type: "ConfChangeAddNode", nodeId: id, context });
    return { type: "EntryConfChange", term: 1, index: at + 1, data };
  });
}
