// Writes the lines of the preview that say what an undo of Kubernetes objects does not bring back. The functions are pure.

import type { Decisions } from "./decide.ts";
import { paths } from "./kinds.ts";
import type { Pair } from "./pairs.ts";
import type { VolumeState } from "./volumes.ts";

export function notesOf(decisions: Decisions, volumes: ReadonlyMap<Pair, VolumeState>): readonly string[] {
  const pairsTo = (wanted: string) =>
    [...decisions].filter(([, { action }]) => action === wanted).map(([pair]) => pair);
  const left = [...Map.groupBy(pairsTo("leave"), ({ id }) => id.path.split("/").at(-1))];
  const created = pairsTo("create");
  const warnings = [
    ...created.flatMap((pair) => creationWarningOf(pair) ?? []),
    ...[...volumes].flatMap(([pair, state]) => volumeWarningOf(pair, state) ?? []),
    ...(pairsTo("cancel").length > 0
      ? ["canceling a deletion does not reverse what a finalizer has already cleaned up."]
      : []),
  ];
  const notes = [
    left.length > 0 &&
      `Left to Kubernetes: ${left.map(([plural, all]) => `${plural} (${all.length})`).join(", ")}.`,
    pairsTo("keep").length > 0 &&
      "Objects that exist stay as they are. To revert one, name it with --object.",
    created.length > 0 &&
      "The objects get new UIDs. Nothing outside the cluster comes back, such as deleted volumes, load balancers and DNS records.",
    created.some(({ id }) => id.path === paths.serviceAccount) &&
      "Tokens of the ServiceAccounts that are held outside the cluster must be issued again.",
  ];
  return [...notes.filter((note) => note !== false), ...warnings.map((text) => `Warning: ${text}`)];
}

function creationWarningOf({ id, old }: Pair): string | undefined {
  if (id.path === paths.job && !old?.summary?.needsStatus)
    return `the Job ${id.name} had not finished, so it runs again.`;
  if (id.path === "cronjobs") return `the CronJob ${id.name} does not make up the runs that it has missed.`;
  if (id.path === paths.volume)
    return `the PersistentVolume ${id.name} works only if its storage still exists.`;
  return undefined;
}

function volumeWarningOf({ id, old }: Pair, state: VolumeState): string | undefined {
  if (state === "ready" || state === "released") return undefined;
  const fate = state === "gone" ? "was deleted" : "belongs to another PVC";
  return `the PVC ${id.name} stays Pending, because its PersistentVolume ${old?.summary?.volumeName} ${fate}. Restore the volume under that name, or replace the PVC.`;
}
