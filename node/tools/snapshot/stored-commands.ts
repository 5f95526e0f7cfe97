// The commands `snapshot list|bootstrap|delete`, and helpers that they share with the other snapshot commands.

import { dirname, join } from "node:path";
import { partialExitCode } from "../../common/cli/program.ts";
import { plainLine } from "../../lib/text/plain-text.ts";
import { type Command, type Context, fail, formatFlag, wantsJson } from "../command.ts";
import { bucketForms, serversOf, storageFlags, storageHelp } from "../object-store/flags.ts";
import { isEmptyDir, openStore, parseDir, parseLocation } from "../object-store/location.ts";
import { type ArtifactStore, MissingArtifact, uriOf } from "../object-store/store.ts";
import { type DescribedSnapshot, describedOf, isOfCluster, listSnapshots } from "./catalog.ts";
import type { Digest } from "./digest.ts";
import { bootstrapMember, type SnapshotFile } from "./first-member.ts";
import {
  allowEmptyFlag,
  bootstrappedMemberOf,
  firstMemberFlags,
  identitiesOf,
  identityFlag,
} from "./flags.ts";
import { historiesOf, type Inheritance, inheritanceOf } from "./histories.ts";
import { clusterNamesOf, historyNamed } from "./latest.ts";
import { snapshotJson, snapshotTable } from "./list-output.ts";
import { manifestSuffix, removeManifest } from "./manifest.ts";
import { recordDamage } from "./record.ts";
import { type Result, ResultError, resultFlag, withJsonResult } from "./result.ts";
import {
  type ChosenSnapshot,
  checkSelection,
  damageOf,
  rethrowAsDamage,
  selectionFlags,
  selectSnapshot,
  warningOfReplacedFile,
} from "./selection.ts";
import { digestFault, fetchTo, hashCheckOf } from "./verify.ts";

export const locationHelp = `LOCATION is the snapshot file: s3://BUCKET/KEY, gs://BUCKET/KEY, azure://ACCOUNT/CONTAINER/KEY or a local path.\nThe result is one line of JSON.\n${storageHelp}`;

export const list: Command = {
  synopsis: "FOLDER [flags]",
  summary: "Lists the snapshots in a folder, oldest first, with the details from their manifests.",
  details: `FOLDER is a local directory, ${bucketForms}.\n${storageHelp}`,
  wordCount: [1, 1],
  flags: {
    wide: {
      help: "also print each snapshot's number of keys and history, and the snapshots whose file is missing",
    },
    ...formatFlag,
    ...storageFlags,
  },
  async run({ given, words: [dir = ""] }) {
    const format = wantsJson(given) ? snapshotJson : snapshotTable;
    const listed = await listSnapshots(await openStore(parseDir(dir, serversOf(given))));
    const isWide = given.isSet("wide");
    const stderr = listed
      .filter(({ problem, isMissing }) => problem !== undefined && (isWide || isMissing !== true))
      .map(({ name, problem }) => `Warning: ${plainLine(`${name}: ${problem}`)}\n`)
      .join("");
    return { exitCode: stderr === "" ? 0 : partialExitCode, stdout: format(listed, { isWide }), stderr };
  },
};

