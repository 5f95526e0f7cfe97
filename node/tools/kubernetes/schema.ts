// The protobuf messages of Kubernetes' built-in kinds.
//
// schema.json is generated (test/tools/kubernetes-schema.ts). A field there is "NAME:TYPE". An empty name is an embedded struct.
// "[]" before the type is a list, "{}" a map with string keys, and "?" a field that JSON leaves out when it is zero.

import schema from "./schema.json" with { type: "json" };

/** The fields of a message by their numbers. */
export type Message = Readonly<Record<number, string>>;

const kinds = new Map<string, string>(Object.entries(schema.kinds));
export const messages = new Map<string, Message>(Object.entries(schema.messages));

export interface TypeMeta {
  readonly apiVersion: string;
  readonly kind: string;
}

/** Of a kind that is newer than this program, only the metadata is known. */
export function messageOfKind({ apiVersion, kind }: TypeMeta): Message {
  return messages.get(kinds.get(`${apiVersion}/${kind}`) ?? "") ?? { 1: "metadata:meta.v1.ObjectMeta" };
}

export function parseField(field: string) {
  const [, name = "", shape = "", type = ""] = /^([^:]*):(\W*)(.*)$/.exec(field) ?? [];
  return { name, shape, type };
}

/** Whether every field of the kind has the same number, name and type in the other version of its group. */
export function fitsVersion({ apiVersion, kind }: TypeMeta, otherVersion: string): boolean {
  const [from, to] = [apiVersion, otherVersion].map((version) => kinds.get(`${version}/${kind}`));
  return from !== undefined && to !== undefined && fits(from, to, new Set());
}

function fits(from: string, to: string, seen: Set<string>): boolean {
  const [source, target] = [messages.get(from), messages.get(to)];
  if (from === to || seen.has(from)) return true;
  if (source === undefined || target === undefined) return false;
  seen.add(from);
  return Object.entries(source).every(([number, field]) => {
    const [a, b] = [parseField(field), parseField(target[Number(number)] ?? "")];
    return a.name === b.name && a.shape === b.shape && fits(a.type, b.type, seen);
  });
}
