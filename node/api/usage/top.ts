// Builds the lists of a TopResponse from the member's counters, filtered by the viewer's permissions.
//
// A viewer (the requesting user) without the root role sees only the keys that it may read, and its own traffic and
// watchers. Other users' traffic is hidden even on readable prefixes, because their requests can also cover other keys.

import type { KeyRanges } from "../../core/auth/key-ranges.ts";
import { type UsageRows, usageKeyBytesMax } from "../../core/usage/recent-usage.ts";
import { emptyBytes, prefixEnd } from "../../lib/bytes.ts";
import { bytesOfSortKey } from "../../lib/collections/sort-key.ts";
import type { KeyLoad, SlowWatcher } from "../../wire/rpc.ts";
import { mergeTop, type TopLists } from "../../wire/top-lists.ts";

export interface Viewer {
  /** The user whose traffic is shown; undefined if the traffic of all users is shown. */
  readonly user: string | undefined;
  readonly readable: KeyRanges;
}

const openRangeEnd = Uint8Array.of(0);

export function buildTopLists(rows: UsageRows, viewer: Viewer, limit: number): TopLists {
  const isOwn = ({ user }: { readonly user: string }): boolean =>
    viewer.user === undefined || user === viewer.user;
  const isReadable = (prefix: Uint8Array): boolean =>
    viewer.readable.covers(prefix, prefixEnd(prefix) ?? openRangeEnd);
  const keys = [...rows.keys]
    .map(
      ([key, row]): KeyLoad => ({
        key: bytesOfSortKey(key),
        isTruncated: key.length >= usageKeyBytesMax,
        ...row,
      }),
    )
    .filter(({ key, isTruncated }) => (isTruncated ? isReadable(key) : viewer.readable.covers(key)));
  const lists = {
    largestKeys: keys.filter(({ largestValueBytes }) => largestValueBytes > 0),
    rewrittenKeys: keys.filter(({ writeCount }) => writeCount > 1),
    prefixes: rows.prefixes
      .filter(isOwn)
      .map(({ prefix, traffic }) => ({ prefix: bytesOfSortKey(prefix), traffic }))
      .filter(({ prefix }) => isReadable(prefix)),
    clients: rows.clients.filter(isOwn),
    slowWatchers: rows.watchers.filter(isOwn).map(({ range, ...row }): SlowWatcher => {
      const end = range.end === undefined ? openRangeEnd : bytesOfSortKey(range.end);
      return { ...row, key: bytesOfSortKey(range.start), rangeEnd: range.isSingleKey ? emptyBytes : end };
    }),
  };
  return mergeTop([lists], limit);
}
