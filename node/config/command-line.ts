// Decides from the arguments, the environment and the configuration file whether to start a member, print a text or
// report an error. This module changes nothing: the caller prints, logs and exits.

import { isAbsolute } from "node:path";
import type { Mount } from "../lib/mounts.ts";
import { redactText } from "../lib/text/redact.ts";
import { describeSystemError } from "../lib/text/system-errors.ts";
import { buildVersion, compatibleVersion, compatibleVersions } from "../lib/version.ts";
import {
  bitnamiEnvironment,
  hasBitnamiDefaults,
  isStartedByBitnamiRun,
  rejectIgnoredVariables,
  requireRootPassword,
  withBitnamiDefaults,
} from "./bitnami.ts";
import { readConfigFile } from "./config-file.ts";
import { environmentName } from "./flags.ts";
import { buildLogConfig, type LogConfig } from "./log-config.ts";
import { buildConfig, type MemberConfig } from "./member-config.ts";
import { rejectOverriddenSecurity } from "./overridden-security.ts";
import { redactMisplaced, redactPath } from "./secrets.ts";
import {
  ConfigError,
  type Environment,
  type Notice,
  readArguments,
  readEnvironment,
  type Settings,
  UsageError,
} from "./sources.ts";
import { briefUsage, usage } from "./usage.ts";
import {
  type ListDir,
  rejectBitnamiConfigFile,
  rejectEmptyStoreBesideData,
  rejectMovedRelativeDir,
} from "./usual-places.ts";

export type Decision =
  /** The caller prints the text to stdout and exits with 0. */
  | { readonly kind: "print"; readonly text: string }
  /** The caller prints the text to stderr and exits with 2. */
  | { readonly kind: "usage"; readonly text: string }
  /** The caller logs the notices, then "failed to verify flags" with the error, and exits with 1. */
  | {
      readonly kind: "invalid";
      readonly error: string;
      readonly notices: readonly Notice[];
      readonly log: LogConfig;
    }
  | { readonly kind: "run"; readonly config: MemberConfig; readonly notices: readonly Notice[] };

export interface CommandLineInput {
  /** The arguments without the program's own name. */
  readonly argv: readonly string[];
  readonly environment: Environment;
  /** Returns the content of a file. Throws Node's error when the file cannot be read. */
  readonly readFile: (path: string) => Uint8Array;
  /** Lists the directories in which etcd's images and packages keep their files. By default, they are empty. */
  readonly listDir?: ListDir;
  /** By default, nothing is mounted. */
  readonly readMounts?: () => readonly Mount[];
}

/** The log settings that apply until the user's settings are parsed, or when the user's settings are invalid. */
export const defaultLog: LogConfig = {
  level: "info",
  format: "json",
  outputs: ["stderr"],
  rotation: undefined,
};

export function decide({
  argv,
  environment,
  readFile,
  listDir = () => [],
  readMounts = () => [],
}: CommandLineInput): Decision {
  const notices: Notice[] = [];
  let log = defaultLog;
  try {
    const given = readArguments(argv);
    if (given.wantsHelp) return { kind: "print", text: usage() };
    if (given.positional !== undefined) throw new ConfigError(`"${given.positional}" is not a valid flag`);
    if (given.wantsVersion) return { kind: "print", text: versionText(given.values, environment) };
    const path = redactPath(textOf("config-file", given.values, environment));
    const isFile = path !== "";
    rejectIgnoredVariables(environment);
    if (!isFile) rejectBitnamiConfigFile(listDir);
    const rootPassword = isStartedByBitnamiRun(environment)
      ? requireRootPassword(environment, readFile)
      : undefined;
    const chosen = withoutMisplacedSecrets(
      isFile ? readFileAt(path, readFile, notices) : readSettings(given.values, environment, notices),
    );
    if (isFile) rejectOverriddenSecurity({ flags: given.values, environment, file: chosen, path });
    const settings = hasBitnamiDefaults(environment) && !isFile ? withBitnamiDefaults(chosen) : chosen;
    log = buildLogConfig(settings);
    const config = buildConfig(settings, { notices, isFile, rootPassword });
    const setting = isFile ? `data-dir in ${path}` : "--data-dir";
    if (!chosen.get("data-dir")) {
      const ignoredDataDir = textOf("data-dir", given.values, environment);
      rejectEmptyStoreBesideData(
        { dataDir: config.dataDir, memberName: config.name, ignoredDataDir, setting },
        { listDir, mounts: readMounts() },
      );
    } else if (!isAbsolute(config.dataDir)) {
      rejectMovedRelativeDir({ dataDir: config.dataDir, setting }, { listDir, mounts: readMounts() });
    }
    return { kind: "run", config, notices };
  } catch (error) {
    if (error instanceof UsageError) return { kind: "usage", text: briefUsage(redactText(error.message)) };
    if (error instanceof ConfigError)
      return { kind: "invalid", error: redactText(error.message), notices, log };
    throw error;
  }
}

/** Returns the settings of a member that has these variables and no arguments. Throws a ConfigError if they are invalid. */
export function readChosenSettings(
  environment: Environment,
  readFile: CommandLineInput["readFile"],
): Settings {
  const path = redactPath(textOf("config-file", new Map(), environment));
  return withoutMisplacedSecrets(
    path === "" ? readSettings(new Map(), environment, []) : readFileAt(path, readFile, []),
  );
}

/** Returns the value of a flag or its variable, or an empty string when neither is set. */
function textOf(flag: string, given: Settings, environment: Environment): string {
  return String(given.get(flag) || environment[environmentName(flag)] || "");
}

function withoutMisplacedSecrets(settings: Settings): Settings {
  return new Map(
    settings
      .entries()
      .map(([flag, value]) => [flag, typeof value === "string" ? redactMisplaced(flag, value) : value]),
  );
}

function readSettings(given: Settings, environment: Environment, notices: Notice[]): Settings {
  const variables = hasBitnamiDefaults(environment) ? bitnamiEnvironment(environment, notices) : environment;
  return new Map([...readEnvironment(variables, given, notices), ...given]);
}

function readFileAt(path: string, readFile: CommandLineInput["readFile"], notices: Notice[]): Settings {
  notices.push({
    level: "info",
    message:
      "loaded server configuration, other configuration command line flags and environment variables will be ignored if provided",
    fields: { path },
  });
  return readConfigFile(readBytes(path, readFile), notices);
}

function readBytes(path: string, readFile: CommandLineInput["readFile"]): Uint8Array {
  try {
    return readFile(path);
  } catch (error) {
    throw new ConfigError(`open ${path}: ${describeSystemError(error)}`);
  }
}

/** Returns the text of --version: the four lines that etcd prints, which tools parse, and then the etcdlike version. */
function versionText(given: Settings, environment: Environment): string {
  const wanted = given.get("compatible-version") ?? environment[environmentName("compatible-version")];
  const architectures: Readonly<Record<string, string>> = { x64: "amd64" };
  const architecture = architectures[process.arch] ?? process.arch;
  return [
    `etcd Version: ${wanted === "3.7" ? compatibleVersions["3.7.0"] : compatibleVersion}`,
    "Git SHA: Not provided",
    `Go Version: none (Node ${process.version})`,
    `Go OS/Arch: ${process.platform}/${architecture}`,
    `etcdlike Version: ${buildVersion}`,
    "",
  ].join("\n");
}
