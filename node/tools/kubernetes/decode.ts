// Decodes the protobuf form in which kube-apiserver stores objects into the JSON form that kubectl shows. The end-to-end test
// compares the result with a real kube-apiserver's for every stored object.

import { formatDuration } from "../../lib/text/duration.ts";
import { stringOfBytes } from "../../lib/text/go-string.ts";
import { Reader, wireBytes, wireVarint } from "../../wire/reader.ts";
import { exactNumber, parseExact } from "./exact-json.ts";
import { type Message, messageOfKind, messages, parseField, type TypeMeta } from "./schema.ts";

type Fields = Record<string, unknown>;

/** The first bytes of an object that is stored as protobuf. */
export const magic = Buffer.from("k8s\0");
/** The maximum nesting depth to decode, which is far more than any Kubernetes API object has. */
const depthMax = 50;

export interface KubernetesObject extends TypeMeta {
  /** The object as JSON. The fields of an unknown kind, and unknown fields, are named by their numbers. */
  readonly json: string;
}

/** Returns undefined for a value that is not a well-formed Kubernetes object in protobuf. */
export function decodeKubernetes(value: Uint8Array): KubernetesObject | undefined {
  if (!isProtobuf(value)) return undefined;
  try {
    const typeMeta = typeMetaOf(value);
    const fields = fieldsOf(bytesFields(value.subarray(magic.length))(2), messageOfKind(typeMeta), 0);
    return { ...typeMeta, json: JSON.stringify({ ...typeMeta, ...fields }) };
  } catch (error) {
    // Treat the value as not a Kubernetes object: any client can store arbitrary bytes after the magic number.
    if (error instanceof Error) return undefined;
    throw error;
  }
}

export function isProtobuf(value: Uint8Array): boolean {
  return magic.equals(value.subarray(0, magic.length));
}

/** Throws an Error if the protobuf is malformed. */
export function typeMetaOf(value: Uint8Array): TypeMeta {
  const typeMeta = bytesFields(bytesFields(value.subarray(magic.length))(1));
  return { apiVersion: stringOfBytes(typeMeta(1)), kind: stringOfBytes(typeMeta(2)) };
}

/** Returns a lookup function for a message's length-delimited fields. A missing field is empty. */
export function bytesFields(bytes: Uint8Array): (field: number) => Uint8Array {
  const found = new Map<number, Uint8Array>();
  const reader = new Reader(bytes);
  while (reader.position < reader.end) {
    const tag = reader.tag();
    if ((tag & 7) === wireBytes) found.set(tag >>> 3, reader.view());
    else reader.skip(tag);
  }
  return (field) => found.get(field) ?? new Uint8Array(0);
}

function fieldsOf(bytes: Uint8Array, declared: Message | undefined, depth: number): Fields {
  if (depth > depthMax) throw new Error("the object is nested too deeply");
  const fields: Fields = Object.create(null);
  const reader = new Reader(bytes);
  while (reader.position < reader.end) {
    const tag = reader.tag();
    const [number, wireType] = [tag >>> 3, tag & 7];
    if (wireType !== wireBytes && wireType !== wireVarint) {
      reader.skip(tag);
      continue;
    }
    const field = declared?.[number] ?? `field ${number}:[]${wireType === wireBytes ? "string" : "int64"}`;
    const { name, shape, type } = parseField(field);
    const raw = wireType === wireBytes ? reader.view() : reader.int64Id();
    if (shape === "{}") {
      const entry = bytesFields(raw as Uint8Array);
      fields[name] ??= Object.create(null);
      (fields[name] as Fields)[stringOfBytes(entry(1))] = jsonOf(entry(2), type, depth);
      continue;
    }
    const value = jsonOf(raw, type, depth);
    if (name === "") Object.assign(fields, value);
    else if (shape === "[]") {
      fields[name] ??= [];
      (fields[name] as unknown[]).push(value);
    } else if (shape !== "?" || (value && raw !== 0n)) fields[name] = value;
  }
  return fields;
}

function jsonOf(raw: Uint8Array | bigint, type: string, depth: number): unknown {
  if (typeof raw === "bigint") return type === "bool" ? raw !== 0n : exactInteger(raw);
  if (type === "string") return stringOfBytes(raw);
  if (type === "bytes") return Buffer.from(raw).toString("base64");
  const fields = fieldsOf(raw, messages.get(type), depth + 1);
  switch (type) {
    case "meta.v1.Time":
    case "meta.v1.MicroTime": {
      if (raw.length === 0) return null;
      const seconds = new Date(Number(fields["seconds"]) * 1000).toISOString().slice(0, -5);
      const micros = String(Math.floor(Number(fields["nanos"] ?? 0) / 1000)).padStart(6, "0");
      return type === "meta.v1.Time" ? `${seconds}Z` : `${seconds}.${micros}Z`;
    }
    case "meta.v1.Duration":
      return formatDuration(Number(fields["duration"] ?? 0) / 1e6);
    case "api.resource.Quantity":
      return fields["string"];
    case "util.intstr.IntOrString":
      return fields["type"] === 1 ? fields["strVal"] : fields["intVal"];
    case "meta.v1.FieldsV1":
    case "runtime.RawExtension":
      return raw.length === 0 ? null : parseExact(stringOfBytes(bytesFields(raw)(1)) || "null");
    default:
      // Protobuf wraps a list of strings in a message when the list is a map's value.
      return type.endsWith(".ExtraValue") ? (fields["items"] ?? []) : fields;
  }
}

function exactInteger(value: bigint): unknown {
  return Number.isSafeInteger(Number(value)) ? Number(value) : exactNumber(String(value));
}
