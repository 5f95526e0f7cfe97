// Renders the command of the init container that gives the first member of a restored cluster its data.

import { must } from "../../node/common/lib.ts";
import type { RestoreOrigin } from "../api/artifact.ts";
import { damagedFilesOf } from "../model/history.ts";
import type { Observation } from "../model/observation.ts";
import { type Access, accessTo, damagedEnvOf, identityEnvOf, latestArgsOf, pointArgsOf } from "./artifact.ts";

const survivorMount = "/survivor";

/** Returns the restore command with the environment and volumes that it needs. */
export function restoreAccessOf(origin: RestoreOrigin, observation: Observation): Access {
  const { source, latest, archive, identitySecretRef, ifNoBackup, survivor } = origin;
  if (source === undefined) return survivorAccessOf(must(survivor, "data comes from a backup or a survivor"));
  // A snapshot that turns out to be damaged is marked in its manifest.
  const access = accessTo(source, { isReadOnly: archive !== undefined });
  const known = source.sha256 === undefined ? [] : [`--sha256=${source.sha256}`];
  const args =
    archive === undefined
      ? ["snapshot", "bootstrap", ...access.args, ...known, ...latestArgsOf(latest)]
      : ["archive", "bootstrap", ...access.args, ...pointArgsOf(archive)];
  const { cluster, restores, snapshots } = observation;
  const damaged = latest === undefined ? [] : damagedFilesOf(snapshots, [cluster, ...restores]);
  // A user who names a history expects its backups.
  const allowsEmpty = ifNoBackup === "StartEmpty" && latest?.history === undefined;
  return {
    ...access,
    args: [...args, ...(allowsEmpty ? ["--allow-empty"] : [])],
    env: [...access.env, ...identityEnvOf(identitySecretRef), ...damagedEnvOf(damaged)],
  };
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
