// Compares the result of a salvage with the truth. It imports nothing from the product.
//
//   (a) If no loss is reported, the keys, values, revisions and leases are exactly the truth.
//   (b) A key of the result that differs from the truth, or that the truth lacks, is listed by name. Without a WAL, it is
//       enough that an open-ended range of revisions covers the change.
//   (c) A missing key is listed by name, or its mod revision lies in a reported range.
//   (d) A current key whose record is intact anywhere in the damaged file is in the result, or is listed by name.
//
// bbolt gives no way to see that a block inside a large value holds other data. If only such a value is wrong, and the
// report notes it by name as unverifiable, that is counted and breaks no rule.
import { isDeepStrictEqual } from "node:util";
import type { Truth } from "./corpus.ts";
import { hasIntactRecord } from "./records.ts";
import type { Report } from "./report.ts";
import type { ServedState } from "./served-state.ts";

export interface Evidence {
  readonly truth: Pick<Truth, "keys" | "leases" | "deletions">;
  readonly damagedStore: Buffer;
  readonly hasWal: boolean;
  readonly result: Pick<ServedState, "keys" | "leases">;
  readonly report: Report;
}

export interface Verdict {
  /** No loss is reported, and the result is the truth. */
  readonly isExact: boolean;
  /** No loss is reported, but the result is not the truth. This breaks rule (a). */
  readonly isSilentlyWrong: boolean;
  readonly hasAllKeysRight: boolean;
  /** The part of the truth's keys that came back right, from 0 to 1. */
  readonly rightShare: number;
  /** The number of keys that are listed although they are right. */
  readonly listedRightCount: number;
  /** The number of keys that are listed and did not come back right, although their record is intact. */
  readonly listedIntactCount: number;
  /** The number of damaged values that are only noted as unverifiable. */
  readonly notedDamageCount: number;
  readonly unreported: readonly UnreportedKey[];
}

export interface UnreportedKey {
  readonly key: string;
  readonly rule: "b" | "c" | "d";
  readonly fault: Fault;
}

type Fault = "missing" | "not in the truth" | "other mod revision" | "damaged value" | "wrong metadata";

export function judge(evidence: Evidence): Verdict {
  const { truth, result, report } = evidence;
  const names = new Set([...truth.keys.keys(), ...result.keys.keys()]);
  const wrong = new Set(
    [...names].filter((key) => !isDeepStrictEqual(truth.keys.get(key), result.keys.get(key))),
  );
  const hasLeases = isDeepStrictEqual(truth.leases, result.leases);
  const right = [...truth.keys.keys()].filter((key) => !wrong.has(key));
  const isNoted = (key: string) => report.unverified.has(key) && differsOnlyInValue(key, evidence);
  const unlisted = [...wrong].filter((key) => !report.listed.has(key) && !isNoted(key));
  return {
    isExact: !report.hasLoss && wrong.size === 0 && hasLeases,
    isSilentlyWrong: !report.hasLoss && (unlisted.length > 0 || !hasLeases),
    hasAllKeysRight: wrong.size === 0,
    rightShare: right.length / truth.keys.size,
    listedRightCount: right.filter((key) => report.listed.has(key)).length,
    listedIntactCount: [...wrong].filter((key) => report.listed.has(key) && isIntact(key, evidence)).length,
    notedDamageCount: [...wrong].filter((key) => !report.listed.has(key) && isNoted(key)).length,
    unreported: unlisted.flatMap((key) => {
      const rule = brokenRule(key, evidence);
      return rule === undefined ? [] : [{ key, rule, fault: faultOf(key, evidence) }];
    }),
  };
}

/** The key is wrong, and is not listed by name. */
function brokenRule(key: string, evidence: Evidence): UnreportedKey["rule"] | undefined {
  const { truth, result, report, hasWal } = evidence;
  const change = truth.keys.get(key)?.modRevision ?? truth.deletions.get(key) ?? -Infinity;
  const covering = report.ranges.filter(({ first, last }) => first <= change && change <= last);
  if (result.keys.has(key)) {
    const isCovered = !hasWal && covering.some(({ last }) => last === Infinity);
    // A lost change explains an earlier version of a key, but not a fault in its current version.
    const isCurrent = result.keys.get(key)?.modRevision === change;
    if (!isCovered || isCurrent) return "b";
  } else if (covering.length === 0) return "c";
  return isIntact(key, evidence) ? "d" : undefined;
}

function differsOnlyInValue(key: string, { truth, result }: Evidence): boolean {
  const [expected, actual] = [truth.keys.get(key), result.keys.get(key)];
  if (expected === undefined || actual?.value.length !== expected.value.length) return false;
  return isDeepStrictEqual(expected, { ...actual, value: expected.value });
}

function isIntact(key: string, { truth, damagedStore }: Evidence): boolean {
  const state = truth.keys.get(key);
  return state !== undefined && hasIntactRecord(damagedStore, key, state);
}

function faultOf(key: string, { truth, result }: Evidence): Fault {
  const [expected, actual] = [truth.keys.get(key), result.keys.get(key)];
  if (actual === undefined) return "missing";
  if (expected === undefined) return "not in the truth";
  if (actual.modRevision !== expected.modRevision) return "other mod revision";
  return actual.value === expected.value ? "wrong metadata" : "damaged value";
}
