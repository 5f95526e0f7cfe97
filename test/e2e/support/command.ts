// Runs the command as a user does, and captures its output.

import { type ChildProcessWithoutNullStreams, spawn } from "node:child_process";
import { join } from "node:path";
import { bundledProgram } from "../../tools/bundle.ts";
import { freePorts } from "../../tools/ports.ts";

export const checkout = join(import.meta.dirname, "..", "..", "..");
export const binPath = bundledProgram();

export interface Finished {
  readonly code: number | null;
  readonly stdout: string;
  readonly stderr: string;
}

export interface CommandOptions {
  readonly env?: Readonly<Record<string, string>>;
  readonly cwd?: string;
  readonly timeoutMs?: number;
}

/** Generous, and only meant to catch hangs. */
const defaultTimeoutMs = 120_000;

/** A process under test. It never outlives the test's process. */
export class Running {
  readonly child: ChildProcessWithoutNullStreams;
  readonly finished: Promise<Finished>;
  stdout = "";
  stderr = "";
  #onOutput: () => void = () => {};

  constructor(
    command: readonly [string, ...string[]],
    { env, cwd, timeoutMs = defaultTimeoutMs }: CommandOptions = {},
  ) {
    this.child = spawn(command[0], command.slice(1), { cwd, env: { ...process.env, ...env } });
    const kill = () => this.child.kill("SIGKILL");
    process.once("exit", kill);
    const timer = setTimeout(kill, timeoutMs);
    this.child.stdout.on("data", (chunk: Buffer) => {
      this.stdout += chunk.toString();
      this.#onOutput();
    });
    this.child.stderr.on("data", (chunk: Buffer) => {
      this.stderr += chunk.toString();
      this.#onOutput();
    });
    this.finished = new Promise((resolve, reject) => {
      this.child.on("error", reject);
      this.child.on("close", (code) => {
        clearTimeout(timer);
        process.off("exit", kill);
        this.#onOutput();
        resolve({ code, stdout: this.stdout, stderr: this.stderr });
      });
    });
  }

  /** Resolves when the process has printed the text. Rejects if the process exits first. */
  async printed(text: string): Promise<void> {
    const isThere = () => this.stdout.includes(text) || this.stderr.includes(text);
    while (!isThere()) {
      if (this.child.exitCode !== null || this.child.signalCode !== null) {
        await this.finished;
        if (isThere()) return;
        throw new Error(`the process exited without printing "${text}":\n${this.stdout}${this.stderr}`);
      }
      await new Promise<void>((resolve) => {
        this.#onOutput = resolve;
      });
    }
  }
}

/** Starts etcdlike with flags. */
export function startCommand(flags: readonly string[], options?: CommandOptions): Running {
  return new Running([process.execPath, binPath, ...flags], options);
}

/** Runs etcdlike with flags until it exits. */
export function runCommand(flags: readonly string[], options?: CommandOptions): Promise<Finished> {
  return startCommand(flags, options).finished;
}

/** Runs an etcdlike command. A non-zero exit code is returned, not thrown. */
export function etcdlike(...args: readonly string[]): Promise<Finished> {
  return runCommand(args);
}

/** Flags for free client and peer ports, because the default ports may be taken. */
export async function freeListenFlags(): Promise<readonly string[]> {
  const { client, peer } = await freePorts();
  const url = `http://127.0.0.1:${client}`;
  return [
    `--listen-client-urls=${url}`,
    `--advertise-client-urls=${url}`,
    `--listen-peer-urls=http://127.0.0.1:${peer}`,
  ];
}

/** Parses the JSON log lines, and skips all other output. */
export function logLines(text: string): readonly Readonly<Record<string, unknown>>[] {
  return text
    .split("\n")
    .filter((line) => line.startsWith("{"))
    .map((line) => JSON.parse(line) as Record<string, unknown>);
}
