// Relates a restore to the timelines in its snapshot's folder, and leaves its record there.

import { withDeadline } from "../../lib/deadline.ts";
import { hexId } from "../../lib/ids.ts";
import type { Logger } from "../../lib/log.ts";
import { dataDirPaths } from "../../storage/data-dir.ts";
import { readOrigin } from "../../storage/origin.ts";
import type { Context } from "../command.ts";
import { newCluster } from "../datadir/snapshot-restore.ts";
import type { ArtifactStore } from "../object-store/store.ts";
import { isOfCluster, listFolder } from "./catalog.ts";
import type { FirstMemberOptions } from "./first-member.ts";
import type { Descent, Manifest } from "./manifest.ts";
import { placeRestore } from "./placement.ts";
import { restoreRecordOf, writeRestoreRecord } from "./restore-record.ts";
import type { ChosenSnapshot } from "./selection.ts";
import { timelinesOf } from "./timelines.ts";

const restoredClusterVariable = "ETCDLIKE_RESTORED_CLUSTER";
const errorCharsMax = 500;
const writeTimeoutMs = 60_000;

type Place = NonNullable<ReturnType<typeof placeRestore>>;

export interface RestoreSource {
  readonly manifest: Manifest;
  readonly place: Place | Error;
}

/** Resolves to an Error if the folder cannot be listed, because credentials for the file alone are enough to restore it. */
export async function placeOfRestore(
  { dir, name, folder, tip }: Pick<ChosenSnapshot, "dir" | "name" | "folder" | "tip">,
  { replaces = [], log }: { readonly replaces?: readonly string[] | undefined; readonly log: Logger },
): Promise<Place | Error> {
  try {
    const place = placeRestore(timelinesOf(folder ?? (await listFolder(dir))), { name, tip, replaces });
    return place ?? new Error(`${name} is not in the listing of its folder`);
  } catch (error) {
    log.info("cannot list the snapshot's folder", { error: (error as Error).message });
    return error as Error;
  }
}

/**
 * Records a restore whose data directory exists. A copy under another name replaces nothing, and leaves no record. The cluster
 * must serve even if the storage is read-only, so a failure only appears in the result.
 */
export async function recordRestore(
  { given, environment, log }: Context,
  member: FirstMemberOptions,
  { dir, manifest, place }: RestoreSource & { readonly dir: ArtifactStore },
): Promise<{ readonly recordError?: string }> {
  const declared = environment[restoredClusterVariable] || undefined;
  if (!isOfCluster(manifest, declared ?? given.value("cluster"))) return {};
  const write = async (descent: Descent) => {
    const { id, self } = await newCluster(member);
    const { directory = "", restoredFrom } = (await readOrigin(dataDirPaths(member.dataDir).member)) ?? {};
    const newMember = {
      cluster: declared ?? manifest.cluster,
      clusterId: hexId(id),
      isUnique: declared !== undefined,
      memberId: hexId(self),
      directory,
      lineage: restoredFrom?.lineage ?? [],
      stopped: restoredFrom?.replaces ?? [],
      nowMs: Date.now(),
    };
    await writeRestoreRecord(dir, restoreRecordOf(newMember, descent));
  };
  try {
    if (place instanceof Error) throw place;
    const late = () => new Error(`the storage did not respond within ${writeTimeoutMs / 1000} s`);
    await withDeadline(write(place.descent), writeTimeoutMs, late);
    return {};
  } catch (error) {
    const recordError = (error as Error).message.slice(0, errorCharsMax);
    log.warn("the restore is not recorded in the storage until the cluster's first snapshot", {
      error: recordError,
    });
    return { recordError };
  }
}
