// Each seed runs the checks in a cluster of real stores, which apply one history at their own speeds, compact in steps,
// restart and miss requests. The cluster moves on during every request.
import assert from "node:assert/strict";
import { test } from "node:test";
import { Overlay } from "../../core/mvcc/overlay/overlay.ts";
import { Store } from "../../core/mvcc/store.ts";
import { must } from "../../lib/assert.ts";
import { utf8 } from "../../lib/bytes.ts";
import { type NodeId, nodeId, noLease } from "../../lib/ids.ts";
import { silentLogger } from "../../lib/log.ts";
import { SeededRandom } from "../../lib/random.ts";
import type { HashKvResult } from "../../network/peer/port.ts";
import { MemoryEngine } from "../../storage/testing/memory-engine.ts";
import { codecs } from "../../wire/codecs.ts";
import { type DivergencePorts, findDivergence } from "./divergence.ts";
import { HashCheck, type PeerRequest } from "./hash-check.ts";

type Change = { readonly put: string } | { readonly compact: number } | "deleteAll";

interface Traits {
  readonly id: NodeId;
  readonly isLearner: boolean;
  /** etcd never verifies itself, and hashes compacted records while no key is live. */
  readonly isEtcd: boolean;
  /** A wrong value for the key k0, the loss of its first put, or a restore with --bump-revision and --mark-compacted. */
  readonly damage: `value ${number}` | "lost put" | "bumped" | undefined;
}

/** More revisions than any seed writes. */
const bump = 80;
const limits = { recordsMax: 2, bytesMax: 1000 };
const allKeys = { key: Uint8Array.of(0), rangeEnd: Uint8Array.of(0) };

class Member {
  readonly store = new Store(new Overlay(new MemoryEngine()), { hashesCompaction: () => true });
  readonly traits: Traits;
  appliedCount = 0;
  hasExited = false;
  #hasLostPut = false;

  constructor(traits: Traits) {
    this.traits = traits;
    if (traits.damage !== "bumped") return;
    for (let i = 0; i < bump; i++) this.apply({ put: "k1" });
    this.apply({ compact: this.store.currentRevision });
    this.appliedCount = 0;
  }

  apply(change: Change): void {
    const { damage } = this.traits;
    this.appliedCount++;
    if (change !== "deleteAll" && "compact" in change) {
      this.store.compact(change.compact);
      return;
    }
    const txn = this.store.beginWrite();
    if (change === "deleteAll") txn.deleteRange(allKeys);
    else if (change.put === "k0" && damage === "lost put" && !this.#hasLostPut) this.#hasLostPut = true;
    else {
      const value = change.put === "k0" && damage?.startsWith("value") ? damage : "right";
      txn.put({ key: utf8(change.put), value: utf8(value), lease: noLease });
    }
    txn.end();
  }

  hasLiveKey(revision: number): boolean {
    const found = this.store.range(codecs.RangeRequest.create({ ...allKeys, revision, countOnly: true }));
    return found.ok && found.count > 0;
  }

  hash(revision: number): HashKvResult {
    const { compaction, currentRevision } = this.store;
    const started = this.store.startHashKv(revision);
    if (!started.ok)
      return { ok: false, reason: started.reason === "future" ? "futureRevision" : "compacted" };
    if ("known" in started) return { ok: true, currentRevision, ...started.known };
    while (!started.job.step(limits));
    const result = started.job.result();
    const hashesCompacted =
      this.traits.isEtcd && compaction.finishedRevision < compaction.revision && !this.hasLiveKey(revision);
    return { ok: true, currentRevision, ...result, hash: hashesCompacted ? 1 : result.hash };
  }
}

class Cluster {
  readonly members: readonly Member[];
  readonly alarms: NodeId[] = [];
  /** A calm cluster has no writes and no faults, and its members are up to date. */
  isCalm = false;
  readonly #random: SeededRandom;
  readonly #history: Change[] = [];
  readonly #reference = new Member({ id: nodeId(99n), isLearner: false, isEtcd: false, damage: undefined });

  constructor(random: SeededRandom, traits: readonly Traits[]) {
    this.#random = random;
    this.members = traits.map((one) => new Member(one));
  }

  get revision(): number {
    return this.#reference.store.currentRevision;
  }

  write(change: Change): void {
    this.#history.push(change);
    this.#reference.apply(change);
  }

  advance(): void {
    const below = (bound: number) => this.#random.below(bound);
    const kind = this.isCalm ? undefined : below(12);
    if (kind === 0) this.write("deleteAll");
    else if (kind === 1) this.write({ compact: Math.max(1, this.revision - below(2)) });
    else if (kind === 2) this.write({ put: `k${below(3)}` });
    for (const member of this.members) {
      const { compaction } = member.store;
      if (this.isCalm || below(3) === 0) this.#catchUp(member);
      if (this.isCalm || below(4) === 0) while (compaction.runBatch(limits) !== "idle");
      else if (below(2) === 0) compaction.runBatch(limits);
      // Like a restart, this drops the hashes of compactions.
      if (!this.isCalm && below(60) === 0) compaction.restored();
    }
  }

  /** Runs a member's check, which may fail as it does in a member. */
  async check(member: Member, kind: "periodic" | "newestCompaction" | "compactions"): Promise<void> {
    if (member.hasExited || member.traits.isEtcd) return;
    const check = new HashCheck({
      ...this.#portsOf(member),
      memberId: member.traits.id,
      log: silentLogger,
      localPartHash: () => assert.fail("small stores are not hashed in parts"),
      compactionHashes: () => member.store.compaction.hashes,
      verify: (revision) => this.verify(member, revision),
      raiseAlarm: (id) => this.alarms.push(id),
    });
    await check[kind]().catch(unlessInterrupted);
  }

