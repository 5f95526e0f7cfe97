// Formats configurations and conf changes for Raft's log messages, in the same format as etcd.

import type { NodeId } from "../../lib/ids.ts";
import type { ConfChangeV2, ConfState } from "../../wire/raft.ts";

/** Formats a ConfState for a warning, with the field names of its protobuf text form. */
export function describeConfStateFields(state: ConfState): string {
  const repeated = (name: string, ids: readonly NodeId[]): string[] => ids.map((id) => `${name}:${id}`);
  return [
    ...repeated("voters", state.voters),
    ...repeated("learners", state.learners),
    ...repeated("voters_outgoing", state.votersOutgoing),
    ...repeated("learners_next", state.learnersNext),
    `auto_leave:${state.autoLeave}`,
  ].join(" ");
}

export function describeConfChange(change: ConfChangeV2): string {
  let text = `transition:${change.transition}`;
  for (const single of change.changes) text += ` changes:{type:${single.type} node_id:${single.nodeId}}`;
  if (change.context.length > 0) text += ` context:${quote(change.context)}`;
  return text;
}

const escapes: Readonly<Record<string, string>> = {
  '"': '\\"',
  "\\": "\\\\",
  "\u0007": "\\a",
  "\b": "\\b",
  "\f": "\\f",
  "\n": "\\n",
  "\r": "\\r",
  "\t": "\\t",
  "\v": "\\v",
};
const printable = /^[\p{L}\p{M}\p{N}\p{P}\p{S} ]$/u;

/** Returns the bytes as a double-quoted string. Bytes that are not printable UTF-8 are escaped. */
export function quote(bytes: Uint8Array): string {
  let text = '"';
  for (let at = 0; at < bytes.length;) {
    const length = sequenceLength(bytes, at);
    if (length === 0) {
      text += `\\x${hex(bytes[at] as number, 2)}`;
      at += 1;
      continue;
    }
    const character = String.fromCodePoint(codePointAt(bytes, at, length));
    text += escapes[character] ?? (printable.test(character) ? character : escapeCode(character));
    at += length;
  }
  return `${text}"`;
}

function escapeCode(character: string): string {
  const code = character.codePointAt(0) as number;
  if (code < 0x80) return `\\x${hex(code, 2)}`;
  return code < 0x1_0000 ? `\\u${hex(code, 4)}` : `\\U${hex(code, 8)}`;
}

function hex(value: number, digits: number): string {
  return value.toString(16).padStart(digits, "0");
}

function codePointAt(bytes: Uint8Array, at: number, length: number): number {
  let code = length === 1 ? (bytes[at] as number) : (bytes[at] as number) & (0x7f >> length);
  for (let i = 1; i < length; i++) code = (code << 6) | ((bytes[at + i] as number) & 0x3f);
  return code;
}

/** Returns the length of the valid UTF-8 sequence at `at`, or 0 when there is none. */
function sequenceLength(bytes: Uint8Array, at: number): number {
  const first = bytes[at] as number;
  const length =
    first < 0x80 ? 1 : first < 0xc2 ? 0 : first < 0xe0 ? 2 : first < 0xf0 ? 3 : first < 0xf5 ? 4 : 0;
  if (length < 2) return length;
  for (let i = 1; i < length; i++) if (((bytes[at + i] ?? 0) & 0xc0) !== 0x80) return 0;
  const second = bytes[at + 1] as number;
  const isOverlong = (first === 0xe0 && second < 0xa0) || (first === 0xf0 && second < 0x90);
  const isOutside = (first === 0xed && second >= 0xa0) || (first === 0xf4 && second >= 0x90);
  return isOverlong || isOutside ? 0 : length;
}
