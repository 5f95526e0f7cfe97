// The short report for a person: how many keys came back, what is certain, what is lost, and the next step.

import { tableLines } from "../../../common/cli/table.ts";
import { canStartText } from "../../../core/membership/etcd-releases.ts";
import { plainLine } from "../../../lib/text/plain-text.ts";
import type { Loss } from "../losses.ts";
import type { KeyCount, KeyCounts } from "./key-counts.ts";
import type { Findings, Tally } from "./report.ts";

export interface Summary {
  readonly findings: Findings;
  readonly warnings: readonly string[];
  /** The file with the complete list, if there is one. */
  readonly listPath: string | undefined;
  readonly target: { readonly flag: "data-dir" | "snapshot-file"; readonly path: string };
  readonly end: "created" | "needs consent" | "failed";
}

const resourceRowsMax = 12;

export function summaryText({ findings, warnings, listPath, target, end }: Summary): string {
  const { counts, position, basis } = findings;
  const verb = end === "created" ? "Recovered" : "Found";
  const blocks = [
    [
      `${verb} ${amount(counts.total.recovered, "key")} at revision ${position.revision}.`,
      `Source: ${basis}.`,
    ],
    resourceTable(counts),
    section("Certain", certainties(findings)),
    section("Lost or uncertain", lossLines(findings)),
    section("Warnings", warnings),
    listPath === undefined ? [] : [`The complete list is in ${listPath}`],
    section("Next step", nextSteps({ findings, target, end })),
  ];
  const paragraphs = blocks
    .filter((lines) => lines.length > 0)
    .map((lines) => lines.map(plainLine).join("\n"));
  return `${paragraphs.join("\n\n")}\n`;
}

/** Shows the resource types with listed keys first, and then the largest. */
function resourceTable({ byResourceType }: KeyCounts): readonly string[] {
  if (byResourceType.size === 0) return [];
  const rows = [...byResourceType].sort(
    ([, a], [, b]) => b.missing - a.missing || b.uncertain - a.uncertain || b.recovered - a.recovered,
  );
  const rest = rows.splice(resourceRowsMax);
  const sum = (column: keyof KeyCount) => rest.reduce((total, [, counts]) => total + counts[column], 0);
  if (rest.length > 0) {
    const counts = { recovered: sum("recovered"), uncertain: sum("uncertain"), missing: sum("missing") };
    rows.push([amount(rest.length, "other type"), counts]);
  }
  return tableLines([
    ["RESOURCE TYPE", "RECOVERED", "OF THESE UNCERTAIN", "KNOWN TO BE MISSING"],
    ...rows.map(([type, { recovered, uncertain, missing }]) => [type, recovered, uncertain, missing]),
  ]);
}

function certainties(findings: Findings): string[] {
  const { counts, lossesByKind, hasChecksums, lastKnownRevision, unverifiedCount } = findings;
  const unlisted = amount(counts.total.recovered - counts.total.uncertain, "key");
  const lines = [];
  if (lossesByKind.size === 0) lines.push("The files show no loss.");
  else if (lastKnownRevision < Infinity)
    lines.push(`The files show no loss for ${unlisted}, as of revision ${lastKnownRevision}.`);
  else lines.push(`The files show no loss for ${unlisted}.`);
  if (!hasChecksums) lines.push("etcd's store has no checksums, so a flipped bit in it would not show.");
  if (unverifiedCount > 0)
    lines.push(
      `Nothing suggests damage in ${amount(unverifiedCount, "large value")} that cannot be verified.`,
    );
  return lines;
}

function lossLines({ counts, lossesByKind }: Findings): string[] {
  const { missing, uncertain } = counts.total;
  const examplesOf = (kind: Loss["kind"]) => examples(kind, lossesByKind.get(kind));
  const v2Count = lossesByKind.get("v2")?.count ?? 0;
  return [
    ...(lossesByKind.has("revisions") ? ["Possibly missing: keys and changes whose names are unknown."] : []),
    ...(missing > 0 ? [`Missing: ${amount(missing, "key")} whose names are known.`] : []),
    ...(uncertain > 0
      ? [`Recovered, but possibly outdated, deleted or damaged: ${amount(uncertain, "key")}.`]
      : []),
    ...(v2Count > 0 ? [`Left behind: ${amount(v2Count, "key")} of the v2 API.`] : []),
    ...(["revisions", "key", "value", "outdated", "v2", "lease", "auth", "alarm"] as const).flatMap(
      examplesOf,
    ),
  ];
}

function examples(kind: Loss["kind"], tally: Tally | undefined): string[] {
  if (tally === undefined) return [];
  const moreCount = tally.count - tally.first.length;
  return [...tally.first, ...(moreCount > 0 ? [`and ${moreCount} more of the kind "${kind}"`] : [])].map(
    (text) => `- ${text}`,
  );
}

function nextSteps({ findings, target, end }: Pick<Summary, "findings" | "target" | "end">): string[] {
  if (end === "failed") return [];
  if (end === "needs consent")
    return [
      "Nothing was created. If another member or a backup has more, use that.",
      "Otherwise run the same command again with --accept-loss.",
    ];
  const steps =
    target.flag === "data-dir"
      ? [`Start the member with --data-dir ${target.path}`]
      : [
          `Restore ${target.path} with "etcdutl snapshot restore" or "etcdlike snapshot restore", and start the member.`,
          `${canStartText(findings.etcdReleases)}.`,
        ];
  if (findings.lossesByKind.size > 0)
    steps.push("Then check the listed keys, and write the lost ones again.");
  if (findings.bump > 0)
    steps.push(`The revision is raised by ${findings.bump}, so every watcher reads its keys again.`);
  return steps;
}

function section(title: string, lines: readonly string[]): string[] {
  return lines.length === 0 ? [] : [`${title}:`, ...lines.map((line) => `  ${line}`)];
}

function amount(count: number, noun: string): string {
  return `${count} ${noun}${count === 1 ? "" : "s"}`;
}
