// Progress reporting and a temporary directory for long-running commands.

import { tmpdir } from "node:os";
import type { Flags } from "../../../common/cli/flags.ts";
import { createScratchDir } from "../../../lib/files/scratch.ts";
import type { Context, Terminal } from "../../command.ts";
import { identitiesOf, identityFlag } from "../../snapshot/flags.ts";
import type { Workspace } from "../restore/replay.ts";

export const workspaceFlags: Flags = {
  "scratch-dir": { value: "DIR", help: "directory for temporary files (default: the system's)" },
  ...identityFlag,
};

const progressIntervalMs = 2_000;

/** Returns a function that prints a line of progress on standard error, at most every 2 seconds. */
export function progressReporter({ write }: Terminal): (text: string) => void {
  let shownMs = performance.now();
  return (text) => {
    if (performance.now() - shownMs < progressIntervalMs) return;
    shownMs = performance.now();
    write(2, `${text}\n`);
  };
}

/** Calls `work` with a scratch directory in --scratch-dir or `fallback`. */
export async function withWorkspace<T>(
  context: Context,
  work: (workspace: Workspace) => Promise<T>,
  fallback = tmpdir(),
): Promise<T> {
  const identities = identitiesOf(context);
  using scratch = createScratchDir(context.given.value("scratch-dir") ?? fallback);
  return await work({ directory: scratch.path, identities, onProgress: progressReporter(context) });
}
