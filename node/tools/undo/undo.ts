// Reverts a span of keys to an earlier revision, with ordinary writes to a running etcdlike or etcd cluster.
//
// A plan compares the old state with the cluster at one revision. Each write is conditional on the key's mod revision
// in the plan, so a key that has changed since is skipped. Unchanged keys need no write, so an undo is idempotent.

import { pagesOf, rangeOf, type Span } from "../../common/etcd-client/key-pages.ts";
import { type ClusterAccess, MemberClient, RequestError } from "../../common/etcd-client/member-client.ts";
import { ofClientKeys, VersionWalk } from "../../core/mvcc/index/version-walk.ts";
import { recordAt } from "../../core/mvcc/records.ts";
import type { BackendReader } from "../../lib/backend.ts";
import { compareBytes, equalBytes } from "../../lib/bytes.ts";
import { type LeaseId, noLease } from "../../lib/ids.ts";
import { keyText } from "../../lib/text/key-text.ts";
import { codecs } from "../../wire/codecs.ts";
import { decodeKeyValue } from "../../wire/hot-kv.ts";
import {
  type Compare,
  CompareResult,
  CompareTarget,
  type KeyValue,
  type RangeRequest,
  type RequestOp,
  type RevisionAtResponse,
} from "../../wire/rpc.ts";
import { services } from "../../wire/services.ts";
import { clockToleranceMs } from "../archive/time.ts";
import { isFrameOf } from "../kubernetes/compression.ts";
import { encryptionKeyOf, isKubernetesValue } from "../kubernetes/stored-object.ts";

export const requestTimeoutMs = 60_000;
const pageBytes = 4 << 20;
const pageKeysMax = 2_000;
const leaseCacheMax = 100_000;
/** The size limits of one transaction, within etcd's defaults of 128 operations (including nested ones) and 1.5 MiB. */
const batchLimits = { stepsMax: 32, bytesMax: 512 * 1024 };

export const skipReasons = {
  leased: "it has or had a lease, as a lock or an election does",
  // Without its lease, the key would never expire.
  leaseGone: "its lease no longer exists",
  // One value with a retired key makes kube-apiserver fail to list its whole kind.
  encrypted: "kube-apiserver has encrypted it, and may not have that key any more",
  changedMeanwhile: "it has changed since the preview",
} as const;

export const stepActions = ["create", "change", "delete", "leased", "leaseGone", "encrypted"] as const;

export interface Step {
  /** A write, or the reason to skip the key. */
  readonly action: (typeof stepActions)[number];
  /** The key, with its old value and lease. `modRevision` is the key's current mod revision, or 0. */
  readonly kv: KeyValue;
}

export function isWrite(action: Step["action"]): action is "create" | "change" | "delete" {
  return !(action in skipReasons);
}

/** What an undo of keys does only if the user asks for it. */
export interface Permissions {
  readonly includesLeased: boolean;
  readonly allowsKubernetes: boolean;
}

/** A stream of key-value pairs, in key order. */
export type KeyValues = AsyncIterable<KeyValue> | Iterable<KeyValue>;

interface Sides {
  readonly past: KeyValues;
  readonly present: KeyValues;
}

/** A key at the target revision and now. At least one of the versions exists. */
export interface KeyPair {
  readonly old: KeyValue | undefined;
  readonly now: KeyValue | undefined;
}

/** A RequestError holds the reason why the cluster rejected the write of this key. */
export type Outcome = "done" | "changedMeanwhile" | "leaseGone" | RequestError;

/** Returns the current revision if `revision` (0 = current) is readable, else undefined. Rejects with a RequestError. */
export async function tryReadAt(
  client: MemberClient,
  span: Span,
  revision: number,
): Promise<number | undefined> {
  // Read a key within the span, because the user may have no permission for other keys.
  const request = codecs.RangeRequest.create({
    key: rangeOf(span).key,
    revision,
    keysOnly: true,
  });
  try {
    return (await client.call(services.kv.range, request)).header?.revision;
  } catch (error) {
    if (error instanceof RequestError && error.status === "OUT_OF_RANGE") return undefined;
    throw error;
  }
}

/**
 * Sends RevisionAt to all members, to map a time to a revision or back. Omits members that do not know the mapping
 * (etcd never does), and members whose clock differs from this machine's.
 */
