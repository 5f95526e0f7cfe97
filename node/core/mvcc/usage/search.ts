// Finds the keys that match a pattern. One scan does a bounded amount of work, and tells where the next one starts.

import type { KeyPattern } from "./key-pattern.ts";
import { bytesPerEntry, KeyPage, type Scan, type ScanOptions, walkOf } from "./scan.ts";

export interface SearchResult {
  readonly keys: readonly Uint8Array[];
  /** The key at which the next search resumes, within or at the end of a span. Undefined when all were searched. */
  readonly nextKey: Uint8Array | undefined;
  readonly examinedCount: number;
}

/** Searches about `entriesMax` index entries. Deleted keys count towards that, and long keys count several times. */
export function* searchKeys(
  pattern: KeyPattern,
  options: ScanOptions & { readonly entriesMax: number },
): Scan<SearchResult> {
  const { view, spans, sliceEntries } = options;
  const page = new KeyPage<{ readonly key: Uint8Array }>(options);
  let examinedCount = 0;
  let entriesLeft = options.entriesMax;
  const result = (nextKey: Uint8Array | undefined): SearchResult => ({
    keys: page.items.map(({ key }) => key),
    nextKey,
    examinedCount,
  });
  for (const span of spans) {
    const walk = walkOf(view, span);
    for (let next: Uint8Array | undefined = span.start; next !== undefined; next = walk.pause()) {
      if (entriesLeft <= 0) return result(next);
      yield;
      walk.allow(sliceEntries);
      while (walk.next()) {
        const key = walk.keyView();
        if (pattern.matches(key) && !page.add({ key: walk.key() })) {
          walk.finish();
          return result(page.nextKey);
        }
        examinedCount++;
        walk.spend(Math.floor((key.length * pattern.wordCount) / bytesPerEntry));
      }
      entriesLeft -= sliceEntries - walk.entriesLeft;
    }
  }
  return result(undefined);
}
