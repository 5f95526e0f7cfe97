// Puts a span of keys back as they were, with ordinary writes to a running cluster of etcdlike or etcd.
//
// A plan compares the past with the cluster at one revision. Each write is conditional on the key's revision in the plan, so a
// key that has changed since is left alone. Keys that are as they were need no write, so an undo can be repeated.

import { pagesOf, rangeOf, type Span } from "../../common/etcd-client/key-pages.ts";
import { type ClusterAccess, MemberClient, RequestError } from "../../common/etcd-client/member-client.ts";
import { VersionWalk } from "../../core/mvcc/index/version-walk.ts";
import { recordAt } from "../../core/mvcc/records.ts";
import type { BackendReader } from "../../lib/backend.ts";
import { compareBytes, equalBytes } from "../../lib/bytes.ts";
import { type LeaseId, noLease } from "../../lib/ids.ts";
import { codecs } from "../../wire/codecs.ts";
import { decodeKeyValue } from "../../wire/hot-kv.ts";
import {
  CompareResult,
  CompareTarget,
  type KeyValue,
  type RangeRequest,
  type RequestOp,
  type RevisionAtResponse,
} from "../../wire/rpc.ts";
import { services } from "../../wire/services.ts";
import { clockToleranceMs } from "../archive/time.ts";

const requestTimeoutMs = 60_000;
const pageBytes = 4 << 20;
const pageKeysMax = 2_000;
const leasesKnownMax = 100_000;
/** Within etcd's default limits of 128 operations, nested ones included, and 1.5 MiB. */
const batch = { stepsMax: 32, bytesMax: 512 * 1024 };

export interface Step {
  /** "leaseGone": the key had a lease that no longer exists. Without it the key would never expire, so it is left alone. */
  readonly action: "create" | "change" | "delete" | "leaseGone";
  /** The key, and the value and lease that it had. `modRevision` is the one that it has now, or 0. */
  readonly kv: KeyValue;
}

/** In key order. */
export type Keys = AsyncIterable<KeyValue> | Iterable<KeyValue>;

/** A RequestError says why the cluster has rejected the write of this key. */
export type Outcome = "done" | "changedMeanwhile" | "leaseGone" | RequestError;

