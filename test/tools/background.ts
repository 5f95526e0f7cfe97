// Runs a program in the background with its output in a log file. Unless it is detached, it is killed when this process
// exits.

import { type ChildProcess, spawn } from "node:child_process";
import { closeSync, openSync, readFileSync } from "node:fs";
import { eventually } from "../../node/lib/testing/eventually.ts";

export interface Background {
  readonly pid: number;
  readonly logFile: string;
  /** Resolves when the process exits, with its exit code, or `null` after a signal. */
  readonly exited: Promise<number | null>;
  isRunning(): boolean;
  signal(name: NodeJS.Signals): void;
  /** Sends SIGTERM, and SIGKILL after 20 s. */
  stop(): Promise<void>;
  /** Sends SIGKILL. */
  kill(): Promise<void>;
  /** Returns the end of the log file. */
  tail(): string;
}

const stopTimeoutMs = 20_000;
const tailBytes = 4_000;

export interface BackgroundOptions {
  readonly logFile: string;
  readonly env?: Readonly<Record<string, string>>;
  readonly cwd?: string;
  /** If true, the program keeps running after this process exits. */
  readonly isDetached?: boolean;
}

export function startInBackground(
  command: string,
  args: readonly string[],
  options: BackgroundOptions,
): Background {
  const log = openSync(options.logFile, "a");
  const child: ChildProcess = spawn(command, args, {
    stdio: ["ignore", log, log],
    env: { ...process.env, ...options.env },
    ...(options.cwd === undefined ? {} : { cwd: options.cwd }),
    detached: options.isDetached === true,
  });
  closeSync(log);
  let running = true;
  const exited = new Promise<number | null>((resolve, reject) => {
    child.on("error", reject);
    child.on("exit", resolve);
  });
  void exited.then(
    () => {
      running = false;
    },
    () => {
      running = false;
    },
  );
  if (options.isDetached === true) child.unref();
  else {
    const stopWithParent = () => child.kill("SIGKILL");
    process.once("exit", stopWithParent);
    void exited.finally(() => process.off("exit", stopWithParent)).catch(() => {});
  }
  return {
    pid: child.pid ?? 0,
    logFile: options.logFile,
    exited,
    isRunning: () => running,
    signal: (name) => void child.kill(name),
    async stop() {
      if (!running) return;
      child.kill("SIGTERM");
      const timer = setTimeout(() => child.kill("SIGKILL"), stopTimeoutMs);
      await exited;
      clearTimeout(timer);
    },
    async kill() {
      if (!running) return;
      child.kill("SIGKILL");
      await exited;
    },
    tail: () => readFileSync(options.logFile, "utf8").slice(-tailBytes),
  };
}

const startupTimeoutMs = 180_000;

/** Waits until `check` passes. Fails as soon as the process exits, and shows the end of its output. */
export async function awaitStartup(
  what: string,
  running: Background,
  check: () => Promise<boolean>,
): Promise<void> {
  const hasStarted = async () => {
    if (await check()) return true;
    if (!running.isRunning()) throw new Error(`${what}: the process exited`);
    return false;
  };
  await eventually(what, hasStarted, { timeoutMs: startupTimeoutMs, pauseMsMax: 200 }).catch(
    (cause: Error) => {
      throw new Error(`${cause.message}\n${running.tail()}`, { cause });
    },
  );
}
