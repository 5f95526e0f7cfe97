// The generic protobuf codec. It compiles each message descriptor once into a field table ("plan") for plain objects.
//
// Decoding follows etcd's generated Go code: the last of several scalars wins, several occurrences of a singular
// sub-message merge, unknown fields are skipped. Encoding emits fields in number order, as Go does. proto3 zero values
// are left out; a sub-message that is present is written even when empty. In proto2 files everything but bytes,
// sub-messages and pointer fields is always written.

import type { DescField, DescMessage, Message } from "@bufbuild/protobuf";
import { ScalarType } from "@bufbuild/protobuf";
import type { GenMessage } from "@bufbuild/protobuf/codegenv2";
import { assert, must } from "../lib/assert.ts";
import { emptyBytes } from "../lib/bytes.ts";
import { WireError } from "./error.ts";
import type { Outgoing, Plain, PointerField } from "./plain.ts";
import { idFields } from "./plain.ts";
import { Reader, wireBytes, wireVarint } from "./reader.ts";
import { Writer } from "./writer.ts";

export interface Pieces {
  /** The length of all pieces together, in bytes. */
  readonly size: number;
  /** Returns the next piece, or undefined after the last one. Each piece holds whole fields of the message. */
  next(): Uint8Array | undefined;
  /**
   * Only a message that is read from the store while it is sent has this method. The caller awaits it whenever `next`
   * returns undefined before the end. It rejects if the message cannot be completed.
   */
  readonly readMore?: (() => Promise<void>) | undefined;
}

/** Wraps an encoded message as a `Pieces` sequence with one chunk. */
export function onePiece(message: Uint8Array): Pieces {
  let rest: Uint8Array | undefined = message;
  return {
    size: message.length,
    next() {
      const piece = rest;
      rest = undefined;
      return piece;
    },
  };
}

/** Writes messages into a buffer that the caller provides. */
export interface Encoding<Out> {
  /** Returns the exact length of the encoding in bytes. */
  size(message: Out): number;
  /** Writes the encoding at `offset` and returns the offset after it. */
  writeTo(target: Uint8Array, offset: number, message: Out): number;
}

export interface Codec<In, Out = In> {
  /** The full name of the message type, for example `etcdserverpb.RangeRequest`. */
  readonly typeName: string;
  /** Throws WireError when the bytes are malformed. Bytes in the result are views of `bytes`. */
  decode(bytes: Uint8Array): In;
  encode(message: Out): Uint8Array;
  /** An encoder that writes directly into the caller's buffer. Only frequently sent messages have one. */
  readonly encoding?: Encoding<Out>;
  /** Returns the encoding of a large message piece by piece, or undefined for a message that is written as a whole. */
  encodePieces?(message: Out): Pieces | undefined;
  /** Returns a complete message: the given fields, and zero values for the rest. */
  create(fields?: Partial<In>): In;
  /** Returns the number of the first field that this message type does not define, or undefined. Throws WireError. */
  unknownField(bytes: Uint8Array): number | undefined;
}

/**
 * The maximum nesting depth of a message from a client. Deeper messages are rejected with a WireError, so that
 * recursion here and in the handlers is bounded. A nested transaction takes two levels and counts as one operation, so
 * this is enough for everything that the operation limit allows.
 */
export const nestingLevelsMax = 900;

/**
 * The maximum nesting depth of a Raft entry. This is more than clients may send, because a member without our limit may
 * have accepted the entry, and an entry that cannot be decoded stops the member.
 */
export const entryNestingLevelsMax = 1_000;

type Value = number | bigint | boolean | string | Uint8Array | PlainRecord | undefined;
type PlainRecord = { [name: string]: Value | Value[] | OneofValue };
type OneofValue = { readonly case: string; readonly value: Value };

type Kind =
  "int64" | "uint64" | "int64Id" | "uint64Id" | "int32" | "uint32" | "bool" | "string" | "bytes" | "message";

interface FieldPlan {
  readonly name: string;
  readonly number: number;
  readonly kind: Kind;
  readonly isList: boolean;
  readonly isPacked: boolean;
  /** The name of the oneof that the field belongs to, or undefined. */
  readonly oneof: string | undefined;
  /** True for proto2 scalars that are not pointers in Go's structs. They are written even when zero. */
  readonly isAlwaysWritten: boolean;
  /** True when an absent field differs from a zero one. */
  readonly hasPresence: boolean;
  readonly tag: number;
  /** The plan of the sub-message, for message fields. */
  readonly message: MessagePlan | undefined;
}