  async verify(member: Member, revision: number): Promise<void> {
    if (member.traits.isEtcd || (await findDivergence(this.#portsOf(member), revision)) === undefined) return;
    member.hasExited = true;
    throw new Interrupted();
  }

  #catchUp(member: Member): void {
    for (const change of this.#history.slice(member.appliedCount)) member.apply(change);
  }

  #portsOf(member: Member): DivergencePorts {
    return {
      isLearner: () => member.traits.isLearner,
      revisions: () => member.store,
      async localHash(revision = 0) {
        const result = member.hash(revision);
        if (!result.ok) throw new Interrupted();
        return result;
      },
      hasLiveKey: async (revision) => member.hasLiveKey(revision),
      peerHashes: async (revision, request: PeerRequest = {}) => {
        const responses = [];
        for (const peer of this.members.filter((one) => one !== member))
          responses.push({ ...peer.traits, peerUrls: [], result: await this.#ask(peer, revision, request) });
        return responses;
      },
      readBarrier: async () => this.#catchUp(member),
      pause: async () => this.advance(),
    };
  }

  async #ask(peer: Member, revision: number, { skipped, verify, barrier }: PeerRequest) {
    this.advance();
    const isLost = !this.isCalm && this.#random.below(10) === 0;
    if (isLost || peer.hasExited || skipped?.has(peer.traits.id)) return undefined;
    if (verify) await this.verify(peer, revision).catch(unlessInterrupted);
    const isUpToDate = barrier === true && !peer.traits.isEtcd;
    if (isUpToDate) this.#catchUp(peer);
    return peer.hasExited ? undefined : { ...peer.hash(revision), isUpToDate };
  }
}

/** The member has exited, or its revision is compacted. */
class Interrupted extends Error {}

function unlessInterrupted(error: unknown): void {
  if (!(error instanceof Interrupted)) throw error;
}

/** No two voters have the same damage, but the learners may have that of the first voter, as from its snapshot. */
function traitsOf(random: SeededRandom): readonly Traits[] {
  const rareDamages = ["lost put", "bumped"] as const;
  const voters = Array.from({ length: 1 + random.below(5) }, (_, i): Traits => {
    const damage = (i === 0 ? rareDamages[random.below(3)] : undefined) ?? (`value ${i}` as const);
    return {
      id: nodeId(BigInt(i + 1)),
      isLearner: false,
      isEtcd: random.below(3) === 0,
      damage: random.below(4) === 0 ? damage : undefined,
    };
  });
  const learners = Array.from({ length: random.below(3) }, (_, i) => ({
    id: nodeId(BigInt(i + 10)),
    isLearner: true,
    isEtcd: false,
    damage: random.below(3) === 0 ? undefined : voters[0]?.damage,
  }));
  return [...voters, ...learners];
}

async function runSeed(seed: number): Promise<void> {
  const random = new SeededRandom(seed);
  const cluster = new Cluster(random, traitsOf(random));
  const { members } = cluster;
  const pick = <T>(all: readonly T[]): T => must(all[random.below(all.length)], "the list is not empty");
  for (let round = 0; round < 30; round++) {
    cluster.advance();
    await cluster.check(pick(members), pick(["periodic", "newestCompaction", "compactions"] as const));
    // Anybody may accuse any member.
    await cluster
      .verify(pick(members), Math.max(1, cluster.revision + 1 - random.below(4)))
      .catch(unlessInterrupted);
  }
  cluster.isCalm = true;
  cluster.advance();
  cluster.write({ put: "k0" });
  cluster.write({ put: "k1" });
  cluster.write({ compact: cluster.revision });
  cluster.advance();
  const sound = members.filter(({ traits }) => traits.damage === undefined);
  const soundVoters = sound.filter(({ traits }) => !traits.isLearner);
  const voterCount = members.filter(({ traits }) => !traits.isLearner).length;
  const isMajority = (voters: readonly Member[]) => voters.length > Math.max(voterCount / 2, 1);
  const hasMajority = isMajority(soundVoters);
  // etcd's responses do not prove that it is up to date.
  const needsEtcdlike = members.some(({ traits }) => traits.damage === "bumped");
  const isProvable = !needsEtcdlike || isMajority(soundVoters.filter(({ traits }) => !traits.isEtcd));
  const exited = () => members.filter(({ hasExited }) => hasExited).map(({ traits }) => traits.id);
  const before = exited();
  cluster.alarms.length = 0;
  for (const member of members) await cluster.check(member, "newestCompaction");

  assert.ok(!sound.some(({ hasExited }) => hasExited), `seed ${seed}: a sound member has exited`);
  if (!hasMajority)
    assert.deepEqual(exited(), before, `seed ${seed}: a member has exited without a majority`);
  else if (isProvable && sound.some(({ traits }) => !traits.isEtcd)) {
    const damaged = members.filter((one) => !sound.includes(one)).map(({ traits }) => traits);
    const expected = damaged.filter(({ isEtcd }) => !isEtcd).map(({ id }) => id);
    assert.deepEqual(exited(), expected, `seed ${seed}: a damaged member goes on`);
    if (expected.length === damaged.length)
      assert.deepEqual(cluster.alarms, [], `seed ${seed}: needless alarms`);
  }
}

test("exactly the members that differ from a majority of the voters exit", async () => {
  for (let seed = 0; seed < 25; seed++) await runSeed(seed);
});

test("exactly the members that differ from a majority of the voters exit, with more seeds [long]", async () => {
  for (let seed = 25; seed < 600; seed++) await runSeed(seed);
});
