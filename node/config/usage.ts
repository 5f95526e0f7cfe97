// Writes the text of --help and the one for a command line that cannot be read.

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

/** Returns the text for a command line that cannot be read. The reason comes last, where people look. */
export function briefUsage(reason: string): string {
  return `${usageLines.join("\n")}\n${reason}\n`;
}

/** Returns the text of --help. `commands` is their list, which only the tools know. */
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
  return spec.support === "refused"
    ? `Not implemented yet: ${spec.about}.`
    : `Accepted but ignored: ${spec.about}.`;
}
