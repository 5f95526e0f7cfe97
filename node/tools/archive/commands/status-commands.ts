// The commands `archive status|verify|delete`.

import { plainLine } from "../../../lib/text/plain-text.ts";
import { type CommandResult, fail, formatFlag, printed, wantsJson } from "../../command.ts";
import { identitiesOf, identityFlag } from "../../snapshot/flags.ts";
import { damageOf, overviewOf, rowsOf } from "../read/overview.ts";
import { ambiguityOf, notFoundError } from "../read/points.ts";
import { isUnchanged, type ReadBackJob, readBack } from "../read/read-back.ts";
import { checkKeys, verifyArchive } from "../restore/verify.ts";
import { deleteOldBootstraps, deleteRanges } from "../write/retention.ts";
import { type ArchiveContext, checkFlags, stalenessOf, withArchive } from "./flags.ts";
import { statusJson, statusText } from "./output.ts";
import { progressReporter } from "./workspace.ts";

/** Retention can delete a base snapshot while it is read only if a newer one exists, so a second attempt is rare. */
const attemptsMax = 3;

export const status = withArchive({
  synopsis: "LOCATION [flags]",
  summary: "Prints the times and revisions that can be restored, and fails if a file is missing or damaged.",
  details: `It reads the files of the latest state, except those that the archiver has recently read back.
With --age-identity, also checks that the key decrypts every base snapshot.`,
  flags: { ...formatFlag, ...checkFlags, ...identityFlag },
  async run(context) {
    const { given, archive, uri } = context;
    const isJson = wantsJson(given);
    const identities = identitiesOf(context);
    const { overview, damage } = await checkedOverviewOf(context);
    const newest = overview.ranges.at(-1);
    if (newest === undefined || rowsOf(overview.ranges).length === 0)
      return withProblems("", [...damage, `there is no archive with a base snapshot at ${uri}`]);
    const ambiguity = ambiguityOf(overview);
    const problems = [
      ...damage,
      ...(newest.bases.length === 0
        ? [`the newest part of timeline ${newest.record.timeline} has no base snapshot yet`]
        : []),
      ...(identities.length === 0 ? [] : await checkKeys(archive, overview, identities)),
      ...stalenessOf(given, overview),
      ...(ambiguity === undefined ? [] : [ambiguity]),
    ];
    return withProblems(isJson ? statusJson(overview, problems) : statusText(overview), problems);
  },
});

/** Returns the overview, and a message for each file that it or a read of the latest state's files finds missing or damaged. */
async function checkedOverviewOf(context: ArchiveContext) {
  const { archive } = context;
  for (let attempt = 0; attempt < attemptsMax; attempt++) {
    const overview = await overviewOf(archive, { trustsMarkers: true });
    const range = overview.ranges.at(-1);
    const base = range?.bases.at(-1);
    const onProgress = progressReporter(context);
    const faults = range && base ? await readUnchecked({ archive, range, base, onProgress }) : [];
    if (faults === undefined) continue;
    const texts = faults.map(({ error }) => error.message);
    return { overview, damage: [...new Set([...damageOf(overview), ...texts])] };
  }
  throw new Error(`retention has deleted the newest base snapshot ${attemptsMax} times while it was read`);
}

function readUnchecked(job: ReadBackJob) {
  const { range, base } = job;
  const checked = range.head instanceof Error ? undefined : range.head?.checked;
  return checked !== undefined && Date.now() < checked.untilMs && isUnchanged(job, checked)
    ? readBack(job, { readsBase: false, firstSequence: Math.max(checked.sequence, base.sequence) })
    : readBack(job, { readsBase: true, firstSequence: base.sequence });
}

export const verify = withArchive({
  synopsis: "LOCATION [flags]",
  summary: "Checks the checksum of every file and the chain of segments.",
  details: "With --age-identity, also decrypts the files.",
  flags: identityFlag,
  async run(context) {
    const options = { identities: identitiesOf(context), onProgress: progressReporter(context) };
    const { baseCount, segmentCount, problems } = await verifyArchive(context.archive, options);
    const verdict = problems.length === 0 ? "the archive is intact" : "the archive is damaged";
    return withProblems(
      `Checked ${baseCount} base snapshots and ${segmentCount} segments: ${verdict}.\n`,
      problems,
    );
  },
});

export const deleteTimeline = withArchive({
  synopsis: "LOCATION --timeline N [flags]",
  summary: "Deletes a timeline that retention keeps.",
  flags: {
    timeline: { value: "N", help: "the timeline to delete" },
    yes: { help: "really delete; without it, only print what would be deleted" },
  },
  async run({ given, archive }) {
    const timeline = given.integer("timeline", 0) ?? fail("--timeline is required");
    const overview = await overviewOf(archive);
    const ranges = overview.ranges.filter(({ record }) => record.timeline === timeline);
    if (ranges.length === 0) throw notFoundError(overview, { kind: "latest", timeline });
    if (!overview.ranges.some((range) => range.spans.length > 0 && !ranges.includes(range)))
      throw new Error(`not deleting timeline ${timeline}, because no other timeline can be restored`);
    const table = statusText({ ...overview, ranges });
    if (!given.isSet("yes"))
      return withProblems(table, ["nothing was deleted: pass --yes to delete this timeline"]);
    await deleteOldBootstraps(archive, overview);
    return printed(
      `${table}Deleted timeline ${timeline}, with ${await deleteRanges(archive, ranges)} files.\n`,
    );
  },
});

function withProblems(stdout: string, problems: readonly string[]): CommandResult {
  const stderr = problems.map((problem) => `Error: ${plainLine(problem)}\n`).join("");
  return { exitCode: problems.length === 0 ? 0 : 1, stdout, stderr };
}
