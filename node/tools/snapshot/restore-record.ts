// A restore leaves this small JSON file in the snapshots' folder before its cluster serves. It stands for the new timeline until
// that has a verified snapshot, whose manifest repeats it. This is a stored format: docs/reference/manifests.md defines it.

import * as v from "valibot";
import { joinLineages, type Lineage } from "../../common/lineage.ts";
import type { ArtifactStore } from "../object-store/store.ts";
import { lineageIdOf } from "./descent.ts";
import {
  type Descent,
  descentSchema,
  identityFields,
  readRecord,
  timelineId,
  writeRecord,
} from "./manifest.ts";
import { listOf, recordOf } from "./schema.ts";

const restoreSchema = recordOf({
  ...identityFields,
  timeline: timelineId,
  descent: descentSchema,
  /** The IDs of the clusters that were stopped for this restore. They run again only if it is abandoned. */
  stopped: v.exactOptional(listOf(v.string())),
});
/** `takenAt` is the time of the restore. */
export type RestoreRecord = v.InferOutput<typeof restoreSchema>;

export type StoredRestore = RestoreRecord & {
  /** The path relative to the folder that was listed. */
  readonly name: string;
};

/** The first member of a restored cluster. */
export interface NewMember {
  readonly cluster: string | undefined;
  readonly clusterId: string;
  /** Whether no other cluster has this ID, as under the operator. */
  readonly isUnique: boolean;
  readonly memberId: string;
  readonly directory: string;
  /** What it inherits from its backup. */
  readonly lineage: Lineage;
  readonly stopped: readonly string[];
  readonly nowMs: number;
}

export function restoreRecordOf(member: NewMember, descent: Descent): RestoreRecord {
  const { cluster, clusterId, isUnique, memberId, directory, lineage, stopped, nowMs } = member;
  return {
    ...(cluster !== undefined && { cluster }),
    clusterId,
    members: [`${memberId}:${directory}`],
    lineage: joinLineages(isUnique ? [clusterId] : [], lineage),
    timeline: isUnique ? clusterId : lineageIdOf(directory),
    takenAt: new Date(nowMs).toISOString(),
    descent,
    ...(stopped.length > 0 && { stopped }),
  };
}

export function isRestoreRecord(name: string): boolean {
  return /(?:^|\/)[0-9a-f]{1,16}\.restore\.json$/.test(name);
}

/** Rejects with the store's error. */
export function writeRestoreRecord(dir: ArtifactStore, record: RestoreRecord): Promise<void> {
  return writeRecord(dir.extendedBy(`${record.timeline}.restore.json`), record);
}

export async function removeRestoreRecords(
  dir: ArtifactStore,
  { restores }: { readonly restores: readonly StoredRestore[] },
  timeline: string,
): Promise<void> {
  for (const { name } of restores.filter((one) => one.timeline === timeline))
    await dir.extendedBy(name).remove({ isPermanent: true });
}

/** Resolves to undefined if the file is gone. Rejects with ManifestError, or with the store's error. */
export async function readRestoreRecord(
  dir: ArtifactStore,
  name: string,
): Promise<StoredRestore | undefined> {
  const record = await readRecord(dir.extendedBy(name), restoreSchema, `the restore record ${name}`);
  return record && { ...record, name };
}
