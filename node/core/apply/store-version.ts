// Rejects a store that this version cannot serve. The check covers every store that comes from outside the process: the
// store found at startup, and a snapshot from another member.

import type { Backend } from "../../lib/backend.ts";
import { emptyBytes, textOf, utf8 } from "../../lib/bytes.ts";
import { FatalError } from "../../lib/fatal.ts";
import { clusterKeys } from "../../lib/store-keys.ts";
import { highestDataVersion } from "../../lib/version.ts";
import { downgradeCommand, isVersionTooNew } from "../membership/cluster-version.ts";

const clusterVersionKey = utf8(clusterKeys.version);

/** Throws FatalError UNKNOWN_ENTRY with the reason if this version cannot serve the store. Changes nothing. */
export function checkStoreVersion(backend: Pick<Backend, "get">): void {
  const version = textOf(backend.get("cluster", clusterVersionKey) ?? emptyBytes);
  if (isVersionTooNew(version)) {
    throw new FatalError(
      "UNKNOWN_ENTRY",
      `the store is of a cluster at version ${version}, above ${highestDataVersion}, ` +
        `the highest of this version; lower it first with: ${downgradeCommand}`,
    );
  }
}
