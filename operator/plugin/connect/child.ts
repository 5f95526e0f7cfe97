// Runs etcdctl or the `etcdlike` command as a child process, and manages its temporary credential files.

import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { realpathSync } from "node:fs";
import { constants, tmpdir } from "node:os";
import { dirname, join } from "node:path";
import type { Readable } from "node:stream";
import { createScratchDir, type ScratchDir, writePrivateFile } from "../../../node/common/files.ts";
import { copyAsText } from "../terminal.ts";

let running: ChildProcess | undefined;
let signalCount = 0;
let directory: ScratchDir | undefined;

/** Writes a file that only this user can read, and returns its path. The file is removed when the process exits. */
export function privateFile(name: string, content: string): string {
  directory ??= createScratchDir(tmpdir());
  const path = join(directory.path, name);
  writePrivateFile(path, content);
  return path;
}

/**
 * Passes a signal to the running child, and returns false if there is none. The ports stay open while the child exits, since
 * `etcdctl lock` needs them to release its lock. The third signal kills the child.
 */
export function passToChild(signal: NodeJS.Signals): boolean {
  return running?.kill(++signalCount < 3 ? signal : "SIGKILL") === true;
}

export interface Child {
  readonly program: "etcdctl" | "etcdlike";
  readonly args: readonly string[];
  readonly environment: NodeJS.ProcessEnv;
  /** Consumes the child's stdout. By default, it is escaped for a terminal, and unchanged for a pipe or file. */
  readonly onOutput?: (output: Readable) => Promise<void>;
}

/** Resolves with the child's exit code. Rejects with an Error if it cannot be started. */
export async function runChild({ program, args, environment, onOutput }: Child): Promise<number> {
  const read =
    onOutput ?? (process.stdout.isTTY ? (output: Readable) => copyAsText(output, process.stdout) : undefined);
  const stdio = ["inherit", read === undefined ? "inherit" : "pipe", "pipe"] as const;
  const child =
    program === "etcdctl"
      ? spawn(program, args, { env: environment, stdio: [...stdio] })
      : // With this variable and a channel, the command exits when its parent is killed.
        spawn(process.execPath, [packagePath("node/bin.mjs"), ...args], {
          env: { ...environment, ETCDLIKE_EXITS_WITH_PARENT: "1" },
          stdio: [...stdio, "ipc"],
        });
  await once(child, "spawn").catch((cause: NodeJS.ErrnoException) => {
    if (program === "etcdctl" && cause.code === "ENOENT")
      throw new Error(
        "etcdctl is not in the PATH: install it from an etcd release, or as the package etcd-client",
      );
    throw new Error(`cannot start ${program}`, { cause });
  });
  running = child;
  process.on("exit", () => child.kill());
  const [[code, signal]] = await Promise.all([
    once(child, "exit") as Promise<[number | null, NodeJS.Signals]>,
    child.stdout && read?.(child.stdout),
    child.stderr && copyAsText(child.stderr, process.stderr),
  ]);
  running = undefined;
  return code ?? 128 + constants.signals[signal];
}

/** Resolves a path relative to the package root, which is one directory above the running script. */
export function packagePath(path: string): string {
  return join(dirname(realpathSync(process.argv[1] ?? ".")), "..", path);
}