interface MessagePlan {
  readonly typeName: string;
  /** All fields in number order. The list is filled after the plan is cached, because a message type may be recursive. */
  readonly fields: FieldPlan[];
  readonly byNumber: Map<number, FieldPlan>;
  /** A message with zero values in all fields; a oneof is one property. Decoding starts from a copy of it. */
  defaults: PlainRecord;
}

/** All decoded messages share this list for empty repeated fields. The decoder replaces it before adding an item. */
const emptyList: Value[] = Object.freeze([]) as unknown as Value[];

const pointerFields: ReadonlySet<string> = new Set<PointerField>(["PrevExist", "Refresh"]);
const idFieldNames: ReadonlySet<string> = new Set(idFields);
const plans = new Map<string, MessagePlan>();
const writer = new Writer();

/** Compiles the codec for one message type. Call it once, at module load. */
export function codecOf<M extends Message>(
  schema: GenMessage<M>,
  { levelsMax = nestingLevelsMax } = {},
): Codec<Plain<M>, Outgoing<M>> {
  const plan = planOf(schema as unknown as DescMessage);
  return {
    typeName: plan.typeName,
    decode(bytes) {
      const record = { ...plan.defaults };
      decodeInto(record, plan, new Reader(bytes), levelsMax);
      return record as unknown as Plain<M>;
    },
    encode(message) {
      writer.reset();
      encodeMessage(plan, message as unknown as PlainRecord);
      return writer.finish();
    },
    create(fields) {
      return { ...plan.defaults, ...fields } as unknown as Plain<M>;
    },
    unknownField(bytes) {
      const reader = new Reader(bytes);
      while (reader.position < reader.end) {
        const tag = reader.tag();
        if (!plan.byNumber.has(tag >>> 3)) return tag >>> 3;
        reader.skip(tag);
      }
      return undefined;
    },
  };
}

function planOf(message: DescMessage): MessagePlan {
  const known = plans.get(message.typeName);
  if (known !== undefined) return known;
  const plan: MessagePlan = { typeName: message.typeName, fields: [], byNumber: new Map(), defaults: {} };
  plans.set(message.typeName, plan);
  for (const field of message.fields) {
    const fieldPlan = planOfField(field);
    plan.fields.push(fieldPlan);
    plan.byNumber.set(fieldPlan.number, fieldPlan);
  }
  plan.fields.sort((a, b) => a.number - b.number);
  for (const member of message.members) {
    const field = member.kind === "oneof" ? undefined : plan.byNumber.get(member.number);
    plan.defaults[member.localName] = field === undefined ? undefined : zeroOf(field);
  }
  // V8 turns an object that is filled property by property into a slow dictionary. A copy has fast properties.
  plan.defaults = { ...plan.defaults };
  return plan;
}

function planOfField(field: DescField): FieldPlan {
  assert(field.fieldKind !== "map", "no message has map fields", { field: field.name });
  const isProto2 = field.parent.file.proto.syntax !== "proto3";
  const kind = kindOf(field);
  const isList = field.fieldKind === "list";
  const isPacked = isList && field.packed;
  const isPointer = pointerFields.has(field.localName);
  const wireType =
    isPacked || kind === "string" || kind === "bytes" || kind === "message" ? wireBytes : wireVarint;
  return {
    name: field.localName,
    number: field.number,
    kind,
    isList,
    isPacked,
    oneof: field.oneof?.localName,
    isAlwaysWritten: isProto2 && !isList && !isPointer && kind !== "bytes" && kind !== "message",
    hasPresence: (isProto2 && isPointer) || (!isList && kind === "message"),
    tag: field.number * 8 + wireType,
    message: field.message === undefined ? undefined : planOf(field.message),
  };
}

function kindOf(field: DescField): Kind {
  if (field.message !== undefined) return "message";
  if (field.enum !== undefined) return "int32";
  const isId = idFieldNames.has(field.localName);
  switch (field.scalar) {
    case ScalarType.INT64:
      return isId ? "int64Id" : "int64";
    case ScalarType.UINT64:
      return isId ? "uint64Id" : "uint64";
    case ScalarType.INT32:
      return "int32";
    case ScalarType.UINT32:
      return "uint32";
    case ScalarType.BOOL:
      return "bool";
    case ScalarType.STRING:
      return "string";
    case ScalarType.BYTES:
      return "bytes";
    default:
      assert(false, "every scalar type in use is supported", { field: field.toString() });
  }
}

function zeroOf(field: FieldPlan): Value | Value[] {
  if (field.isList) return emptyList;
  if (field.hasPresence) return undefined;
  switch (field.kind) {
    case "int64Id":
    case "uint64Id":
      return 0n;
    case "bool":
      return false;
    case "string":
      return "";
    case "bytes":
      return emptyBytes;
    default:
      return 0;
  }
}

