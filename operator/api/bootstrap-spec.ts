// spec.bootstrap of EtcdLikeCluster: the source of a new cluster's initial data.

import {
  artifactSource,
  bumpRevision,
  ifNoBackup,
  latestSource,
  maxAgeSeconds,
  oneTargetRule,
  pointInTime,
} from "./artifact.ts";
import { migrationSpec } from "./migration-spec.ts";
import { object, optional, string } from "./schema.ts";
import { snapshotRef } from "./snapshot.ts";

export const bootstrapSpec = object(
  {
    adoptFrom: optional(
      object(
        {
          clusterId: string({
            description:
              "ID of the deleted cluster, in hexadecimal, as shown in its status.clusterId and in the " +
              "annotation etcdlike.io/cluster-id of its PVCs.",
            minLength: 1,
            maxLength: 16,
            pattern: "^[0-9a-f]+$",
          }),
        },
        {
          description:
            "Adopts the PVCs that a deleted cluster with the same name left behind, and starts members on them.",
        },
      ),
    ),
    migrateFrom: optional(migrationSpec),
    restoreFrom: optional(
      object(
        {
          snapshotRef: optional(snapshotRef),
          source: optional(artifactSource),
          latest: optional(latestSource),
          ...pointInTime,
          ifNoBackup: optional(ifNoBackup),
          maxAgeSeconds: optional(maxAgeSeconds),
          bumpRevision,
        },
        {
          description:
            "Restores the first member from a snapshot or a continuous archive. Set exactly one of " +
            "snapshotRef, source, latest and archive.",
          rules: [
            {
              rule: "[has(self.snapshotRef), has(self.source), has(self.latest), has(self.archive)].filter(given, given).size() == 1",
              message: "exactly one of snapshotRef, source, latest and archive must be set",
            },
            {
              rule: "has(self.archive) || !(has(self.toTime) || has(self.toRevision) || has(self.timeline))",
              message: "toTime, toRevision and timeline need archive",
            },
            oneTargetRule,
            {
              rule: "!has(self.ifNoBackup) || self.ifNoBackup == 'Wait' || has(self.latest) || has(self.archive)",
              message: "ifNoBackup: StartEmpty needs latest or archive",
            },
            {
              rule:
                "!has(self.ifNoBackup) || self.ifNoBackup == 'Wait' || !(has(self.toTime) || has(self.toRevision) || " +
                "has(self.timeline) || (has(self.archive) && has(self.archive.cluster)) || " +
                "(has(self.latest) && (has(self.latest.cluster) || has(self.latest.before))))",
              message:
                "ifNoBackup: StartEmpty restores the cluster's own newest backup, so it excludes cluster, before, " +
                "toTime, toRevision and timeline: remove ifNoBackup for this restore, and change the manifest back " +
                "when the cluster is Ready",
            },
          ],
        },
      ),
    ),
  },
  {
    description:
      "Initial data of the cluster. Set exactly one of adoptFrom, migrateFrom and restoreFrom. If " +
      "bootstrap is unset, the cluster starts empty. Immutable once the cluster is formed, except for " +
      "the fields of migrateFrom. It can be removed after a completed migration. A restoreFrom with " +
      "ifNoBackup: StartEmpty can be added, changed or removed, and affects only a cluster that is created again.",
    rules: [
      {
        rule: "[has(self.adoptFrom), has(self.migrateFrom), has(self.restoreFrom)].filter(given, given).size() == 1",
        message: "exactly one of adoptFrom, migrateFrom and restoreFrom must be set",
      },
    ],
  },
);
