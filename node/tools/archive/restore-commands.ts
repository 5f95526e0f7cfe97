// The commands `archive restore|rehearse|bootstrap`.

import { createReadStream, existsSync } from "node:fs";
import { dirname, resolve } from "node:path";
import type { Arguments, Flags } from "../../common/cli/flags.ts";
import { joinLineages, type Lineage } from "../../common/lineage.ts";
import type { Sharing } from "../../lib/files/private-files.ts";
import { plainLine } from "../../lib/text/plain-text.ts";
import { type CommandResult, fail, printed, uintOf } from "../command.ts";
import { connectionFlags, loginOf, withMembers } from "../connection.ts";
import {
  checkRestore,
  fewerMembersWarning,
  nearestDirectory,
  type RestoreOptions,
  restoreSnapshot,
} from "../datadir/snapshot-restore.ts";
import { FileStore } from "../object-store/file-store.ts";
import { serversOf } from "../object-store/flags.ts";
import { isEmptyDir } from "../object-store/location.ts";
import { directoryIdsOf } from "../snapshot/descent.ts";
import { digestOf } from "../snapshot/digest.ts";
import { bootstrapMember } from "../snapshot/first-member.ts";
import * as shared from "../snapshot/flags.ts";
import { type Result, resultFlag, withJsonResult } from "../snapshot/result.ts";
import type { Archive } from "./archive.ts";
import { type ArchiveContext, checkFlags, stalenessOf, targetFlags, targetOf, withArchive } from "./flags.ts";
import { ArchiveError } from "./format.ts";
import { unknownCluster } from "./legacy.ts";
import { ancestryOf } from "./lineage.ts";
import { damageOf, highestRevisionOf, type Overview, overviewOf } from "./overview.ts";
import { findPoint, type Target } from "./points.ts";
import type { RangeRecord } from "./records.ts";
import { rehearse } from "./rehearse.ts";
import type { RestoreJob, Workspace } from "./replay.ts";
import {
  type Ancestry,
  countKeys,
  type RestoredState,
  type RestoreResult,
  restoreToSnapshot,
  trialRestore,
} from "./restore.ts";
import { hasEtcdSource, restoreForEtcd } from "./restore-for-etcd.ts";
import { progressReporter, withWorkspace, workspaceFlags } from "./workspace.ts";

const layouts = ["etcd", "etcdlike"] as const;

const pointFlags: Flags = {
  ...targetFlags,
  "to-position": { value: "RANGE:INDEX", help: "the state that an earlier rehearsal has reported" },
};

export const restore = withArchive({
  synopsis: "LOCATION [--to-time TIME | --to-revision N] (--data-dir DIR | --out FILE) [flags]",
  summary: "Creates a data directory or an etcd snapshot file from an archive.",
  details: "Without a target, restores the latest state.",
  flags: {
    ...pointFlags,
    out: { value: "FILE", help: "write an etcd snapshot file instead of a data directory" },
    layout: {
      value: "etcd|etcdlike",
      help: "the program that the data directory is for (default: etcd under the name etcdutl, or if the archive has entries from etcd)",
    },
    ...{ ...shared.restoreFlags, ...workspaceFlags },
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
    ...shared.loginCheckFlag,
    ...workspaceFlags,
    ...resultFlag,
    ...connectionFlags,
  },
  run: withJsonResult(runRehearsal),
});

export const bootstrap = withArchive({
  synopsis: "LOCATION --data-dir DIR --name NAME [flags]",
  summary: "Restores an archive for a single member, unless its data directory already contains data.",
  details: "The result is one line of JSON.",
  flags: {
    ...{
      ...pointFlags,
      ...shared.firstMemberFlags,
      ...shared.defaultMemberFlags,
      ...shared.identityFlag,
      ...resultFlag,
    },
    ...shared.allowEmptyFlag,
    "bump-from-highest": {
      variable: "ETCDLIKE_BUMP_FROM_HIGHEST",
      help: "count --bump-revision from the highest revision of any timeline",
    },
  },
  run: withJsonResult(runBootstrap),
});

/** The output is created only after the whole replay has succeeded. */
async function runRestore(context: ArchiveContext): Promise<CommandResult> {
  const { given, archive, write } = context;
  const target = targetOf(given);
  const out = given.text("out") ?? "";
  if (out !== "")
    for (const name of ["data-dir", "wal-dir", "layout", "root-password-file"]) given.oneOf("out", name);
  const options = out === "" ? shared.restoreOptionsOf(context) : undefined;
  if (options !== undefined) await checkRestore(options);
  const bumpRevision = options?.bumpRevision ?? snapshotBumpOf(given);
  const layout =
    given.parsed("layout", "etcd or etcdlike", (text) => layouts.find((one) => one === text)) ??
    options?.layout;
  // With a relative time or the latest state as the target, members restored one by one would get different data.
  if (new Set(options?.initialCluster.map(({ name }) => name)).size > 1) {
    const advice = "every member must be restored to the same revision, so name it with --to-revision";
    if (/ago\s*$/i.test(given.text("to-time") ?? "")) fail(`--to-time is relative, but ${advice}`);
    if (target.kind === "latest")
      write(2, `Warning: if the archiver is still running, the latest state can change: ${advice}\n`);
  }
  if (existsSync(out)) throw new Error(`${out} exists`);
  const overview = await overviewOf(archive);
  const output = options?.dataDir ?? out;
  const restoreIn = async (workspace: Workspace) => {
    const job = await restoreJobOf({ archive, overview, workspace }, target);
    const ancestry = { range: job.point.range.id, lineage: lineageOfRange(overview, job.point.range) };
    const isForEtcd = layout === undefined ? hasEtcdSource(overview) : layout === "etcd";
    const restoreDataDir = isForEtcd ? restoreForEtcd : restoreForEtcdlike;
    const { revision, timeline, memberCount } =
      options === undefined
        ? await restoreToFile(job, { out, sharing: serversOf(given) }, { ancestry, bumpRevision })
        : await restoreDataDir(job, options, ancestry);
    const missing = highestRevisionOf(overview) - revision;
    if (bumpRevision > 0 && bumpRevision <= missing) {
      const advice = `Clients that have seen it will miss changes; restore again with a --bump-revision well above ${missing}`;
      write(2, `Warning: the cluster has already been at revision ${revision + missing}. ${advice}\n`);
    }
    if (options !== undefined) write(2, fewerMembersWarning(options, memberCount));
    return printed(`Restored revision ${revision} of timeline ${timeline} to ${plainLine(output)}\n`);
  };
  return withWorkspace(context, restoreIn, nearestDirectory(dirname(resolve(output))));
}

