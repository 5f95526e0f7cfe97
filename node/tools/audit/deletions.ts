// Finds the lines of an audit log that have deleted a key, or may have. The input may mix the lines of several members
// with other output, in any order.

import { endOf } from "../../core/mvcc/range/range.ts";
import { compareBytes, equalBytes, prefixEnd } from "../../lib/bytes.ts";
import { keyOfCutText } from "../../lib/text/key-text.ts";
import { droppedLinesMessage } from "../../observe/audit/audit-output.ts";

interface Operation {
  readonly op: string;
  readonly key: string;
  readonly rangeEnd?: string;
  readonly lease?: string;
  readonly deleted?: number;
}

/** The fields of a line that are used here; docs/operations/audit-log.md describes them. */
export interface AuditLine {
  readonly ts: string;
  readonly method: string;
  readonly member: string;
  readonly user: string;
  readonly remote: string;
  readonly outcome: string;
  readonly revision: number;
  readonly lease?: string;
  readonly succeeded?: boolean;
  readonly keys?: readonly Operation[];
  readonly omittedKeys?: number;
}

export interface Deletion {
  readonly line: AuditLine;
  /** What the request did to the key. It begins with "maybe" if the line does not prove it. */
  readonly effect: string;
}

export class DeletionFinder {
  lineCount = 0;
  /** The number of lines that begin like audit lines, but are incomplete or malformed. */
  damagedCount = 0;
  /** True if the input includes a member's warning that it has dropped lines. */
  hasDroppedLines = false;
  /** The times of each member's first and last line. */
  readonly spans = new Map<string, { first: string; last: string }>();
  readonly #key: Uint8Array;
  readonly #deletions: Deletion[] = [];

  constructor(key: Uint8Array) {
    this.#key = key;
  }

  add(text: string): void {
    // journalctl and `kubectl logs --prefix` put text of their own before a line.
    const start = text.search(/\{"ts":"[^"]*","audit":/);
    if (start < 0) {
      this.hasDroppedLines ||= text.includes(droppedLinesMessage);
      return;
    }
    const line = parseLine(text.slice(start));
    if (line === undefined) {
      this.damagedCount++;
      return;
    }
    this.lineCount++;
    const span = this.spans.get(line.member) ?? { first: line.ts, last: line.ts };
    if (line.ts < span.first) span.first = line.ts;
    if (line.ts > span.last) span.last = line.ts;
    this.spans.set(line.member, span);
    if (line.outcome === "ok" || line.outcome === "unknown") this.#examine(line);
  }

  /** Returns the deletions, oldest first. */
  deletions(): readonly Deletion[] {
    return this.#deletions.toSorted(
      ({ line: a }, { line: b }) => Date.parse(a.ts) - Date.parse(b.ts) || a.revision - b.revision,
    );
  }

  #examine(line: AuditLine): void {
    const { keys = [], omittedKeys = 0, outcome } = line;
    const touching = keys.filter((operation) => includes(operation, this.#key));
    const deletion = touching.find(({ op, deleted }) => op === "delete" && deleted !== 0);
    if (deletion !== undefined) this.#deletions.push({ line, effect: effectOf(line, deletion) });
    else if (isRevocation(line)) {
      // A revocation lists its keys in the order of their revisions, so any key may be among the omitted ones.
      const effect = `maybe: ${revocationText(line)}, and the line does not list all its keys`;
      if (omittedKeys > 0 || outcome === "unknown") this.#deletions.push({ line, effect });
    } else if (omittedKeys > 0 && keys.at(-1)?.op === "delete") {
      // A line that was cut lists its deletes first, so it can lack one only if it ends with one.
      this.#deletions.push({ line, effect: "maybe: the line does not list all its deletes" });
    }
  }
}

function parseLine(text: string): AuditLine | undefined {
  try {
    const line: AuditLine = JSON.parse(text);
    const texts = [
      line.member,
      line.method,
      ...(line.keys ?? []).flatMap(({ key, rangeEnd = "" }) => [key, rangeEnd]),
    ];
    return texts.every((one) => typeof one === "string") ? line : undefined;
  } catch {
    return undefined;
  }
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
