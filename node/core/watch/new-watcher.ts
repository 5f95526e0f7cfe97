// Checks a create request, and turns it into a watcher.

import { watchRange } from "./watch-index.ts";
import { cancelReasons } from "./watch-response.ts";
import type { WatchCreateRequest, Watcher, WatchStream } from "./watch-stream.ts";

const filterNoPut = 0;
const filterNoDelete = 1;

/** The heap that a watcher takes apart from its keys. It is about half as much if another one has the same range. */
export const watcherOverheadBytes = 640;

/** Returns an estimate of the heap that a watcher takes. */
export function watcherCost({ range }: Watcher): number {
  return watcherOverheadBytes + range.start.length + (range.end?.length ?? 0);
}

/** Returns a synced watcher with an ID that is unique in its stream, or the reason why the request is rejected. */
export function newWatcher(
  stream: WatchStream,
  request: WatchCreateRequest,
  currentRevision: number,
): { readonly ok: true; readonly watcher: Watcher } | { readonly ok: false; readonly reason: string } {
  const { startRevision } = request;
  if (startRevision < 0) return { ok: false, reason: cancelReasons.compacted };
  const range = watchRange(request.key, request.rangeEnd);
  if (range === undefined) return { ok: false, reason: cancelReasons.emptyRange };
  const id = stream.allocateId(request.watchId);
  if (id === undefined) return { ok: false, reason: cancelReasons.duplicateId };
  const watcher: Watcher = {
    stream,
    id,
    range,
    skipsPuts: request.filters.includes(filterNoPut),
    skipsDeletes: request.filters.includes(filterNoDelete),
    hasPrevKv: request.prevKv,
    isFragmenting: request.fragment,
    wantsProgress: request.progressNotify,
    startRevision,
    nextRevision: startRevision === 0 ? currentRevision + 1 : startRevision,
    isSynced: true,
    isIdle: true,
    batch: undefined,
    open: undefined,
    queueFullRevision: 0,
    isInLargeRevision: false,
    firstSubRevision: 0,
  };
  return { ok: true, watcher };
}
