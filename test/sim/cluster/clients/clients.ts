// Clients that read and write. Each request calls the replica as the gRPC services do, and each response is checked
// against the result that the Raft log implies.

import type { Outcome } from "../../../../node/core/apply/outcome.ts";
import { isReadOnly, isSerializable } from "../../../../node/core/apply/txn.ts";
import { textOf, utf8 } from "../../../../node/lib/bytes.ts";
import { type LeaseId, leaseId } from "../../../../node/lib/ids.ts";
import { codecs } from "../../../../node/wire/codecs.ts";
import type { InternalRaftRequest, RangeRequest, TxnRequest } from "../../../../node/wire/rpc.ts";
import type { Incarnation, Operation } from "../../incarnation.ts";
import type { Scheduler } from "../../scheduler.ts";
import type { Trace } from "../../trace.ts";
import type { Guarantees } from "../checks/guarantees.ts";
import type { LeaseLedger } from "../checks/leases.ts";
import type { Oracle } from "../checks/oracle.ts";
import {
  okText,
  rangeText,
  rejectedText,
  textOfKeyValue,
  textOfOutcome,
  textOfRange,
  textOfTxn,
} from "../checks/text.ts";
import type { Load } from "./load.ts";

export interface ClientPorts {
  readonly load: Load;
  readonly scheduler: Scheduler;
  readonly trace: Trace;
  readonly guarantees: Guarantees;
  readonly oracle: Oracle;
  readonly ledger: LeaseLedger;
  /** Advances the oracle to the member's applied index. */
  readonly syncOracle: () => void;
  readonly reach: (
    point: "writes acknowledged" | "writes rejected" | "writes of unknown outcome" | "reads",
  ) => void;
}

/** The newest index and revision that clients had seen when a request was sent. */
interface Sent {
  readonly index: number;
  readonly revision: number;
}

/** Errors that do not come from applying an entry, so the request may or may not be in the Raft log. */
const unapplied: ReadonlySet<string> = new Set([
  "requestTooLarge",
  "stopped",
  "timeout",
  "timeoutLeaderFailure",
  "tooManyRequests",
]);

export class Clients {
  readonly #ports: ClientPorts;
  /** The newest index that any client has seen. Everything up to it must survive a crash. */
  #seenIndex = 0;
  #seenRevision = 0;
  readonly #acknowledged = new Set<number>();
  /** Counts the requests that were sent but not yet found in the Raft log, keyed by their encoding. */
  readonly #sent = new Map<string, number>();

  constructor(ports: ClientPorts) {
    this.#ports = ports;
  }

  get seenIndex(): number {
    return this.#seenIndex;
  }

  /** Records that a client has seen the state at this index. */
  saw(index: number, revision: number): void {
    this.#seenIndex = Math.max(this.#seenIndex, index);
    this.#seenRevision = Math.max(this.#seenRevision, revision);
  }

  /** Reports whether a client sent this request, and consumes that record so that a duplicate is detected. */
  takeSent(request: InternalRaftRequest): boolean {
    const key = contentOf(request);
    const count = this.#sent.get(key) ?? 0;
    if (count === 0) return false;
    this.#sent.set(key, count - 1);
    return true;
  }

  /** Sends a random request. Returns its text for the trace. */
  act(incarnation: Incarnation): string {
    const { load, oracle } = this.#ports;
    const { model } = oracle;
    const kind = load.below(100);
    if (kind < 32) return this.propose(incarnation, { put: load.put(model) });
    if (kind < 40) return this.propose(incarnation, { deleteRange: load.delete() });
    if (kind < 56) return this.#txn(incarnation, load.txn(model));
    if (kind < 60) {
      const compaction = { revision: load.compactRevision(model), physical: false };
      return this.propose(incarnation, { compaction });
    }
    if (kind < 66) {
      return this.propose(incarnation, { leaseGrant: { ID: load.leaseId(), TTL: load.ttlSeconds() } });
    }
    if (kind < 68) {
      return this.propose(incarnation, { leaseRevoke: { ID: load.leaseId() } });
    }
    if (kind < 76) return this.#keepAlive(incarnation, load.leaseId());
    if (kind < 80) return this.#timeToLive(incarnation, load.leaseId());
    if (kind < 83) return this.propose(incarnation, { alarm: load.alarm() });
    if (kind < 85) return this.#hash(incarnation);
    const request = load.range(model);
    return load.chance(50)
      ? this.#serializableRange(incarnation, request)
      : this.#range(incarnation, request);
  }

  /** Proposes a write. `done` runs when the write is acknowledged. */
  propose(incarnation: Incarnation, operation: Operation, done: () => void = () => {}): string {
    const content = contentOf(operation);
    this.#sent.set(content, (this.#sent.get(content) ?? 0) + 1);
    const sent = this.#seenSoFar();
    incarnation.propose(operation, (outcome) => {
      this.#ports.trace.note("response", textOfOutcome(outcome));
      if (!outcome.ok && unapplied.has(outcome.rejection)) {
        this.#ports.reach("writes of unknown outcome");
        return;
      }
      this.#acknowledge(incarnation, { operation: content, sent, outcome });
      done();
    });
    return textOfOperation(operation);
  }

