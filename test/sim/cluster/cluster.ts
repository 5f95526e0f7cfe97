// The simulated cluster: its members, virtual time, the network, and the checks that hold in every run. Random clients and
// faults, or a scripted scenario, are attached from outside, through hooks.

import type { Member } from "../../../node/core/membership/member.ts";
import type { Replica } from "../../../node/core/replica/replica.ts";
import { assert, must } from "../../../node/lib/assert.ts";
import { FatalError } from "../../../node/lib/fatal.ts";
import { hexId, type LeaseId, leaseId, type NodeId, nodeId } from "../../../node/lib/ids.ts";
import type { Random } from "../../../node/lib/random.ts";
import { additionsOf } from "../../../node/member/testing/local-replica.ts";
import type { MemoryImage } from "../../../node/storage/testing/memory-engine.ts";
import type { Entry, Message } from "../../../node/wire/raft.ts";
import { PowerCut } from "../disk.ts";
import { Scheduler, type SimEvent } from "../scheduler.ts";
import { Agreement, isInsideEntry } from "./checks/agreement.ts";
import { Feeds } from "./checks/feeds.ts";
import { Guarantees } from "./checks/guarantees.ts";
import { History } from "./checks/history.ts";
import { Oracle, type Step } from "./checks/oracle.ts";
import type { CoveragePoint } from "./coverage.ts";
import type { FaultName } from "./faults.ts";
import { VirtualNetwork } from "./network.ts";
import type { ClusterSettings } from "./settings.ts";
import { type MemberDefect, replicaSettingsOf, SimMember } from "./sim-member.ts";
import { wrapApplier } from "./wrap-applier.ts";

export interface ClusterHooks {
  /** Decides when a message enters the network: after this many milliseconds, or never. The default is at once. */
  readonly onSend?: (message: Message) => number | "drop";
  readonly onFatal: (member: SimMember, error: FatalError) => void;
  /** Called when an armed power cut has interrupted one of the member's disk operations. */
  readonly onPowerCut?: (member: SimMember) => void;
  /** Called when a flush of the store has finished. */
  readonly onFlushed?: (member: SimMember) => void;
  /** Called once per term, when its leader is elected. */
  readonly onElected?: (leader: Replica) => void;
  /** Called once per entry, when the first member commits it. */
  readonly onCommitted?: (step: Step) => void;
  /** A leader proposes to revoke a lease that has expired. */
  readonly onLeaseExpiring?: (leader: Replica, id: LeaseId) => void;
  /** Called when a member closes its connections. `isReadable` is false if its pending responses can no longer be read. */
  readonly onExit?: (replica: Replica, isReadable: boolean) => void;
}

export interface SimClusterOptions {
  readonly settings: ClusterSettings;
  readonly defect?: MemberDefect | undefined;
  readonly print?: ((line: string) => void) | undefined;
  /** Separate random streams for the members and for the network. */
  readonly memberRandom: Random;
  readonly networkRandom: Random;
  readonly hooks: ClusterHooks;
}

/** The delay before peers redial a closed connection; `noticePercent` of them then see it refused. */
const redialMs = 100;
const noticePercent = 70;
/** The delay until a sender learns that its snapshot has arrived. */
const storeReportMs = 600;

export class SimCluster {
  readonly scheduler = new Scheduler();
  readonly guarantees = new Guarantees();
  readonly history = new History(this.guarantees);
  readonly agreement = new Agreement(this.guarantees);
  readonly oracle: Oracle;
  /** Prints a line of the trace; undefined if there is none. */
  readonly trace: ((text: string) => void) | undefined;
  readonly #feeds = new Feeds(this);
  readonly settings: ClusterSettings;
  readonly network: VirtualNetwork;
  readonly members = new Map<NodeId, SimMember>();
  readonly happened = new Map<string, number>();
  readonly #options: SimClusterOptions;
  readonly #memberByIncarnation = new Map<number, SimMember>();
  /** The member that has just read a damaged record from its store. */
  #damaged: SimMember | undefined;
  /** The committed index at which each member started, if it was the only voter. */
  readonly #committedAtStart = new Map<SimMember, number>();
  events = 0;