/** Returns the current revision if the cluster can be read at `revision`, where 0 is now. Rejects with a RequestError. */
export async function revisionIfKept(
  client: MemberClient,
  span: Span,
  revision: number,
): Promise<number | undefined> {
  // One key of the span, because the user may have no permission for others.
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
 * Returns what the members say about a time or a revision. Leaves out members that do not remember it, as etcd never does, and
 * members whose clock differs from this machine's.
 */
export async function askMembers(
  { endpoints, access }: ClusterAccess,
  { timeMs = 0, revision = 0 }: { readonly timeMs?: number; readonly revision?: number },
): Promise<readonly RevisionAtResponse[]> {
  const responses = await Promise.all(
    endpoints.map(async (endpoint) => {
      const client = new MemberClient(endpoint, access);
      const askedMs = Date.now();
      const response = await client
        .call(services.archive.revisionAt, { timeMs, revision })
        .catch(() => undefined);
      client.close();
      const nowMs = response?.nowMs || askedMs;
      const isWrong = nowMs < askedMs - clockToleranceMs || nowMs > Date.now() + clockToleranceMs;
      return response === undefined || (isWrong && revision === 0) ? [] : [response];
    }),
  );
  return responses.flat();
}

/** Returns the revision at a time, if the members know it and belong to one cluster. A member that was behind has a lower one. */
export async function revisionAt(cluster: ClusterAccess, timeMs: number): Promise<number | undefined> {
  const responses = await askMembers(cluster, { timeMs });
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

/** Yields the keys of a span in a store that nobody writes to. The revision must not be compacted. */
export function* keysInStore(reader: BackendReader, span: Span, revision: number): Generator<KeyValue> {
  const walk = new VersionWalk(reader, { ...span, revision });
  while (!walk.isDone) {
    const page: Uint8Array[] = [];
    for (let bytes = 0; bytes < pageBytes && page.length < pageKeysMax && walk.next(); ) {
      const record = recordAt(reader, walk.version);
      page.push(record);
      bytes += record.length;
    }
    // No cursor may be open while the caller waits.
    walk.pause();
    for (const record of page) yield decodeKeyValue(record);
  }
}

/**
 * Yields the steps that turn `present` into `past`, in key order. `client` is asked which leases exist. `onPair` gets each
 * present key with its past version, if it had one.
 */
export async function* planUndo(
  { past, present }: { readonly past: Keys; readonly present: AsyncIterator<KeyValue> },
  client: MemberClient,
  onPair: (now: KeyValue, was: KeyValue | undefined) => void = () => {},
): AsyncGenerator<Step> {
  const leases = new Map<LeaseId, boolean>();
  const isAlive = async (ID: LeaseId): Promise<boolean> => {
    if (ID === noLease) return true;
    if (leases.size >= leasesKnownMax) leases.clear();
    const known =
      leases.get(ID) ?? (await client.call(services.lease.leaseTimeToLive, { ID, keys: false })).TTL >= 0;
    leases.set(ID, known);
    return known;
  };
  const advance = async (): Promise<KeyValue | undefined> => (await present.next()).value;
  const deletion = (kv: KeyValue): Step => {
    onPair(kv, undefined);
    return { action: "delete", kv: codecs.KeyValue.create({ key: kv.key, modRevision: kv.modRevision }) };
  };
  let now = await advance();
  for await (const was of past) {
    for (; now !== undefined && compareBytes(now.key, was.key) < 0; now = await advance())
      yield deletion(now);
    const same = now !== undefined && equalBytes(now.key, was.key) ? now : undefined;
    if (same !== undefined) {
      onPair(same, was);
      now = await advance();
    }
    if (same?.lease === was.lease && compareBytes(same.value, was.value) === 0) continue;
    const action = !(await isAlive(was.lease)) ? "leaseGone" : same === undefined ? "create" : "change";
    yield { action, kv: { ...was, modRevision: same?.modRevision ?? 0 } };
  }
  for (; now !== undefined; now = await advance()) yield deletion(now);
}

/** Carries out the steps, and reports each. Rejects with a RequestError; the steps of that request may have been done. */
export async function applyUndo(
  steps: Iterable<Step> | AsyncIterable<Step>,
  client: MemberClient,
  onOutcome: (step: Step, outcome: Outcome) => void,
): Promise<void> {
  let waiting: Step[] = [];
  let waitingBytes = 0;
  for await (const step of steps) {
    if (step.action === "leaseGone") continue;
    const bytes = 2 * step.kv.key.length + step.kv.value.length;
    if (waiting.length === batch.stepsMax || waitingBytes + bytes > batch.bytesMax) {
      await applyBatch(waiting, client, onOutcome);
      waiting = [];
      waitingBytes = 0;
    }
    waiting.push(step);
    waitingBytes += bytes;
  }
  await applyBatch(waiting, client, onOutcome);
}

/** These errors reject a whole request without any effect, although each of its steps alone may succeed. */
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
    if (others.length > 0) for (const step of steps) await applyBatch([step], client, onOutcome);
    else onOutcome(only, error.details.includes("lease") ? "leaseGone" : error);
  }
}

function txnOf({ action, kv: { key, value, lease, modRevision } }: Step) {
  const compare = codecs.Compare.create({
    key,
    target: CompareTarget.MOD,
    result: CompareResult.EQUAL,
    targetUnion: { case: "modRevision", value: modRevision },
  });
  const request: RequestOp["request"] =
    action === "delete"
      ? { case: "requestDeleteRange", value: codecs.DeleteRangeRequest.create({ key }) }
      : { case: "requestPut", value: codecs.PutRequest.create({ key, value, lease }) };
  return codecs.TxnRequest.create({ compare: [compare], success: [{ request }] });
}
