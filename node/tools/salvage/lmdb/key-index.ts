// Uses the key index of a damaged store of etcdlike, which names the newest version of each key even if its record is lost.

import { textOf as chunkOf, endings, rootTable, userKeyEnd } from "../../../core/mvcc/index/index-key.ts";
import { batchesStart } from "../../../core/mvcc/index/postponed-index.ts";
import { readUint64 } from "../../../core/mvcc/revision.ts";
import { concatBytes, emptyBytes, equalBytes } from "../../../lib/bytes.ts";
import { ArenaReader } from "../../../lib/collections/arena.ts";
import { Reader } from "../../../wire/reader.ts";
import { unlessDamaged } from "../damage.ts";
import type { RecordTable } from "../record-table.ts";
import { ScratchTables } from "../scratch-tables.ts";

/** A key and its encoded newest version, which is undefined if a postponed change has removed the key from the index. */
export interface Head {
  readonly key: Uint8Array;
  readonly version: Uint8Array | undefined;
}

/** An entry of one of the index's tables. A long key is split into chunks, each of which links to the next table. */
interface IndexEntry {
  readonly tableId: number;
  readonly indexKey: Uint8Array;
  readonly value: Uint8Array | undefined;
}

/** The protobuf tags of a KeyValue's key and value. */
const keyTag = 0x0a;
const valueTag = 0x2a;

/** Yields the heads in the index, including its postponed changes and long keys. A later one replaces an earlier one. */
export function* headsIn(table: RecordTable, scratchDir: string): Generator<Head> {
  const prefixes = new ScratchTables(scratchDir, "CREATE TABLE prefixes (tableId PRIMARY KEY, prefix)");
  const prefixOf = (tableId: number) =>
    tableId === rootTable
      ? emptyBytes
      : prefixes.get<{ prefix: Uint8Array }>("SELECT prefix FROM prefixes WHERE tableId = ?", tableId)
          ?.prefix;
  try {
    for (const { tableId, indexKey, value } of entriesIn(table)) {
      const prefix = prefixOf(tableId);
      if (prefix === undefined) continue;
      const key = concatBytes([prefix, chunkOf(tableId, indexKey, userKeyEnd(tableId, indexKey))]);
      if (indexKey.at(-1) !== endings.link) yield { key, version: value };
      else if (value !== undefined)
        prefixes.run("REPLACE INTO prefixes VALUES (?, ?)", readUint64(value, 0), key);
    }
  } finally {
    prefixes.close();
  }
}

function* entriesIn(table: RecordTable): Generator<IndexEntry> {
  for (const { key, value } of table.records("index")) yield { tableId: rootTable, indexKey: key, value };
  for (const { key, value } of table.records("index_chunks")) {
    const tableId = readUint64(key, 0);
    if (tableId !== rootTable) yield { tableId, indexKey: key, value };
    else if (equalBytes(key.subarray(0, batchesStart.length), batchesStart)) yield* postponedEntriesIn(value);
  }
}

function* postponedEntriesIn(bytes: Uint8Array): Generator<IndexEntry> {
  const batch = new ArenaReader(bytes);
  while (batch.next()) {
    const value = batch.isDelete ? undefined : bytes.subarray(batch.keyEnd, batch.valueEnd);
    yield { tableId: rootTable, indexKey: bytes.subarray(batch.keyStart, batch.keyEnd), value };
  }
}

/** Reads the key and the value of a KeyValue at the beginning of overflow pages, whose length is unknown. */
export function largeValueIn(
  bytes: Uint8Array,
): { readonly key: Uint8Array; readonly value: Uint8Array } | undefined {
  return unlessDamaged(() => {
    const reader = new Reader(bytes);
    const key = reader.tag() === keyTag ? reader.view() : emptyBytes;
    for (let tag = reader.tag(); tag !== valueTag; tag = reader.tag()) reader.skip(tag);
    return { key, value: reader.view() };
  });
}
