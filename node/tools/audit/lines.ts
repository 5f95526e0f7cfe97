// Checks whether a JSON object is a line of the audit log. docs/operations/audit-log.md describes the fields.

import type { Gap } from "../../observe/audit/gap-line.ts";

export interface Operation {
  readonly op: string;
  readonly key: string;
  readonly rangeEnd?: string;
  readonly lease?: string;
  readonly deleted?: number;
}

/** The fields of a request's line that the search uses. */
export interface AuditLine {
  readonly ts: string;
  readonly method: string;
  readonly member: string;
  readonly user?: string;
  readonly remote?: string;
  readonly outcome: string;
  readonly revision: number;
  readonly lease?: string;
  readonly succeeded?: boolean;
  readonly keys?: readonly Operation[];
  readonly omittedKeys?: number;
  readonly prefixes?: readonly string[];
  readonly omittedPrefixes?: number;
}

export interface GapLine extends Gap {
  readonly ts: string;
  readonly member: string;
}

export type Fields = Readonly<Record<string, unknown>>;

export function isGapLine(fields: Fields): fields is Fields & GapLine {
  const { audit, droppedLines, rateLimitedLines } = fields;
  return (
    audit === "gap" &&
    hasTimeAndMember(fields) &&
    typeof droppedLines === "number" &&
    typeof rateLimitedLines === "number"
  );
}

export function isRequestLine(fields: Fields): fields is Fields & AuditLine {
  const { audit, method, outcome, revision, keys, prefixes = [] } = fields;
  // A write that was applied always has `keys`. If an export has flattened or dropped them, the line would hide a change.
  const mayLackKeys = audit !== "write" || outcome !== "ok";
  return (
    typeof audit === "string" &&
    hasTimeAndMember(fields) &&
    typeof method === "string" &&
    typeof outcome === "string" &&
    typeof revision === "number" &&
    (keys === undefined ? mayLackKeys : Array.isArray(keys) && keys.every(isOperation)) &&
    Array.isArray(prefixes) &&
    prefixes.every((prefix) => typeof prefix === "string")
  );
}

function hasTimeAndMember({ ts, member }: Fields): boolean {
  return typeof ts === "string" && !Number.isNaN(Date.parse(ts)) && typeof member === "string";
}

function isOperation(value: unknown): boolean {
  if (typeof value !== "object" || value === null) return false;
  const { op, key, rangeEnd = "" } = value as Fields;
  return typeof op === "string" && typeof key === "string" && typeof rangeEnd === "string";
}
