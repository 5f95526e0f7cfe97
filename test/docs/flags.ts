// Generates the reference of the member's flags and feature gates, from the tables that the member parses them with.

import { gateEntries, type Support } from "../../node/config/feature-gates.ts";
import { sectionKeyPaths } from "../../node/config/file-keys.ts";
import type { FlagSpec } from "../../node/config/flag-spec.ts";
import { environmentName, flagGroups, flagTable } from "../../node/config/flags.ts";
import { code, prose, table } from "./markdown.ts";
import { type Page, page } from "./page.ts";

const introduction = `A member takes etcd's flags, with etcd's defaults. You can also set each flag with its environment variable, or in the
YAML file given with \`--config-file\`, where the key is the flag's name unless the description gives another.

A flag works as described unless it is marked:

- **Ignored**: the member accepts the flag, but it has no effect. A value other than the default logs a warning.
- **Rejected**: the feature is not implemented. With a value other than the default, the member exits with code 1.

An unknown flag makes the member exit with code 2. The subcommands have [their own flags](commands.md).`;

const marks: Readonly<Record<Support, string>> = {
  implemented: "",
  inert: "**Ignored**",
  rejected: "**Rejected**",
};

export function flagsPage(): Page {
  const groups = flagGroups.flatMap(([title, specs]) => [
    `## ${title}`,
    specs.every(isAlias) ? aliasTable(specs) : flagsTable(specs),
  ]);
  const gates = ["## Feature gates", "Set these with `--feature-gates=NAME=true,NAME=false`.", gateTable()];
  return page({
    title: "Member flags",
    source: "the flag tables in node/config",
    blocks: [introduction, ...groups, ...gates],
    items: [...flagTable, ...gateEntries].map(([name, { about }]) => ({ name, description: about })),
  });
}

function isAlias({ aliasOf, gate }: FlagSpec): boolean {
  return aliasOf !== undefined || gate !== undefined;
}

function flagsTable(specs: readonly FlagSpec[]): string {
  const rows = specs.map((spec) => {
    const key = sectionKeyPaths.get(spec.name);
    const note = key === undefined ? "" : ` Configuration file key: ${code(key)}.`;
    return [...namesOf(spec), code(spec.default), describe(spec) + note];
  });
  return table(["Flag", "Environment variable", "Default", "Description"], rows);
}

function aliasTable(specs: readonly FlagSpec[]): string {
  const rows = specs.map((spec) => {
    const current = code(`--${spec.aliasOf ?? `feature-gates=${spec.gate}=true`}`);
    return [
      ...namesOf(spec),
      spec.support === "implemented" ? current : `${current} (${marks[spec.support]})`,
    ];
  });
  return table(["Flag", "Environment variable", "Use instead"], rows);
}

function gateTable(): string {
  const rows = gateEntries.map(([name, gate]) => [
    code(name),
    gate.stage.toLowerCase(),
    code(String(gate.default)),
    describe(gate),
  ]);
  return table(["Gate", "Stage", "Default", "Description"], rows);
}

function namesOf({ name }: FlagSpec): readonly string[] {
  return [code(`--${name}`), code(environmentName(name))];
}

function describe({ support, about }: Pick<FlagSpec, "support" | "about">): string {
  return support === "implemented" ? prose(about) : `${marks[support]}: ${prose(about)}.`;
}
