// Formats requests for log lines as etcd does: protobuf's text format on one line. Values are replaced by their sizes,
// and passwords are omitted entirely. This is only called for lines that are actually logged. etcd prints all keys and
// operations; here very long keys and lists are truncated, because a line is built in one turn of the event loop.

import type { DescMessage } from "@bufbuild/protobuf";
import { InternalRaftRequestSchema } from "../../proto/gen/etcdserverpb/raft_internal_pb.ts";
import * as rpc from "../../proto/gen/etcdserverpb/rpc_pb.ts";
import { type JsonField, type JsonMessage, jsonMessageOf } from "./json-fields.ts";
import { Reader, wireBytes } from "./reader.ts";

/** A decoded field. `value` is the text of a scalar, or the raw bytes of a message, string or bytes field. */
interface DecodedField {
  readonly field: JsonField;
  readonly value: string | Uint8Array;
}

/** The maximum number of list items to print. */
const itemsMax = 1000;
/** The length of a list's text at which no further item is printed. */
const listCharactersMax = 128 * 1024;
/** The maximum number of bytes to print for one key. */
const bytesMax = 16 * 1024;

type Printer = (parts: readonly DecodedField[]) => string;

/** Formats an encoded client request for a log line. */
export function requestText(type: DescMessage, request: Uint8Array): string {
  const message = jsonMessageOf(type);
  return printerOf(message)(decodeFields(message, request));
}

/** Prints the request in a Raft entry. */
export function entryText(data: Uint8Array): string {
  return requestText(InternalRaftRequestSchema, data);
}

/** Prints the items of a list, and says how many were left out. */
export function listText<Item>(items: readonly Item[], print: (item: Item) => string): string {
  const texts: string[] = [];
  let characters = 0;
  for (const item of items.slice(0, itemsMax)) {
    const text = print(item);
    texts.push(text);
    characters += text.length;
    if (characters >= listCharactersMax) break;
  }
  if (items.length > texts.length) texts.push(`and ${items.length - texts.length} more`);
  return texts.join(" ");
}

const putType = rpc.PutRequestSchema.typeName;
const txnType = rpc.TxnRequestSchema.typeName;

/** Custom formatters by message type. Other messages are printed field by field. */
const printers: ReadonlyMap<string, Printer> = new Map([
  [putType, plainText],
  [txnType, txnText],
  [InternalRaftRequestSchema.typeName, operationText],
]);

function printerOf({ typeName }: JsonMessage): Printer {
  return printers.get(typeName) ?? plainText;
}

function plainText(parts: readonly DecodedField[]): string {
  return parts.map(fieldText).join("");
}

function fieldText({ field, value }: DecodedField): string {
  if (typeof value === "string") return `${field.name}:${value} `;
  if (field.message !== undefined) return `${field.name}:<${plainText(decodeFields(field.message, value))}> `;
  return `${field.name}:${quoted(value)} `;
}

function txnText(parts: readonly DecodedField[]): string {
  const list = (name: string, print: (part: DecodedField) => string): string =>
    listText(
      parts.filter(({ field }) => field.name === name),
      print,
    );
  const compares = list("compare", (part) => plainText(subFields(part)));
  return `compare:<${compares}> success:<${list("success", opText)}> failure:<${list("failure", opText)}>`;
}

function opText(op: DecodedField): string {
  return subFields(op)
    .map((part) => {
      const type = part.field.message?.typeName;
      if (type !== putType && type !== txnType) return fieldText(part);
      return `${part.field.name}:<${bodyText(part)}>`;
    })
    .join("");
}

/** Operations with a custom format, because they contain secrets or their printed fields differ from the request's. */
const operations: Readonly<Record<string, (fields: ReadonlyMap<string, string>) => string>> = {
  lease_grant: (fields) => `ttl:${fields.get("TTL") ?? 0}-second id:${hexLease(fields)}`,
  lease_revoke: (fields) => `id:${hexLease(fields)}`,
  authenticate: (fields) => `name:${fields.get("name") ?? ""}`,
  auth_user_add: (fields) => `name:${fields.get("name") ?? ""}`,
  auth_user_change_password: (fields) => `name:${fields.get("name") ?? ""}`,
};

