// The commands `archive status|verify|delete`.

import { plainLine } from "../../lib/text/plain-text.ts";
import { type CommandResult, fail, formatFlag, printed, wantsJson } from "../command.ts";
import { identitiesOf, identityFlag } from "../snapshot/flags.ts";
import { checkFlags, stalenessOf, withArchive } from "./flags.ts";
import { statusJson, statusText } from "./output.ts";
import { damageOf, isBlocking, overviewOf, rowsOf } from "./overview.ts";
import { ambiguityOf, notFoundError } from "./points.ts";
import { deleteRanges } from "./retention.ts";
import { checkKeys, verifyArchive } from "./verify.ts";
import { progressReporter } from "./workspace.ts";

export const status = withArchive({
  synopsis: "LOCATION [flags]",
  summary: "Prints the times and revisions that can be restored, and the files that are missing.",
  details: "With --age-identity, also checks that the key decrypts every base snapshot.",
  flags: { ...formatFlag, ...checkFlags, ...identityFlag },
  async run(context) {
    const { given, archive, uri } = context;
    const isJson = wantsJson(given);
    const overview = await overviewOf(archive);
    const all = damageOf(overview);
    const newest = overview.ranges.at(-1);
    if (newest === undefined || rowsOf(overview.ranges).length === 0)
      return withProblems("", [...all, `there is no archive with a base snapshot at ${uri}`]);
    // Damage that is followed by an intact base snapshot is only a warning, unless --check is set.
    const oldDamage = overview.ranges
      .flatMap((range) =>
        range.damage.filter(
          (one) => one.sequence !== undefined && (range !== newest || !isBlocking(range, one)),
        ),
      )
      .map(({ text }) => text)
      .filter(() => !given.isSet("check"));
    const identities = identitiesOf(context);
    const ambiguity = given.isSet("check") ? ambiguityOf(overview) : undefined;
    const errors = [
      ...all.filter((text) => !oldDamage.includes(text)),
      ...(newest.bases.length === 0 ? [`range ${newest.record.number} has no base snapshot yet`] : []),
      ...(identities.length === 0 ? [] : await checkKeys(archive, overview, identities)),
      ...stalenessOf(given, overview),
      ...(ambiguity === undefined ? [] : [ambiguity]),
    ];
    const result = withProblems(
      isJson ? statusJson(overview, [...oldDamage, ...errors]) : statusText(overview),
      errors,
    );
    return {
      ...result,
      stderr: oldDamage.map((text) => `Warning: ${plainLine(text)}\n`).join("") + result.stderr,
    };
  },
});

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
    return printed(
      `${table}Deleted timeline ${timeline}, with ${await deleteRanges(archive, ranges)} files.\n`,
    );
  },
});

function withProblems(stdout: string, problems: readonly string[]): CommandResult {
  const stderr = problems.map((problem) => `Error: ${plainLine(problem)}\n`).join("");
  return { exitCode: problems.length === 0 ? 0 : 1, stdout, stderr };
}
