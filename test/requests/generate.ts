// Generates requests from the proto descriptors. For every field of every request, at any depth, there is one request
// for each of its edge values, and one without it; the other fields get ordinary values. Further requests mix edge
// values at random, which makes fields contradict each other.
import { type DescField, type DescMessage, ScalarType } from "@bufbuild/protobuf";
import type { SeededRandom } from "../../node/lib/random.ts";

/** A string holds one byte per character. A member ID is given by name, and each server resolves it separately. */
export type Value = bigint | boolean | string | { readonly member: MemberName } | Fields | readonly Value[];
export type MemberName = "self" | "learner";
/** Fields by their names in the .proto file. */
export interface Fields {
  readonly [name: string]: Value;
}
/** The key under which `Fields` holds encoded fields that no .proto file declares. */
export const unknownFields = "#unknown";

export interface Context {
  readonly random: SeededRandom;
  /** The current revision of the store. */
  readonly revision: bigint;
  /** A loopback port that the test owns, for peer URLs. */
  readonly port: number;
}

/** Creates one request just before it is sent, because ordinary values depend on the store's current state. */
export type Recipe = (context: Context) => Fields;

const hex = (text: string): string => Buffer.from(text, "hex").toString("latin1");
const unknowns = [
  hex("c03e01"),
  hex("c23e03616263"),
  // A group, groups 40 deep, and a group with a field 0 in it.
  hex("c33e0801c43e"),
  hex(`${"c33e".repeat(40)}${"c43e".repeat(40)}`),
  hex("c33e0001c43e"),
  // The field numbers 2^31 - 1 and 2^32 + 1000, which Go reads as 1000.
  hex("f8ffffff3f01"),
  hex("c0be8080800101"),
];
const integers = [0n, 1n, -1n, 2n ** 31n, 9_000_000_000n, 9_000_000_001n, 2n ** 53n - 1n, 2n ** 53n];
const limits = [2n ** 63n - 1n, -(2n ** 63n)];
/** Empty, not UTF-8, with a BOM, with control characters, and around the size limits of bcrypt, LMDB and bbolt. */
const texts = [
  ...[
    "",
    "\0",
    "\xfe",
    "a\xc3(",
    "\xed\xb2\x80",
    "\xef\xbb\xbfx",
    "\xc3\xa9",
    "a\0b",
    '"<\n\x1b[2J',
    "__proto__",
  ],
  ...[72, 73, 512, 5000, 32_768, 32_769].map((length) => "n".repeat(length)),
];
const textsByField: Readonly<Record<string, readonly string[]>> = {
  role: ["root"],
  value: ["v".repeat(1_400_000), "v".repeat(1_600_000)],
  version: ["3.5", "3.5.0", "3.6", "3", "v3.5", "3.5.0-rc.1", "03.5", "3.-5", "99999999999999999999.1"],
  hashedPassword: [
    "aGFzaA==",
    "aGFzaA",
    "aGFz\naA==",
    btoa("$2a$04$short"),
    btoa(`$2a$99$${"a".repeat(53)}`),
  ],
};

function peerUrls(port: number): readonly string[] {
  const hosts = ["127.0.0.1", "", "[::1]", "[::1%25lo]", "LOCALHOST", "u:p@127.0.0.1", "[", "a b", "%zz"];
  return [
    ...hosts.map((host) => `http://${host}:${port}`),
    ...["https://", "HTTP://", "ftp://", "//", "", " http://"].map((scheme) => `${scheme}127.0.0.1:${port}`),
    ...["/", "/path", "?query", "#fragment", "0000000", "x"].map((end) => `http://127.0.0.1:${port}${end}`),
    ...["unix://none:1", "unix:///none/at/all", "unixs://none", "unix:none", "unix://", "unix://a:b"],
    ...["", "\xff", "http://127.0.0.1", "n".repeat(5000)],
  ];
}

/** Returns the edge values of one occurrence of a field that is not a message. */
function edgesOf(field: DescField, port: number): readonly Value[] {
  if (field.enum !== undefined) {
    return [...field.enum.values.map(({ number }) => number), field.enum.values.length, 99, -1].map(BigInt);
  }
  switch (field.scalar) {
    case ScalarType.BOOL:
      return [false, true];
    case ScalarType.INT64:
      return [...integers, ...limits];
    case ScalarType.UINT64:
      return [0n, 1n, 2n ** 53n, 2n ** 63n, 2n ** 64n - 1n, { member: "self" }, { member: "learner" }];
    default:
      return field.name === "peerURLs" ? peerUrls(port) : [...texts, ...(textsByField[field.name] ?? [])];
  }
}

