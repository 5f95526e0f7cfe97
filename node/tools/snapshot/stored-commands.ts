// The commands `snapshot list|bootstrap|delete`, and helpers that they share with the other snapshot commands.

import { join } from "node:path";
import { partialExitCode } from "../../common/cli/program.ts";
import { plainLine } from "../../lib/text/plain-text.ts";
import { type Command, type Context, fail, formatFlag, wantsJson } from "../command.ts";
import { bucketForms, serversOf, storageFlags, storageHelp } from "../object-store/flags.ts";
import { isEmptyDir, openStore, parseDir, parseLocation } from "../object-store/location.ts";
import { type ArtifactStore, MissingArtifact, uriOf } from "../object-store/store.ts";
import { type BackupSummary, checkAge, maxAgeFlag } from "./backup-age.ts";
import { type DescribedSnapshot, describedOf, isOfCluster, listFolder } from "./catalog.ts";
import { lineageIdOf } from "./descent.ts";
import type { Digest } from "./digest.ts";
import { bootstrapMember, type FirstMemberOptions, type SnapshotFile } from "./first-member.ts";
import {
  allowEmptyFlag,
  bootstrappedMemberOf,
  firstMemberFlags,
  identitiesOf,
  identityFlag,
} from "./flags.ts";
import { clusterNamesOf, timelineNamed } from "./latest.ts";
import { snapshotJson, snapshotTable } from "./list-output.ts";
import { manifestSuffix, removeManifest } from "./manifest.ts";
import { recordDamage } from "./record.ts";
import { placeOfRestore, type RestoreSource, recordRestore } from "./record-restore.ts";
import { removeRestoreRecords } from "./restore-record.ts";
import { type Result, ResultError, resultFlag, withJsonResult } from "./result.ts";
import {
  backupSummaryOf,
  type ChosenSnapshot,
  checkSelection,
  damageOf,
  rethrowAsDamage,
  selectionFlags,
  selectSnapshot,
  timelineFlags,
  timelineOf,
  warningOfReplacedFile,
} from "./selection.ts";
import { inheritanceOf, lineageOf, timelinesOf } from "./timelines.ts";
import { digestFault, fetchTo, hashCheckOf } from "./verify.ts";

export const locationHelp = `LOCATION is the snapshot file: s3://BUCKET/KEY, gs://BUCKET/KEY, azure://ACCOUNT/CONTAINER/KEY or a local path.\nThe result is one line of JSON.\n${storageHelp}`;

export const list: Command = {
  synopsis: "FOLDER [flags]",
  summary: "Lists the snapshots in a folder, oldest first, with the details from their manifests.",
  details: `FOLDER is a local directory, ${bucketForms}.\n${storageHelp}`,
  wordCount: [1, 1],
  flags: {
    wide: {
      help: "also print each snapshot's number of keys and timeline, the snapshots whose file is missing, and the records of restores",
    },
    ...formatFlag,
    ...storageFlags,
  },
  async run({ given, words: [dir = ""] }) {
    const format = wantsJson(given) ? snapshotJson : snapshotTable;
    const folder = await listFolder(await openStore(parseDir(dir, serversOf(given))));
    const isWide = given.isSet("wide");
    const stderr = folder.snapshots
      .filter(({ problem, isMissing }) => problem !== undefined && (isWide || isMissing !== true))
      .map(({ name, problem }) => `Warning: ${plainLine(`${name}: ${problem}`)}\n`)
      .join("");
    return { exitCode: stderr === "" ? 0 : partialExitCode, stdout: format(folder, { isWide }), stderr };
  },
};

export const bootstrapCommand: Command = {
  synopsis: "LOCATION --data-dir DIR --name NAME --initial-advertise-peer-urls URL [flags]",
  summary: "Restores a stored snapshot for a single member, unless its data directory already contains data.",
  details: `It records the restore in the snapshot's folder, unless that is read-only.\n${locationHelp}`,
  wordCount: [1, 1],
  flags: {
    ...firstMemberFlags,
    ...selectionFlags,
    ...allowEmptyFlag,
    ...maxAgeFlag,
    ...identityFlag,
    ...resultFlag,
    ...storageFlags,
  },
  run: withJsonResult(runBootstrap),
};

