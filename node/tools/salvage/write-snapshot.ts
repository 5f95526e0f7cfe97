// Writes the recovered store as a snapshot, unless a loss needs the user's consent.

import { join } from "node:path";
import { canStartText } from "../../core/membership/etcd-releases.ts";
import { writeBump } from "../../core/mvcc/record-import.ts";
import type { NodeId } from "../../lib/ids.ts";
import { nodeDisk, withoutSyncs } from "../../storage/disk.ts";
import { type Context, uintOf } from "../command.ts";
import { dropAlarms } from "../datadir/drop-alarms.ts";
import { writeBuckets, writeNewFile } from "../datadir/export-data-dir.ts";
import { hashRootPassword, setRootPassword } from "../datadir/root-password.ts";
import { appendOwnDigest } from "../snapshot/digest.ts";
import { rootPasswordOf } from "../snapshot/flags.ts";
import { lacksRootPassword } from "./auth.ts";
import type { Report } from "./report/report.ts";
import { type Salvaged, type SalvageOptions, withSalvagedStore } from "./salvage.ts";

/** The increase of the revision if writes may be lost. It is above the number of writes that a WAL can have lost. */
export const lossBump = 1_000_000_000;

export interface SalvageContext extends Context {
  /** The data directory or file that is salvaged. */
  readonly from: string;
  readonly report: Report;
}

export interface WrittenSnapshot {
  readonly path: string;
  readonly bumpRevision: number;
  readonly memberId: NodeId | undefined;
}

/** Thrown if data is lost, and --accept-loss is not set. */
export class ConsentError extends Error {}

/** With `isRestored`, the bump and the root password are left to the restore, which records the revision before its bump. */
export async function writeSnapshot(
  context: SalvageContext,
  { scratchDir, isRestored }: { readonly scratchDir: string; readonly isRestored: boolean },
): Promise<WrittenSnapshot> {
  const { given, log, from, report } = context;
  const path = join(scratchDir, "snapshot.db");
  const password = rootPasswordOf(context);
  const wantedBump = given.has("bump-revision") ? uintOf(given, "bump-revision") : undefined;
  const options: SalvageOptions = {
    from,
    walDir: given.value("wal-dir"),
    base: given.value("base"),
    scratchDir,
    onSkip: (skipped) => log.info("a base does not give the exact state", skipped),
  };
  const written = await withSalvagedStore(options, async (salvaged) => {
    const { basis, reason, position, replay, memberId } = salvaged;
    const { backend, store } = replay;
    log.info("read the member's data", {
      basis,
      reason,
      ...position,
      "compact-revision": store.compactRevision,
    });
    const bumpRevision = bumpOf(salvaged, wantedBump);
    report.add(salvaged, bumpRevision);
    if (report.lost.count > 0 && !given.isSet("accept-loss")) throw consentError(report);
    if (report.lost.count > 0 && lacksRootPassword(backend) && password === undefined)
      throw new Error("the user root is lost: set a new password with --root-password-file");
    if (!isRestored && password !== undefined && !setRootPassword(backend, await hashRootPassword(password)))
      log.warn("the snapshot has no user root, so no password was set");
    if (!isRestored && bumpRevision > 0) writeBump(backend, store.currentRevision, bumpRevision, "file");
    dropAlarms(backend, log);
    if (!isRestored) log.info(canStartText(report.findings?.etcdReleases ?? []));
    writeNewFile(withoutSyncs(nodeDisk), path, (file) => writeBuckets(backend, file));
    return { path, bumpRevision, memberId };
  });
  await appendOwnDigest(path);
  return written;
}

/** `wanted` is the value of --bump-revision. */
function bumpOf({ losses, mayHavePeers }: Salvaged, wanted: number | undefined): number {
  for (const { kind } of losses) if (kind !== "v2") return Math.max(wanted ?? 0, lossBump);
  return wanted ?? (mayHavePeers ? lossBump : 0);
}

function consentError({ lost, list }: Report): ConsentError {
  return new ConsentError(
    `data is lost (${lost.first.join("; ")}). ${list.path ?? "The log"} lists all ${lost.count} losses. Nothing was created: ` +
      "use another member or a backup, or accept the loss with --accept-loss (on Kubernetes, survivor.acceptLoss)",
  );
}
