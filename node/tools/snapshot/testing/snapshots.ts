// Small snapshot files for the tests of the commands.

import { createHash } from "node:crypto";
import { recordKey } from "../../../core/mvcc/revision.ts";
import { concatBytes, utf8 } from "../../../lib/bytes.ts";
import { BoltWriter } from "../../../storage/bbolt/writer.ts";
import { codecs } from "../../../wire/codecs.ts";

export type Content = Readonly<Record<string, readonly (readonly [Uint8Array, Uint8Array])[]>>;

export function snapshotFile(content: Content): Uint8Array {
  const pages: Uint8Array[] = [];
  const writer = new BoltWriter((page) => pages.push(page.slice()));
  for (const [bucket, records] of Object.entries(content)) {
    writer.beginBucket(bucket);
    for (const [key, value] of records) writer.add(key, value);
  }
  const file = concatBytes([writer.finish(), ...pages]);
  return concatBytes([file, createHash("sha256").update(file).digest()]);
}

export function kv(key: string, value: string, revision: number): readonly [Uint8Array, Uint8Array] {
  const fields = { key: utf8(key), value: utf8(value), createRevision: revision };
  const message = codecs.KeyValue.create({ ...fields, modRevision: revision, version: 1 });
  return [recordKey(revision, 0, false), codecs.KeyValue.encode(message)];
}

export const small: Content = {
  key: [
    kv("a", "1", 2),
    kv("b", "2", 3),
    [recordKey(4, 0, true), codecs.KeyValue.encode(codecs.KeyValue.create({ key: utf8("a") }))],
  ],
  meta: [[utf8("storageVersion"), utf8("3.6.0")]],
};
