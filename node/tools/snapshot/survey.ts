// Reports what lies beside a snapshot that was just stored: unrelated histories, and files that are known to be damaged.
// The operator cannot read the storage itself, so it learns of both from this report.

import type { HistorySummary } from "../../common/lineage.ts";
import { describedOf, type ListedSnapshot } from "./catalog.ts";
import { historiesOf, summaryOf } from "./histories.ts";
import { fileNameOf, reportedDamageMax, reportedHistoriesMax } from "./result.ts";

export interface Survey {
  readonly histories?: readonly HistorySummary[];
  /** File names without their directory. */
  readonly damaged?: readonly string[];
}

/** `name` is the new snapshot's name in `listed`. Without its manifest, it is unknown which histories are unrelated. */
export function surveyOf(listed: readonly ListedSnapshot[], name: string): Survey {
  const all = historiesOf(describedOf(listed));
  const others = all.filter(({ snapshots }) => !snapshots.some((one) => one.name === name));
  return {
    ...(others.length < all.length && { histories: others.slice(0, reportedHistoriesMax).map(summaryOf) }),
    ...damageIn(listed),
  };
}

/** Returns the newest files that have failed a check, or whose size differs from that in their manifest. */
export function damageIn(listed: readonly ListedSnapshot[]): Pick<Survey, "damaged"> {
  const damaged = listed
    .filter(({ manifest, mismatchedManifest }) => {
      const hasFailed = manifest?.verified === false && manifest.verifiedAt !== undefined;
      return hasFailed || mismatchedManifest !== undefined;
    })
    .map(({ name }) => fileNameOf(name));
  return damaged.length === 0 ? {} : { damaged: damaged.slice(-reportedDamageMax) };
}
