// etcd checks permissions and the NOSPACE alarm when it applies a transaction, and its releases differ in these checks. A
// replay must permit exactly what the archived release has permitted.

import type { CheckedParts, Operations } from "../../../core/apply/applier.ts";
import { type Action, type AuthStore, permitting } from "../../../core/auth/auth-store.ts";
import type { RequestRange } from "../../../core/auth/key-ranges.ts";
import { noLease } from "../../../lib/ids.ts";
import type { RequestOp, TxnRequest } from "../../../wire/rpc.ts";
import { isReversed, PermissionTree } from "./permission-tree.ts";

/** Follows the version of an etcdlike member whose WAL is read. Its entries are replayed with the member's own checks. */
export const etcdlikeSuffix = "+etcdlike";

/** The first patch release with each behaviour, by minor release. A minor release that is not listed has always had it. */
const firstPatches = {
  /** Permissions for a nested transaction (CVE-2026-33343). */
  nestedAccess: { "3.5": 28, "3.6": 9 },
  /** Permissions for the lease and `prev_kv` of a put in a transaction (CVE-2026-44283). */
  putAccess: { "3.5": 30, "3.6": 11 },
  /** The NOSPACE alarm for a put in a nested transaction. */
  nestedAlarm: { "3.5": 33, "3.6": 14, "3.7": 1 },
  /** Permissions with the same key are sorted by their end. */
  sortsByEnd: { "3.5": Number.POSITIVE_INFINITY, "3.6": Number.POSITIVE_INFINITY },
} as const;

export interface ReleaseChecks extends CheckedParts {
  /** Whether etcd denies the request because of a reversed range. The applier checks only the key of such a range. */
  deniesReversedRange(request: Operations, auth: AuthStore): boolean;
}

/** `version` is a release of etcd, such as "3.6.8". Returns undefined for a member of etcdlike. */
export function releaseChecksOf(version: string): ReleaseChecks | undefined {
  if (version.endsWith(etcdlikeSuffix)) return undefined;
  const [, minor = "", patch = "0"] = /^(\d+\.\d+)\.(\d+)/.exec(version) ?? [];
  const has = (patches: Readonly<Record<string, number>>) => Number(patch) >= (patches[minor] ?? 0);
  const access = { hasNested: has(firstPatches.nestedAccess), hasPutDetails: has(firstPatches.putAccess) };
  const alarm = { hasNested: has(firstPatches.nestedAlarm), hasPutDetails: true };
  const order = { sortsByEnd: has(firstPatches.sortsByEnd) };
  return {
    forAccess: (txn) => partOf(txn, access),
    forAlarms: (txn) => partOf(txn, alarm),
    deniesReversedRange({ txn, username = "", authRevision = 0 }, auth) {
      if (txn === undefined || auth.authorizeRoot({ username, authRevision }) === undefined) return false;
      const checks = rangeChecksOf(partOf(txn, access)).filter(({ range }) => isReversed(range));
      return [...Map.groupBy(checks, ({ action }) => action)].some(([action, own]) => {
        const tree = new PermissionTree(grantedRangesOf(auth, username, action), order);
        return own.some(({ range }) => !tree.permits(range));
      });
    },
  };
}

interface Parts {
  readonly hasNested: boolean;
  readonly hasPutDetails: boolean;
}

function partOf({ compare, success, failure }: TxnRequest, parts: Parts): TxnRequest {
  const partsOf = (ops: readonly RequestOp[]) =>
    ops.map(({ request }) => ({ request: partOfOp(request, parts) }));
  return { compare, success: partsOf(success), failure: partsOf(failure) };
}

function partOfOp(op: RequestOp["request"], parts: Parts): RequestOp["request"] {
  if (op?.case === "requestTxn")
    return parts.hasNested ? { case: op.case, value: partOf(op.value, parts) } : undefined;
  if (op?.case === "requestPut" && !parts.hasPutDetails)
    return { case: op.case, value: { ...op.value, lease: noLease, prevKv: false } };
  return op;
}

interface RangeCheck {
  readonly action: Action;
  readonly range: RequestRange;
}

/** Returns the permissions that the ranges of a transaction need, in both branches. */
function rangeChecksOf({ compare, success, failure }: TxnRequest): readonly RangeCheck[] {
  const ofOps = [...success, ...failure].flatMap(({ request: op }): readonly RangeCheck[] => {
    if (op?.case === "requestTxn") return rangeChecksOf(op.value);
    if (op?.case === "requestRange") return [{ action: "read", range: op.value }];
    if (op?.case !== "requestDeleteRange") return [];
    const actions: readonly Action[] = op.value.prevKv ? ["write", "read"] : ["write"];
    return actions.map((action) => ({ action, range: op.value }));
  });
  return [...compare.map((range): RangeCheck => ({ action: "read", range })), ...ofOps];
}

function grantedRangesOf({ records }: AuthStore, username: string, action: Action): readonly RequestRange[] {
  const user = records.user(username);
  return user === undefined ? [] : permitting(action, records.permissionsOf(user));
}
