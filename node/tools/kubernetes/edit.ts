// Edits a stored Kubernetes object that is neither compressed nor encrypted. In protobuf, all other bytes stay as they are, so
// fields that are newer than this program survive, and so does the embedded JSON that controllers compare byte by byte.

import { concatBytes, utf8 } from "../../lib/bytes.ts";
import { stringOfBytes } from "../../lib/text/go-string.ts";
import { Reader } from "../../wire/reader.ts";
import { Writer } from "../../wire/writer.ts";
import { bytesFields, isProtobuf, magic, typeMetaOf } from "./decode.ts";
import { parseExact } from "./exact-json.ts";
import { type Message, messageOfKind, messages, parseField, type TypeMeta } from "./schema.ts";

/** The JSON names of fields, the keys of maps and the indexes of lists, such as ["spec", "ports", 0, "nodePort"]. */
export type FieldPath = readonly (string | number)[];

/** `value` must be one that `objectOf` can read. */
export function withoutFields(value: Uint8Array, paths: readonly FieldPath[]): Uint8Array {
  if (!isProtobuf(value)) return jsonBytes(withoutMembers(parseExact(stringOfBytes(value)), paths));
  const typeMeta = typeMetaOf(value);
  return envelopeOf(typeMeta, withoutProtobufFields(rawOf(value), messageOfKind(typeMeta), paths));
}

/** Changes only the label. The caller must know that the content is valid in that version. */
export function withApiVersion(value: Uint8Array, apiVersion: string): Uint8Array {
  if (!isProtobuf(value)) return jsonBytes({ ...parseExact(stringOfBytes(value)), apiVersion });
  return envelopeOf({ ...typeMetaOf(value), apiVersion }, rawOf(value));
}

export function jsonBytes(object: unknown): Uint8Array {
  return utf8(JSON.stringify(object));
}

/** Returns the rests of the paths that begin with `step`, or undefined if one ends there. */
function pathsBelow(paths: readonly FieldPath[], step: string | number): readonly FieldPath[] | undefined {
  const rests = paths.filter(([first]) => first === step).map((path) => path.slice(1));
  return rests.some(({ length }) => length === 0) ? undefined : rests;
}

function withoutMembers(value: unknown, paths: readonly FieldPath[]): unknown {
  if (paths.length === 0 || typeof value !== "object" || value === null) return value;
  const members = Array.isArray(value) ? [...value.entries()] : Object.entries(value);
  const kept = members.flatMap(([step, member]) => {
    const below = pathsBelow(paths, step);
    return below === undefined ? [] : [[step, withoutMembers(member, below)] as const];
  });
  return Array.isArray(value) ? kept.map(([, member]) => member) : Object.fromEntries(kept);
}

function withoutProtobufFields(bytes: Uint8Array, message: Message, paths: readonly FieldPath[]): Uint8Array {
  const parts: Uint8Array[] = [];
  const counts = new Map<number, number>();
  for (const reader = new Reader(bytes); reader.position < reader.end;) {
    const start = reader.position;
    const tag = reader.tag();
    reader.skip(tag);
    const [number, field] = [tag >>> 3, bytes.subarray(start, reader.position)];
    const index = counts.get(number) ?? 0;
    counts.set(number, index + 1);
    const { name, shape, type } = parseField(message[number] ?? "");
    const content = () => bytesFields(field)(number);
    let below = pathsBelow(paths, name);
    if (below?.length && shape === "[]") below = pathsBelow(below, index);
    if (below?.length && shape === "{}") below = pathsBelow(below, stringOfBytes(bytesFields(content())(1)));
    if (below === undefined) continue;
    const inner = below.length === 0 ? undefined : messages.get(type);
    parts.push(
      inner === undefined ? field : encodeField(number, withoutProtobufFields(content(), inner, below)),
    );
  }
  return concatBytes(parts);
}

function rawOf(value: Uint8Array): Uint8Array {
  return bytesFields(value.subarray(magic.length))(2);
}

function envelopeOf({ apiVersion, kind }: TypeMeta, raw: Uint8Array): Uint8Array {
  const typeMeta = concatBytes([encodeField(1, utf8(apiVersion)), encodeField(2, utf8(kind))]);
  return concatBytes([magic, encodeField(1, typeMeta), encodeField(2, raw)]);
}

/** Encodes a length-delimited field. */
export function encodeField(number: number, content: Uint8Array): Uint8Array {
  // A Writer writes from the end of a message to its start.
  const writer = new Writer();
  writer.bytes(content);
  writer.number((number << 3) | 2);
  return writer.finish();
}
