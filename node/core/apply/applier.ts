// Applies Raft log entries. Applying is synchronous: it takes a decoded request, updates the state machines, and
// returns an outcome that is the same on every member. The applier does not know which member proposed the entry or how
// a client sees the outcome, and its only clock is the lease clock. It is covered by table tests here and by every
// simulation.

import type { Backend } from "../../lib/backend.ts";
import { textOf, utf8 } from "../../lib/bytes.ts";
import { leaseId, noLease } from "../../lib/ids.ts";
import type { Metrics } from "../../lib/metrics.ts";
import { metaKeys } from "../../lib/store-keys.ts";
import type { DataVersion } from "../../lib/version.ts";
import type { EntryHead } from "../../wire/hot-entry.ts";
import {
  type AlarmRequest,
  AlarmType,
  type ClusterMemberAttrSetRequest,
  type CompactionRequest,
  type DeleteRangeRequest,
  type DowngradeInfoSetRequest,
  type InternalRaftRequest,
  type LeaseCheckpointRequest,
  type LeaseGrantRequest,
  type PutRequest,
  type TxnRequest,
} from "../../wire/rpc.ts";
import { AuthStore } from "../auth/auth-store.ts";
import type { Requester } from "../auth/requester.ts";
import type { SimpleTokens } from "../auth/simple-tokens.ts";
import type { Lessor } from "../lease/lessor.ts";
import {
  type ClusterVersion,
  compareVersions,
  dataVersionOf,
  formatVersion,
  lowestClusterVersion,
  versionOf,
} from "../membership/cluster-version.ts";
import type { Members } from "../membership/members.ts";
import type { Store } from "../mvcc/store.ts";
import type { WriteTxn } from "../mvcc/write-txn.ts";
import type { WatchHub } from "../watch/watch-hub.ts";
import { Access, authChanges, keysPerCheckMax } from "./access.ts";
import { Alarms } from "./alarms.ts";
import { type ApplySteps, hasLongChecks, isLongTxn, LongRequests } from "./long-requests.ts";
import { countDeletes, countOps, countPut } from "./op-counts.ts";
import { type Applied, type Outcome, type Rejection, rejected } from "./outcome.ts";
import type { ReadTxnOutcome } from "./sliced-txn.ts";
import { defaultRecordsPerTurn, TurnBudget } from "./turn-budget.ts";
import {
  deleteRange,
  opsTaken,
  pathOf,
  put,
  runReadOnlyTxn,
  runTxn,
  type TxnView,
  validatePut,
  validateTxn,
} from "./txn.ts";

/** The operation of an entry: exactly one field is set. The applier does not use the request ID. */
export type Operations = Partial<EntryHead & Omit<InternalRaftRequest, "header" | "ID">>;

export interface ApplierDependencies {
  readonly store: Store;
  readonly lessor: Lessor;
  readonly members: Members;
  readonly hub: WatchHub;
  readonly backend: Backend;
  /**
   * Returns monotonic milliseconds. Only the leader's lease deadlines depend on this clock, and they are not
   * replicated.
   */
  readonly nowMs: () => number;
  readonly metrics: Metrics;
  /** The maximum number of records that applying may read or write before it yields to the event loop. */
  readonly turnRecordsMax?: number;
  /** The memory limit for one entry's response. It affects no state, so it may differ between members. */
  readonly responseBytesMax?: number | undefined;
  /** Whether the outcome of a revocation lists the deleted keys. It affects no state. */
  readonly listsRevokedKeys?: boolean;
  /** This member's simple tokens. Undefined when another token type is configured. */
  readonly tokens?: SimpleTokens | undefined;
}

/** Returns the parts of a transaction that a release of etcd checks before it applies the whole. */
export interface CheckedParts {
  forAccess(txn: TxnRequest): TxnRequest;
  forAlarms(txn: TxnRequest): TxnRequest;
}

const storageVersionKey = utf8(metaKeys.storageVersion);
const implicitStorageVersion = "3.5.0";
/** The first etcd release that persists its storage version and lease checkpoints. */
const firstStorageVersion: ClusterVersion = { major: 3, minor: 6 };

