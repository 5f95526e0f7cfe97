// Chooses among the copies of a large value, and looks for signs of damage in it. A block in the middle or at the end of
// such a value has no form that could be checked, so only another copy, the WAL or its content can show its loss.

import { must } from "../../../lib/assert.ts";
import { equalBytes } from "../../../lib/bytes.ts";
import { KeyValueScan } from "../../../wire/hot-kv.ts";
import { hasDamagedFrame } from "../../kubernetes/compression.ts";
import type { Place } from "../record-table.ts";
import { hashOf, type WalWrites } from "../wal/writes.ts";
import type { Catalog, Copy } from "./catalog.ts";
import { blockBytes, isZero } from "./records.ts";

/** The number of bytes on each side of a block's edge that say whether it is text. */
const sampleBytes = 64;

/** Returns the place of the best copy of a record. `preferred` is taken unless something speaks against it. */
export function bestPlaceOf(preferred: Copy, catalog: Catalog, writes: WalWrites): Omit<Place, "rank"> {
  if (preferred.checkedBytes === preferred.bytes) return preferred;
  const others = catalog.copiesOf(preferred.id).filter(({ position }) => position !== preferred.position);
  let best: { readonly copy: Copy; readonly value: Uint8Array } | undefined;
  let hasRival = false;
  for (const copy of [preferred, ...others.filter(({ bytes }) => bytes === preferred.bytes)]) {
    const value = catalog.valueOf(copy);
    if (isInWal(value, writes)) return { ...copy, checkedBytes: copy.bytes };
    if (damageOf(value, copy.checkedBytes) !== undefined) continue;
    // The remains of a leaf may be partly overwritten, so they do not contradict a whole one.
    const contradicts = best !== undefined && (copy.leaf !== null || best.copy.leaf === null);
    if (contradicts && !equalBytes(value, must(best, "there is a first copy").value)) hasRival = true;
    best ??= { copy, value };
  }
  if (best === undefined)
    return {
      ...preferred,
      damage: damageOf(catalog.valueOf(preferred), preferred.checkedBytes) ?? null,
    };
  return { ...best.copy, damage: hasRival ? "the file has another copy of it that differs" : null };
}

function isInWal(record: Uint8Array, writes: WalWrites): boolean {
  const { key, value } = new KeyValueScan(record);
  return writes.find(key, hashOf(value)).length > 0;
}

/** Returns a reason to believe that a record is damaged. Compressed data looks like noise, but has a checksum. */
export function damageOf(record: Uint8Array, checkedBytes: number): string | undefined {
  if (hasDamagedFrame(new KeyValueScan(record).value)) return "its compressed value has a wrong checksum";
  return visibleDamageOf(record, checkedBytes);
}

/**
 * Returns a reason to believe that a block after `checkedBytes` is lost. Values can have zeros and binary parts, but
 * these hardly ever begin or end exactly where a disk block does.
 */
export function visibleDamageOf(record: Uint8Array, checkedBytes: number): string | undefined {
  let textEnd: number | undefined;
  for (let start = checkedBytes; start < record.length; start += blockBytes) {
    const end = Math.min(start + blockBytes, record.length);
    const block = record.subarray(start, end);
    const hasSharpEdge = (record[start - 1] ?? 1) !== 0 || (record[end] ?? 0) !== 0;
    // Every object of Kubernetes ends with one zero.
    if (block.length > 1 && isZero(block) && hasSharpEdge) return "a disk block of it holds only zeros";
    if (isText(record, start - sampleBytes) && isBinary(record, start)) textEnd = start;
    if (textEnd !== undefined && isBinary(record, end - sampleBytes) && isText(record, end))
      return "its text is interrupted by a disk block of binary data";
  }
  return undefined;
}

function isText(bytes: Uint8Array, start: number): boolean {
  return controlShareAt(bytes, start) === 0;
}

/** More than half of random bytes are not printable ASCII. */
function isBinary(bytes: Uint8Array, start: number): boolean {
  return (controlShareAt(bytes, start) ?? 0) > 1 / 4;
}

/** Returns the share of a sample that is not printable ASCII; undefined if the sample is not within the bytes. */
function controlShareAt(bytes: Uint8Array, start: number): number | undefined {
  if (start < 0 || start + sampleBytes > bytes.length) return undefined;
  const isControl = (byte: number) => byte > 0x7e || (byte < 0x20 && (byte < 0x09 || byte > 0x0d));
  return bytes.subarray(start, start + sampleBytes).filter(isControl).length / sampleBytes;
}
