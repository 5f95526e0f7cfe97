// The origin in a store that `archive restore` has written for etcd. Neither etcdutl nor a joining member creates a
// member/origin, so the same message is also in the bucket `meta`. Its random ID names the restore.

import type { Backend } from "../../lib/backend.ts";
import { utf8 } from "../../lib/bytes.ts";
import { codecs } from "../../wire/codecs.ts";
import { WireError } from "../../wire/error.ts";
import type { Origin } from "../../wire/rpc.ts";

export const storedOriginKey = "etcdlikeOrigin";

export function storeOrigin(backend: Pick<Backend, "put">, origin: Origin): void {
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
