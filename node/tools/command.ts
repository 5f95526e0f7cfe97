// The interface of an `etcdlike` command, and the flags that several tools share. The functions throw UsageError.

import { type Arguments, type Environment, type Flags, UsageError } from "../common/cli/flags.ts";
import type { Declaration } from "../common/cli/program.ts";
import { parseInteger, uint64 } from "../config/values.ts";
import type { Logger } from "../lib/log.ts";

export interface Terminal {
  readonly log: Logger;
  readonly environment: Environment;
  /** True if the program was called as `etcdutl`, whose users may start etcd on what it restores. */
  readonly isEtcdutl?: boolean;
  /** True if standard output is a terminal, so that a person reads it. */
  readonly isTerminal?: boolean;
  /** The descriptor to which `write` sends standard output, for a command that must not block. Tests have none. */
  readonly stdoutDescriptor?: number;
  /** Writes immediately to standard output (1) or standard error (2). Returns false if the write fails. */
  readonly write: (descriptor: 1 | 2, data: string | Uint8Array) => boolean;
}

export interface Context extends Terminal {
  readonly given: Arguments;
  /** The positional arguments after the command's name. */
  readonly words: readonly string[];
}

export interface CommandResult {
  readonly exitCode: number;
  readonly stdout: string;
  readonly stderr: string;
}

export interface Command extends Declaration {
  /** The exit codes for an invalid flag and for invalid positional arguments; both default to 2. A failure exits with 1. */
  readonly exitCodes?: { readonly flags: number; readonly words: number };
  /** Rejects with UsageError for wrong arguments, and with an Error for a failure. */
  run(context: Context): Promise<CommandResult>;
}

/** Most of etcdutl's commands exit with 1 for every error. */
export const etcdutlExitCodes = { flags: 1, words: 1 } as const;

export const formatFlag: Flags = {
  "write-out": { value: "table|json", short: "w", default: "table", help: "output format" },
};

export function wantsJson(given: Arguments): boolean {
  return given.choice("write-out", ["table", "json"]) === "json";
}

export function printed(stdout = ""): CommandResult {
  return { exitCode: 0, stdout, stderr: "" };
}

export function fail(text: string): never {
  throw new UsageError(text);
}

/** Parses a number as etcdutl does, accepting Go's base prefixes such as 0x. Returns 0 for an absent flag. */
export function uintOf(given: Arguments, name: string): number {
  const text = given.text(name) ?? "0";
  const parsed = parseInteger(text, uint64);
  return parsed.ok ? parsed.value : fail(`invalid argument "${text}" for "--${name}" flag: ${parsed.error}`);
}

export function listenAddressOf(given: Arguments) {
  return given.parsed("listen", "HOST:PORT or :PORT", (text) => {
    const [, host, port] = /^(.*):(\d{1,5})$/.exec(text) ?? [];
    return port === undefined
      ? undefined
      : { host: host?.replace(/^\[(.*)\]$/, "$1") || undefined, port: Number(port) };
  });
}
