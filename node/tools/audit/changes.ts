// Decides whether a line of an audit log has changed a key, or may have. This directory reads only files, and connects to
// no cluster.

import { endOf } from "../../core/mvcc/range/range.ts";
import { compareBytes, emptyBytes, prefixEnd } from "../../lib/bytes.ts";
import { keyOfCutText } from "../../lib/text/key-text.ts";
import type { AuditLine, Operation } from "./lines.ts";

/** The keys in `[start, end)`. An undefined `end` is above all keys. */
export interface KeyRange {
  readonly start: Uint8Array;
  readonly end: Uint8Array | undefined;
}

export interface Query {
  readonly range: KeyRange;
  readonly isPrefix: boolean;
  /** Deletes always count. */
  readonly includesPuts: boolean;
}

export interface Change {
  readonly line: AuditLine;
  /** Undefined if the change may be among the operations that the line does not list. */
  readonly operation: Operation | undefined;
  /** What the request did to the key. It begins with "maybe" unless the line proves it. */
  readonly effect: string;
  readonly isProven: boolean;
}

export function rangeOf(key: Uint8Array, isPrefix: boolean): KeyRange {
  return { start: key, end: isPrefix ? prefixEnd(key) : endOf(key, emptyBytes) };
}

export function contains(outer: KeyRange, { start, end }: KeyRange): boolean {
  const endsWithin = outer.end === undefined || (end !== undefined && compareBytes(end, outer.end) <= 0);
  return compareBytes(outer.start, start) <= 0 && endsWithin;
}

/** Returns no change if the line shows that its request has changed none of the keys. */
export function changesOf(line: AuditLine, query: Query): readonly Change[] {
  if (line.outcome !== "ok" && line.outcome !== "unknown") return [];
  const changes = (line.keys ?? [])
    .filter((operation) => isWrite(operation, query) && overlaps(rangeOfOperation(operation), query.range))
    .map((operation) => listedChangeOf(line, operation, query));
  const unlisted = query.isPrefix || changes.length === 0 ? unlistedText(line, query) : undefined;
  if (unlisted === undefined) return changes;
  return [...changes, { line, operation: undefined, effect: `maybe: ${unlisted}`, isProven: false }];
}

function isWrite({ op, deleted }: Operation, { includesPuts }: Query): boolean {
  return op === "delete" ? deleted !== 0 : op === "put" && includesPuts;
}

/** A key that was cut stands for all that begin with it. */
function rangeOfOperation({ key, rangeEnd }: Operation): KeyRange {
  const first = keyOfCutText(key);
  if (rangeEnd === undefined) return rangeOf(first.key, first.isCut);
  const last = keyOfCutText(rangeEnd);
  return { start: first.key, end: last.isCut ? prefixEnd(last.key) : endOf(first.key, last.key) };
}

function overlaps(a: KeyRange, b: KeyRange): boolean {
  const isBelow = (key: Uint8Array, end: KeyRange["end"]) => end === undefined || compareBytes(key, end) < 0;
  return isBelow(a.start, b.end) && isBelow(b.start, a.end);
}

function listedChangeOf(line: AuditLine, operation: Operation, query: Query): Change {
  const write = operation.op === "put" ? putText(operation) : deleteText(operation);
  const action = isRevocation(line) ? revocationText(line) : write;
  const doubt = doubtOf(line, operation, query);
  const effect = doubt === undefined ? action : `maybe: ${action}, but ${doubt}`;
  return { line, operation, effect, isProven: doubt === undefined };
}

function doubtOf(line: AuditLine, operation: Operation, query: Query): string | undefined {
  if (line.outcome === "unknown") return "the outcome is unknown";
  if (line.method === "KV.Txn" && line.succeeded === undefined)
    return "the line does not say which branch ran";
  if (contains(query.range, rangeOfOperation(operation))) return undefined;
  const isCut = [operation.key, operation.rangeEnd ?? ""].some((text) => keyOfCutText(text).isCut);
  return isCut ? "the line has only the start of a long key" : undefined;
}

/** Describes how a line may have changed a key that it does not list. */
function unlistedText(line: AuditLine, { includesPuts }: Query): string | undefined {
  const { keys, omittedKeys = 0, outcome } = line;
  if (isRevocation(line)) {
    // A revocation lists its keys in the order of their revisions, so any key may be among the omitted ones.
    const isComplete = keys !== undefined && omittedKeys === 0 && outcome === "ok";
    return isComplete ? undefined : `${revocationText(line)}, and the line does not list all its keys`;
  }
  // A line that was cut lists its deletes first, then its puts, and then its reads.
  const lastOp = omittedKeys > 0 ? keys?.at(-1)?.op : undefined;
  if (!includesPuts) return lastOp === "delete" ? "the line does not list all its deletes" : undefined;
  return lastOp === "delete" || lastOp === "put" ? "the line does not list all its writes" : undefined;
}

/** A put has a range if it is that of a lock or an election whose key is not known. */
function putText({ key, rangeEnd, lease }: Operation): string {
  if (rangeEnd !== undefined) return `put a key in [${key}, ${rangeEnd})`;
  return lease === undefined ? "put the key" : `put the key with lease ${lease}`;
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
