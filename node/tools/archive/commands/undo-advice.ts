// Writes the command that undoes a change of an archive.

import { plainLine } from "../../../lib/text/plain-text.ts";
import { shellWord } from "../../../lib/text/shell-word.ts";
import type { Terminal } from "../../command.ts";
import type { Change } from "../restore/changes.ts";
import type { ArchiveContext } from "./flags.ts";
import { workspaceFlags } from "./workspace.ts";

/** The flags that `undo` needs too, to read the same archive. */
const repeatedFlags = [
  "s3-endpoint",
  "s3-region",
  "s3-path-style",
  "azure-endpoint",
  "gcs-endpoint",
  ...Object.keys(workspaceFlags),
];

/** The kubectl plugin names its own command, which finds the archive and etcd by itself. */
export function pluginCommandOf({ environment }: Pick<Terminal, "environment">): string | undefined {
  return environment["ETCDLIKE_UNDO_COMMAND"] || undefined;
}

/** `selection` has the flags that select the objects. The target is the revision before the change. */
export function undoCommandOf(
  selection: string,
  { revision, fate, timeline }: Change,
  context: ArchiveContext,
): string {
  const { words, given } = context;
  const plugin = pluginCommandOf(context);
  const source = [`--archive ${shellWord(words[0] ?? "")}`, ...given.toArgv(repeatedFlags).map(shellWord)];
  const flags = [
    selection,
    `--to-revision ${revision - 1}`,
    ...(plugin ? [] : source),
    ...(fate === undefined ? [] : [`--timeline ${timeline}`]),
  ];
  return plainLine(`${plugin ?? "etcdlike undo"} ${flags.join(" ")}`);
}
