// Encodes a member of the cluster as etcd stores it. This JSON document is in the bucket `members`, in the context of a
// membership change, and on the peer endpoint `/members`. The bytes equal those of etcd, because members compare hashes
// over the store and over bootstrap entries.

import { type NodeId, nodeId } from "../../lib/ids.ts";
import { escapedByte } from "../../lib/text/go-string.ts";

export interface Member {
  readonly id: NodeId;
  /** Empty until the member has started and published its attributes. */
  readonly name: string;
  readonly peerUrls: readonly string[];
  readonly clientUrls: readonly string[];
  readonly isLearner: boolean;
}

/** The attributes that a running member publishes through the Raft log. */
export interface MemberAttributes {
  readonly name: string;
  readonly clientUrls: readonly string[];
}

/** Encodes a member exactly as etcd does: the ID is an integer, empty fields are omitted, and escapes are HTML-safe. */
export function encodeMember(member: Member): string {
  const fields = [`"id":${member.id}`, `"peerURLs":${jsonStrings(member.peerUrls)}`];
  if (member.isLearner) fields.push(`"isLearner":true`);
  if (member.name !== "") fields.push(`"name":${jsonString(member.name)}`);
  if (member.clientUrls.length > 0) fields.push(`"clientURLs":${jsonStrings(member.clientUrls)}`);
  return `{${fields.join(",")}}`;
}

/** Encodes a member's RaftAttributes (peer URLs and learner flag) exactly as etcd does. */
export function encodeRaftAttributes(member: Member): string {
  const learner = member.isLearner ? `,"isLearner":true` : "";
  return `{"peerURLs":${jsonStrings(member.peerUrls)}${learner}}`;
}

/** Encodes a member's published attributes exactly as etcd does. */
export function encodeAttributes(attributes: MemberAttributes): string {
  const fields: string[] = [];
  if (attributes.name !== "") fields.push(`"name":${jsonString(attributes.name)}`);
  if (attributes.clientUrls.length > 0) fields.push(`"clientURLs":${jsonStrings(attributes.clientUrls)}`);
  return `{${fields.join(",")}}`;
}

/** Decodes what `encodeAttributes` writes. Throws an Error that quotes the text if it is invalid. */
export function decodeAttributes(text: string): MemberAttributes {
  const raw: unknown = parseLossless(text);
  if (typeof raw !== "object" || raw === null) throw invalidMemberError(text, "an object");
  const fields = raw as Readonly<Record<string, unknown>>;
  return { name: textField(fields["name"], text), clientUrls: textFields(fields["clientURLs"], text) };
}

/** Decodes a member, keeping all digits of an ID above 2^53. Throws an Error that quotes the text if it is invalid. */
export function decodeMember(text: string): Member {
  return memberOf(parseLossless(text), text);
}

/** Encodes the member list exactly as etcd's peer endpoint `/members` does. */
export function encodeMembers(members: readonly Member[]): string {
  return `[${members.map(encodeMember).join(",")}]`;
}

/** Decodes what `encodeMembers` writes. Throws an Error that quotes the text if it is invalid. */
export function decodeMembers(text: string): readonly Member[] {
  const raw = parseLossless(text);
  if (!Array.isArray(raw)) throw invalidMemberError(text, "a list");
  return raw.map((one) => memberOf(one, text));
}

function memberOf(raw: unknown, text: string): Member {
  if (typeof raw !== "object" || raw === null) throw invalidMemberError(text, "an object");
  const fields = raw as Readonly<Record<string, unknown>>;
  const id = fields["id"];
  if (typeof id !== "bigint") throw invalidMemberError(text, "an integer id");
  return {
    id: nodeId(id),
    name: textField(fields["name"], text),
    peerUrls: textFields(fields["peerURLs"], text),
    clientUrls: textFields(fields["clientURLs"], text),
    isLearner: fields["isLearner"] === true,
  };
}

/** Returns a JSON string with Go's escapes, which also cover <, >, & and the two line separators. */
export function jsonString(text: string): string {
  const escaped = (part: string): string =>
    JSON.stringify(part)
      .slice(1, -1)
      .replace(/[<>&\u2028\u2029]/g, (one) => `\\u${one.charCodeAt(0).toString(16).padStart(4, "0")}`);
  // Go writes a replacement character for each byte that is not UTF-8.
  const parts = text.split(escapedByte).map((part, i) => (i % 2 === 0 ? escaped(part) : "\\ufffd"));
  return `"${parts.join("")}"`;
}

function jsonStrings(texts: readonly string[]): string {
  return `[${texts.map(jsonString).join(",")}]`;
}

/** Parses JSON like JSON.parse, but returns integers as bigints with all their digits. */
export function parseLossless(text: string): unknown {
  // The third argument of a reviver has the source text of a primitive value. The es2023 library types lack it.
  const parse = JSON.parse as (
    text: string,
    reviver: (key: string, value: unknown, context: { readonly source?: string }) => unknown,
  ) => unknown;
  return parse(text, (_key, value, context) =>
    typeof value === "number" && context.source !== undefined && /^-?\d+$/.test(context.source)
      ? BigInt(context.source)
      : value,
  );
}

function textField(value: unknown, text: string): string {
  if (value === undefined || value === null) return "";
  if (typeof value !== "string") throw invalidMemberError(text, "a string");
  return value;
}

function textFields(value: unknown, text: string): readonly string[] {
  if (value === undefined || value === null) return [];
  if (!Array.isArray(value)) throw invalidMemberError(text, "a list of strings");
  return value.map((one) => textField(one, text));
}

function invalidMemberError(text: string, expected: string): Error {
  return new Error(`not a member document, expected ${expected}: ${text}`);
}
