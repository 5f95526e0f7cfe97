// A cluster for scripted scenarios, in which the only faults are those that the scenario injects. Its members are
// checked by the same rules as in the random runs.

import type { MembershipChange } from "../../../../node/core/membership/change.ts";
import type { ReadOutcome } from "../../../../node/core/replica/read-barrier.ts";
import type { Replica } from "../../../../node/core/replica/replica.ts";
import { assert } from "../../../../node/lib/assert.ts";
import { textOf, utf8 } from "../../../../node/lib/bytes.ts";
import { type NodeId, noLease } from "../../../../node/lib/ids.ts";
import { SeededRandom } from "../../../../node/lib/random.ts";
import { codecs } from "../../../../node/wire/codecs.ts";
import { KeyValueScan } from "../../../../node/wire/hot-kv.ts";
import type { Message } from "../../../../node/wire/raft.ts";
import type { Agreement } from "../checks/agreement.ts";
import { SimCluster } from "../cluster.ts";
import type { VirtualNetwork } from "../network.ts";
import type { MemberSettings, SimMember } from "../sim-member.ts";

const machine: MemberSettings = {
  segmentBytes: 65_536,
  logStepMsMax: 2,
  flushMsMax: 5,
  busyPercent: 0,
  logRetentionMs: 0,
  losses: { writes: true, torn: true, names: true },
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
  readonly agreement: Agreement;
  readonly network: VirtualNetwork;
  /** All messages that were sent, whether or not they arrived. */
  readonly sent: Message[] = [];
  readonly #cluster: SimCluster;

  constructor({ voters, settings, duplicate = 0, passes, delayMs }: ScriptedClusterOptions) {
    this.#cluster = new SimCluster({
      settings: {
        voterCount: voters,
        member: { ...machine, ...settings },
        network: { drop: 0, duplicate, delayMsMax: 2, clog: 0, replay: 0 },
      },
      memberRandom: new SeededRandom(1),
      networkRandom: new SeededRandom(2),
      hooks: {
        onSend: (message) => {
          this.sent.push(message);
          return passes?.(message) === false ? "drop" : (delayMs?.(message) ?? 0);
        },
        onFatal: (_member, error) => {
          throw error;
        },
      },
    });
    this.agreement = this.#cluster.agreement;
    this.network = this.#cluster.network;
    for (const member of this.#cluster.members.values()) member.start();
  }

  get nowMs(): number {
    return this.#cluster.scheduler.nowMs;
  }

  /** Adds a stopped member with an empty disk. */
  add(id: NodeId): SimMember {
    return this.#cluster.add(id);
  }

  member(id: NodeId): SimMember {
    const member = this.#cluster.members.get(id);
    assert(member !== undefined, "there is such a member", { id });
    return member;
  }

  replica(id: NodeId): Replica {
    const { replica } = this.member(id);
    assert(replica !== undefined, "the member is up", { id });
    return replica;
  }

  get running(): Replica[] {
    return this.#cluster.running();
  }

  after(delayMs: number, run: () => void): void {
    this.#cluster.after(delayMs, "stage", run);
  }

  /** Partitions a member from all the others. */
  isolate(id: NodeId): void {
    this.network.partition(
      [id],
      [...this.#cluster.members.keys()].filter((other) => other !== id),
    );
  }

  /** Shuts a member down gracefully, and waits until it has exited. */
  stop(id: NodeId): void {
    const member = this.member(id);
    this.#cluster.stop(member, () => member.crash(false));
    this.runUntil(() => member.replica === undefined, "the member has stopped");
  }

  pause(id: NodeId, ms: number): void {
    this.member(id).pausedUntilUs = this.#cluster.scheduler.nowUs + ms * 1000;
  }

  runFor(ms: number): void {
    const untilMs = this.nowMs + ms;
    this.after(ms, () => {});
    while (this.nowMs < untilMs) this.#cluster.step();
  }

  /** Runs until the condition holds; fails after one minute of virtual time. */
  runUntil(condition: () => boolean, what: string): void {
    const untilMs = this.nowMs + 60_000;
    while (!condition()) {
      assert(this.nowMs < untilMs, "the condition holds in time", { what });
      this.#cluster.step();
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
}

export function valueIn(replica: Replica, key: string): string | undefined {
  const result = replica.store.range(codecs.RangeRequest.create({ key: utf8(key) }));
  assert(result.ok, "the current revision can be read");
  const [kv] = result.kvs;
  return kv === undefined ? undefined : textOf(new KeyValueScan(kv).value);
}
