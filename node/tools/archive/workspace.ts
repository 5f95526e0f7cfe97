// Progress reporting and a temporary directory for long-running commands.

import { lstatSync, mkdirSync, mkdtempSync, readdirSync, rmSync, utimes } from "node:fs";
import { constants, tmpdir } from "node:os";
import { join } from "node:path";
import type { Flags } from "../../common/cli/flags.ts";
import { exitProcess } from "../../lib/exit-process.ts";
import type { Context, Terminal } from "../command.ts";
import { identitiesOf, identityFlag } from "../snapshot/flags.ts";
import type { Workspace } from "./replay.ts";

export const workspaceFlags: Flags = {
  "scratch-dir": { value: "DIR", help: "directory for temporary files (default: the system's)" },
  ...identityFlag,
};

const progressIntervalMs = 2_000;
const namePrefix = "etcdlike-workspace-";
/** A command renews its directory's modification time. If it has not for long, it was killed. */
const heartbeatMs = 60_000;
const abandonedAfterMs = 60 * heartbeatMs;

/** Returns a function that prints a line of progress on standard error, at most every 2 seconds. */
export function progressReporter({ write }: Terminal): (text: string) => void {
  let shownMs = performance.now();
  return (text) => {
    if (performance.now() - shownMs < progressIntervalMs) return;
    shownMs = performance.now();
    write(2, `${text}\n`);
  };
}

/** Creates a private directory in --scratch-dir or `fallback`, and removes it after `work`, also on SIGINT and SIGTERM. */
export async function withWorkspace<T>(
  context: Context,
  work: (workspace: Workspace) => Promise<T>,
  fallback = tmpdir(),
): Promise<T> {
  const [parent, identities] = [context.given.value("scratch-dir") ?? fallback, identitiesOf(context)];
  mkdirSync(parent, { recursive: true });
  removeAbandoned(parent);
  const directory = mkdtempSync(join(parent, namePrefix));
  const heartbeat = setInterval(
    () => utimes(directory, new Date(), new Date(), () => {}),
    heartbeatMs,
  ).unref();
  const remove = () => rmSync(directory, { recursive: true, force: true });
  const interrupt = (signal: NodeJS.Signals) => {
    remove();
    exitProcess(128 + constants.signals[signal]);
  };
  process.on("SIGINT", interrupt).on("SIGTERM", interrupt);
  try {
    return await work({ directory, identities, onProgress: progressReporter(context) });
  } finally {
    clearInterval(heartbeat);
    process.off("SIGINT", interrupt).off("SIGTERM", interrupt);
    remove();
  }
}

/** Removes this user's directories of killed commands. They take space, and hold decrypted data. */
function removeAbandoned(parent: string): void {
  for (const name of namesIn(parent).filter((one) => one.startsWith(namePrefix))) {
    const stat = lstatSync(join(parent, name), { throwIfNoEntry: false });
    const isOwn = stat?.isDirectory() === true && stat.uid === (process.getuid?.() ?? stat.uid);
    if (isOwn && stat.mtimeMs < Date.now() - abandonedAfterMs)
      rmSync(join(parent, name), { recursive: true, force: true });
  }
}

/** A shared temporary directory can allow writing without listing. */
function namesIn(dir: string): readonly string[] {
  try {
    return readdirSync(dir);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "EACCES") return [];
    throw error;
  }
}
