// A folder of snapshots in memory. Its commands record and choose with the real functions.

import { hash } from "node:crypto";
import type { Lineage } from "../../../node/common/lineage.ts";
import { must } from "../../../node/lib/assert.ts";
import type { Folder } from "../../../node/tools/snapshot/catalog.ts";
import { type LatestFilter, latestVerified } from "../../../node/tools/snapshot/latest.ts";
import type { Manifest } from "../../../node/tools/snapshot/manifest.ts";
import { placeRestore, placeSnapshot, type Restore } from "../../../node/tools/snapshot/placement.ts";
import { backupOf, type MemberReport, provenanceOf } from "../../../node/tools/snapshot/provenance.ts";
import {
  type NewMember,
  restoreRecordOf,
  type StoredRestore,
} from "../../../node/tools/snapshot/restore-record.ts";
import { inheritanceOf, timelinesOf } from "../../../node/tools/snapshot/timelines.ts";
import type { Backup } from "../../../node/wire/rpc.ts";

export interface Upload {
  readonly cluster: string;
  readonly reports: readonly MemberReport[];
  readonly declared: Lineage | undefined;
  readonly revision: number;
  readonly nowMs: number;
}

export interface Restored {
  readonly backup: Backup;
  readonly record: (member: Omit<NewMember, "lineage" | "stopped">) => void;
}

export class MemoryFolder {
  readonly manifests = new Map<string, Manifest>();
  restores: readonly StoredRestore[] = [];

  list(): Folder {
    const snapshots = [...this.manifests].map(([name, manifest]) => ({
      name,
      sizeBytes: 1,
      modifiedMs: 0,
      manifest,
    }));
    const byTime = snapshots.sort((a, b) => Date.parse(a.manifest.takenAt) - Date.parse(b.manifest.takenAt));
    return { snapshots: byTime, restores: this.restores };
  }

  upload(name: string, { cluster, reports, declared, revision, nowMs }: Upload): Manifest {
    const clusterId = reports[0]?.clusterId ?? "";
    const identity = provenanceOf(clusterId, reports, declared);
    const placement = placeSnapshot(timelinesOf(this.list()), {
      identity,
      folder: "",
      state: { revision },
      backup: backupOf(clusterId, reports),
    });
    const manifest = {
      ...identity,
      ...placement,
      cluster,
      takenAt: new Date(nowMs).toISOString(),
      sizeBytes: 1,
      sha256: hash("sha256", name),
      release: "0.7.0",
      revision,
      totalKeys: 1,
      verified: true,
    };
    this.manifests.set(name, manifest);
    this.restores = this.restores.filter(({ timeline }) => timeline !== placement.timeline);
    return manifest;
  }

  latest(filter: LatestFilter) {
    return latestVerified(this.list(), filter);
  }

  /** Returns what the new data directory records, and a function that writes the restore's record. */
  restore(restore: Restore): Restored {
    const manifest = this.manifests.get(restore.name) as Manifest;
    const { descent, endRevision } = must(placeRestore(timelinesOf(this.list()), restore), "the file exists");
    const { lineage, directories: members } = inheritanceOf(manifest);
    const { revision = 0 } = manifest;
    return {
      backup: { members, index: 0, revision, range: "", lineage, replaces: restore.replaces, endRevision },
      record: (member) => {
        const record = restoreRecordOf({ ...member, lineage, stopped: restore.replaces }, descent);
        this.restores = [...this.restores, { ...record, name: record.timeline }];
      },
    };
  }
}
