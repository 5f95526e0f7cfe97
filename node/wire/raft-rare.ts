// Codecs of the Raft and WAL messages that are not on a hot path, declared as lists of fields. They are encoded as
// raft-write.ts describes.

import { emptyBytes } from "../lib/bytes.ts";
import type { NodeId } from "../lib/ids.ts";
import {
  bytesFieldSizeUnlessEmpty,
  sizedFieldSize,
  writeBytesFieldUnlessEmpty,
  writeFieldStart,
  writeIdField,
  writeNumberField,
} from "./fields.ts";
import { bigintSize, numberSize } from "./int64.ts";
import type * as raft from "./raft.ts";
import { confChangeTransitions, confChangeTypes } from "./raft.ts";
import { type Reader, readEnum, readNested, skipUnknown } from "./reader.ts";

export interface Layout<T> {
  size(value: T): number;
  writeTo(target: Uint8Array, offset: number, value: T): number;
  /** Reads up to the reader's `end`. */
  read(reader: Reader): T;
}

interface Field<T> {
  /** The value of a field that is absent from the bytes. */
  readonly absent: T;
  /** The size includes the tag. */
  size(value: T): number;
  write(target: Uint8Array, offset: number, field: number, value: T): number;
  /** The function that reads the field, for each wire type that it accepts. `before` is its value so far. */
  readonly read: Readonly<Record<number, (reader: Reader, before: T) => T>>;
}

function numeric<T>(absent: T, numberOf: (value: T) => number, read: (reader: Reader) => T): Field<T> {
  return {
    absent,
    size: (value) => 1 + numberSize(numberOf(value)),
    write: (target, offset, field, value) => writeNumberField(target, offset, field, numberOf(value)),
    read: { 0: read },
  };
}

const counter = (what: string) => numeric(0, Number, (reader) => reader.counter(what));

const oneOf = <T extends string>(names: readonly [T, ...T[]], what: string) =>
  numeric(
    names[0],
    (name) => names.indexOf(name),
    (reader) => readEnum(reader, names, what),
  );

const id: Field<bigint> = {
  absent: 0n,
  size: (value) => 1 + bigintSize(value),
  write: writeIdField,
  read: { 0: (reader) => reader.uint64Id() },
};
const nodeId = id as unknown as Field<NodeId>;

const bytes: Field<Uint8Array> = {
  absent: emptyBytes,
  size: bytesFieldSizeUnlessEmpty,
  write: writeBytesFieldUnlessEmpty,
  read: { 2: (reader) => reader.view() },
};

function nested<T>({ size, writeTo, read, absent }: Layout<T> & { readonly absent: T }): Field<T> {
  return {
    absent,
    size: (value) => sizedFieldSize(size(value)),
    write: (target, offset, field, value) =>
      writeTo(target, writeFieldStart(target, offset, field, size(value)), value),
    read: { 2: (reader) => readNested(reader, read) },
  };
}

function optional<T>({ size, write, read }: Field<T>): Field<T | undefined> {
  return {
    absent: undefined,
    size: (value) => (value === undefined ? 0 : size(value)),
    write: (target, offset, field, value) =>
      value === undefined ? offset : write(target, offset, field, value),
    read: read as Field<T | undefined>["read"],
  };
}

function repeated<T>(item: Field<T>): Field<readonly T[]> {
  const isScalar = 0 in item.read;
  const readItem = item.read[isScalar ? 0 : 2] as (reader: Reader, before: T) => T;
  const absent: readonly T[] = [];
  const append = (reader: Reader, before: readonly T[]) => {
    const list = before === absent ? [] : (before as T[]);
    list.push(readItem(reader, item.absent));
    return list;
  };
  // etcd never packs a list of scalars, but protobuf decoders must accept that form.
  const appendPacked = (reader: Reader, list: readonly T[]) =>
    readNested(reader, () => {
      let all = list;
      while (reader.position < reader.end) all = append(reader, all);
      return all;
    });
  return {
    absent,
    size: (list) => list.reduce((sum, one) => sum + item.size(one), 0),
    write: (target, offset, field, list) =>
      list.reduce((at, one) => item.write(target, at, field, one), offset),
    read: isScalar ? { 0: append, 2: appendPacked } : { 2: append },
  };
}

/** The fields are numbered from 1, in the order given. */
function message<T>(
  declared: { readonly [K in keyof T]-?: Field<T[K]> },
): Layout<T> & { readonly absent: T } {
  const fields = Object.entries(declared) as [keyof T, Field<T[keyof T]>][];
  const absent = Object.fromEntries(fields.map(([name, field]) => [name, field.absent])) as T;
  return {
    absent,
    size: (value) => fields.reduce((sum, [name, field]) => sum + field.size(value[name]), 0),
    writeTo: (target, offset, value) =>
      fields.reduce((at, [name, field], i) => field.write(target, at, i + 1, value[name]), offset),
    read(reader) {
      const value = { ...absent };
      while (reader.position < reader.end) {
        const tag = reader.tag();
        const [name, field] = fields[(tag >>> 3) - 1] ?? [];
        const read = field?.read[tag & 7];
        if (name === undefined || read === undefined) skipUnknown(reader, tag, fields.length);
        else value[name] = read(reader, value[name]);
      }
      return value;
    },
  };
}

const [index, term, ids] = [counter("an index"), counter("a term"), repeated(nodeId)];
const type = oneOf(confChangeTypes, "configuration change type");

export const confState = message<raft.ConfState>({
  voters: ids,
  learners: ids,
  votersOutgoing: ids,
  learnersNext: ids,
  autoLeave: numeric(false, Number, (reader) => reader.bool()),
});
export const snapshotMetadata = message<raft.SnapshotMetadata>({ confState: nested(confState), index, term });
export const snapshot = message<raft.Snapshot>({ data: bytes, metadata: nested(snapshotMetadata) });
export const confChange = message<raft.ConfChange>({ id, type, nodeId, context: bytes });
export const confChangeV2 = message<raft.ConfChangeV2>({
  transition: oneOf(confChangeTransitions, "configuration change transition"),
  changes: repeated(nested(message<raft.ConfChangeSingle>({ type, nodeId }))),
  context: bytes,
});

export const walMetadata = message({ nodeId, clusterId: id });
export const walSnapshot = message({ index, term, confState: optional(nested(confState)) });
/** The content of a .snap file: an encoded Snapshot and its CRC-32C. */
export const snapFile = message({ crc: numeric(0, Number, (reader) => reader.uint32()), data: bytes });
