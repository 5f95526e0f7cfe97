// Generates the reference of the commands from their declarations.

import { helpText } from "../../node/common/cli/help.ts";
import type { Program } from "../../node/common/cli/program.ts";
import { program } from "../../node/tools/commands.ts";
import { program as plugin } from "../../operator/plugin/main.ts";
import { codeBlock } from "./markdown.ts";
import { type Page, page } from "./page.ts";

const introduction = `Without a command, \`etcdlike\` starts a member, which is configured with [flags](flags.md). This page shows what each command
of \`etcdlike\` and of the [kubectl plugin](../kubernetes/kubectl-plugin.md) prints with \`--help\`.`;

export async function commandsPage(): Promise<Page> {
  const helps = [...(await helpTexts(program)), ...(await helpTexts(plugin))];
  return page({
    title: "Commands",
    source: "the declarations in node/tools and operator/plugin",
    blocks: [
      introduction,
      ...helps.flatMap(([title, help]) => [`## ${title.replace(/^etcdlike /, "")}`, codeBlock(help)]),
    ],
    items: helps.map(([name, description]) => ({ name, description })),
  });
}

/** Returns the help text of a program and of each of its commands, keyed by the full command name. */
export async function helpTexts(of: Program): Promise<ReadonlyMap<string, string>> {
  const helps = ["", ...Object.keys(of.commands)].map(
    async (topic) => [`${of.name} ${topic}`.trim(), await helpText(of, topic)] as const,
  );
  return new Map(await Promise.all(helps));
}
