// The commands `archive restore|rehearse`.

import { createReadStream, existsSync } from "node:fs";
import { dirname, resolve } from "node:path";
import type { Arguments } from "../../../common/cli/flags.ts";
import { startRevisionAbove } from "../../../common/start-revision.ts";
import { canStartText } from "../../../core/membership/etcd-releases.ts";
import type { Sharing } from "../../../lib/files/private-files.ts";
import { plainLine } from "../../../lib/text/plain-text.ts";
import { type CommandResult, fail, printed, uintOf } from "../../command.ts";
import { connectionFlags, loginOf, withMembers } from "../../connection.ts";
import {
  checkRestore,
  fewerMembersWarning,
  nearestDirectory,
  type RestoreOptions,
  restoreSnapshot,
} from "../../datadir/snapshot-restore.ts";
import { FileStore } from "../../object-store/file-store.ts";
import { serversOf } from "../../object-store/flags.ts";
import * as shared from "../../snapshot/flags.ts";
import { type Result, reportOnlyFlag, resultFlag, withJsonResult } from "../../snapshot/result.ts";
import type { Archive } from "../format/archive.ts";
import { ArchiveError } from "../format/format.ts";
import { damageOf, highestRevisionOf, overviewOf, timeText } from "../read/overview.ts";
import { summaryOf, type Target } from "../read/points.ts";
import { ancestryOf } from "../restore/ancestry.ts";
import { rehearse } from "../restore/rehearse.ts";
import type { RestoreJob, Workspace } from "../restore/replay.ts";
import {
  type NewTimeline,
  type RestoredState,
  type RestoreResult,
  restoreJobOf,
  restoreToSnapshot,
  type Start,
  trialRestore,
} from "../restore/restore.ts";
import { hasEtcdSource, restoreForEtcd } from "../restore/restore-for-etcd.ts";
import { highestKnownRevisionOf, type RestoreRequest, takePartInRestore } from "../restore/restore-record.ts";
import { type ArchiveContext, checkFlags, pointFlags, stalenessOf, targetOf, withArchive } from "./flags.ts";
import { withWorkspace, workspaceFlags } from "./workspace.ts";

const layouts = ["etcd", "etcdlike"] as const;

export const restore = withArchive({
  synopsis: "LOCATION [--to-time TIME | --to-revision N] (--data-dir DIR | --out FILE) [flags]",
  summary: "Creates a data directory or an etcd snapshot file from an archive.",
  details: `Without a target, restores the latest state. The new cluster starts above every revision that the old one can have had.
For several members, the command records that revision in the archive, so that all get the same one.`,
  flags: {
    ...pointFlags,
    out: { value: "FILE", help: "write an etcd snapshot file instead of a data directory" },
    layout: {
      value: "etcd|etcdlike",
      help: "the program that the data directory is for (default: etcd under the name etcdutl, or if the archive has entries from etcd)",
    },
    ...{ ...shared.restoreFlags, ...workspaceFlags },
    "bump-revision": {
      value: "N",
      help: "increase the revision by exactly N, and write nothing to the archive; 0 keeps the revision and the history",
    },
    "mark-compacted": {
      help: "accepted as in etcdutl; a raised revision always marks the earlier ones as compacted",
    },
    "scratch-dir": { value: "DIR", help: "directory for temporary files (default: next to the output)" },
  },
  ignores: shared.ignoredByRestore,
  run: runRestore,
});

export const rehearseCommand = withArchive({
  synopsis: "LOCATION [--endpoints URL,... | --to-time TIME | --to-revision N] [flags]",
  summary: "Restores an archive into a temporary directory, to prove that this works.",
  details: `With --endpoints, compares the KV hash with the running cluster's, and --check-login has no effect.
The result is one line of JSON.`,
  flags: {
    ...pointFlags,
    ...checkFlags,
    check: { help: "also fail if the archive is stale, or has damage that this restore does not need" },
    ...shared.loginCheckFlag,
    ...workspaceFlags,
    ...resultFlag,
    ...reportOnlyFlag,
    ...connectionFlags,
  },
  run: withJsonResult(runRehearsal),
});

