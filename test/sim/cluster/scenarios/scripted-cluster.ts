// A cluster for scripted scenarios, in which the only faults are those that the scenario injects. Its members are
// checked by the same rules as in the random runs.

import type { MembershipChange } from "../../../../node/core/membership/change.ts";
import type { ReadOutcome } from "../../../../node/core/replica/read-barrier.ts";
import type { Replica } from "../../../../node/core/replica/replica.ts";
import { assert } from "../../../../node/lib/assert.ts";
import { textOf, utf8 } from "../../../../node/lib/bytes.ts";
import type { FatalError } from "../../../../node/lib/fatal.ts";
import { type NodeId, nodeId, noLease } from "../../../../node/lib/ids.ts";
import { SeededRandom } from "../../../../node/lib/random.ts";
import { codecs } from "../../../../node/wire/codecs.ts";
import { KeyValueScan } from "../../../../node/wire/hot-kv.ts";
import type { Entry, Message } from "../../../../node/wire/raft.ts";
import { Scheduler } from "../../scheduler.ts";
import { Agreement } from "../checks/agreement.ts";
import { History } from "../checks/history.ts";
import { firstEntries } from "../cluster.ts";
import { VirtualNetwork } from "../network.ts";
import { RuleCounter } from "../rules.ts";
import { type MemberSettings, SimMember } from "../sim-member.ts";

const settings: MemberSettings = {
  snapshotCount: 10_000,
  snapshotCatchupEntries: 5_000,
  segmentBytes: 65_536,
  flushIntervalMs: 100,
  flushBytesMax: 32 << 20,
  electionTicks: 10,
  advancesFirstElection: false,
  preVote: true,
  hasLeaseCheckpoints: false,
  logStepMsMax: 2,
  flushMsMax: 5,
};

export interface ScriptedClusterOptions {
  readonly voters: number;
  readonly settings?: Partial<MemberSettings>;
  /** Percent of messages that arrive twice. */
  readonly duplicate?: number;
  /** A message filter: returning false drops the message. */
  readonly passes?: (message: Message) => boolean;
  /** The time that a message takes in addition to the network's few milliseconds. */
  readonly delayMs?: (message: Message) => number;
}

export class ScriptedCluster {
  readonly rules = new RuleCounter();
  readonly history = new History(this.rules);
  readonly agreement = new Agreement(this.rules);
  readonly network: VirtualNetwork;
  /** All messages that were sent, whether or not they arrived. */
  readonly sent: Message[] = [];
  readonly fatal: { readonly id: NodeId; readonly error: FatalError }[] = [];
  readonly #scheduler = new Scheduler();
  readonly #random = new SeededRandom(1);
  readonly #options: ScriptedClusterOptions;
  readonly #members = new Map<NodeId, SimMember>();
  readonly #memberByIncarnation = new Map<number, SimMember>();

  constructor(options: ScriptedClusterOptions) {
    this.#options = options;
    this.network = new VirtualNetwork({
      scheduler: this.#scheduler,
      random: this.#random,
      settings: { drop: 0, duplicate: options.duplicate ?? 0, delayMsMax: 2, clog: 0, replay: 0 },
      deliver: (message, store) => this.#members.get(message.to)?.receive(message, store),
      onUnreachable: (from, to) => this.#members.get(from)?.replica?.peers.reportUnreachable(to),
    });
    const ids = Array.from({ length: options.voters }, (_, i) => nodeId(BigInt(i + 1)));
    for (const id of ids) this.add(id, firstEntries(ids)).start();
  }

  get nowMs(): number {
    return this.#scheduler.nowMs;
  }

