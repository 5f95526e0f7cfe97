// Says which events a watcher wants, and collects them.

import type { EventChain } from "./event-chain.ts";
import type { SharedEvent } from "./watch-event.ts";
import type { WatchRange } from "./watch-index.ts";

/** A watcher's key range, filters and event format. */
export interface WatchSpec {
  readonly id: bigint;
  readonly range: WatchRange;
  readonly skipsPuts: boolean;
  readonly skipsDeletes: boolean;
  readonly hasPrevKv: boolean;
}

/** Says whether two watchers want the same events in the same form. */
export function isSameWatchSpec(a: WatchSpec, b: WatchSpec): boolean {
  return (
    a.hasPrevKv === b.hasPrevKv &&
    a.skipsPuts === b.skipsPuts &&
    a.skipsDeletes === b.skipsDeletes &&
    a.range.isSingleKey === b.range.isSingleKey &&
    a.range.start === b.range.start &&
    a.range.end === b.range.end
  );
}

export function wantsType({ skipsPuts, skipsDeletes }: WatchSpec, { source }: SharedEvent): boolean {
  return source.type === "put" ? !skipsPuts : !skipsDeletes;
}

/** Returns the events of `batch`, followed by those of `more`. */
export function concatEvents(batch: EventChain | undefined, more: EventChain): EventChain {
  if (batch === undefined) return more;
  if (more.length === 1) return batch.with(more.event);
  return more.list.reduce((chain, event) => chain.with(event), batch);
}

/** Says whether a watcher wants an event: it must pass the type filters, and not be older than `nextRevision`. */
export function wants(watcher: WatchSpec & { readonly nextRevision: number }, event: SharedEvent): boolean {
  return event.source.modRevision >= watcher.nextRevision && wantsType(watcher, event);
}
