// Recognizes audit log lines among other output, also after a container runtime or a log agent has wrapped or rewritten
// them. docs/operations/audit-log.md describes their fields.

import { droppedLinesMessage } from "../../observe/audit/audit-output.ts";
import type { Gap } from "../../observe/audit/gap-line.ts";

export interface Operation {
  readonly op: string;
  readonly key: string;
  readonly rangeEnd?: string;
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
}

export interface GapLine extends Gap {
  readonly ts: string;
  readonly member: string;
}

export type ParsedLine =
  | { readonly kind: "request"; readonly line: AuditLine }
  | { readonly kind: "gap"; readonly line: GapLine }
  /** An audit line that is incomplete or malformed. */
  | { readonly kind: "damaged" }
  /** The warning in a member's own log that it has dropped audit lines. */
  | { readonly kind: "droppedLinesWarning" }
  | { readonly kind: "other" };

type Fields = Readonly<Record<string, unknown>>;

/** The fields in which Docker, log agents and the journal's JSON format keep the original line. */
const wrapperFields = ["log", "message", "MESSAGE"];

export function parseLine(text: string): ParsedLine {
  // journalctl and `kubectl logs --prefix` put text of their own before a line.
  const start = text.search(/\{\s*"/);
  const fields = start < 0 ? undefined : parseObject(text.slice(start));
  // The quotes of an incomplete line are escaped if it is inside a wrapper.
  if (fields === undefined) return { kind: /"audit\\?":/.test(text) ? "damaged" : "other" };
  if (typeof fields["audit"] === "string") return auditLineOf(fields);
  // The console format has the message before the fields. Clients choose the content of other fields, such as a name.
  if (fields["msg"] === droppedLinesMessage || text.slice(0, start).includes(droppedLinesMessage))
    return { kind: "droppedLinesWarning" };
  const wrapped = wrapperFields.map((name) => fields[name]).find((value) => typeof value === "string");
  return wrapped === undefined ? { kind: "other" } : parseLine(wrapped);
}

/** Whether an audit line has invalid bytes, or another encoding than the start of its file. Other output may have any bytes. */
export function isGarbledAuditLine(text: string): boolean {
  const marker = /"audit\\?":/;
  // UTF-16 has NULs if it is read as UTF-8. The other way round, each pair of bytes becomes one character above U+00FF.
  if (/[\0\ufffd]/.test(text) && marker.test(text.replaceAll("\0", ""))) return true;
  return /[\u0100-\uffff]{3}/.test(text) && marker.test(Buffer.from(text, "utf16le").toString("latin1"));
}

/** `text` must begin with a brace. Returns undefined if it is not valid JSON. */
function parseObject(text: string): Fields | undefined {
  try {
    return JSON.parse(text);
  } catch {
    return undefined;
  }
}

function auditLineOf(fields: Fields): ParsedLine {
  if (isGapLine(fields)) return { kind: "gap", line: fields };
  return isRequestLine(fields) ? { kind: "request", line: fields } : { kind: "damaged" };
}

function isGapLine(fields: Fields): fields is Fields & GapLine {
  const { audit, droppedLines, rateLimitedLines } = fields;
  return (
    audit === "gap" &&
    hasTimeAndMember(fields) &&
    typeof droppedLines === "number" &&
    typeof rateLimitedLines === "number"
  );
}

function isRequestLine(fields: Fields): fields is Fields & AuditLine {
  const { method, outcome, revision, keys = [] } = fields;
  return (
    hasTimeAndMember(fields) &&
    typeof method === "string" &&
    typeof outcome === "string" &&
    typeof revision === "number" &&
    Array.isArray(keys) &&
    keys.every(isOperation)
  );
}

function hasTimeAndMember({ ts, member }: Fields): boolean {
  return typeof ts === "string" && !Number.isNaN(Date.parse(ts)) && typeof member === "string";
}

function isOperation(value: unknown): boolean {
  if (typeof value !== "object" || value === null) return false;
  const { key, rangeEnd = "" } = value as Fields;
  return typeof key === "string" && typeof rangeEnd === "string";
}
