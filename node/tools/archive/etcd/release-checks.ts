// etcd checks permissions and the NOSPACE alarm when it applies a transaction, and patch releases have tightened these
// checks. A replay must permit what the archived release has permitted, so it checks only the parts that this release checked.

import type { CheckedParts } from "../../../core/apply/applier.ts";
import { compareBytes, successor } from "../../../lib/bytes.ts";
import { noLease } from "../../../lib/ids.ts";
import type { RequestOp, TxnRequest } from "../../../wire/rpc.ts";

/** The first patch release with each check, by minor release. A minor release that is not listed has always had it. */
const firstPatches = {
  /** Permissions for a nested transaction (CVE-2026-33343). */
  nestedAccess: { "3.5": 28, "3.6": 9 },
  /** Permissions for the lease and `prev_kv` of a put in a transaction (CVE-2026-44283). */
  putAccess: { "3.5": 30, "3.6": 11 },
  /** The NOSPACE alarm for a put in a nested transaction. */
  nestedAlarm: { "3.5": 33, "3.6": 14, "3.7": 1 },
} as const;

/** `version` is a release of etcd, such as "3.6.8". */
export function checkedPartsOf(version: string): CheckedParts {
  const [, minor = "", patch = "0"] = /^(\d+\.\d+)\.(\d+)/.exec(version) ?? [];
  const has = (patches: Readonly<Record<string, number>>) => Number(patch) >= (patches[minor] ?? 0);
  const access = { hasNested: has(firstPatches.nestedAccess), hasPutDetails: has(firstPatches.putAccess) };
  const alarm = { hasNested: has(firstPatches.nestedAlarm), hasPutDetails: true };
  return { forAccess: (txn) => partOf(txn, access), forAlarms: (txn) => partOf(txn, alarm) };
}

interface Parts {
  readonly hasNested: boolean;
  readonly hasPutDetails: boolean;
}

function partOf({ compare, success, failure }: TxnRequest, parts: Parts): TxnRequest {
  const partsOf = (ops: readonly RequestOp[]) =>
    ops.map(({ request }) => ({ request: partOfOp(request, parts) }));
  return { compare: compare.map(inOrder), success: partsOf(success), failure: partsOf(failure) };
}

function partOfOp(op: RequestOp["request"], parts: Parts): RequestOp["request"] {
  switch (op?.case) {
    case "requestRange":
      return { case: op.case, value: inOrder(op.value) };
    case "requestDeleteRange":
      return { case: op.case, value: inOrder(op.value) };
    case "requestPut":
      return parts.hasPutDetails
        ? op
        : { case: op.case, value: { ...op.value, lease: noLease, prevKv: false } };
    case "requestTxn":
      return parts.hasNested ? { case: op.case, value: partOf(op.value, parts) } : undefined;
    case undefined:
      return undefined;
  }
}

/** If a range ends before its key, etcd needs a permission that reaches both ends. A member checks only the key. */
function inOrder<T extends { readonly key: Uint8Array; readonly rangeEnd: Uint8Array }>(range: T): T {
  const { key, rangeEnd } = range;
  const isOpen = rangeEnd.length === 0 || (rangeEnd.length === 1 && rangeEnd[0] === 0);
  if (isOpen || compareBytes(key, rangeEnd) < 0) return range;
  return { ...range, key: rangeEnd, rangeEnd: successor(key) };
}