/** Unlike for a data directory, --mark-compacted is accepted without a bump, and then has no effect. */
function snapshotBumpOf(given: Arguments): number {
  const bumpRevision = uintOf(given, "bump-revision");
  if (bumpRevision > 0 && !given.isSet("mark-compacted")) fail("--bump-revision needs --mark-compacted");
  return bumpRevision;
}

async function restoreToFile(
  job: RestoreJob,
  { out, sharing }: { readonly out: string; readonly sharing: Sharing },
  standalone: { readonly ancestry: Ancestry; readonly bumpRevision: number },
): Promise<RestoreResult> {
  const { path, ...result } = await restoreToSnapshot(job, standalone);
  if (await new FileStore(out, sharing).write(createReadStream(path, { highWaterMark: 1 << 20 })))
    return result;
  throw new Error(`${out} exists`);
}

async function restoreForEtcdlike(
  job: RestoreJob,
  options: Omit<RestoreOptions, "path">,
  ancestry: Ancestry,
): Promise<RestoreResult> {
  const { path, ...result } = await restoreToSnapshot(job);
  await restoreSnapshot({ ...options, path, ...ancestry, layout: "etcdlike" });
  return result;
}

async function restoreJobOf(
  { archive, overview, workspace }: { archive: Archive; overview: Overview; workspace: Workspace },
  target: Target,
) {
  const point = await findPoint(archive, target, {
    overview,
    countKeys: (one) => countKeys({ archive, point: one, workspace }),
  });
  return { archive, point, workspace };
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
    const restored = await withWorkspace(context, async (workspace) =>
      cluster === undefined
        ? trialRestore(await restoreJobOf({ archive, overview, workspace }, target), { loginCheck })
        : rehearse({ archive, overview, workspace }, cluster),
    );
    const highestRevision = Math.max(restored.revision, highestRevisionOf(overview));
    return { archive: { uri }, verification: { isSound: true, ...restored, highestRevision, isCompared } };
  } catch (error) {
    if (!(error instanceof ArchiveError)) throw error;
    const message = error.message.slice(0, 2_000);
    return { archive: { uri }, verification: { isSound: false, reason: "NotRestorable", message } };
  }
}

async function runBootstrap(context: ArchiveContext): Promise<Result> {
  const { given, archive, location, uri } = context;
  const target = targetOf(given);
  let reached: RestoredState | undefined;
  const member = shared.firstMemberOf(context);
  const isFromHighest = given.isSet("bump-from-highest") && member.bumpRevision > 0;
  // A user who names a timeline or a point expects the archive to exist.
  const mayStartEmpty =
    given.isSet("allow-empty") && target.kind === "latest" && target.timeline === undefined;
  let clusterIds: Lineage | undefined;
  const result = await bootstrapMember(member, async (directory) => {
    if (mayStartEmpty && (await isEmptyDir(location))) return undefined;
    const workspace = {
      directory,
      identities: shared.identitiesOf(context),
      onProgress: progressReporter(context),
    };
    const overview = await overviewOf(archive);
    const job = await restoreJobOf({ archive, overview, workspace }, target);
    const { path, memberCount: _, ...rest } = await restoreToSnapshot(job);
    reached = rest;
    const { range } = job.point;
    clusterIds = clusterIdsOfRange(overview, range);
    const more = isFromHighest ? Math.max(0, highestRevisionOf(overview) - rest.revision) : 0;
    return {
      path,
      overrides: {
        range: range.id,
        lineage: lineageOfRange(overview, range),
        bumpRevision: member.bumpRevision + more,
      },
      digest: await digestOf(createReadStream(path, { highWaterMark: 1 << 20 })),
      hashCheck: "required",
    };
  });
  return { ...result, ...(reached && { archive: { uri, ...reached }, lineage: clusterIds }) };
}

/** Returns the lineage that a restored data directory inherits. Cluster IDs can recur, so it has IDs of data directories. */
function lineageOfRange({ ranges }: Overview, range: RangeRecord): Lineage {
  return joinLineages(...ancestryOf(ranges, range).map(({ members }) => directoryIdsOf(members)));
}

/** Returns the same lineage as cluster IDs, for the operator, whose clusters never share one. */
function clusterIdsOfRange({ ranges }: Overview, range: RangeRecord): Lineage {
  const ids = ancestryOf(ranges, range).map(({ clusterId }) => clusterId);
  return joinLineages(ids.filter((id) => id !== unknownCluster));
}
