// Reads and checks the value of a node in a page. Every thread that reads whole pages does this.

import type { Bucket } from "../../../lib/backend.ts";
import { faultOf, faultOfRecord, type RecordPlace, seedOf, trailerBytes } from "../envelope.ts";
import type { Page } from "./page.ts";
import type { TreeFile } from "./tree.ts";

/**
 * Returns the value without its trailer, or a text that says what is wrong with it. The value is a view of the page,
 * which nobody changes, or of separate pages. This runs for every record of a range.
 */
export function valueOfNode(file: TreeFile, bucket: Bucket, page: Page, node: number): Uint8Array | string {
  const keyStart = page.keyStart(node);
  const valueStart = page.keyEnd(node);
  const first = page.bigValueOf(node);
  if (first !== undefined) {
    const value = file.bigValue(first, page.valueBytes(node));
    const fault = faultOf(page.view(keyStart, valueStart), value, value.length, seedOf(bucket));
    return fault ?? value.subarray(0, value.length - trailerBytes);
  }
  const place: RecordPlace = { keyStart, valueStart, valueEnd: page.valueEnd(node) };
  return (
    faultOfRecord(page.bytes, place, seedOf(bucket)) ?? page.view(valueStart, place.valueEnd - trailerBytes)
  );
}
