// The simulated clients. Each sends one request at a time to a random member, as the gRPC services would, and continues
// after a response, the member's exit or a timeout. Every response is checked against the model.

import type { Outcome } from "../../../../node/core/apply/outcome.ts";
import { isReadOnly, isSerializable } from "../../../../node/core/apply/txn.ts";
import type { Operation } from "../../../../node/core/replica/proposals/proposer.ts";
import type { Replica } from "../../../../node/core/replica/replica.ts";
import { textOf } from "../../../../node/lib/bytes.ts";
import { hexId, type LeaseId, leaseId } from "../../../../node/lib/ids.ts";
import type { Job } from "../../../../node/lib/job.ts";
import type { Random } from "../../../../node/lib/random.ts";
import { codecs } from "../../../../node/wire/codecs.ts";
import type { InternalRaftRequest, RangeRequest, TxnRequest } from "../../../../node/wire/rpc.ts";
import { LeaseLedger } from "../checks/leases.ts";
import type { Step } from "../checks/oracle.ts";
import {
  okText,
  rangeText,
  rejectedText,
  textOfKeyValue,
  textOfOutcome,
  textOfRange,
  textOfTxn,
} from "../checks/text.ts";
import type { SimCluster } from "../cluster.ts";
import { ClientSnapshots } from "./client-snapshots.ts";
import { Load, type LoadSettings, leaseIdsCount } from "./load.ts";
import { WatchClient } from "./watchers.ts";

type Done = () => void;

/** The possible client timeouts. After a timeout, the request's outcome is unknown. */
const timeoutsMs = [250, 1_000, 9_000] as const;
const allDownRetryMs = 200;
/** A former leader gets renewals this long after an election, when its lease state has diverged from the new leader's. */
const staleRenewalDelayMs = 2_000;

/** Errors that do not come from applying an entry, so the request may or may not be in the Raft log. */
const unapplied = /^(notProposed|requestTooLarge|stopped|timeout.*|tooManyRequests)$/;

export class Clients {
  readonly watchers: readonly WatchClient[];
  readonly #cluster: SimCluster;
  readonly #settings: LoadSettings;
  readonly #load: Load;
  readonly #ledger: LeaseLedger;
  readonly #snapshots: ClientSnapshots;
  /** The clients that wait for a response, with the member that they wait for. */
  readonly #waiting = new Map<Done, Replica>();
  /** Counts the requests that were sent but not yet found in the Raft log, keyed by their encoding. */
  readonly #sent = new Map<string, number>();
  readonly #requestIds = new Set<bigint>();
  readonly #acknowledged = new Set<number>();
  readonly #indexChecks = new WeakMap<Replica, Generator<void, unknown>>();
  #leader: Replica | undefined;
  #isStopped = false;

