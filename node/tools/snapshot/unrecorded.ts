// Reads the files without a manifest that are older than the history which --latest has chosen. They are usually earlier
// snapshots of the same cluster, as from etcdctl, or no snapshots at all. But they may be all that is left of the real backups.

import type { Logger } from "../../lib/log.ts";
import type { ArtifactStore } from "../object-store/store.ts";
import { type DescribedSnapshot, describedOf, type ListedSnapshot } from "./catalog.ts";
import { historiesOf, wasRestored } from "./histories.ts";
import { isLegacyLocation, type LatestFilter, unknownHistoryError } from "./latest.ts";
import type { Manifest } from "./manifest.ts";
import { manifestOf } from "./record.ts";
import { verify } from "./verify.ts";

/** Each file is downloaded and restored. Any further ones are only named as skipped. */
const filesMax = 8;

export interface UnrecordedOptions {
  readonly dir: ArtifactStore;
  /** Sorted oldest first. */
  readonly listed: readonly ListedSnapshot[];
  readonly chosen: DescribedSnapshot;
  readonly filter: LatestFilter;
  /** This and `scratchDir` are called only if a file is read. */
  readonly identities: () => readonly string[];
  readonly scratchDir: () => string;
  readonly log: Logger;
}

/** Rejects with a ResultError if an older file is a snapshot of another history, or cannot be read. It writes no manifest. */
export async function rejectUnrecordedHistory(options: UnrecordedOptions): Promise<void> {
  const { listed, chosen, filter } = options;
  // A restored cluster has new IDs, so its own past would look like another history once that has expired.
  if (filter.history !== undefined || isLegacyLocation(listed, filter) || wasRestored(chosen.manifest))
    return;
  const described = describedOf(listed);
  const hasChosen = (snapshots: readonly DescribedSnapshot[]) =>
    snapshots.some(({ name }) => name === chosen.name);
  const first = historiesOf(described).find(({ snapshots }) => hasChosen(snapshots))?.snapshots[0];
  const older = listed.slice(
    0,
    listed.findIndex(({ name }) => name === first?.name),
  );
  for (const file of older.filter(hasNoManifest).slice(0, filesMax)) {
    const reject = (why: string) =>
      unknownHistoryError(listed, filter, file.name, `it has no manifest, and ${why}`);
    const manifest = await inspect(options, file).catch((error: Error) => {
      throw reject(`cannot be checked: ${error.message}`);
    });
    if (manifest === undefined) continue;
    const found = { ...file, manifest };
    const all = describedOf(listed.map((one) => (one === file ? found : one)));
    const history = historiesOf(all).find(({ snapshots }) =>
      snapshots.some(({ name }) => name === file.name),
    );
    if (hasChosen(history?.snapshots ?? [])) return;
    // If the file continues another history, the filter has excluded that one.
    if (history?.snapshots.length !== 1) continue;
    const { takenAt, revision, totalKeys } = manifest;
    throw reject(
      `no snapshot here continues it: it is from ${takenAt}, at revision ${revision}, with ${totalKeys} keys`,
    );
  }
}

function hasNoManifest({ manifest, problem }: ListedSnapshot): boolean {
  return manifest === undefined && problem === undefined;
}

/** Returns the manifest that `verify --record` would write, or undefined if the file is not an intact snapshot. */
async function inspect(
  { dir, identities, scratchDir, log }: UnrecordedOptions,
  { name, modifiedMs }: ListedSnapshot,
): Promise<Manifest | undefined> {
  log.info("checking the history of an older file without a manifest", { file: name });
  const verdict = await verify({
    store: dir.extendedBy(name),
    expected: { sha256: undefined, revision: undefined, hash: undefined },
    identities: identities(),
    scratchDir: scratchDir(),
    hashOfCluster: async () => undefined,
    log,
  });
  return verdict.isSound ? manifestOf(verdict, modifiedMs) : undefined;
}
