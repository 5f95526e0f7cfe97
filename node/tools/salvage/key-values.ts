// Lists the keys of a recovered store, with a memory use that does not depend on their number.

import { isTombstoneKey, mainOf, subOf } from "../../core/mvcc/revision.ts";
import { emptyBytes, successor } from "../../lib/bytes.ts";
import { codecs } from "../../wire/codecs.ts";
import { KeyValueScan } from "../../wire/hot-kv.ts";
import type { DeleteRangeRequest } from "../../wire/rpc.ts";
import type { Replay } from "../archive/restore/replay.ts";

const keysPerPage = 10_000;

/** Yields the current version of each key, in the order of their revisions. */
export function* currentKeyValues({ store, backend }: Replay): Generator<KeyValueScan> {
  const cursor = backend.cursor("key", { start: emptyBytes });
  try {
    while (cursor.next()) {
      // The record of a revision bump has no key.
      if (isTombstoneKey(cursor.key) || cursor.value.length === 0) continue;
      const keyValue = new KeyValueScan(cursor.value);
      const version = store.versionOf(keyValue.key);
      if (version?.main === mainOf(cursor.key) && version.sub === subOf(cursor.key)) yield keyValue;
    }
  } finally {
    cursor.close();
  }
}

/** Yields the current keys of a range in order. */
export function* keysIn({ store }: Replay, { key, rangeEnd }: DeleteRangeRequest): Generator<Uint8Array> {
  let start = key;
  for (;;) {
    const page = store.range(
      codecs.RangeRequest.create({ key: start, rangeEnd, keysOnly: true, limit: keysPerPage }),
    );
    if (!page.ok) return;
    for (const bytes of page.kvs) {
      const found = new KeyValueScan(bytes).key;
      start = successor(found);
      yield found;
    }
    if (!page.more) return;
  }
}