export async function queryTimes(
  { endpoints, access }: ClusterAccess,
  { timeMs = 0, revision = 0 }: { readonly timeMs?: number; readonly revision?: number },
): Promise<readonly RevisionAtResponse[]> {
  const responses = await Promise.all(
    endpoints.map(async (endpoint) => {
      const client = new MemberClient(endpoint, access);
      const sentMs = Date.now();
      const response = await client
        .call(services.archive.revisionAt, { timeMs, revision })
        .catch(() => undefined);
      client.close();
      const nowMs = response?.nowMs || sentMs;
      const isWrong = nowMs < sentMs - clockToleranceMs || nowMs > Date.now() + clockToleranceMs;
      return response === undefined || (isWrong && revision === 0) ? [] : [response];
    }),
  );
  return responses.flat();
}

/** Returns the revision at a time, if the members of one cluster know it. Takes the highest, as a member may lag. */
export async function revisionAt(cluster: ClusterAccess, timeMs: number): Promise<number | undefined> {
  const responses = await queryTimes(cluster, { timeMs });
  const isOneCluster = new Set(responses.map(({ header }) => header?.clusterId)).size === 1;
  return isOneCluster ? Math.max(...responses.map(({ revision }) => revision)) : undefined;
}

/** Yields the keys of a span in a running cluster. Rejects with a RequestError, such as for a compacted revision. */
export async function* keysInCluster(
  client: MemberClient,
  span: Span,
  revision: number,
): AsyncGenerator<KeyValue> {
  const read = (request: RangeRequest) => client.call(services.kv.range, request, requestTimeoutMs);
  for await (const { kvs } of pagesOf(read, span, { revision })) yield* kvs;
}

/** Yields the keys of a span in a store that is not being written. The revision must not be compacted. */
export function* keysInStore(reader: BackendReader, span: Span, revision: number): Generator<KeyValue> {
  const walk = new VersionWalk(reader, ofClientKeys({ ...span, revision }));
  while (!walk.isDone) {
    const page: Uint8Array[] = [];
    for (let bytes = 0; bytes < pageBytes && page.length < pageKeysMax && walk.next();) {
      const record = recordAt(reader, walk.version);
      page.push(record);
      bytes += record.length;
    }
    // Close the cursor before yielding, because it must not stay open while the caller awaits.
    walk.pause();
    for (const record of page) yield decodeKeyValue(record);
  }
}

/** Yields the keys of both sides, in key order. */
export async function* keyPairsOf({ past, present }: Sides): AsyncGenerator<KeyPair> {
  const current = (async function* () {
    yield* present;
  })();
  const advance = async () => (await current.next()).value ?? undefined;
  let now = await advance();
  for await (const old of past) {
    for (; now !== undefined && compareBytes(now.key, old.key) < 0; now = await advance())
      yield { old: undefined, now };
    const same = now !== undefined && equalBytes(now.key, old.key) ? now : undefined;
    if (same !== undefined) now = await advance();
    yield { old, now: same };
  }
  for (; now !== undefined; now = await advance()) yield { old: undefined, now };
}

/**
 * Yields the steps that turn `present` into `past`, in key order. `client` is used to check which leases exist. `onPair` gets
 * each present key with its past version. Throws an Error at a Kubernetes object that it would write without permission.
 */
export async function* planUndo(
  sides: Sides,
  client: MemberClient,
  options: Permissions & {
    readonly onPair?: ((now: KeyValue, old: KeyValue | undefined) => void) | undefined;
  },
): AsyncGenerator<Step> {
  const isAlive = leaseChecker(client);
  for await (const { old, now } of keyPairsOf(sides)) {
    if (now !== undefined) options.onPair?.(now, old);
    if (old !== undefined && now !== undefined && isUnchanged(old, now)) continue;
    const versions = [old, now].filter((one) => one !== undefined);
    const { key } = versions[0] as KeyValue;
    if (!options.allowsKubernetes && versions.some(({ value }) => isKubernetesValue(value)))
      throw new Error(
        `${keyText(key)} is a Kubernetes object, and writing its key would bypass kube-apiserver's checks and finalizers. ` +
          'Use "etcdlike undo" with --namespace or --object, or with --allow-kubernetes to write the keys all the same',
      );
    const kv = { ...(old ?? codecs.KeyValue.create({ key })), modRevision: now?.modRevision ?? 0 };
    if (!options.includesLeased && versions.some(({ lease }) => lease !== noLease))
      yield { action: "leased", kv };
    else if (old === undefined) yield { action: "delete", kv };
    else if (encryptionKeyOf(old.value) !== undefined) yield { action: "encrypted", kv };
    else if (!(await isAlive(old.lease))) yield { action: "leaseGone", kv };
    else yield { action: now === undefined ? "create" : "change", kv };
  }
}