function operationText(parts: readonly DecodedField[]): string {
  const header = parts.filter(({ field }) => field.name === "header").map((part) => bodyText(part));
  const texts = parts
    .filter(({ field }) => field.name !== "header")
    .map((part) => {
      const { name, message } = part.field;
      const format = operations[name];
      if (format !== undefined) return `${name}:<${format(scalarsByName(part))}>`;
      const hasPrinter = message?.typeName === putType || message?.typeName === txnType;
      return hasPrinter ? `${name}:<${bodyText(part)}>` : fieldText(part);
    });
  return [...header.map((text) => `header:<${text}>`), ...texts].join(" ");
}

function hexLease(fields: ReadonlyMap<string, string>): string {
  return BigInt.asUintN(64, BigInt(fields.get("ID") ?? 0))
    .toString(16)
    .padStart(16, "0");
}

/** Returns the scalars of a message by name, with strings unquoted. */
function scalarsByName(part: DecodedField): ReadonlyMap<string, string> {
  return new Map(
    subFields(part).map(({ field, value }) => [
      field.name,
      typeof value === "string" ? value : Buffer.from(value).toString(),
    ]),
  );
}

function bodyText(part: DecodedField): string {
  const { message } = part.field;
  return message === undefined ? "" : printerOf(message)(subFields(part));
}

function subFields({ field, value }: DecodedField): readonly DecodedField[] {
  return field.message === undefined || typeof value === "string" ? [] : decodeFields(field.message, value);
}

/** Decodes the fields of a message. The `value` field of a put or a comparison is replaced by `value_size`. */
function decodeFields(message: JsonMessage, bytes: Uint8Array): readonly DecodedField[] {
  const reader = new Reader(bytes);
  const parts: DecodedField[] = [];
  while (reader.position < reader.end) {
    const tag = reader.tag();
    const field = message.byNumber.get(tag >>> 3);
    if (field === undefined) reader.skip(tag);
    else if (field.message !== undefined || field.kind === "bytes" || field.kind === "string") {
      const value = reader.view();
      const isValue = field.kind === "bytes" && field.name === "value";
      parts.push(
        isValue ? { field: { ...field, name: "value_size" }, value: String(value.length) } : { field, value },
      );
    } else if ((tag & 7) === wireBytes) {
      const length = reader.length();
      for (const end = reader.position + length; reader.position < end;) {
        parts.push({ field, value: scalarText(reader, field) });
      }
    } else parts.push({ field, value: scalarText(reader, field) });
  }
  return parts;
}

function scalarText(reader: Reader, field: JsonField): string {
  switch (field.kind) {
    case "bool":
      return String(reader.bool());
    case "enum": {
      const number = reader.int32();
      return field.enumNames.get(number) ?? String(number);
    }
    case "int32":
      return String(reader.int32());
    case "uint32":
      return String(reader.uint32());
    case "uint64":
      return String(reader.uint64Id());
    default:
      return String(reader.int64Id());
  }
}

const escapes: Readonly<Record<number, string>> = {
  9: "\\t",
  10: "\\n",
  13: "\\r",
  34: '\\"',
  92: "\\\\",
};

function byteText(byte: number): string {
  const isPrintable = byte >= 32 && byte < 127;
  return (
    escapes[byte] ?? (isPrintable ? String.fromCharCode(byte) : `\\${byte.toString(8).padStart(3, "0")}`)
  );
}

function quoted(bytes: Uint8Array): string {
  // Appending the characters one by one would keep a string object for each of them on the heap.
  const text = `"${Array.from(bytes.subarray(0, bytesMax), byteText).join("")}"`;
  return bytes.length > bytesMax ? `${text} and ${bytes.length - bytesMax} more bytes` : text;
}
