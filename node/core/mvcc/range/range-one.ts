// Reads a range that is a single key, with two exact lookups instead of a cursor and a job.

import { withoutValue } from "../../../wire/hot-kv.ts";
import { liveVersionAt } from "../index/key-index.ts";
import { recordAt } from "../records.ts";
import { passesFilters, type RangeRequest, type RangeResult, type RangeView } from "./range.ts";

/** Returns the same as a RangeJob for a request without a range end. This runs for every read of a single key. */
export function readSingleKey(view: RangeView, request: RangeRequest): RangeResult {
  const version = liveVersionAt(view.reader, request.key, view.revision);
  const revision = view.currentRevision;
  if (version === undefined) return { ok: true, revision, kvs: [], count: 0, more: false };
  if (request.countOnly || !passesFilters(request, version))
    return { ok: true, revision, kvs: [], count: 1, more: false };
  const record = recordAt(view.reader, version);
  return {
    ok: true,
    revision,
    kvs: [request.keysOnly ? withoutValue(record) : record],
    count: 1,
    more: false,
  };
}
