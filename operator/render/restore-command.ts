// Renders the command of the init container that gives the first member of a restored cluster its data.

import { must } from "../../node/common/lib.ts";
import type { ArtifactSource, RestoreOrigin } from "../api/artifact.ts";
import { damagedFilesOf } from "../model/damaged-snapshots.ts";
import type { Cluster } from "../model/objects.ts";
import type { Observation } from "../model/observation.ts";
import { archiveIn } from "./archive.ts";
import {
  type Access,
  accessTo,
  damagedEnvOf,
  identityEnvOf,
  latestArgsOf,
  placeOf,
  pointArgsOf,
} from "./artifact.ts";

const survivorMount = "/survivor";

/** Returns the restore command with the environment and volumes that it needs. */
export function restoreAccessOf(origin: RestoreOrigin, observation: Observation): Access {
  const { source, latest, archive, identitySecretRef, ifNoBackup, maxAgeSeconds, survivor } = origin;
  if (source === undefined) return survivorAccessOf(must(survivor, "data comes from a backup or a survivor"));
  // The restore writes its record beside the backup.
  const access = accessTo(source, { isReadOnly: false });
  const known = source.sha256 === undefined ? [] : [`--sha256=${source.sha256}`];
  const args =
    archive === undefined
      ? ["snapshot", "bootstrap", ...access.args, ...known, ...latestArgsOf(latest)]
      : ["archive", "bootstrap", ...access.args, ...pointArgsOf(archive)];
  const { cluster, restores, snapshots } = observation;
  const damaged = latest === undefined ? [] : damagedFilesOf(snapshots, [cluster, ...restores]);
  // A user who names a timeline expects its backups.
  const allowsEmpty = ifNoBackup === "StartEmpty" && latest?.history === undefined;
  return {
    ...access,
    args: [...args, ...(allowsEmpty ? ["--allow-empty"] : [])],
    env: [
      ...access.env,
      ...identityEnvOf(identitySecretRef),
      ...damagedEnvOf(damaged),
      // A copy of a cluster, such as a drill, replaces nothing in an archive that it does not continue.
      ...(archive === undefined || continuesArchive(cluster, source)
        ? []
        : [{ name: "ETCDLIKE_RECORD_RESTORE", value: "false" }]),
      ...(maxAgeSeconds === undefined ? [] : [{ name: "ETCDLIKE_MAX_AGE", value: `${maxAgeSeconds}s` }]),
    ],
  };
}

function continuesArchive({ metadata, spec }: Cluster, source: ArtifactSource): boolean {
  const destination = spec.backup?.continuous?.destination;
  return destination !== undefined && placeOf(archiveIn(destination, metadata)) === placeOf(source);
}

function survivorAccessOf({ volumeName, acceptLoss }: NonNullable<RestoreOrigin["survivor"]>): Access {
  return {
    args: ["snapshot", "salvage", `${survivorMount}/data`, ...(acceptLoss ? ["--accept-loss"] : [])],
    env: [],
    identity: {},
    volumes: [{ name: "survivor", persistentVolumeClaim: { claimName: volumeName } }],
    mounts: [{ name: "survivor", mountPath: survivorMount, readOnly: true }],
  };
}