async function runBootstrap(context: Context): Promise<Result> {
  checkSelection(context);
  const { given, words, log } = context;
  if (given.isSet("allow-empty") && !given.isSet("latest")) fail("--allow-empty needs --latest");
  const member = { ...bootstrappedMemberOf(context), identities: identitiesOf(context) };
  // A user who names a timeline or a time expects its backups.
  const mayStartEmpty = given.isSet("allow-empty") && timelineOf(given) === undefined && !given.has("before");
  let fetched: FetchedSnapshot | undefined;
  // The storage is accessed only if a restore is needed, so a member can restart while the storage is unreachable.
  const fetchInto = async (dir: string): Promise<SnapshotFile | undefined> => {
    if (mayStartEmpty && (await isEmptyDir(parseDir(words[0] ?? "", serversOf(given))))) return undefined;
    const path = join(dir, "artifact.db");
    fetched = await fetchSnapshot(context, path, member);
    const { chosen, digest, source } = fetched;
    const fault = digestFault(digest, chosen.sha256);
    if (fault !== undefined) throw new Error(`the artifact is rejected: ${fault.message}`);
    const endRevision = source === undefined || source.place instanceof Error ? 0 : source.place.endRevision;
    const inheritance = source ? inheritanceOf(source.manifest) : { lineage: [lineageIdOf(digest.sha256)] };
    const hashCheck = hashCheckOf(chosen.sha256 !== undefined);
    return { path, digest, hashCheck, overrides: { ...inheritance, endRevision } };
  };
  const result = await bootstrapMember(member, fetchInto).catch(async (error: Error) => {
    if (fetched === undefined || !(await recordDamage(fetched.chosen.store, fetched, log))) throw error;
    throw new ResultError(error.message, damageOf(fetched.chosen));
  });
  if (fetched === undefined || !result.restored) return result;
  const { chosen, digest, backup, source } = fetched;
  return {
    ...result,
    ...(given.isSet("latest") && { artifact: chosen.artifact }),
    backup: { ...backup, ...result.backup },
    lineage: source && lineageOf(source.manifest),
    ...(source && (await recordRestore(context, member, { dir: chosen.dir, ...source }))),
    ...chosen.skipped,
    ...(await warningOfReplacedFile(context, chosen, digest)),
  };
}

interface FetchedSnapshot {
  readonly chosen: ChosenSnapshot;
  readonly digest: Digest;
  readonly backup: BackupSummary;
  /** Undefined unless a manifest describes exactly this file. */
  readonly source: RestoreSource | undefined;
}

async function fetchSnapshot(
  context: Context,
  path: string,
  member: FirstMemberOptions,
): Promise<FetchedSnapshot> {
  const chosen = await selectSnapshot(context);
  const digest = await fetchTo(chosen.store, path).catch(rethrowAsDamage(chosen));
  const manifest = chosen.manifest?.sha256 === digest.sha256 ? chosen.manifest : undefined;
  const backup = await backupSummaryOf({ ...chosen, manifest });
  checkAge(context.given, backup);
  return {
    chosen,
    digest,
    backup,
    source: manifest && { manifest, place: await placeOfRestore(chosen, member) },
  };
}

export const deleteCommand: Command = {
  synopsis: "LOCATION [flags]",
  summary: "Deletes a snapshot and its manifest, or all snapshots of one timeline.",
  details: locationHelp,
  wordCount: [1, 1],
  flags: {
    ...timelineFlags("treat LOCATION as a folder, and delete all snapshots of this timeline"),
    cluster: {
      value: "NAME",
      help: "with --timeline, only the snapshots of this cluster; required if several share the folder",
    },
    "ignore-missing": { variable: "ETCDLIKE_IGNORE_MISSING", help: "succeed if the snapshot does not exist" },
    ...resultFlag,
    ...storageFlags,
  },
  run: withJsonResult(async (context) => {
    const { given, words } = context;
    const timeline = timelineOf(given);
    if (timeline !== undefined) return deleteTimeline(context, timeline);
    const location = parseLocation(words[0] ?? "", serversOf(given));
    const store = await openStore(location);
    const isWrongName = !given.isSet("ignore-missing") && (await isAbsent(store));
    // A name without a current file can still have old versions and unfinished writes.
    await deleteSnapshot(store);
    if (isWrongName) throw new MissingArtifact(uriOf(location));
    return { artifact: { uri: uriOf(location) } };
  }),
};

async function deleteTimeline({ given, words }: Context, id: string): Promise<Result> {
  const dir = await openStore(parseDir(words[0] ?? "", serversOf(given)));
  const folder = await listFolder(dir);
  const timeline = timelineNamed(timelinesOf(folder), id);
  const isNamed = ({ manifest }: DescribedSnapshot) => isOfCluster(manifest, given.value("cluster"));
  const snapshots = timeline.snapshots.filter(isNamed);
  // In a shared folder, an unfamiliar timeline can be that of another cluster that is still running.
  const isAmbiguous =
    clusterNamesOf(snapshots).length > 0 &&
    clusterNamesOf(describedOf(folder.snapshots).filter(isNamed)).length > 1;
  if (isAmbiguous || (snapshots.length === 0 && timeline.snapshots.length > 0)) {
    const names = clusterNamesOf(timeline.snapshots).join(", ");
    throw new Error(
      `timeline ${timeline.id} was taken from ${names}, so name the cluster whose snapshots you want to delete with --cluster`,
    );
  }
  // The oldest go first, so that an interruption leaves the timeline's newest snapshots.
  for (const { name } of snapshots) await deleteSnapshot(dir.extendedBy(name));
  await removeRestoreRecords(dir, folder, timeline.id);
  return {
    timeline: timeline.id,
    deleted: snapshots.length,
    ...(timeline.record && { deletedRecord: true }),
  };
}

/** Credentials that may only delete cannot tell, so a failed request counts as a file that exists. */
async function isAbsent(store: ArtifactStore): Promise<boolean> {
  const files = [store, store.extendedBy(manifestSuffix)];
  return !(await Promise.all(files.map((file) => file.exists().catch(() => true)))).includes(true);
}

async function deleteSnapshot(store: ArtifactStore): Promise<void> {
  await store.remove({ isPermanent: true });
  await removeManifest(store);
}
