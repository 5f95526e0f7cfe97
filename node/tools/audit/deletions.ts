// Decides whether a line of an audit log has deleted a key, or may have.

import { endOf } from "../../core/mvcc/range/range.ts";
import { compareBytes, equalBytes, prefixEnd } from "../../lib/bytes.ts";
import { keyOfCutText } from "../../lib/text/key-text.ts";
import type { AuditLine, Operation } from "./line-parser.ts";

export interface Deletion {
  readonly line: AuditLine;
  /** What the request did to the key. It begins with "maybe" if the line does not prove it. */
  readonly effect: string;
}

/** Returns undefined if the line shows that its request has not deleted the key. */
export function deletionOf(line: AuditLine, key: Uint8Array): Deletion | undefined {
  if (line.outcome !== "ok" && line.outcome !== "unknown") return undefined;
  const listed = line.keys?.find((one) => one.op === "delete" && one.deleted !== 0 && includes(one, key));
  const effect = listed === undefined ? unlistedEffectOf(line) : effectOf(line, listed);
  return effect === undefined ? undefined : { line, effect };
}

/** Returns the effect that a line may have had on a key that it does not list. */
function unlistedEffectOf(line: AuditLine): string | undefined {
  const { keys = [], omittedKeys = 0, outcome } = line;
  if (isRevocation(line)) {
    // A revocation lists its keys in the order of their revisions, so any key may be among the omitted ones.
    const isComplete = omittedKeys === 0 && outcome === "ok";
    return isComplete ? undefined : `maybe: ${revocationText(line)}, and the line does not list all its keys`;
  }
  // A line that was cut lists its deletes first, so it can lack one only if it ends with one.
  const mayLackDeletes = omittedKeys > 0 && keys.at(-1)?.op === "delete";
  return mayLackDeletes ? "maybe: the line does not list all its deletes" : undefined;
}

/** Returns true if the operation's key or range includes `key`. A key that was cut stands for all that begin with it. */
function includes(operation: Operation, key: Uint8Array): boolean {
  const start = keyOfCutText(operation.key);
  if (operation.rangeEnd === undefined && !start.isCut) return equalBytes(start.key, key);
  const last = operation.rangeEnd === undefined ? start : keyOfCutText(operation.rangeEnd);
  const end = last.isCut ? prefixEnd(last.key) : endOf(start.key, last.key);
  return compareBytes(start.key, key) <= 0 && (end === undefined || compareBytes(key, end) < 0);
}

function effectOf(line: AuditLine, operation: Operation): string {
  const action = isRevocation(line) ? revocationText(line) : deleteText(operation);
  if (line.outcome === "unknown") return `maybe: ${action}, but the outcome is unknown`;
  if (line.method === "KV.Txn" && line.succeeded === undefined)
    return `maybe: ${action}, but the line does not say which branch ran`;
  const isCut = [operation.key, operation.rangeEnd ?? ""].some((text) => keyOfCutText(text).isCut);
  return isCut ? `maybe: ${action}, but the line has only the start of a long key` : action;
}

function deleteText({ key, rangeEnd, deleted }: Operation): string {
  if (rangeEnd === undefined)
    return deleted === undefined ? "deleted the key if it existed" : "deleted the key";
  const count = deleted === undefined ? "the keys" : deleted === 1 ? "1 key" : `${deleted} keys`;
  return rangeEnd === "\\u0000"
    ? `deleted ${count} from ${key} on`
    : `deleted ${count} in [${key}, ${rangeEnd})`;
}

function isRevocation({ method }: AuditLine): boolean {
  return method === "Lease.Expired" || method === "Lease.LeaseRevoke";
}

function revocationText({ method, lease }: AuditLine): string {
  return method === "Lease.Expired" ? `lease ${lease} expired` : `revoked lease ${lease}`;
}