  #acknowledge(
    incarnation: Incarnation,
    write: { readonly operation: string; readonly sent: Sent; readonly outcome: Outcome },
  ): void {
    const { guarantees, oracle, syncOracle } = this.#ports;
    const { operation, sent, outcome } = write;
    syncOracle();
    const index = incarnation.replica.appliedIndex;
    const step = oracle.stepAt(index);
    guarantees.check(
      "eachEntryIsOneRequest",
      step.request !== undefined && contentOf(step.request) === operation && !this.#acknowledged.has(index),
      () => `a request got the response of entry ${index}, which is a different request`,
    );
    this.#acknowledged.add(index);
    guarantees.equal("responsesMatchTheLog", textOfOutcome(outcome), step.response, () => `entry ${index}`);
    if (incarnation.hasFailed) {
      guarantees.check(
        "nothingIsAcknowledgedAfterAFailure",
        index <= incarnation.syncedIndex,
        () => `entry ${index} was acknowledged, but the WAL was synced only up to ${incarnation.syncedIndex}`,
      );
    }
    this.#ports.reach(outcome.ok ? "writes acknowledged" : "writes rejected");
    if (outcome.ok) this.#checkMonotonic(outcome.revision, sent);
    this.saw(index, outcome.ok ? outcome.revision : 0);
  }

  #txn(incarnation: Incarnation, request: TxnRequest): string {
    if (!isReadOnly(request)) return this.propose(incarnation, { txn: request });
    const read = (): void => {
      const { replica } = incarnation;
      this.#ports.syncOracle();
      const outcome = replica.applier.readTxn(request);
      const actual = outcome.ok
        ? okText(replica.store.currentRevision, textOfTxn(outcome.value))
        : rejectedText(outcome.rejection);
      const guarantee = isSerializable(request) ? "serializableReadsAreConsistent" : "readsAreLinearizable";
      const expected = this.#ports.oracle.model.readTxn(request);
      this.#ports.guarantees.equal(guarantee, actual, expected, () => "a read-only transaction");
      this.#readDone(incarnation, actual);
    };
    if (isSerializable(request)) read();
    else this.#afterBarrier(incarnation, read);
    return "read-only txn";
  }

  #range(incarnation: Incarnation, request: RangeRequest): string {
    this.#afterBarrier(incarnation, () => this.#readRange(incarnation, request, "readsAreLinearizable"));
    return `range ${textOf(request.key)}`;
  }

  #serializableRange(incarnation: Incarnation, request: RangeRequest): string {
    this.#readRange(incarnation, request, "serializableReadsAreConsistent");
    return `serializable range ${textOf(request.key)}`;
  }

  /** Reads in one step or in batches. The response must reflect the state at the start of the read. */
  #readRange(
    incarnation: Incarnation,
    request: RangeRequest,
    guarantee: "readsAreLinearizable" | "serializableReadsAreConsistent",
  ): void {
    const { guarantees, oracle, syncOracle, load, scheduler } = this.#ports;
    const { store, appliedIndex } = incarnation.replica;
    syncOracle();
    const expected = oracle.model.range(request);
    const finish = (actual: string): void => {
      guarantees.equal(guarantee, actual, expected, () => `a range at index ${appliedIndex}`);
      this.#readDone(incarnation, actual);
    };
    if (request.rangeEnd.length > 0 && load.chance(30) && isStreamable(request)) {
      this.#readStream(incarnation, request, finish);
      return;
    }
    const started = request.rangeEnd.length === 0 || load.chance(30) ? undefined : store.startRange(request);
    if (started === undefined || !started.ok) {
      finish(textOfRange(store.range(request)));
      return;
    }
    const limits = { recordsMax: 1 + load.below(5), bytesMax: 10_000 };
    const slice = (): void => {
      if (started.job.step(limits)) finish(textOfRange(started.job.result()));
      else scheduler.at(load.below(20), { incarnation: incarnation.number, kind: "slice", run: slice });
    };
    slice();
  }

  /** Reads the range as a stream of chunks. */
  #readStream(incarnation: Incarnation, request: RangeRequest, finish: (actual: string) => void): void {
    const { load, scheduler } = this.#ports;
    const started = incarnation.replica.store.startRangeStream(request, 1 + load.below(500));
    if (!started.ok) {
      finish(rejectedText(started.reason));
      return;
    }
    const limits = { recordsMax: 1 + load.below(5), bytesMax: 10_000 };
    const kvs: string[] = [];
    const slice = (): void => {
      const progress = started.job.step(limits);
      if (progress.kind === "chunk") {
        kvs.push(...progress.chunk.kvs.map(textOfKeyValue));
        const { end } = progress.chunk;
        if (end !== undefined) {
          finish(okText(end.revision, rangeText({ kvs, count: end.count, more: end.more })));
          return;
        }
      }
      scheduler.at(load.below(20), { incarnation: incarnation.number, kind: "slice", run: slice });
    };
    slice();
  }

  /** Computes HashKV at a random revision, concurrently with writes and compactions. */
  #hash(incarnation: Incarnation): string {
    const { load, oracle, guarantees, scheduler, syncOracle } = this.#ports;
    syncOracle();
    const revision = Math.max(1, oracle.model.revision - load.below(20));
    const expected = oracle.hashKv(revision);
    const started = incarnation.replica.store.startHashKv(revision);
    const finish = (hash: number | undefined): void => {
      guarantees.equal("hashEqualsAReplay", hash, expected, () => `HashKV at revision ${revision}`);
      this.#readDone(incarnation, `hash ${hash}`);
    };
    if (!started.ok) finish(undefined);
    // A hash that was cached by a compaction is not compared, because it is specific to this process.
    else if ("job" in started) {
      const { job } = started;
      const slice = (): void => {
        if (job.step({ recordsMax: 1 + load.below(20), bytesMax: 10_000 })) finish(job.result().hash);
        else scheduler.at(load.below(20), { incarnation: incarnation.number, kind: "slice", run: slice });
      };
      slice();
    }
    return `hash ${revision}`;
  }

  #keepAlive(incarnation: Incarnation, id: LeaseId): string {
    const { ledger, guarantees, oracle, scheduler } = this.#ports;
    this.#afterBarrier(incarnation, () => {
      const renewedMs = scheduler.nowMs;
      const outcome = incarnation.replica.lessor.renew(id, incarnation.nowMs());
      const isKnown = oracle.model.leases.has(id);
      guarantees.equal(
        "leaseResponsesAreCorrect",
        outcome.ok || outcome.reason !== "not found",
        isKnown,
        () => `keepalive of lease ${id}`,
      );
      if (!outcome.ok) return;
      const onRenewed = (): void => {
        ledger.renewed(id, renewedMs);
        this.#readDone(incarnation, `keepalive ${outcome.ttlSeconds}`);
      };
      if (!outcome.hasCheckpoint) onRenewed();
      else
        this.propose(
          incarnation,
          { leaseCheckpoint: { checkpoints: [{ ID: id, remainingTTL: 0 }] } },
          onRenewed,
        );
    });
    return `keepalive ${id}`;
  }

  #timeToLive(incarnation: Incarnation, id: LeaseId): string {
    const { guarantees, oracle } = this.#ports;
    const read = (): void => {
      this.#ports.syncOracle();
      const { lessor } = incarnation.replica;
      const status = lessor.status(id, incarnation.nowMs());
      const actual =
        status === undefined ? "gone" : `${status.ttlSeconds} ${lessor.keysOf(id).map(textOf).sort().join()}`;
      const ttl = oracle.model.leases.get(id);
      const expected = ttl === undefined ? "gone" : `${ttl} ${oracle.model.keysOf(id).join()}`;
      guarantees.equal("leaseResponsesAreCorrect", actual, expected, () => `lease ${id}`);
      this.#readDone(incarnation, actual);
    };
    this.#afterBarrier(incarnation, () => incarnation.replica.betweenEntries(read));
    return `ttl ${id}`;
  }

  #afterBarrier(incarnation: Incarnation, read: () => void): void {
    const sent = this.#seenSoFar();
    incarnation.replica.readBarrier((outcome) => {
      this.#ports.trace.note("barrier", outcome.ok ? "ok" : outcome.reason);
      if (!outcome.ok) return;
      this.#ports.syncOracle();
      const { appliedIndex, store } = incarnation.replica;
      this.#ports.guarantees.check(
        "readsAreLinearizable",
        appliedIndex >= sent.index,
        () => `a read at index ${appliedIndex} began after index ${sent.index} was seen`,
      );
      this.#checkMonotonic(store.currentRevision, sent);
      read();
    });
  }

  #readDone(incarnation: Incarnation, text: string): void {
    this.#ports.reach("reads");
    this.#ports.trace.note("read", text);
    this.saw(incarnation.replica.appliedIndex, incarnation.replica.store.currentRevision);
  }

  #checkMonotonic(revision: number, sent: Sent): void {
    this.#ports.guarantees.check(
      "revisionsNeverGoBack",
      revision >= sent.revision,
      () => `revision ${revision} after ${sent.revision}`,
    );
  }

  #seenSoFar(): Sent {
    return { index: this.#seenIndex, revision: this.#seenRevision };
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

function textOfOperation(operation: Operation): string {
  const kind = Object.keys(operation).join();
  return `${kind} ${Buffer.from(contentOf(operation), "latin1").toString("base64")}`;
}

export function putOperation(key: string, value: string): Operation {
  return { put: codecs.PutRequest.create({ key: utf8(key), value: utf8(value), lease: leaseId(0) }) };
}
