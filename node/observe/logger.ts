// Implements the Logger interface with pino, with the keys and formats of etcd's log lines. Writes are synchronous, so
// a line is written even if the process exits right after it. Only this directory uses pino and prom-client.

import { openSync } from "node:fs";
import { basename } from "node:path";
import { type Level, pino } from "pino";
import { hexId } from "../lib/ids.ts";
import type { LogFields, Logger } from "../lib/log.ts";
import { readProgramFile } from "../lib/program-files.ts";
import { plainLine, plainText } from "../lib/text/plain-text.ts";
import { redactText } from "../lib/text/redact.ts";
import { JournalOutput } from "./journal.ts";
import { LogLimiter } from "./log-limiter.ts";
import { type LogOutput, nonBlocking, StreamOutput } from "./log-output.ts";
import { realClock } from "./real-clock.ts";
import { RotatingFile, type Rotation } from "./rotating-file.ts";

export interface LoggerOptions {
  /** The minimum log level, named as in zap. "dpanic", "panic" and "fatal" are equivalent here. */
  readonly level: "debug" | "info" | "warn" | "error" | "dpanic" | "panic" | "fatal";
  readonly format: "json" | "console";
  /** The log targets: "stderr", "stdout", "systemd/journal" or the paths of files to append to. */
  readonly outputs: readonly string[];
  /** The rotation settings of log files; undefined disables rotation. */
  readonly rotation: Rotation | undefined;
}

export interface LimitedLogger extends Logger {
  readonly limiter: Pick<LogLimiter, "totals" | "report">;
}

const levelValues = { debug: 20, info: 30, warn: 40, error: 50, dpanic: 60, panic: 60, fatal: 60 } as const;

/** Throws the system's error when an output cannot be opened. */
export function createLogger({ level, format, outputs: names, rotation }: LoggerOptions): LimitedLogger {
  const minLevel = levelValues[level];
  const onDropped = (lines: number): void => {
    const message = "log lines were dropped because an output did not take them in time";
    write("warn", "observe/logger.ts", message, { lines });
  };
  const outputs = [...new Set(names)].map((name) => openOutput(name, rotation, onDropped));
  const toAll: LogOutput = {
    write(line, info) {
      const text = plainText(line);
      for (const output of outputs) output.write(text, info);
    },
  };
  const write = format === "json" ? jsonWriter(toAll, level) : consoleWriter(toAll);
  const limiter = new LogLimiter(realClock, ({ message, error, count }) => {
    const fields = { "suppressed-msg": message, "suppressed-error": error, lines: count };
    // At level "error", only errors were suppressed, and their count must not be filtered out.
    const reportLevel = minLevel > levelValues.warn ? "error" : "warn";
    write(reportLevel, "observe/logger.ts", "log lines were suppressed by the rate limit", fields);
  });
  const method =
    (name: "debug" | "info" | "warn" | "error") =>
    (message: string, fields?: LogFields): void => {
      if (levelValues[name] < minLevel) return;
      if (name === "debug" || limiter.admit(message, fields))
        write(name, callerOfMethod(), redactText(message), fields);
    };
  return {
    debug: method("debug"),
    info: method("info"),
    warn: method("warn"),
    error: method("error"),
    limiter,
  };
}

type LineWriter = (level: Level, caller: string, message: string, fields: LogFields | undefined) => void;

function jsonWriter(output: LogOutput, minLevel: LoggerOptions["level"]): LineWriter {
  let level: Level = "info";
  let caller = "";
  const logger = pino(
    {
      base: null,
      level: levelValues[minLevel] > levelValues.error ? "fatal" : minLevel,
      timestamp: () => `,"ts":"${timestamp(new Date())}"`,
      formatters: { level: (label) => ({ level: label }) },
      serializers: {},
    },
    // pino calls `write` synchronously, so `level` and `caller` still belong to this line.
    { write: (line) => output.write(line, { level, caller }) },
  );
  return (name, place, msg, fields) => {
    level = name;
    caller = place;
    // `msg` is passed as a field instead of an argument, so that the JSON keys are in the same order as etcd's.
    logger[name]({ caller, msg, ...printable(fields) });
  };
}

/** Writes lines in zap's console form: columns separated by tabs, then the fields as JSON with spaces. */
function consoleWriter(output: LogOutput): LineWriter {
  return (level, caller, message, fields) => {
    const columns = [timestamp(new Date()), level, caller, plainLine(message)];
    if (fields !== undefined) columns.push(spacedJson(printable(fields)));
    output.write(`${columns.join("\t")}\n`, { level, caller });
  };
}

function spacedJson(fields: Record<string, unknown>): string {
  const pairs = Object.entries(fields).map(
    ([key, value]) => `${JSON.stringify(key)}: ${JSON.stringify(value)}`,
  );
  return `{${pairs.join(", ")}}`;
}

/** Formats a time as zap does, with 6 fractional digits. The last 3 are zero, since a Date has only milliseconds. */
export function timestamp(at: Date): string {
  return `${at.toISOString().slice(0, -1)}000Z`;
}

/** Returns fields in the form in which etcd logs them: ids as hexadecimal text, errors as their message. Hides secrets. */
function printable(fields: LogFields | undefined): Record<string, unknown> {
  const result: Record<string, unknown> = {};
  if (fields === undefined) return result;
  for (const [key, value] of Object.entries(fields)) {
    if (value !== undefined) result[key] = printableValue(value);
  }
  return result;
}

function printableValue(value: unknown): unknown {
  if (typeof value === "function") return printableValue(value());
  if (typeof value === "bigint") return hexId(value);
  if (typeof value === "string") return redactText(value);
  if (value instanceof Error) return redactText(value.message);
  if (Array.isArray(value)) return value.map(printableValue);
  return value?.constructor === Object ? printable(value as LogFields) : value;
}

/** Maps a bundle's file and line to the source location. The build generates it; it is empty when run from source. */
const bundleSourceLines: Readonly<Record<string, Readonly<Record<string, string>>>> =
  import.meta.url.endsWith(".js")
    ? JSON.parse(readProgramFile(new URL("callers.json", import.meta.url)))
    : {};

/** Returns "directory/file.ts:line" for the code that called the log method. */
function callerOfMethod(): string {
  const limit = Error.stackTraceLimit;
  Error.stackTraceLimit = 3;
  const { stack = "" } = new Error();
  Error.stackTraceLimit = limit;
  const frame = /\(?((?:file:|\/)[^()\s]*):(\d+):\d+\)?$/.exec(stack.split("\n")[3] ?? "");
  if (frame === null) return "unknown:0";
  const path = frame[1] as string;
  const built = bundleSourceLines[basename(path)]?.[frame[2] as string];
  return built ?? `${path.split("/").slice(-2).join("/")}:${frame[2]}`;
}

function openOutput(
  name: string,
  rotation: Rotation | undefined,
  onDropped: (lines: number) => void,
): LogOutput {
  const open = (descriptor: number): LogOutput => new StreamOutput(descriptor, { onDropped });
  switch (name) {
    case "stdout":
      return open(nonBlocking(1));
    case "stderr":
      return open(nonBlocking(2));
    case "systemd/journal":
      return new JournalOutput(open(nonBlocking(2)));
    default:
      return rotation === undefined ? open(openSync(name, "a", 0o600)) : new RotatingFile(name, rotation);
  }
}
