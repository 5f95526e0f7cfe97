// Searches a parsed JSON value, at any depth, for audit lines and for signs that one is missing.

import { droppedLinesMessage } from "../../observe/audit/audit-output.ts";
import { type AuditLine, type Fields, type GapLine, isGapLine, isRequestLine } from "./lines.ts";

export type Finding =
  | { readonly kind: "request"; readonly line: AuditLine }
  | { readonly kind: "gap"; readonly line: GapLine }
  /** JSON that is cut or malformed, or an audit line in another form. `revision` is that line's, if it is known. */
  | { readonly kind: "unreadable"; readonly revision?: number }
  /** An audit line that has invalid bytes, or another encoding than the start of its file. */
  | { readonly kind: "garbled" }
  /** Bytes that are no text, such as a compressed part, or the zeros that a crash leaves in place of lines. */
  | { readonly kind: "binary" }
  /** The warning in a member's own log that it has dropped audit lines. */
  | { readonly kind: "droppedLinesWarning" };

export const unreadable: Finding = { kind: "unreadable" };

/** The values of the field `audit`. */
export const lineKinds: readonly unknown[] = ["write", "read", "lease", "login", "admin", "gap"];

type SearchText = (text: string) => readonly Finding[];

export function findingsOf(value: unknown, searchText: SearchText): readonly Finding[] {
  if (typeof value === "string") return searchText(value);
  if (typeof value !== "object" || value === null) return [];
  if (!Array.isArray(value)) return findingsOfObject(value as Fields, searchText);
  // Text that is not printable may be exported as an array of its bytes.
  if (value.every(Number.isInteger)) return searchText(Buffer.from(value).toString());
  return value.flatMap((element) => findingsOf(element, searchText));
}

function findingsOfObject(fields: Fields, searchText: SearchText): readonly Finding[] {
  if (isGapLine(fields)) return [{ kind: "gap", line: fields }];
  if (isRequestLine(fields)) {
    const request: Finding = { kind: "request", line: fields };
    return fields.keys?.some(({ key }) => key.includes("\ufffd"))
      ? [request, { kind: "garbled" }]
      : [request];
  }
  if (fields["msg"] === droppedLinesMessage) return [{ kind: "droppedLinesWarning" }];
  // Without --all, journalctl exports null in place of a message above 4 KiB.
  if (fields["MESSAGE"] === null) return [unreadable];
  const findings = [
    ...rewrittenLineOf(fields),
    ...searchedValuesOf(fields).flatMap((one) => findingsOf(one, searchText)),
  ];
  // An export may have a rewritten copy beside the line, for example as labels. Then nothing is lost.
  const revisions = new Set(findings.map((one) => (one.kind === "request" ? one.line.revision : undefined)));
  return findings.filter(
    (one) => one.kind !== "unreadable" || one.revision === undefined || !revisions.has(one.revision),
  );
}

/** Recognizes a line whose fields an export has dropped, or has turned into strings or lists. */
function rewrittenLineOf({ audit, revision, droppedLines }: Fields): readonly Finding[] {
  const scalarOf = (value: unknown) => [value].flat().find((one) => typeof one !== "object");
  const isLine = (revision ?? droppedLines) !== undefined && lineKinds.includes(scalarOf(audit));
  return isLine ? [{ kind: "unreadable", revision: Number(scalarOf(revision)) }] : [];
}

/**
 * Leaves out the text that clients choose, so that a key or a user's name cannot imitate an audit line. In a line of a
 * member's own log, which has a `caller`, that may be any field but the message.
 */
function searchedValuesOf(fields: Fields): readonly unknown[] {
  const message = fields["msg"] ?? fields["message"];
  if (typeof fields["caller"] === "string" && typeof message === "string") return [message];
  const { key: _key, rangeEnd: _rangeEnd, user: _user, ...others } = fields;
  return Object.values(others);
}
