// Decides whether a member is worth defragmenting.
import type { DefragRule } from "../../../api/defrag.ts";
import { amountOf } from "../../../lib/quantity.ts";

export interface StoreSizes {
  readonly dbSizeBytes: number;
  readonly dbInUseBytes: number;
  /** The storage quota, or 0 if there is none. */
  readonly dbQuotaBytes: number;
}

/** Returns why the rule skips a member with these sizes, or undefined if the rule selects it. */
export function reasonToSkip(rule: DefragRule, sizes: StoreSizes): string | undefined {
  if (rule.all) return undefined;
  const freeBytes = Math.max(0, sizes.dbSizeBytes - sizes.dbInUseBytes);
  const exceedsFreeSpace = rule.freeSpaceAbove !== undefined && freeBytes >= amountOf(rule.freeSpaceAbove);
  const isFull =
    rule.quotaUsageAbove !== undefined &&
    sizes.dbQuotaBytes > 0 &&
    sizes.dbSizeBytes * 100 >= sizes.dbQuotaBytes * Number.parseInt(rule.quotaUsageAbove, 10);
  const details = `${freeBytes} of ${sizes.dbSizeBytes} bytes are free, and the quota is ${sizes.dbQuotaBytes} bytes`;
  if (!exceedsFreeSpace && !isFull) return `the member is below the rule's thresholds: ${details}`;
  if (freeBytes < amountOf(rule.minReclaim))
    return `defragmentation would reclaim less than ${rule.minReclaim}: ${details}`;
  return undefined;
}