/** kube-apiserver before 1.38 reads no compressed value, so an undo takes compression back, but does not add it. */
function isUnchanged(old: KeyValue, now: KeyValue): boolean {
  return now.lease === old.lease && (equalBytes(old.value, now.value) || isFrameOf(old.value, now.value));
}

/** Returns a function that says whether a key can be attached to a lease. It asks the cluster once for each lease. */
function leaseChecker(client: MemberClient): (id: LeaseId) => Promise<boolean> {
  const leases = new Map<LeaseId, boolean>();
  return async (ID) => {
    if (ID === noLease) return true;
    if (leases.size >= leaseCacheMax) leases.clear();
    const known =
      leases.get(ID) ?? (await client.call(services.lease.leaseTimeToLive, { ID, keys: false })).TTL >= 0;
    leases.set(ID, known);
    return known;
  };
}

/** Applies the steps, and reports each outcome. On a RequestError, the steps in that request may have been applied. */
export async function applyUndo(
  steps: Iterable<Step> | AsyncIterable<Step>,
  client: MemberClient,
  onOutcome: (step: Step, outcome: Outcome) => void,
): Promise<void> {
  let pending: Step[] = [];
  let pendingBytes = 0;
  for await (const step of steps) {
    if (!isWrite(step.action)) continue;
    const bytes = 2 * step.kv.key.length + step.kv.value.length;
    if (pending.length === batchLimits.stepsMax || pendingBytes + bytes > batchLimits.bytesMax) {
      await applyBatch(pending, client, onOutcome);
      pending = [];
      pendingBytes = 0;
    }
    pending.push(step);
    pendingBytes += bytes;
  }
  await applyBatch(pending, client, onOutcome);
}

/** These errors reject a whole transaction without any effect, although its steps may succeed individually. */
const batchErrors =
  /requested lease not found|too many operations|request is too large|larger than max|permission denied/;

async function applyBatch(
  steps: readonly Step[],
  client: MemberClient,
  onOutcome: (step: Step, outcome: Outcome) => void,
): Promise<void> {
  const [only, ...others] = steps;
  if (only === undefined) return;
  const success = steps.map((step): RequestOp => ({ request: { case: "requestTxn", value: txnOf(step) } }));
  const request = others.length === 0 ? txnOf(only) : codecs.TxnRequest.create({ success });
  try {
    const { succeeded, responses } = await client.call(services.kv.txn, request, requestTimeoutMs);
    for (const [i, step] of steps.entries()) {
      const response = responses[i]?.response;
      const isDone =
        others.length === 0 ? succeeded : response?.case === "responseTxn" && response.value.succeeded;
      onOutcome(step, isDone ? "done" : "changedMeanwhile");
    }
  } catch (error) {
    if (!(error instanceof RequestError) || !batchErrors.test(error.details)) throw error;
    if (others.length === 0) return onOutcome(only, error.details.includes("lease") ? "leaseGone" : error);
    for (const step of steps) await applyBatch([step], client, onOutcome);
  }
}

function txnOf({ action, kv: { key, value, lease, modRevision } }: Step) {
  const request: RequestOp["request"] =
    action === "delete"
      ? { case: "requestDeleteRange", value: codecs.DeleteRangeRequest.create({ key }) }
      : { case: "requestPut", value: codecs.PutRequest.create({ key, value, lease }) };
  return txnIf({ key, result: CompareResult.EQUAL }, modRevision, request);
}

/** Returns a transaction that runs `request` only if the keys' mod revisions compare with `modRevision` as given. */
export function txnIf(condition: Partial<Compare>, modRevision: number, request: RequestOp["request"]) {
  const compare = codecs.Compare.create({
    ...condition,
    target: CompareTarget.MOD,
    targetUnion: { case: "modRevision", value: modRevision },
  });
  return codecs.TxnRequest.create({ compare: [compare], success: [{ request }] });
}
