// The optional defragmentation at startup.

import type { Replica } from "../core/replica/replica.ts";
import { sizeFields } from "../core/replica/size-fields.ts";
import type { Logger } from "../lib/log.ts";
import { humanBytes } from "../lib/text/human-bytes.ts";

/**
 * Defragments the store if that frees at least `bytesMin`, as etcd does with --bootstrap-defrag-threshold-megabytes.
 * Unlike etcd, this member serves requests during the defragmentation.
 */
export function defragmentAtStartup(
  replica: Pick<Replica, "sizes" | "defragment">,
  bytesMin: number | undefined,
  log: Logger,
): void {
  if (bytesMin === undefined) return;
  const { sizes } = replica;
  if (sizes.sizeBytes - sizes.sizeInUseBytes >= bytesMin) {
    // The replica logs the result. A failure only leaves disk space unreclaimed.
    replica.defragment(() => {});
    return;
  }
  log.info("Skipping defragmentation", {
    ...sizeFields(sizes),
    "experimental-bootstrap-defrag-threshold-bytes": bytesMin,
    "experimental-bootstrap-defrag-threshold": humanBytes(bytesMin),
  });
}
