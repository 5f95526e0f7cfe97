// Builds the settings of the audit log.

import { resolve } from "node:path";
import { keyOfText } from "../lib/text/key-text.ts";
import { reader } from "./flag-reader.ts";
import type { LogConfig, LogRotation } from "./log-config.ts";
import { ConfigError, type Notice, type Settings } from "./sources.ts";

export interface AuditConfig {
  /** "stdout", "stderr" or the path of a file. */
  readonly output: string;
  readonly rotation: LogRotation;
  readonly logsReads: boolean;
  /** Empty means all keys. */
  readonly prefixes: readonly Uint8Array[];
}

/** Every read and write is compared with each prefix. */
const prefixesMax = 100;
const fileMebibytesMax = 1024 * 1024;

/** Other names of the standard streams. They must not be treated as files, which are renamed when they are full. */
const streamAliases: ReadonlyMap<string, string> = new Map([
  ...["-", "/dev/stdout", "/dev/fd/1", "/proc/self/fd/1"].map((name) => [name, "stdout"] as const),
  ...["/dev/stderr", "/dev/fd/2", "/proc/self/fd/2"].map((name) => [name, "stderr"] as const),
]);

/** Returns undefined when the audit log is off. Throws ConfigError. */
export function buildAudit(settings: Settings, log: LogConfig, notices: Notice[]): AuditConfig | undefined {
  const get = reader(settings);
  const given = get<string>("audit-log-output");
  if (given === "") {
    const flags = [...settings.keys()].filter((name) => /^audit-log-(?!output)/.test(name));
    const message = "the audit log is off, because --audit-log-output is not set";
    if (flags.length > 0) notices.push({ level: "warn", message, fields: { "ignored-flags": flags } });
    return undefined;
  }
  const output = streamAliases.get(given) ?? given;
  checkOutput(output, log);
  const mebibytes = get<number>("audit-log-max-size");
  if (mebibytes < 1 || mebibytes > fileMebibytesMax)
    throw invalid("max-size", String(mebibytes), `1 to ${fileMebibytesMax} (MiB)`);
  return {
    output,
    rotation: {
      fileBytesMax: mebibytes * 1024 * 1024,
      keepFiles: get("audit-log-max-backups"),
      keepDays: 0,
      usesLocalTime: false,
      compresses: false,
    },
    logsReads: get("audit-log-reads"),
    prefixes: prefixesOf(get("audit-log-prefixes")),
  };
}

function checkOutput(output: string, log: LogConfig): void {
  if (output === "stdout" || output === "stderr") return;
  // These would otherwise create a file with a surprising name in the working directory.
  if (/^(true|false|on|off|default|systemd\/journal)$|^(stdout|stderr),|,(stdout|stderr)$/.test(output))
    throw invalid("output", output, "stdout, stderr or the path of one file");
  if (log.outputs.some((other) => resolve(other) === resolve(output)))
    throw invalid("output", output, "a file that --log-outputs does not name");
}

function prefixesOf(texts: readonly string[]): readonly Uint8Array[] {
  if (texts.length > prefixesMax)
    throw new ConfigError(
      `--audit-log-prefixes has ${texts.length} prefixes, expected at most ${prefixesMax}`,
    );
  // Such a prefix would match nothing, and the audit log would silently miss the keys that were meant.
  const doubtful = texts.find((text) => /^\s|\s$|\*/.test(text));
  if (doubtful !== undefined) {
    const expected =
      "a plain prefix such as /app/; write \\x2a for an asterisk, and \\x20 for a space at either end";
    throw invalid("prefixes", doubtful, expected);
  }
  return texts.map(keyOfText);
}

function invalid(name: string, value: string, expected: string): ConfigError {
  return new ConfigError(
    `invalid value ${JSON.stringify(value)} for --audit-log-${name}: expected ${expected}`,
  );
}