function decodeInto(record: PlainRecord, plan: MessagePlan, reader: Reader, levels: number): void {
  while (reader.position < reader.end) {
    const start = reader.position;
    const tag = reader.tag();
    const field = plan.byNumber.get(tag >>> 3);
    if (field === undefined) {
      reader.skip(tag);
    } else if (tag === field.tag || (field.isPacked && tag === field.number * 8 + wireVarint)) {
      if (field.isPacked && tag === field.tag) readPacked(record, field, reader);
      else if (field.isList) listOf(record, field).push(readValue(field, reader, undefined, levels));
      else if (field.oneof !== undefined) {
        record[field.oneof] = { case: field.name, value: readValue(field, reader, undefined, levels) };
      } else {
        record[field.name] = readValue(field, reader, record[field.name] as Value, levels);
      }
    } else {
      throw new WireError(start, `the wire type of ${plan.typeName}.${field.name}`);
    }
  }
}

function listOf(record: PlainRecord, field: FieldPlan): Value[] {
  const list = record[field.name] as Value[];
  if (list !== emptyList) return list;
  const fresh: Value[] = [];
  record[field.name] = fresh;
  return fresh;
}

function readPacked(record: PlainRecord, field: FieldPlan, reader: Reader): void {
  const length = reader.length();
  const outerEnd = reader.end;
  reader.end = reader.position + length;
  const list = listOf(record, field);
  while (reader.position < reader.end) list.push(readValue(field, reader, undefined, 0));
  reader.end = outerEnd;
}

/** Reads one value. A repeated occurrence of a sub-message merges into `previous`, the value of the earlier one. */
function readValue(field: FieldPlan, reader: Reader, previous: Value, levels: number): Value {
  switch (field.kind) {
    case "int64":
      return reader.int64();
    case "uint64":
      return reader.uint64();
    case "int64Id":
      return reader.int64Id();
    case "uint64Id":
      return reader.uint64Id();
    case "int32":
      return reader.int32();
    case "uint32":
      return reader.uint32();
    case "bool":
      return reader.bool();
    case "string":
      return reader.text();
    case "bytes":
      return reader.view();
    case "message": {
      if (levels === 0) throw new WireError(reader.position, "fewer levels of nested messages");
      const plan = must(field.message, "a message field has a plan");
      const record = previous === undefined ? { ...plan.defaults } : (previous as PlainRecord);
      const length = reader.length();
      const outerEnd = reader.end;
      reader.end = reader.position + length;
      decodeInto(record, plan, reader, levels - 1);
      reader.end = outerEnd;
      return record;
    }
  }
}

function encodeMessage(plan: MessagePlan, record: PlainRecord): void {
  for (let i = plan.fields.length - 1; i >= 0; i--) {
    const field = plan.fields[i] as FieldPlan;
    if (field.oneof !== undefined) {
      const chosen = record[field.oneof] as OneofValue | undefined;
      if (chosen !== undefined && chosen.case === field.name) writeField(field, chosen.value);
    } else if (field.isList) {
      writeList(field, record[field.name] as Value[]);
    } else {
      const value = record[field.name] as Value;
      if (field.hasPresence ? value !== undefined : field.isAlwaysWritten || !isZero(value)) {
        writeField(field, value);
      }
    }
  }
}

function isZero(value: Value): boolean {
  return value instanceof Uint8Array ? value.length === 0 : !value;
}

function writeList(field: FieldPlan, list: readonly Value[]): void {
  if (!field.isPacked) {
    for (let i = list.length - 1; i >= 0; i--) writeField(field, list[i]);
  } else if (list.length > 0) {
    const sizeBefore = writer.size;
    for (let i = list.length - 1; i >= 0; i--) writeValue(field, list[i]);
    writer.number(writer.size - sizeBefore);
    writer.number(field.tag);
  }
}

function writeField(field: FieldPlan, value: Value): void {
  writeValue(field, value);
  writer.number(field.tag);
}

function writeValue(field: FieldPlan, value: Value): void {
  switch (field.kind) {
    case "int64":
    case "uint64":
    case "int32":
    case "uint32":
      writer.number(value as number);
      return;
    case "int64Id":
    case "uint64Id":
      writer.bigint(value as bigint);
      return;
    case "bool":
      writer.number(value === true ? 1 : 0);
      return;
    case "string":
      writer.text(value as string);
      return;
    case "bytes":
      writer.bytes(value as Uint8Array);
      return;
    case "message": {
      if (value instanceof Uint8Array) {
        writer.bytes(value);
        return;
      }
      const sizeBefore = writer.size;
      encodeMessage(must(field.message, "a message field has a plan"), value as PlainRecord);
      writer.number(writer.size - sizeBefore);
      return;
    }
  }
}