/** The output is created only after the whole replay has succeeded. */
async function runRestore(context: ArchiveContext): Promise<CommandResult> {
  const { given, archive, write, log } = context;
  const target = targetOf(given);
  const bumpRevision = bumpRevisionOf(given);
  const out = given.text("out") ?? "";
  if (out !== "")
    for (const name of ["data-dir", "wal-dir", "layout", "root-password-file"]) given.oneOf("out", name);
  const options = out === "" ? shared.restoreOptionsOf(context) : undefined;
  const cluster = options && (await checkRestore(options));
  const hasPeers = (cluster?.members.length ?? 1) > 1;
  const layout =
    given.parsed("layout", "etcd or etcdlike", (text) => layouts.find((one) => one === text)) ??
    options?.layout;
  if (hasPeers) checkCommonTarget(context, target, bumpRevision);
  if (existsSync(out)) throw new Error(`${out} exists`);
  const overview = await overviewOf(archive);
  const highestRevision = await highestKnownRevisionOf(archive, overview);
  let start: ChosenStart = { startRevision: 0 };
  const startOf = async (state: RestoredState): Promise<Start> => {
    const request = { highestRevision, state, isLatest: target.kind === "latest", cluster };
    start = await chooseStart(archive, request, bumpRevision);
    return start;
  };
  const output = options?.dataDir ?? out;
  const restoreIn = async (workspace: Workspace) => {
    const job = await restoreJobOf({ archive, overview, workspace }, target);
    const history = { ancestry: ancestryOf(overview, job.point), startOf, log };
    if (options === undefined) return restoreToFile(job, { out, sharing: serversOf(given) }, history);
    const isForEtcd = layout === undefined ? hasEtcdSource(overview) : layout === "etcd";
    return (isForEtcd ? restoreForEtcd : restoreForEtcdlike)(job, options, history);
  };
  const result = await withWorkspace(context, restoreIn, nearestDirectory(dirname(resolve(output))));
  const { revision, timeline, memberCount, etcdReleases } = result;
  const { startRevision, advice: startAdvice } = start;
  if (bumpRevision !== undefined && startRevision > 0 && startRevision <= highestRevisionOf(overview)) {
    const advice = "Clients that have seen it will miss changes; restore again without --bump-revision";
    write(2, `Warning: the cluster has already been at revision ${highestRevisionOf(overview)}. ${advice}\n`);
  }
  if (options !== undefined) write(2, fewerMembersWarning(options, memberCount));
  const lines = [`Restored revision ${revision} of timeline ${timeline} to ${plainLine(output)}`];
  if (startRevision > 0)
    lines.push(`The cluster starts at revision ${startRevision}, and all earlier revisions are compacted.`);
  if (startAdvice !== undefined) lines.push(startAdvice);
  return printed(`${lines.join("\n")}\n${canStartText(etcdReleases)}.\n`);
}

interface ChosenStart extends Start {
  /** What the user must do for the other members. */
  readonly advice?: string;
}

/** `request.cluster` is undefined for a snapshot file. */
async function chooseStart(
  archive: Archive,
  {
    cluster,
    ...request
  }: Omit<RestoreRequest, "cluster"> & { readonly cluster: RestoreRequest["cluster"] | undefined },
  bumpRevision: number | undefined,
): Promise<ChosenStart> {
  if (bumpRevision !== undefined)
    return { startRevision: bumpRevision && request.state.revision + bumpRevision };
  const startRevision = startRevisionAbove(request.highestRevision, Date.now());
  if (cluster === undefined)
    return {
      startRevision,
      advice: "Restore all members from this file, because another run gives another revision.",
    };
  if (cluster.members.length === 1) return { startRevision };
  const { isFirst, ...start } = await takePartInRestore(archive, { ...request, cluster });
  const advice = isFirst
    ? "This member begins a new restore. Restore each other member now, even if you have restored it before."
    : "This member joins the restore that another one has begun.";
  return { ...start, advice };
}

