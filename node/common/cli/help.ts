// Generates the help text for a program, a command group or a single command.

import { type Flags, listedFlags } from "./flags.ts";
import { namesIn, type Program } from "./program.ts";
import { tableLines } from "./table.ts";

/** Returns the help text. `topic` is the name of a command or command group, or "" for the whole program. */
export async function helpText(program: Program, topic: string): Promise<string> {
  const command = await program.commands[topic]?.();
  const hasGlobalFlags = Object.keys(program.flags).length > 0;
  const parts = command
    ? [
        `Usage:\n  ${program.name} ${topic} ${command.synopsis}`.trimEnd(),
        `${command.summary}\n${command.details ?? ""}`.trimEnd(),
        flagsText("Flags", command.flags),
        hasGlobalFlags && `See "${program.name} --help" for the flags of all commands.`,
      ]
    : [
        `Usage:\n  ${program.name} ${topic === "" ? program.synopsis : `${topic} COMMAND [flags]`}`,
        topic === "" && program.summary,
        await commandsText(program, topic),
        flagsText("Flags of all commands", program.flags),
      ];
  return `${parts.filter(Boolean).join("\n\n")}\n`;
}

export async function commandsText(program: Program, group: string): Promise<string> {
  const rows = namesIn(program, group).map(async (name) => [
    `  ${name}`,
    (await program.commands[name]?.())?.summary,
  ]);
  return `Commands, each of which has --help:\n${tableLines(await Promise.all(rows)).join("\n")}`;
}

function flagsText(title: string, flags: Flags): string {
  const rows = listedFlags(flags).map(([name, { value = "", short, help, variable, default: preset }]) => {
    const notes = [preset && `default: ${preset}`, variable && `env: ${variable}`].filter(Boolean).join("; ");
    return [
      `  ${short ? `-${short},` : "   "} --${name} ${value}`,
      notes === "" ? help : `${help} (${notes})`,
    ];
  });
  return rows.length === 0 ? "" : `${title}:\n${tableLines(rows).join("\n")}`;
}