export const bootstrapCommand: Command = {
  synopsis: "LOCATION --data-dir DIR --name NAME --initial-advertise-peer-urls URL [flags]",
  summary: "Restores a stored snapshot for a single member, unless its data directory already contains data.",
  details: locationHelp,
  wordCount: [1, 1],
  flags: {
    ...firstMemberFlags,
    ...selectionFlags,
    ...allowEmptyFlag,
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
  // A user who names a history or a time expects its backups.
  const mayStartEmpty = given.isSet("allow-empty") && !given.has("history") && !given.has("before");
  let fetched: FetchedSnapshot | undefined;
  // The storage is accessed only if a restore is needed, so a member can restart while the storage is unreachable.
  const fetchInto = async (dir: string): Promise<SnapshotFile | undefined> => {
    if (mayStartEmpty && (await isEmptyDir(parseDir(words[0] ?? "", serversOf(given))))) return undefined;
    const path = join(dir, "artifact.db");
    fetched = await fetchSnapshot(context, path);
    const { chosen, digest, inheritance } = fetched;
    const fault = digestFault(digest, chosen.sha256);
    if (fault !== undefined) throw new Error(`the artifact is rejected: ${fault.message}`);
    return {
      path,
      digest,
      hashCheck: hashCheckOf(chosen.sha256 !== undefined),
      overrides: { ...inheritance },
    };
  };
  const result = await bootstrapMember(member, fetchInto).catch(async (error: Error) => {
    if (fetched === undefined || !(await recordDamage(fetched.chosen.store, fetched, log))) throw error;
    throw new ResultError(error.message, damageOf(fetched.chosen));
  });
  if (fetched === undefined) return result;
  const { artifact, skipped } = fetched.chosen;
  return {
    ...result,
    ...(given.isSet("latest") && { artifact }),
    lineage: fetched.inheritance?.lineage,
    ...skipped,
    ...(await warningOfReplacedFile(context, fetched.chosen, fetched.digest)),
  };
}

interface FetchedSnapshot {
  readonly chosen: ChosenSnapshot;
  readonly digest: Digest;
  /** Undefined unless a manifest describes exactly this file. */
  readonly inheritance: Inheritance | undefined;
}

async function fetchSnapshot(context: Context, path: string): Promise<FetchedSnapshot> {
  const chosen = await selectSnapshot(context, () => dirname(path));
  const digest = await fetchTo(chosen.store, path).catch(rethrowAsDamage(chosen));
  const { manifest } = chosen;
  return {
    chosen,
    digest,
    inheritance: manifest?.sha256 === digest.sha256 ? inheritanceOf(manifest) : undefined,
  };
}

export const deleteCommand: Command = {
  synopsis: "LOCATION [flags]",
  summary: "Deletes a snapshot and its manifest, or all snapshots of one history.",
  details: locationHelp,
  wordCount: [1, 1],
  flags: {
    history: { value: "ID", help: "treat LOCATION as a folder, and delete all snapshots of this history" },
    cluster: {
      value: "NAME",
      help: "with --history, only the snapshots of this cluster; required if several share the folder",
    },
    "ignore-missing": { variable: "ETCDLIKE_IGNORE_MISSING", help: "succeed if the snapshot does not exist" },
    ...resultFlag,
    ...storageFlags,
  },
  run: withJsonResult(async (context) => {
    const { given, words } = context;
    if (given.has("history")) return deleteHistory(context);
    const location = parseLocation(words[0] ?? "", serversOf(given));
    const store = await openStore(location);
    const isWrongName = !given.isSet("ignore-missing") && (await isAbsent(store));
    // A name without a current file can still have old versions and unfinished writes.
    await deleteSnapshot(store);
    if (isWrongName) throw new MissingArtifact(uriOf(location));
    return { artifact: { uri: uriOf(location) } };
  }),
};

async function deleteHistory({ given, words }: Context): Promise<Result> {
  const dir = await openStore(parseDir(words[0] ?? "", serversOf(given)));
  const described = describedOf(await listSnapshots(dir));
  const history = historyNamed(historiesOf(described), given.text("history") ?? "");
  const isNamed = ({ manifest }: DescribedSnapshot) => isOfCluster(manifest, given.value("cluster"));
  const snapshots = history.snapshots.filter(isNamed);
  // In a shared folder, an unfamiliar history can be that of another cluster that is still running.
  const isAmbiguous =
    clusterNamesOf(snapshots).length > 0 && clusterNamesOf(described.filter(isNamed)).length > 1;
  if (isAmbiguous || snapshots.length === 0) {
    const names = clusterNamesOf(history.snapshots).join(", ");
    throw new Error(
      `history ${history.id} was taken from ${names}, so name the cluster whose snapshots you want to delete with --cluster`,
    );
  }
  // The oldest go first, so that an interruption leaves the history's newest snapshots.
  for (const { name } of snapshots) await deleteSnapshot(dir.extendedBy(name));
  return { history: history.id, deleted: snapshots.length };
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