  constructor(cluster: SimCluster, random: Random, settings: LoadSettings, clockRateMax: () => number) {
    this.#cluster = cluster;
    this.#settings = settings;
    this.#load = new Load(random, settings);
    this.#ledger = new LeaseLedger(cluster.guarantees, clockRateMax);
    this.#snapshots = new ClientSnapshots(cluster, random);
    this.watchers = Array.from({ length: settings.clients }, () => new WatchClient(cluster, this.#load));
  }

  start(): void {
    for (let i = 0; i < this.#settings.clients; i++) this.#later();
  }

  /** Sends no more random requests. */
  stop(): void {
    this.#isStopped = true;
  }

  /** Breaks the connections to a member. Responses already sent can be read, unless its store was damaged. */
  forget(replica: Replica, isReadable: boolean): void {
    for (const watcher of this.watchers) watcher.forget(replica, isReadable);
    this.#snapshots.forget(replica);
    for (const [done, asked] of this.#waiting) if (asked === replica) done();
  }

  /** Proposes a write. `done` runs after its response was checked. */
  propose(replica: Replica, operation: Operation, done: (outcome: Outcome) => void = () => {}): void {
    const cluster = this.#cluster;
    const { guarantees, oracle } = cluster;
    const content = contentOf(operation);
    this.#sent.set(content, (this.#sent.get(content) ?? 0) + 1);
    const { committedIndex } = oracle;
    cluster.trace?.(`m${replica.nodeId} is sent ${Object.keys(operation)} ${JSON.stringify(content)}`);
    replica.writes.propose(operation, (outcome) => {
      cluster.trace?.(`m${replica.nodeId} responds ${textOfOutcome(outcome)}`);
      if (!outcome.ok && unapplied.test(outcome.rejection)) cluster.note("writes of unknown outcome");
      else {
        const { index, request, response } = oracle.stepAt(replica.appliedIndex);
        const what = (): string => `the response of entry ${index} from ${hexId(replica.nodeId)}`;
        const isOwn =
          request !== undefined && contentOf(request) === content && !this.#acknowledged.has(index);
        guarantees.check("eachEntryIsOneRequest", isOwn, () => `${what()} went to a different request`);
        this.#acknowledged.add(index);
        guarantees.equal("responsesMatchTheLog", textOfOutcome(outcome), response, what);
        guarantees.check("writesAreLinearizable", index > committedIndex, () => `${what()} is too old`);
        cluster.note(outcome.ok ? "writes acknowledged" : "writes rejected");
      }
      done(outcome);
    });
  }

  /** Checks that a committed entry is a request that was sent, and not one that is in the log already. */
  onCommitted({ index, request, response, model }: Step): void {
    if (request?.header === undefined) return;
    const cluster = this.#cluster;
    const { put, txn, deleteRange, leaseGrant, leaseRevoke } = request;
    const content = contentOf(request);
    const isRepeated = this.#requestIds.has(request.header.ID);
    this.#requestIds.add(request.header.ID);
    const sentCount = this.#sent.get(content) ?? 0;
    if (sentCount > 0 && !isRepeated) this.#sent.set(content, sentCount - 1);
    const isMembers = (put ?? txn ?? deleteRange ?? leaseGrant) === undefined;
    cluster.guarantees.check(
      "eachEntryIsOneRequest",
      isRepeated ? cluster.network.hasRepeatedProposal : sentCount > 0 || isMembers,
      () => `entry ${index} is of no request, or of one that was there before`,
    );
    if (!response?.startsWith("@")) return;
    if (request.leaseCheckpoint !== undefined) cluster.note("lease checkpoints");
    if (request.compaction !== undefined) cluster.note("compactions");
    const granted = leaseGrant && model.leases.get(leaseGrant.ID);
    if (granted !== undefined) this.#ledger.renewed(granted, cluster.scheduler.nowMs);
    const revoked = leaseRevoke && cluster.oracle.stepAt(index - 1).model.leases.get(leaseRevoke.ID);
    if (revoked === undefined) return;
    const isRequested = sentCount > 0 || isRepeated;
    cluster.note(isRequested ? "leases revoked" : "leases expired");
    if (!isRequested) this.#ledger.revoked(revoked, cluster.scheduler.nowMs);
  }

  onExpiring(leader: Replica, id: LeaseId): void {
    const { oracle, scheduler, history } = this.#cluster;
    const lease = oracle.modelOf(leader).leases.get(id);
    if (lease !== undefined) this.#ledger.expiring(lease, scheduler.nowMs, leader.term < history.newestTerm);
  }

  /** Reads from a new leader at once. Later renews at the former leader, as a client unaware of the change would. */
  onElected(leader: Replica): void {
    const cluster = this.#cluster;
    const former = this.#leader;
    this.#leader = leader;
    cluster.after(0, "read", () => this.#probe(leader));
    if (former === undefined || former === leader) return;
    cluster.after(staleRenewalDelayMs, "renewals", () => {
      if (this.#isStopped || former.isLeader || !this.#serving().includes(former)) return;
      cluster.note("renewals at a former leader");
      for (const id of cluster.oracle.modelOf(former).leases.keys())
        if (id <= leaseIdsCount) this.#keepAlive(former, leaseId(id), () => {});
    });
  }

  /** Returns the members that accept requests. */
  #serving(): Replica[] {
    const cluster = this.#cluster;
    return cluster.running().filter((one) => cluster.memberOf(one).phase === "ready");
  }

  #later(): void {
    const load = this.#load;
    // Occasionally a client idles, so that leases expire and the members become quiet.
    const restMs = load.chance(1) ? load.below(4_000) : 0;
    this.#cluster.after(1 + restMs + load.below(2 * this.#settings.thinkMs), "client", () => this.#act());
  }

  #act(): void {
    if (this.#isStopped) return;
    const replicas = this.#serving();
    if (replicas.length === 0) {
      this.#cluster.after(allDownRetryMs, "patience", () => this.#later());
      return;
    }
    const replica = this.#load.pick(replicas);
    const done = (): void => {
      if (this.#waiting.delete(done)) this.#later();
    };
    this.#waiting.set(done, replica);
    if (!this.#cluster.hasDefect) this.#checkIndex(replica);
    this.#send(replica, done);
    if (this.#waiting.has(done)) this.#cluster.after(this.#load.pick(timeoutsMs), "patience", done);
  }

  #send(replica: Replica, done: Done): void {
    const cluster = this.#cluster;
    const load = this.#load;
    const model = cluster.oracle.modelOf(replica);
    const kind = load.below(100);
    if (kind < 27) this.#write(replica, { put: load.put(model) }, done);
    else if (kind < 33) this.#write(replica, { deleteRange: load.delete() }, done);
    else if (kind < 46) this.#txn(replica, load.txn(model), done);
    else if (kind < 49 && this.#settings.compacts)
      this.#write(replica, { compaction: { revision: load.compactRevision(model), physical: false } }, done);
    else if (kind < 54)
      this.#write(replica, { leaseGrant: { ID: load.leaseId(), TTL: load.ttlSeconds() } }, done);
    else if (kind < 56) this.#write(replica, { leaseRevoke: { ID: load.knownLeaseId(model) } }, done);
    else if (kind < 62) {
      const leader = this.#serving().find(({ isLeader }) => isLeader);
      this.#keepAlive(leader ?? replica, load.knownLeaseId(model), done);
    } else if (kind < 65) this.#timeToLive(replica, load.knownLeaseId(model), done);
    else if (kind < 68) this.#write(replica, { alarm: load.alarm() }, done);
    else if (kind < 69) this.#hash(replica, done);
    else if (kind < 71) replica.betweenEntries(() => this.#snapshots.take(replica, done));
    else if (kind < 72) {
      replica.defragment(({ ok }) => {
        if (ok) cluster.note("defragmentations");
        done();
      });
    } else if (kind < 83) this.#range(replica, load.range(model), done);
    else if (kind < 88) this.#readRange(replica, load.range(model), "serializableReadsAreConsistent", done);
    else {
      const action = load.pick(this.watchers).act(replica);
      cluster.trace?.(action);
      done();
    }
  }

  /** Takes one step of the store's own checker, which must find nothing in any state, also inside a compaction. */
  #checkIndex(replica: Replica): void {
    const check = this.#indexChecks.get(replica) ?? replica.maintenance.checkIndex();
    this.#indexChecks.set(replica, check);
    if (replica.isInstalling || check.next().done === true) this.#indexChecks.delete(replica);
  }

  /** A read right after a write must not miss it, even on a leader that has not noticed its successor yet. */
  #write(replica: Replica, operation: Operation, done: Done): void {
    this.propose(replica, operation, ({ ok }) => {
      done();
      const replicas = this.#serving();
      if (!ok || replicas.length < 2) return;
      const deposed = replicas.find(({ isLeader, term }) => isLeader && term < replica.term);
      if (deposed !== undefined) this.#cluster.note("reads from a deposed leader");
      if (deposed !== undefined || this.#load.chance(20)) this.#probe(deposed ?? this.#load.pick(replicas));
    });
  }

  #probe(replica: Replica): void {
    if (this.#isStopped || !this.#serving().includes(replica)) return;
    this.#range(replica, this.#load.range(this.#cluster.oracle.modelOf(replica)), () => {});
  }

  #txn(replica: Replica, request: TxnRequest, done: Done): void {
    const read = (): void => {
      const outcome = replica.applier.readTxn(request);
      const actual = outcome.ok
        ? okText(replica.store.currentRevision, textOfTxn(outcome.value))
        : rejectedText(outcome.rejection);
      const guarantee = isSerializable(request) ? "serializableReadsAreConsistent" : "readsAreLinearizable";
      const expected = this.#cluster.oracle.modelOf(replica).readTxn(request);
      this.#cluster.guarantees.equal(guarantee, actual, expected, () => "a read-only transaction");
      done();
    };
    if (!isReadOnly(request)) this.#write(replica, { txn: request }, done);
    else if (isSerializable(request)) read();
    else this.#afterBarrier(replica, read, done);
  }

  #range(replica: Replica, request: RangeRequest, done: Done): void {
    this.#afterBarrier(replica, () => this.#readRange(replica, request, "readsAreLinearizable", done), done);
  }

  /** Reads in one step, in batches, or as a stream. The response must reflect the state at the start of the read. */
  #readRange(
    replica: Replica,
    request: RangeRequest,
    guarantee: "readsAreLinearizable" | "serializableReadsAreConsistent",
    done: Done,
  ): void {
    const [cluster, load] = [this.#cluster, this.#load];
    const { store, appliedIndex } = replica;
    const expected = cluster.oracle.modelOf(replica).range(request);
    const finish = (actual: string): void => {
      cluster.guarantees.equal(guarantee, actual, expected, () => `a range at index ${appliedIndex}`);
      cluster.note("reads");
      done();
    };
    if (request.rangeEnd.length > 0 && load.chance(30) && isStreamable(request)) {
      this.#readStream(replica, request, finish);
      return;
    }
    const started = request.rangeEnd.length === 0 || load.chance(30) ? undefined : store.startRange(request);
    if (started === undefined || !started.ok) {
      finish(textOfRange(store.range(request)));
      return;
    }
    const { job } = started;
    this.#inSlices(replica, job, () => finish(textOfRange(job.result())));
  }

  #readStream(replica: Replica, request: RangeRequest, finish: (actual: string) => void): void {
    const started = replica.store.startRangeStream(request, 1 + this.#load.below(500));
    if (!started.ok) {
      finish(rejectedText(started.reason));
      return;
    }
    const kvs: string[] = [];
    let text = "";
    const takeChunk = (): void => {
      const chunk = started.job.takeChunk();
      kvs.push(...(chunk?.kvs ?? []).map(textOfKeyValue));
      const end = chunk?.end;
      if (end !== undefined)
        text = okText(end.revision, rangeText({ kvs, count: end.count, more: end.more }));
    };
    this.#inSlices(replica, started.job, () => finish(text), takeChunk);
  }

  /** Computes HashKV at a random revision, concurrently with writes and compactions. */
  #hash(replica: Replica, done: Done): void {
    const { oracle, guarantees } = this.#cluster;
    const revision = Math.max(1, oracle.modelOf(replica).revision - this.#load.below(20));
    const expected = oracle.hashKv(replica.appliedIndex, revision);
    const started = replica.store.startHashKv(revision);
    const finish = (hash: number | undefined): void => {
      guarantees.equal("hashEqualsAReplay", hash, expected, () => `HashKV at revision ${revision}`);
      done();
    };
    if (!started.ok) finish(undefined);
    // A hash that was cached by a compaction is not compared, because it is specific to this process.
    else if ("known" in started) done();
    else {
      const { job } = started;
      this.#inSlices(replica, job, () => finish(job.result().hash));
    }
  }

  /** Runs a read on the member's scheduler, in small slices with pauses between them. An interrupted read is dropped. */
  #inSlices(replica: Replica, job: Job, finish: Done, afterSlice = () => {}): void {
    const { incarnation } = this.#cluster.memberOf(replica);
    const limits = () => ({ recordsMax: 1 + this.#load.below(8), bytesMax: 10_000 });
    const task = replica.scheduler.open(job, { limits });
    const run = (): void =>
      task.slice((end) => {
        afterSlice();
        if (end !== undefined) task.close();
        else this.#cluster.scheduler.at(this.#load.below(20), { incarnation, kind: "slice", run });
        if (end === "finished") finish();
      });
    run();
  }

  #keepAlive(replica: Replica, id: LeaseId, done: Done): void {
    const cluster = this.#cluster;
    const requestedMs = cluster.scheduler.nowMs;
    const renew = (): void => {
      // A leader can be paused and replaced after its quorum has confirmed it. For the client that is a late response, so
      // the TTL counts from the request.
      const renewedMs = replica.term < cluster.history.newestTerm ? requestedMs : cluster.scheduler.nowMs;
      const outcome = replica.lessor.renew(id, cluster.memberOf(replica).nowMs());
      const lease = cluster.oracle.modelOf(replica).leases.get(id);
      if (outcome.ok || outcome.reason !== "not primary") {
        const isFound = outcome.ok || outcome.reason !== "not found";
        cluster.guarantees.equal(
          "leaseResponsesAreCorrect",
          isFound,
          lease !== undefined,
          () => `lease ${id}`,
        );
      }
      const finish = ({ ok }: { readonly ok: boolean }): void => {
        done();
        if (!ok || lease === undefined) return;
        cluster.note("renewals");
        this.#ledger.renewed(lease, renewedMs);
      };
      if (!outcome.ok || !outcome.hasCheckpoint) finish(outcome);
      else this.propose(replica, { leaseCheckpoint: { checkpoints: [{ ID: id, remainingTTL: 0 }] } }, finish);
    };
    this.#afterBarrier(replica, renew, done);
  }

  #timeToLive(replica: Replica, id: LeaseId, done: Done): void {
    const cluster = this.#cluster;
    const read = (): void => {
      const { lessor } = replica;
      const model = cluster.oracle.modelOf(replica);
      const status = lessor.status(id, cluster.memberOf(replica).nowMs());
      const actual = status && `${status.ttlSeconds} ${lessor.keysOf(id).map(textOf).sort()}`;
      const lease = model.leases.get(id);
      const expected = lease && `${lease.ttlSeconds} ${model.keysOf(id)}`;
      cluster.guarantees.equal("leaseResponsesAreCorrect", actual, expected, () => `lease ${id}`);
      done();
    };
    this.#afterBarrier(replica, () => replica.betweenEntries(read), done);
  }

  /** Retries immediately on a leader change, as client libraries do. */
  #afterBarrier(replica: Replica, read: () => void, onFailure: Done): void {
    const { oracle, guarantees } = this.#cluster;
    const { committedIndex } = oracle;
    replica.readBarrier((outcome) => {
      if (outcome.ok) {
        guarantees.check(
          "readsAreLinearizable",
          replica.appliedIndex >= committedIndex,
          () => `a read at index ${replica.appliedIndex} began after index ${committedIndex} was committed`,
        );
        read();
      } else if (outcome.reason === "leaderChanged") this.#afterBarrier(replica, read, onFailure);
      else onFailure();
    });
  }
}

/** The service rejects streamed ranges with sorting or revision filters. */
function isStreamable(request: RangeRequest): boolean {
  const { sortOrder, sortTarget, minModRevision, maxModRevision } = request;
  const { minCreateRevision, maxCreateRevision } = request;
  const numbers = [
    sortOrder,
    sortTarget,
    minModRevision,
    maxModRevision,
    minCreateRevision,
    maxCreateRevision,
  ];
  return numbers.every((value) => value === 0);
}

/** Encodes a request without the header that the member adds. */
function contentOf(operation: Operation): string {
  const { header: _header, ...rest } = operation as Partial<InternalRaftRequest>;
  const bytes = codecs.InternalRaftRequest.encode(codecs.InternalRaftRequest.create(rest));
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).toString("latin1");
}
