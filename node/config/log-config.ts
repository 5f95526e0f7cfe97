// Builds the logging settings, with etcd's checks and error messages. They are built before the other settings, so that
// configuration errors are logged in the requested format.

import { reader } from "./flag-reader.ts";
import { ConfigError, type Settings } from "./sources.ts";

const logLevels = ["debug", "info", "warn", "error", "dpanic", "panic", "fatal"] as const;
export type LogLevel = (typeof logLevels)[number];

export interface LogRotation {
  /** The size at which the file is rotated. */
  readonly fileBytesMax: number;
  /** The maximum age of rotated files, in days. Zero means no limit. */
  readonly keepDays: number;
  /** The maximum number of rotated files. Zero means no limit. */
  readonly keepFiles: number;
  readonly usesLocalTime: boolean;
  readonly compresses: boolean;
}

export interface LogConfig {
  readonly level: LogLevel;
  readonly format: "json" | "console";
  /** The log targets: "stderr", "stdout", "systemd/journal" or file paths. "default" has been mapped to "stderr". */
  readonly outputs: readonly string[];
  /** The rotation settings of the log file; undefined disables rotation. */
  readonly rotation: LogRotation | undefined;
}

const journal = "systemd/journal";
const megabytesDefault = 100;

export function buildLogConfig(settings: Settings): LogConfig {
  const get = reader(settings);
  const logger = get<string>("logger");
  if (logger === "capnslog") throw new ConfigError("--logger=capnslog is removed in v3.5");
  if (logger !== "zap") throw new ConfigError(`unknown logger option "${logger}"`);
  const given = get<readonly string[]>("log-outputs");
  const outputs = given.length === 0 ? ["default"] : given;
  if (outputs.length > 1 && outputs.includes("default")) {
    throw new ConfigError('multi logoutput for "default" is not supported yet');
  }
  const rotation = get<boolean>("enable-log-rotation")
    ? buildRotation(outputs, get("log-rotation-config-json"))
    : undefined;
  if (outputs.length > 1 && outputs.includes(journal)) {
    const list = outputs.map((output) => `"${output}"`).join(" ");
    throw new ConfigError(
      `running with systemd/journal but other '--log-outputs' values ([${list}]) are configured with 'default'; ` +
        "override 'default' value with something else",
    );
  }
  const format = get<string>("log-format") || "json";
  if (format !== "json" && format !== "console") {
    throw new ConfigError(`unknown log format: ${format}, supported values json, console`);
  }
  const level = get<string>("log-level").toLowerCase() || "info";
  if (!isLogLevel(level)) throw new ConfigError(`unknown log level: ${get<string>("log-level")}`);
  return {
    level,
    format,
    outputs: outputs.map((output) => (output === "default" ? "stderr" : output)),
    rotation,
  };
}

function buildRotation(outputs: readonly string[], text: string): LogRotation {
  const files = outputs.filter((output) => !["default", "stderr", "stdout"].includes(output));
  if (files.length > 1 || (files.length === 0 && outputs.length === 1)) {
    throw new ConfigError(
      "--log-outputs requires a single file path when --log-rotate-config-json is defined",
    );
  }
  const given = parseObject(text);
  const number = (name: string): number => {
    const value = given.get(name) ?? 0;
    if (Number.isSafeInteger(value) && (value as number) >= 0) return value as number;
    throw invalid(`${name} is ${JSON.stringify(value)}, expected a non-negative integer`);
  };
  const flag = (name: string): boolean => {
    const value = given.get(name) ?? false;
    if (typeof value === "boolean") return value;
    throw invalid(`${name} is ${JSON.stringify(value)}, expected true or false`);
  };
  return {
    fileBytesMax: (number("maxsize") || megabytesDefault) * 1024 * 1024,
    keepDays: number("maxage"),
    keepFiles: number("maxbackups"),
    usesLocalTime: flag("localtime"),
    compresses: flag("compress"),
  };
}

/** Parses a JSON object, and lower-cases its keys, because Go matches JSON keys case-insensitively. */
function parseObject(text: string): ReadonlyMap<string, unknown> {
  let parsed: unknown;
  try {
    parsed = JSON.parse(text);
  } catch (error) {
    throw new ConfigError(`improperly formatted log rotation config: ${(error as Error).message}`);
  }
  if (parsed === null) return new Map();
  if (typeof parsed !== "object" || Array.isArray(parsed)) throw invalid(`${text} is not a JSON object`);
  return new Map(Object.entries(parsed).map(([name, value]) => [name.toLowerCase(), value]));
}

function invalid(reason: string): ConfigError {
  return new ConfigError(`invalid log rotation config: ${reason}`);
}

function isLogLevel(text: string): text is LogLevel {
  return (logLevels as readonly string[]).includes(text);
}
