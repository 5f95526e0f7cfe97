// Builds the --help text, and the short usage text for a command line that cannot be parsed.

import type { FlagSpec } from "./flag-spec.ts";
import { flagGroups } from "./flags.ts";

const usageLines = [
  "Usage:",
  "",
  "  etcdlike [flags]        Start a member.",
  "  etcdlike --version      Print version information.",
  "  etcdlike --help         List all flags.",
  '  etcdlike COMMAND        Run a command. "etcdlike help" lists them.',
  "",
];

/** Returns the usage for a command line that cannot be parsed. The error is the last line, so that it stands out. */
export function briefUsage(reason: string): string {
  return `${usageLines.join("\n")}\n${reason}\n`;
}

/** Returns the text of --help. `commands` is the list of subcommands, which tools/ supplies. */
export function usage(commands?: string): string {
  const lines = [...usageLines, ...(commands === undefined ? [] : [commands, ""])];
  for (const [title, specs] of flagGroups) {
    lines.push(`${title}:`);
    for (const spec of specs) lines.push(`  --${spec.name} '${spec.default}'`, `    ${describe(spec)}`);
    lines.push("");
  }
  return `${lines.join("\n")}\n`;
}

function describe(spec: FlagSpec): string {
  if (spec.support === "implemented" || spec.aliasOf !== undefined) return spec.about;
  return spec.support === "rejected"
    ? `Not implemented yet: ${spec.about}.`
    : `Accepted but ignored: ${spec.about}.`;
}