  add(id: NodeId, bootstrap: readonly Entry[] = []): SimMember {
    const member = new SimMember(id, {
      scheduler: this.#scheduler,
      random: this.#random,
      settings: { ...settings, ...this.#options.settings },
      clusterId: 7n,
      bootstrap,
      defect: undefined,
      send: (message, store) => {
        this.sent.push(message);
        if (this.#options.passes?.(message) === false) return;
        const delayMs = this.#options.delayMs?.(message) ?? 0;
        if (delayMs === 0) this.network.send(message, store);
        else this.after(delayMs, () => this.network.send(message, store));
        const { replica } = this.member(message.from);
        if (store !== undefined)
          this.after(600, () =>
            replica?.peers.reportSnapshot(message.to, true, message.snapshot?.metadata.index),
          );
      },
      onAppend: (one, entry) => this.history.logMatching(one.id, entry),
      onReplica: (one) => this.#memberByIncarnation.set(one.incarnation, one),
      onRemoved: (one) => {
        one.isRemoved = true;
        one.crash(false);
      },
      onFatal: (one, error) => this.fatal.push({ id: one.id, error }),
    });
    this.#members.set(id, member);
    return member;
  }

  member(id: NodeId): SimMember {
    const member = this.#members.get(id);
    assert(member !== undefined, "there is such a member", { id });
    return member;
  }

  replica(id: NodeId): Replica {
    const { replica } = this.member(id);
    assert(replica !== undefined, "the member is up", { id });
    return replica;
  }

  get running(): Replica[] {
    return [...this.#members.values()].map(({ replica }) => replica).filter((one) => one !== undefined);
  }

  after(delayMs: number, run: () => void): void {
    this.#scheduler.at(delayMs, { incarnation: 0, kind: "stage", run });
  }

  /** Partitions a member from all the others. */
  isolate(id: NodeId): void {
    this.network.partition(
      [id],
      [...this.#members.keys()].filter((other) => other !== id),
    );
  }

  pause(id: NodeId, ms: number): void {
    this.member(id).pausedUntilUs = this.#scheduler.nowUs + ms * 1000;
  }

  runFor(ms: number): void {
    const untilMs = this.nowMs + ms;
    this.after(ms, () => {});
    while (this.nowMs < untilMs) this.#step();
  }

  /** Runs until the condition holds; fails after one minute of virtual time. */
  runUntil(condition: () => boolean, what: string): void {
    const untilMs = this.nowMs + 60_000;
    while (!condition()) {
      assert(this.nowMs < untilMs, "the condition holds in time", { what });
      this.#step();
    }
  }

  /** Waits for a leader that a majority follows, and returns it. */
  awaitLeader(): Replica {
    const found = (): Replica | undefined =>
      this.running.find(
        (one) =>
          one.isLeader &&
          2 * this.running.filter(({ leader }) => leader === one.nodeId).length > one.members.list().length,
      );
    this.runUntil(() => found() !== undefined, "a leader");
    return found() as Replica;
  }

  put(
    id: NodeId,
    key: string,
    value: string,
    lease = noLease,
  ): { revision: number | undefined; isDone: boolean } {
    const result: { revision: number | undefined; isDone: boolean } = { revision: undefined, isDone: false };
    const put = codecs.PutRequest.create({ key: utf8(key), value: utf8(value), lease });
    this.replica(id).writes.propose({ put }, (outcome) => {
      result.isDone = true;
      if (outcome.ok) result.revision = outcome.revision;
    });
    return result;
  }

  /** Puts a key and waits for the acknowledgement. */
  write(id: NodeId, key: string, value: string, lease = noLease): number {
    const result = this.put(id, key, value, lease);
    this.runUntil(() => result.isDone, `a response to ${key}=${value}`);
    assert(result.revision !== undefined, "the write was acknowledged", { key, value });
    return result.revision;
  }

  /** Starts a linearizable read. The result's outcome and value are filled in when it completes. */
  read(id: NodeId, key: string): { outcome: ReadOutcome | undefined; value: string | undefined } {
    const result: { outcome: ReadOutcome | undefined; value: string | undefined } = {
      outcome: undefined,
      value: undefined,
    };
    const replica = this.replica(id);
    replica.readBarrier((outcome) => {
      result.outcome = outcome;
      if (outcome.ok) result.value = valueIn(replica, key);
    });
    return result;
  }

  /** Retries a linearizable read until it succeeds, for example after a leader change. */
  readServed(id: NodeId, key: string): string | undefined {
    for (let left = 20; left > 0; left--) {
      const read = this.read(id, key);
      this.runUntil(() => read.outcome !== undefined, "a response to a read");
      if (read.outcome?.ok === true) return read.value;
      this.runFor(100);
    }
    throw new Error(`no read of ${key} is served`);
  }

  change(leader: Replica, change: MembershipChange): void {
    let isApplied = false;
    leader.writes.proposeChange(change, (outcome) => {
      assert(outcome.ok, "the change is made", { change: change.kind });
      isApplied = true;
    });
    this.runUntil(() => isApplied, `the change ${change.kind}`);
  }

  /** Waits until all members have the same applied index, and checks that they have the same data. */
  awaitAgreement(): void {
    this.runUntil(
      () => new Set(this.running.map(({ appliedIndex }) => appliedIndex)).size === 1,
      "agreement",
    );
    this.agreement.equalHashes(this.running);
    for (const replica of this.running) this.agreement.membershipAgreement(replica);
  }

  #step(): void {
    const event = this.#scheduler.next();
    assert(event !== undefined, "an event is always scheduled");
    const member = this.#memberByIncarnation.get(event.incarnation);
    if (member !== undefined && member.pausedUntilUs > event.timeUs) {
      const { incarnation, kind, run } = event;
      this.#scheduler.at((member.pausedUntilUs - this.#scheduler.nowUs) / 1000, { incarnation, kind, run });
      return;
    }
    event.run();
    const replica = member?.replica;
    if (replica?.isLeader === true) this.history.electionSafety(replica.nodeId, replica.term);
  }
}

export function valueIn(replica: Replica, key: string): string | undefined {
  const result = replica.store.range(codecs.RangeRequest.create({ key: utf8(key) }));
  assert(result.ok, "the current revision can be read");
  const [kv] = result.kvs;
  return kv === undefined ? undefined : textOf(new KeyValueScan(kv).value);
}
