// Implements the Logger interface with pino, with the keys and formats of etcd's log lines. Writes are synchronous, so
// a line is written even if the process exits right after it. Only this directory uses pino and prom-client.

import { openSync, readFileSync } from "node:fs";
import { basename } from "node:path";
import { type Level, pino } from "pino";
import { hexId } from "../lib/ids.ts";
import type { LogFields, Logger } from "../lib/log.ts";
import { plainLine, plainText } from "../lib/text/plain-text.ts";
import { JournalOutput } from "./journal.ts";
import { type LogOutput, nonBlocking, StreamOutput } from "./log-output.ts";
import { RotatingFile, type Rotation } from "./rotating-file.ts";

export interface LoggerOptions {
  /** The levels have zap's names. All levels beyond "error" are one level here. */
  readonly level: "debug" | "info" | "warn" | "error" | "dpanic" | "panic" | "fatal";
  readonly format: "json" | "console";
  /** Each is "stderr", "stdout", "systemd/journal" or the path of a file, to which lines are appended. */
  readonly outputs: readonly string[];
  /** Applies to file outputs; undefined disables rotation. */
  readonly rotation: Rotation | undefined;
}

const ranks = { debug: 20, info: 30, warn: 40, error: 50, dpanic: 60, panic: 60, fatal: 60 } as const;

/** Throws the system's error when an output cannot be opened. */
export function createLogger({ level, format, outputs: names, rotation }: LoggerOptions): Logger {
  const least = ranks[level];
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
  const method =
    (name: "debug" | "info" | "warn" | "error") =>
    (message: string, fields?: LogFields): void => {
      if (ranks[name] >= least) write(name, callerOfMethod(), message, fields);
    };
  return { debug: method("debug"), info: method("info"), warn: method("warn"), error: method("error") };
}

type LineWriter = (level: Level, caller: string, message: string, fields: LogFields | undefined) => void;

function jsonWriter(output: LogOutput, least: LoggerOptions["level"]): LineWriter {
  let level: Level = "info";
  let caller = "";
  const logger = pino(
    {
      base: null,
      level: ranks[least] > ranks.error ? "fatal" : least,
      timestamp: () => `,"ts":"${timestamp(new Date())}"`,
      formatters: { level: (label) => ({ level: label }) },
      serializers: {},
    },
    // pino writes the line before its method returns.
    { write: (line) => output.write(line, { level, caller }) },
  );
  return (name, place, msg, fields) => {
    level = name;
    caller = place;
    // The message is part of the object, so that the keys come out in etcd's order.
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

/** Formats the time in zap's layout, which has 6 fractional digits. The clock provides only the first 3. */
export function timestamp(at: Date): string {
  return `${at.toISOString().slice(0, -1)}000Z`;
}

/** Returns fields in the form in which etcd logs them: ids as hexadecimal text, errors as their message. */
function printable(fields: LogFields | undefined): Record<string, unknown> {
  const result: Record<string, unknown> = {};
  if (fields === undefined) return result;
  for (const [key, value] of Object.entries(fields)) {
    if (value !== undefined) result[key] = printableValue(value);
  }
  return result;
}

function printableValue(value: unknown): unknown {
  if (typeof value === "bigint") return hexId(value);
  if (value instanceof Error) return value.message;
  return Array.isArray(value) ? value.map(printableValue) : value;
}

/** Source locations by bundled file and line. The build writes this table; it is empty when running from source. */
const callersOfBuilt: Readonly<Record<string, Readonly<Record<string, string>>>> = import.meta.url.endsWith(
  ".js",
)
  ? JSON.parse(readFileSync(new URL("callers.json", import.meta.url), "utf8"))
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
  const built = callersOfBuilt[basename(path)]?.[frame[2] as string];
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
      return rotation === undefined ? open(openSync(name, "a")) : new RotatingFile(name, rotation);
  }
}
