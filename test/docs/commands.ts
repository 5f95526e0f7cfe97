// Generates the reference of the subcommands by running each with --help, in this process.

import assert from "node:assert/strict";
import { runArchiveCommand } from "../../node/commands/archive-command.ts";
import { runBackupCommand } from "../../node/commands/backup-command.ts";
import { runCheckPeers } from "../../node/commands/check-peers-command.ts";
import { runConsole } from "../../node/commands/console-command.ts";
import { runDefrag, runExport, runInspect } from "../../node/commands/data-dir-command.ts";
import { runSnapshotCommand } from "../../node/commands/snapshot-command.ts";
import { runToolCommand } from "../../node/commands/tool-commands.ts";
import { runUndo } from "../../node/commands/undo-command.ts";
import { runTop, runUsage } from "../../node/commands/usage-command.ts";
import { usage } from "../../node/config/usage.ts";
import { silentLogger as log } from "../../node/lib/log.ts";
import { codeBlock } from "./markdown.ts";
import { type Page, page } from "./page.ts";

const introduction = `Without a subcommand, \`etcdlike\` starts a member, which is configured with [flags](flags.md). The subcommands work on
snapshots and data directories, as etcdutl does, and on continuous archives. This page shows what each one prints with \`--help\`.`;

export async function commandsPage(): Promise<Page> {
  const helps = [...(await helpTexts())];
  // The rest of the member's help lists the flags, which have their own page.
  const synopsis = usage().split("\n\n").slice(0, 2).join("\n\n");
  return page({
    title: "Commands",
    source: "the --help texts in node/commands",
    blocks: [
      introduction,
      codeBlock(synopsis),
      ...helps.flatMap(([title, help]) => [`## ${title}`, codeBlock(help)]),
    ],
    items: helps.map(([name, description]) => ({ name, description })),
  });
}

/** Returns each help text by the subcommands that share it. */
export async function helpTexts(): Promise<ReadonlyMap<string, string>> {
  const help = ["--help"];
  const terminal = { log, environment: {}, write() {} };
  const results = {
    "snapshot status, restore": await runSnapshotCommand(help, log),
    "snapshot upload, list, verify, fetch, bootstrap, salvage, delete": await runBackupCommand(
      ["list", ...help],
      { log, environment: {} },
    ),
    archive: await runArchiveCommand(help, terminal),
    undo: await runUndo(help, terminal),
    console: await runConsole(help, terminal),
    usage: await runUsage(help, {}),
    top: await runTop(help, {}),
    "check-peers": await runCheckPeers(help, log),
    inspect: await runInspect(help),
    "export-datadir": await runExport(help, log),
    defrag: await runDefrag(help, log),
    hashkv: await runToolCommand("hashkv", help),
    version: await runToolCommand("version", help),
    completion: await runToolCommand("completion", help),
  };
  return new Map(
    Object.entries(results).map(([title, { exitCode, stdout, stderr }]) => {
      assert.equal(exitCode, 0, `${title}: ${stderr}`);
      return [title, stdout + stderr];
    }),
  );
}
