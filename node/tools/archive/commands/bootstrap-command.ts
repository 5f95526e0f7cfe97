// The command `archive bootstrap`, which gives the first member of a new cluster its data.

import { createReadStream } from "node:fs";
import { raisedRevision } from "../../../common/start-revision.ts";
import { withDeadline } from "../../../lib/deadline.ts";
import { isEmptyDir } from "../../object-store/location.ts";
import { checkAge, maxAgeFlag } from "../../snapshot/backup-age.ts";
import { digestOf } from "../../snapshot/digest.ts";
import { bootstrapMember, type FirstMemberOptions } from "../../snapshot/first-member.ts";
import * as shared from "../../snapshot/flags.ts";
import { type Result, resultFlag, withJsonResult } from "../../snapshot/result.ts";
import { type Overview, overviewOf } from "../read/overview.ts";
import { summaryOf, type Target } from "../read/points.ts";
import { ancestryOf, clusterIdsOf, recordBootstrap } from "../restore/ancestry.ts";
import { restoreJobOf, restoreToSnapshot } from "../restore/restore.ts";
import { highestKnownRevisionOf } from "../restore/restore-record.ts";
import { type ArchiveContext, pointFlags, targetOf, withArchive } from "./flags.ts";
import { progressReporter } from "./workspace.ts";

const recordTimeoutMs = 30_000;

export const bootstrap = withArchive({
  synopsis: "LOCATION --data-dir DIR --name NAME [flags]",
  summary: "Restores an archive for a single member, unless its data directory already contains data.",
  details: `It records the restore in the archive, whose latest state is then the restored one.
The result is one line of JSON.`,
  flags: {
    ...pointFlags,
    ...shared.firstMemberFlags,
    ...shared.defaultMemberFlags,
    ...shared.identityFlag,
    ...resultFlag,
    ...shared.allowEmptyFlag,
    ...maxAgeFlag,
    "bump-from-highest": {
      variable: "ETCDLIKE_BUMP_FROM_HIGHEST",
      help: "count --bump-revision from the highest revision of any timeline",
    },
    "record-restore": {
      variable: "ETCDLIKE_RECORD_RESTORE",
      default: "true",
      help: "pass false for a copy or a drill, which does not take the archived cluster's place",
    },
  },
  run: withJsonResult(runBootstrap),
});

async function runBootstrap(context: ArchiveContext): Promise<Result> {
  const { given, archive, location } = context;
  const target = targetOf(given);
  const member = shared.bootstrappedMemberOf(context);
  const isRecorded = given.isSet("record-restore");
  // A user who names a timeline or a point expects the archive to exist.
  const mayStartEmpty =
    given.isSet("allow-empty") && target.kind === "latest" && target.timeline === undefined;
  let restored: Awaited<ReturnType<typeof restoreInto>> | undefined;
  const result = await bootstrapMember(member, async (directory) => {
    if (mayStartEmpty && (await isEmptyDir(location))) return undefined;
    restored = await restoreInto(directory, context, { target, member });
    return restored.file;
  });
  if (restored === undefined) return result;
  const { overview, record, report } = restored;
  const recordError = isRecorded ? await errorTextOf(recordBootstrap(archive, overview, record)) : undefined;
  return { ...result, ...report, recordError };
}

/** A cluster without its record is better than none, so a failure is only reported. */
async function errorTextOf(recording: Promise<void>): Promise<string | undefined> {
  const lateError = () => new Error(`the storage has not responded within ${recordTimeoutMs / 1000} s`);
  return withDeadline(recording, recordTimeoutMs, lateError).then(
    () => undefined,
    ({ message }: Error) => message.slice(0, 500),
  );
}

/** Writes the target's snapshot into the directory. */
async function restoreInto(
  directory: string,
  context: ArchiveContext,
  { target, member }: { readonly target: Target; readonly member: FirstMemberOptions },
) {
  const { given, archive, uri } = context;
  const identities = shared.identitiesOf(context);
  const workspace = { directory, identities, onProgress: progressReporter(context) };
  const overview = await overviewOf(archive);
  const job = await restoreJobOf({ archive, overview, workspace }, target);
  const { point } = job;
  const summary = await summaryOf(archive, overview, { target, point });
  checkAge(given, summary);
  const { path, timeline, revision, position, index, totalKeys } = await restoreToSnapshot(job);
  const ancestry = ancestryOf(overview, point, member.replaces);
  const startRevision = await startRevisionOf(context, { member, overview, revision });
  const digest = await digestOf(createReadStream(path, { highWaterMark: 1 << 20 }));
  const times = { timeMs: Date.parse(summary.takenAt), startedMs: Date.now() };
  return {
    overview,
    file: { path, digest, hashCheck: "required" as const, overrides: { ...ancestry, startRevision } },
    record: { ...times, range: point.range, ancestry, index, revision, startRevision },
    report: {
      archive: { uri, timeline, revision, position },
      lineage: clusterIdsOf(overview, point.range),
      backup: { takenAt: summary.takenAt, revision, totalKeys },
    },
  };
}

/** Returns the new cluster's first revision. `revision` is the restored one. */
async function startRevisionOf(
  { given, archive }: ArchiveContext,
  { member, overview, revision }: { member: FirstMemberOptions; overview: Overview; revision: number },
): Promise<number> {
  const isFromHighest =
    member.bumpRevision > 0 && (given.isSet("bump-from-highest") || !given.has("bump-revision"));
  const highest = isFromHighest ? await highestKnownRevisionOf(archive, overview) : 0;
  return raisedRevision(Math.max(revision, highest), member);
}