/** Returns undefined if the command chooses the revision. --mark-compacted is implied by every bump. */
function bumpRevisionOf(given: Arguments): number | undefined {
  const amount = given.has("bump-revision") ? uintOf(given, "bump-revision") : undefined;
  if (amount !== 0 && given.has("mark-compacted") && !given.isSet("mark-compacted"))
    fail("--mark-compacted=false needs --bump-revision 0");
  return amount;
}

/** With a relative time or the latest state as the target, members restored one by one could get different data. */
function checkCommonTarget(
  { given, write }: ArchiveContext,
  target: Target,
  bumpRevision: number | undefined,
): void {
  const advice = "every member must be restored to the same revision, so name it with --to-revision";
  if (/ago\s*$/i.test(given.text("to-time") ?? "")) fail(`--to-time is relative, but ${advice}`);
  // Without --bump-revision, the record of the first member's restore guards the others.
  if (target.kind === "latest" && bumpRevision !== undefined)
    write(2, `Warning: if the archiver is still running, the latest state can change: ${advice}\n`);
}

async function restoreToFile(
  job: RestoreJob,
  { out, sharing }: { readonly out: string; readonly sharing: Sharing },
  history: NewTimeline,
): Promise<RestoreResult> {
  const { path, ...result } = await restoreToSnapshot(job, history);
  if (await new FileStore(out, sharing).write(createReadStream(path, { highWaterMark: 1 << 20 })))
    return result;
  throw new Error(`${out} exists`);
}

async function restoreForEtcdlike(
  job: RestoreJob,
  options: Omit<RestoreOptions, "path">,
  { ancestry, startOf }: NewTimeline,
): Promise<RestoreResult> {
  const { path, ...result } = await restoreToSnapshot(job);
  await restoreSnapshot({ ...options, path, ...ancestry, ...(await startOf(result)), layout: "etcdlike" });
  return { ...result, etcdReleases: [] };
}

async function runRehearsal(context: ArchiveContext): Promise<Result> {
  const { given, archive, uri } = context;
  const target = targetOf(given);
  const isLatest = target.kind === "latest" && target.timeline === undefined;
  if (given.has("endpoints") && !isLatest)
    fail("--endpoints compares the cluster's current revision, so it excludes a target");
  const isCompared = isLatest && (given.text("endpoints") ?? given.value("discovery-srv")) !== undefined;
  const cluster = isCompared ? await withMembers(context) : undefined;
  const loginCheck = given.isSet("check-login") ? { login: loginOf(given) } : undefined;
  try {
    const overview = await overviewOf(archive);
    const [stale] = isLatest ? stalenessOf(given, overview) : [];
    if (stale !== undefined) throw new ArchiveError(stale);
    const [damage] = given.isSet("check") ? damageOf(overview) : [];
    if (damage !== undefined) throw new ArchiveError(damage);
    const { takenAt, ...restored } = await withWorkspace(context, async (workspace) => {
      if (cluster !== undefined) {
        const takenAt = timeText(Date.now());
        return { ...(await rehearse({ archive, overview, workspace }, cluster)), takenAt };
      }
      const job = await restoreJobOf({ archive, overview, workspace }, target);
      const { takenAt } = await summaryOf(archive, overview, { target, point: job.point });
      return { ...(await trialRestore(job, { loginCheck })), takenAt };
    });
    const highestRevision = Math.max(restored.revision, highestRevisionOf(overview));
    return {
      archive: { uri },
      verification: { isSound: true, ...restored, highestRevision, isCompared },
      backup: { takenAt, revision: restored.revision, totalKeys: restored.totalKeys },
    };
  } catch (error) {
    if (!(error instanceof ArchiveError)) throw error;
    const message = error.message.slice(0, 2_000);
    return { archive: { uri }, verification: { isSound: false, reason: "NotRestorable", message } };
  }
}
