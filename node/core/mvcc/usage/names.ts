// Lists the children of a prefix without their sizes. It seeks past the keys below each child, so the work depends on the
// length of the page and not on the number of keys.

import { compareBytes, prefixEnd } from "../../../lib/bytes.ts";
import { type Child, childOf, KeyPage, type Parent, type Scan, type ScanOptions, walkOf } from "./scan.ts";

/** Returns the first page of the children that have a key at the view's revision. */
export function* scanNames(parent: Parent, options: ScanOptions): Scan<KeyPage<Child>> {
  const { view, spans, sliceEntries } = options;
  const page = new KeyPage<Child>(options);
  /** The key at which the scan resumes after the last child prefix, which may cover several spans. */
  let resumeKey = parent.prefix;
  for (const { start, end } of spans) {
    let walk = walkOf(view, { start: compareBytes(start, resumeKey) < 0 ? resumeKey : start, end });
    while (!walk.isDone) {
      walk.allow(sliceEntries);
      while (walk.next()) {
        const child = childOf(parent, walk.key());
        if (!page.add(child)) {
          walk.finish();
          return page;
        }
        if (!child.isPrefix) continue;
        walk.finish();
        const childEnd = prefixEnd(child.key);
        if (childEnd === undefined) return page;
        resumeKey = childEnd;
        walk = walkOf(view, { start: resumeKey, end });
        break;
      }
      yield;
    }
  }
  return page;
}