function pick<T>({ random }: Context, values: readonly T[]): T {
  return values[random.below(values.length)] as T;
}

/** Returns a value with which a request is likely to succeed, or undefined to leave the field out. */
function ordinary(field: DescField, context: Context, depth: number): Value | undefined {
  const { name, message } = field;
  const sometimes = (value: Value) => (context.random.below(4) === 0 ? value : undefined);
  if (message !== undefined) return ordinaryFields(message, context, depth + 1);
  if (field.enum !== undefined) return BigInt(pick(context, field.enum.values).number);
  switch (field.scalar) {
    case ScalarType.BOOL:
      return sometimes(true);
    case ScalarType.UINT64:
      return { member: "learner" };
    case ScalarType.INT64:
      if (name === "TTL") return 9000n;
      if (name === "ID") return pick(context, [1n, 2n, 3n]);
      if (/rev/.test(name)) return sometimes(context.revision - pick(context, [0n, 1n, 2n]));
      return sometimes(pick(context, [1n, 2n]));
    case ScalarType.BYTES:
      return name === "range_end"
        ? sometimes(pick(context, ["c", "z", "\0"]))
        : pick(context, ["a", "b", "c"]);
    default:
      if (name === "peerURLs") return `http://127.0.0.1:${context.port}`;
      return name === "hashedPassword" || name === "service" ? undefined : pick(context, ["x", "y"]);
  }
}

/** The maximum nesting depth of messages in transactions. At this depth, lists are empty. */
const depthMax = 4;

/** `edgeShare` is the percent chance that a field gets an edge value, and that a oneof gets an extra field. */
function ordinaryFields(message: DescMessage, context: Context, depth = 0, edgeShare = 0): Fields {
  const isEdge = () => context.random.below(100) < edgeShare;
  const one = (field: DescField): Value | undefined => {
    if (field.message !== undefined) return ordinaryFields(field.message, context, depth + 1, edgeShare);
    return isEdge() ? pick(context, edgesOf(field, context.port)) : ordinary(field, context, depth);
  };
  const chosen = message.oneofs.map(({ fields }) => pick(context, fields));
  const fields: Record<string, Value> = {};
  for (const field of message.fields) {
    if (field.oneof !== undefined && !chosen.includes(field) && !isEdge()) continue;
    if (field.fieldKind === "list") {
      const length = field.name === "peerURLs" ? 1 : depth >= depthMax ? 0 : context.random.below(3);
      fields[field.name] = Array.from({ length }, () => one(field) ?? "");
    } else {
      const value = one(field);
      if (value !== undefined) fields[field.name] = value;
    }
  }
  return fields;
}

/** Returns the recipes that vary one field each. `outer` has the enclosing messages. */
function variations(message: DescMessage, port: number, outer: readonly DescMessage[]): readonly Recipe[] {
  const base: Recipe = (context) => ordinaryFields(message, context, outer.length);
  const recipes: Recipe[] = [base, () => ({})];
  for (const bytes of unknowns) recipes.push((context) => ({ ...base(context), [unknownFields]: bytes }));
  if (outer.includes(message)) return recipes;
  for (const field of message.fields) {
    const replaced = (field.oneof?.fields ?? [field]).map(({ name }) => name);
    const without: Recipe = (context) =>
      Object.fromEntries(Object.entries(base(context)).filter(([name]) => !replaced.includes(name)));
    const values: readonly ((context: Context) => Value)[] =
      field.message === undefined
        ? edgesOf(field, port).map((value) => () => value)
        : variations(field.message, port, [...outer, message]);
    const isList = field.fieldKind === "list";
    recipes.push(without);
    for (const value of values) {
      recipes.push((context) => ({
        ...without(context),
        [field.name]: isList ? [value(context)] : value(context),
      }));
    }
    // A duplicate, and lengths on both sides of the operation limit.
    for (const length of isList ? [2, 128, 129] : []) {
      recipes.push((context) => ({
        ...without(context),
        [field.name]: Array(length).fill(ordinary(field, context, depthMax) ?? ""),
      }));
    }
  }
  return recipes;
}

const mixesPerField = 8;

/** Returns all recipes for requests of one type. */
export function recipesOf(message: DescMessage, port: number): readonly Recipe[] {
  const mix: Recipe = (context) => ordinaryFields(message, context, 0, 30);
  return [...variations(message, port, []), ...Array(mixesPerField * message.fields.length).fill(mix)];
}