export class Applier {
  readonly alarms: Alarms;
  readonly auth: AuthStore;
  readonly access: Access;
  readonly #deps: ApplierDependencies;
  /** Limits how much is applied in one event loop iteration. */
  readonly budget: TurnBudget;
  readonly #view: TxnView;
  readonly #longRequests: LongRequests;
  /** Only a replay of etcd's entries sets this. A member checks all parts. */
  checkedParts: CheckedParts | undefined;

  constructor(deps: ApplierDependencies) {
    this.#deps = deps;
    this.budget = new TurnBudget(deps.turnRecordsMax ?? defaultRecordsPerTurn);
    this.alarms = new Alarms(deps.backend);
    const { store, lessor, tokens } = deps;
    this.auth = new AuthStore(deps.backend, (username) => {
      if (username === undefined) tokens?.clear();
      else tokens?.revoke(username);
    });
    this.access = new Access(this.auth, lessor, deps.members);
    this.#view = {
      get currentRevision() {
        return store.currentRevision;
      },
      get compactRevision() {
        return store.compactRevision;
      },
      range: (request) => store.range(request),
      versionOf: (key) => store.versionOf(key),
      hasLease: (id) => lessor.has(id),
    };
    this.#longRequests = new LongRequests({
      ...deps,
      budget: this.budget,
      view: this.#view,
      commit: (txn, applied) => this.#commit(txn, applied),
    });
  }

  /** The storage version. A store that records none has the 3.5 layout, because 3.5 does not record it. */
  get storageVersion(): string {
    const stored = this.#deps.backend.get("meta", storageVersionKey);
    return stored === undefined ? implicitStorageVersion : textOf(stored);
  }

  /** The etcd version whose storage format and behaviour this member follows; see `dataVersionOf`. */
  get dataVersion(): DataVersion {
    return dataVersionOf(this.#deps.members.clusterVersion, this.storageVersion);
  }

  /**
   * Applies the request of the entry at `index`. If the request may touch many keys, this returns a generator instead,
   * which the caller must finish before any other request. `isAwaited` says whether a client of this member waits for
   * the response. `readEntry` has already rejected requests that this version does not know.
   */
  begin(request: Operations, index: number, isAwaited: () => boolean): Outcome | ApplySteps {
    const alarm = this.alarms.isEmpty ? undefined : this.#checkAlarms(this.#checked(request, "forAlarms"));
    if (alarm !== undefined) return rejected(alarm);
    if (this.auth.isEnabled) {
      const { username = "", authRevision = 0 } = request;
      const requester = { username, authRevision };
      if (!this.access.prepare(request, requester)) return this.#checkThenApply(request, index, isAwaited);
      const rejection = this.access.authorize(this.#checked(request, "forAccess"), requester);
      if (rejection !== undefined) return rejected(rejection);
    }
    if (request.put !== undefined) return this.#put(request.put);
    if (request.txn !== undefined) {
      const isLong = this.#deps.store.isInterrupted || isLongTxn(request.txn);
      return isLong ? this.#longRequests.txn(request.txn, isAwaited) : this.#txn(request.txn);
    }
    if (request.deleteRange !== undefined) {
      const isLong = request.deleteRange.rangeEnd.length > 0;
      return isLong
        ? this.#longRequests.deleteRange(request.deleteRange, isAwaited)
        : this.#deleteRange(request.deleteRange);
    }
    if (request.leaseGrant !== undefined) return this.#leaseGrant(request.leaseGrant);
    if (request.leaseRevoke !== undefined) {
      const listsKeys = this.#deps.listsRevokedKeys === true && isAwaited();
      return this.#longRequests.leaseRevoke(leaseId(request.leaseRevoke.ID), listsKeys);
    }
    if (request.leaseCheckpoint !== undefined) return this.#leaseCheckpoint(request.leaseCheckpoint);
    if (request.compaction !== undefined) return this.#compact(request.compaction);
    if (request.alarm !== undefined) return this.#alarm(request.alarm);
    if (request.clusterVersionSet !== undefined) return this.#setVersion(request.clusterVersionSet.ver);
    if (request.clusterMemberAttrSet !== undefined) return this.#publish(request.clusterMemberAttrSet);
    if (request.downgradeInfoSet !== undefined) return this.#setDowngrade(request.downgradeInfoSet);
    if (request.authenticate !== undefined) return this.#authenticate(request.authenticate, index);
    // Except for auth changes, the remaining entries change nothing: they are reads that other members proposed, or a
    // request for etcd's tests.
    if (!authChanges.some((name) => request[name] !== undefined)) return this.#success({ case: "nothing" });
    const rejection = this.auth.change(request);
    return rejection === undefined ? this.#success({ case: "authChange" }) : rejected(rejection);
  }

  #checked(request: Operations, purpose: keyof CheckedParts): Operations {
    if (this.checkedParts === undefined || request.txn === undefined) return request;
    return { txn: this.checkedParts[purpose](request.txn) };
  }

  /** Finishes the permission check, yielding between its slices, and then applies the request. */
  *#checkThenApply(request: Operations, index: number, isAwaited: () => boolean): ApplySteps {
    const { username = "", authRevision = 0 } = request;
    do {
      this.budget.spend(keysPerCheckMax);
      yield;
    } while (!this.access.prepare(request, { username, authRevision }));
    const started = this.begin(request, index, isAwaited);
    return "ok" in started ? started : yield* started;
  }

  /** Runs a read-only transaction on the current state, bypassing the Raft log. */
  readTxn(request: TxnRequest): ReadTxnOutcome {
    const path = pathOf(request, this.#view);
    const rejection = validateTxn(request, path, this.#view);
    if (rejection !== undefined) return { ok: false, rejection };
    countOps(this.#deps.metrics, opsTaken(request, path));
    return { ok: true, value: runReadOnlyTxn(request, path, this.#view) };
  }

  /**
   * Returns why a transaction would be rejected if it were applied now. If its compares are expensive, only alarms and
   * permissions are checked. `access.prepare` must have returned true before.
   */
  precheckTxn(txn: TxnRequest, requester: Requester): Rejection | undefined {
    const rejection = this.#checkAlarms({ txn }) ?? this.access.authorize({ txn }, requester);
    if (rejection !== undefined || hasLongChecks(txn)) return rejection;
    return validateTxn(txn, pathOf(txn, this.#view), this.#view);
  }

  /**
   * Rejects requests because of alarms. CORRUPT rejects all writes, so that the damage does not spread. NOSPACE rejects
   * requests that add data.
   */
  #checkAlarms(request: Operations): Rejection | undefined {
    const isWrite =
      request.put !== undefined ||
      request.txn !== undefined ||
      request.deleteRange !== undefined ||
      request.compaction !== undefined ||
      request.leaseGrant !== undefined ||
      request.leaseRevoke !== undefined;
    if (isWrite && this.alarms.has(AlarmType.CORRUPT)) return "corrupt";
    return addsData(request) && this.alarms.has(AlarmType.NOSPACE) ? "noSpace" : undefined;
  }

  #put(request: PutRequest): Outcome {
    // As in etcd, a plain put checks its lease first, while a put in a transaction checks its key first.
    if (request.lease !== noLease && !this.#deps.lessor.has(request.lease)) return rejected("leaseNotFound");
    const rejection = validatePut(request, this.#view);
    if (rejection !== undefined) return rejected(rejection);
    const txn = this.#deps.store.beginWrite();
    const value = put(request, txn);
    countPut(this.#deps.metrics, request);
    return this.#commit(txn, { case: "put", value });
  }

  #deleteRange(request: DeleteRangeRequest): Outcome {
    const txn = this.#deps.store.beginWrite();
    const value = deleteRange(request, txn);
    countDeletes(this.#deps.metrics, 1);
    return this.#commit(txn, { case: "deleteRange", value });
  }

  #txn(request: TxnRequest): Outcome {
    const path = pathOf(request, this.#view);
    const rejection = validateTxn(request, path, this.#view);
    if (rejection !== undefined) return rejected(rejection);
    const txn = this.#deps.store.beginWrite();
    const value = runTxn(request, path, txn);
    const ops = opsTaken(request, path);
    countOps(this.#deps.metrics, ops);
    this.budget.spend(request.compare.length + ops.length);
    return this.#commit(txn, { case: "txn", value });
  }

  /** Commits the transaction, notifies the watchers, and returns the outcome with the new revision. */
  #commit(txn: WriteTxn, applied: Applied): Outcome {
    const { hub, store } = this.#deps;
    const { isPartial } = txn;
    const before = store.currentRevision;
    if (isPartial) hub.touch(txn.takeEvents());
    const { revision, events } = txn.end();
    if (revision > before) {
      if (isPartial) hub.notifyUnbuffered(revision);
      else hub.notify({ revision, events });
    }
    return { ok: true, revision, applied };
  }

  #success(applied: Applied): Outcome {
    return { ok: true, revision: this.#deps.store.currentRevision, applied };
  }

  #leaseGrant({ ID, TTL }: LeaseGrantRequest): Outcome {
    const id = leaseId(ID);
    const outcome = this.#deps.lessor.grant(id, TTL, this.#deps.nowMs());
    if (!outcome.ok) return rejected(outcome.reason);
    this.#deps.metrics.leasesGranted.increment();
    this.#deps.metrics.leaseTtlSeconds.observe(outcome.ttlSeconds);
    return this.#success({ case: "leaseGrant", id, ttlSeconds: outcome.ttlSeconds });
  }

  #leaseCheckpoint({ checkpoints }: LeaseCheckpointRequest): Outcome {
    // From cluster version 3.6 on, checkpoints are persisted regardless of this member's flags.
    const { clusterVersion } = this.#deps.members;
    const isPersisted =
      clusterVersion !== undefined && compareVersions(versionOf(clusterVersion), firstStorageVersion) >= 0;
    for (const { ID, remainingTTL } of checkpoints) {
      this.#deps.lessor.applyCheckpoint({ id: leaseId(ID), remainingTtlSeconds: remainingTTL }, isPersisted);
    }
    return this.#success({ case: "leaseCheckpoint" });
  }

  #compact({ revision }: CompactionRequest): Outcome {
    const outcome = this.#deps.store.compact(revision);
    if (!outcome.ok) return rejected(outcome.reason === "compacted" ? "compacted" : "futureRevision");
    this.#deps.hub.compacted();
    return this.#success({ case: "compaction", revision });
  }

  #alarm(request: AlarmRequest): Outcome {
    return this.#success({ case: "alarm", alarms: this.alarms.apply(request) });
  }

  /** Applies an Authenticate request. Its password was verified before the request was proposed. */
  #authenticate({ name, simpleToken }: NonNullable<Operations["authenticate"]>, index: number): Outcome {
    const rejection = this.auth.checkLogin(name);
    if (rejection !== undefined) return rejected(rejection);
    // The index makes the token unique, and lets other members check whether they have applied this entry yet. It is
    // the previous entry's index, as in etcd, so that etcd members compute the same token.
    const token = `${simpleToken}.${index - 1}`;
    this.#deps.tokens?.assign(token, name);
    return this.#success({ case: "authenticate", token, authRevision: this.auth.revision });
  }

  #setVersion(ver: string): Outcome {
    const { members, backend } = this.#deps;
    const version = versionOf(ver);
    members.setClusterVersion(formatVersion(version));
    // The storage version follows the cluster version, and 3.5 does not record it. etcd writes it slightly later.
    if (compareVersions(version, firstStorageVersion) >= 0) {
      backend.put("meta", storageVersionKey, utf8(formatVersion(version)));
    } else if (compareVersions(version, lowestClusterVersion) > 0) {
      backend.delete("meta", storageVersionKey);
    }
    return this.#success({ case: "membership" });
  }

  #publish({ memberID, memberAttributes }: ClusterMemberAttrSetRequest): Outcome {
    const { name = "", clientUrls = [] } = memberAttributes ?? {};
    this.#deps.members.updateAttributes(memberID, { name, clientUrls });
    return this.#success({ case: "membership" });
  }

  #setDowngrade({ enabled, ver }: DowngradeInfoSetRequest): Outcome {
    this.#deps.members.setDowngrade(enabled ? { isEnabled: true, target: ver } : { isEnabled: false });
    return this.#success({ case: "membership" });
  }
}

/** Says whether a request adds data. Deletes, compactions, revocations and alarm requests work in a full store. */
function addsData({ put, txn, leaseGrant }: Operations): boolean {
  return put !== undefined || leaseGrant !== undefined || (txn !== undefined && hasPut(txn));
}

function hasPut({ success, failure }: TxnRequest): boolean {
  return [...success, ...failure].some(
    ({ request: op }) => op?.case === "requestPut" || (op?.case === "requestTxn" && hasPut(op.value)),
  );
}
