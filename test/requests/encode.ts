// Encodes generated requests as protobuf and as JSON. It avoids the member's codecs, and writes values that they would
// not: zero values, unknown fields, and strings that are not UTF-8.
import { type DescField, type DescMessage, ScalarType } from "@bufbuild/protobuf";
import { BinaryWriter, WireType } from "@bufbuild/protobuf/wire";
import { type Fields, type MemberName, unknownFields, type Value } from "./generate.ts";

export type MemberIds = Readonly<Record<MemberName, bigint>>;

function integerOf(value: Value, ids: MemberIds): bigint {
  return typeof value === "object" ? ids[(value as { member: MemberName }).member] : BigInt(value);
}

export function protobufOf(message: DescMessage, fields: Fields, ids: MemberIds): Buffer {
  const writer = new BinaryWriter();
  for (const field of message.fields) {
    for (const value of [fields[field.name] ?? []].flat()) {
      if (field.message !== undefined) {
        const bytes = protobufOf(field.message, value as Fields, ids);
        writer.tag(field.number, WireType.LengthDelimited).bytes(bytes);
      } else if (typeof value === "string") {
        writer.tag(field.number, WireType.LengthDelimited).bytes(Buffer.from(value, "latin1"));
      } else writer.tag(field.number, WireType.Varint).uint64(BigInt.asUintN(64, integerOf(value, ids)));
    }
  }
  return Buffer.concat([writer.finish(), Buffer.from((fields[unknownFields] ?? "") as string, "latin1")]);
}

export function jsonOf(message: DescMessage, fields: Fields, ids: MemberIds): Buffer {
  return Buffer.from(JSON.stringify(jsonFields(message, fields, ids)), "latin1");
}

function jsonFields(message: DescMessage, fields: Fields, ids: MemberIds): object {
  const json: Record<string, unknown> = unknownFields in fields ? { unknown: [{ a: null }] } : {};
  for (const field of message.fields) {
    const value = fields[field.name];
    if (value === undefined) continue;
    json[field.name] = Array.isArray(value)
      ? value.map((one) => jsonValue(field, one, ids))
      : jsonValue(field, value, ids);
  }
  return json;
}

function jsonValue(field: DescField, value: Value, ids: MemberIds): unknown {
  if (field.message !== undefined) return jsonFields(field.message, value as Fields, ids);
  if (field.enum !== undefined) return Number(value);
  if (field.scalar === ScalarType.BYTES) return btoa(value as string);
  return typeof value === "string" || typeof value === "boolean" ? value : String(integerOf(value, ids));
}
