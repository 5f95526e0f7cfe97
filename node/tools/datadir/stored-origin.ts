// The origin of a snapshot file that `archive restore --out` has written. etcdutl creates no member/origin, so the same
// message is stored in the bucket `meta`, which etcdutl and a defragmentation keep. Its random ID names the restore.

import { randomBytes } from "node:crypto";
import type { Backend } from "../../lib/backend.ts";
import { utf8 } from "../../lib/bytes.ts";
import { codecs } from "../../wire/codecs.ts";
import { WireError } from "../../wire/error.ts";
import type { Backup, Origin } from "../../wire/rpc.ts";

export const storedOriginKey = "etcdlikeOrigin";

export function storeOrigin(backend: Pick<Backend, "put">, restoredFrom: Backup): void {
  const origin = { directory: randomBytes(16).toString("hex"), restoredFrom };
  backend.put("meta", utf8(storedOriginKey), codecs.Origin.encode(origin));
}

/** Returns the origin among the records of the bucket `meta`, or undefined if there is no valid one. */
export function storedOriginOf(meta: ReadonlyMap<string, Uint8Array>): Origin | undefined {
  const bytes = meta.get(storedOriginKey);
  try {
    const origin = bytes && codecs.Origin.decode(bytes);
    return /^[0-9a-f]{32}$/.test(origin?.directory ?? "") ? origin : undefined;
  } catch (error) {
    if (error instanceof WireError) return undefined;
    throw error;
  }
}