  constructor(options: SimClusterOptions) {
    this.#options = options;
    this.settings = options.settings;
    const { print, hooks } = options;
    this.trace = print && ((text) => print(`${this.scheduler.nowMs.toFixed(3)} ${text.slice(0, 300)}`));
    const shared = replicaSettingsOf(options.settings.member);
    this.oracle = new Oracle(this.guarantees, this.history, shared, (step) => hooks.onCommitted?.(step));
    const ids = Array.from({ length: options.settings.voterCount }, (_, i) => nodeId(BigInt(i + 1)));
    for (const id of ids) this.add(id, additionsOf(ids));
    this.network = new VirtualNetwork({
      scheduler: this.scheduler,
      random: options.networkRandom,
      settings: options.settings.network,
      deliver: (message, store) => this.#deliver(message, store),
      onUnreachable: (from, to) => this.members.get(from)?.replica?.peers.reportUnreachable(to),
    });
  }

  /** The guarantees must find a defect without the help of the member's own checker. */
  get hasDefect(): boolean {
    return this.#options.defect !== undefined;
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
    this.trace?.(`m${member?.id ?? "-"} ${event.kind}`);
    try {
      this.attempt(() => {
        event.run();
        if (member?.replica !== undefined) this.#afterEvent(member, member.replica);
        if (event.kind === "store flush" && member?.phase === "ready")
          this.#options.hooks.onFlushed?.(member);
      });
    } catch (error) {
      if (!(error instanceof PowerCut) || member === undefined) throw error;
      must(this.#options.hooks.onPowerCut, "only faults cut the power")(member);
    }
  }

  /** Runs code that reads from members. A member that reads a damaged record crashes, as its process would. */
  attempt(run: () => void): void {
    try {
      run();
    } catch (error) {
      if (!(error instanceof FatalError) || this.#damaged === undefined) throw error;
    }
    const damaged = this.#damaged;
    this.#damaged = undefined;
    if (damaged !== undefined) this.crash(damaged, false);
  }

  /** Runs the checks that are too slow for every event. */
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

  memberOf({ nodeId: id }: Replica): SimMember {
    return must(this.members.get(id), "the replica has a member");
  }

  note(what: CoveragePoint | FaultName): void {
    this.trace?.(`(${what})`);
    this.happened.set(what, (this.happened.get(what) ?? 0) + 1);
  }

  after(delayMs: number, kind: string, run: () => void): void {
    this.scheduler.at(delayMs, { incarnation: 0, kind, run });
  }

  /** Adds a stopped member with an empty disk. */
  add(id: NodeId, bootstrap: readonly Entry[] = []): SimMember {
    const { hooks, defect, memberRandom } = this.#options;
    const member = new SimMember(id, {
      scheduler: this.scheduler,
      random: memberRandom,
      settings: this.settings.member,
      history: this.history,
      note: (what) => this.note(what),
      bootstrap,
      defect,
      send: (message, store) => this.#send(message, store),
      onReplica: (one, replica, loggedCommit) => this.#onStart(one, replica, loggedCommit),
      onReady: (one) => {
        const [applied, committed] = [one.replica?.appliedIndex ?? 0, this.#committedAtStart.get(one) ?? 0];
        const what = () =>
          `${hexId(id)} is ready at index ${applied}, but ${committed} was committed before its start`;
        this.guarantees.check("readyMeansCaughtUp", applied >= committed, what);
      },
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
    if (replica !== undefined) this.#options.hooks.onExit?.(replica, member.flipped !== "store");
    member.crash(isPowerCut);
    if (replica !== undefined && !isPowerCut) this.#reportExit(member);
  }

  /** Shuts a member down gracefully. Everything that it has applied must be in its store when `done` runs. */
  stop(member: SimMember, done: () => void): void {
    const replica = must(member.replica, "the member is up");
    const { appliedIndex } = replica;
    this.#options.hooks.onExit?.(replica, member.flipped !== "store");
    member.phase = "stopping";
    const { store } = member;
    const onClosed = (): void => {
      this.note("graceful stops");
      // A member that is installing a snapshot drops its write buffer.
      if (!replica.isInstalling) {
        const what = () => `the store of ${hexId(member.id)} after a stop`;
        this.guarantees.equal("stopLosesNothing", member.flushedIndex, appliedIndex, what);
        if (!isInsideEntry(replica)) this.oracle.compareStores(replica, store);
      }
      done();
    };
    replica.stop(() => store.close(onClosed));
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
    const { type, from, to, term, reject } = message;
    // A candidate has voted for itself.
    if (type === "MsgVote") this.history.voted(from, term, from);
    if (type === "MsgVoteResp" && !reject) this.history.voted(from, term, to);
    const priorityOf = this.settings.member.priorityOf ?? (() => 0);
    if (type === "MsgTimeoutNow" && priorityOf(to) > priorityOf(from))
      this.note("transfers to a higher priority");
    const delayMs = this.#options.hooks.onSend?.(message) ?? 0;
    if (delayMs === "drop") return;
    if (delayMs === 0) this.network.send(message, store);
    else this.after(delayMs, "send", () => this.network.send(message, store));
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

  #afterEvent(member: SimMember, replica: Replica): void {
    const { nodeId: id, appliedIndex, committedIndex, isLeader } = replica;
    const { guarantees } = this;
    if (isLeader && this.history.leads(id, replica.term)) {
      this.note("elections");
      this.#options.hooks.onElected?.(replica);
    }
    guarantees.check(
      "appliedIsCommitted",
      appliedIndex <= committedIndex,
      () => `${hexId(id)} has applied ${appliedIndex}, and committed ${committedIndex}`,
    );
    this.oracle.follow(replica, isLeader ? committedIndex : appliedIndex);
    if (isInsideEntry(replica)) this.note("entries applied in several turns");
    guarantees.check(
      "diskFailureIsFatal",
      member.disk.failures === member.failuresSeen,
      () => `a disk operation failed, but ${hexId(id)} keeps running`,
    );
  }

  #onStart(member: SimMember, replica: Replica, loggedCommit: number): void {
    const { oracle } = this;
    this.#memberByIncarnation.set(member.incarnation, member);
    this.#committedAtStart.set(member, oracle.committedIndex);
    this.guarantees.check(
      "storeIsNotAheadOfTheLog",
      replica.appliedIndex <= loggedCommit,
      () =>
        `the store of ${hexId(member.id)} holds index ${replica.appliedIndex}, its WAL commits ${loggedCommit}`,
    );
    // A flipped bit is left for the member to find while it runs.
    if (member.flipped !== "store") oracle.compareStores(replica, member.store);
    wrapApplier(replica.applier, { applied: (outcome, index) => oracle.applied(replica, index, outcome) });
    const proposeAsLeader = replica.writes.proposeAsLeader.bind(replica.writes);
    replica.writes.proposeAsLeader = (operation, done) => {
      const { leaseRevoke } = operation;
      if (leaseRevoke !== undefined) this.#options.hooks.onLeaseExpiring?.(replica, leaseId(leaseRevoke.ID));
      proposeAsLeader(operation, done);
    };
  }
}

export function newestOf(replicas: readonly Replica[]): Replica {
  return replicas.reduce((a, b) => (b.appliedIndex > a.appliedIndex ? b : a));
}

export function memberOf(id: NodeId, isLearner: boolean): Member {
  return { id, name: "", peerUrls: [`http://m${id}:2380`], clientUrls: [], isLearner };
}
