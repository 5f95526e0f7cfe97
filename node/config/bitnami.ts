// The settings of Bitnami's etcd image, which that image's scripts read and etcd does not. The image that replaces it
// honors them if the same scripts have run. Everywhere else they are rejected, because a member that ignored them would
// look healthy, and be open to all or empty. The checks are in the member, because a Pod's `command` skips the scripts.

import { closest } from "../lib/text/closest.ts";
import { describeSystemError } from "../lib/text/system-errors.ts";
import { decodeText, EncodingError } from "../lib/text/text-file.ts";
import { defaultOf } from "./flag-reader.ts";
import { environmentName, flagTable } from "./flags.ts";
import { redactPath } from "./secrets.ts";
import { ConfigError, type Environment, type FlagValue, type Notice, type Settings } from "./sources.ts";
import { serviceVariable } from "./unknown-name.ts";
import { parseUrls } from "./values.ts";

export const bitnamiDataDir = "/bitnami/etcd/data";
export const bitnamiConfigFile = "/opt/bitnami/etcd/conf/etcd.yaml";

const passwordVariable = "ETCD_ROOT_PASSWORD";
const passwordFileVariable = "ETCD_ROOT_PASSWORD_FILE";
/** bcrypt ignores further bytes. */
const passwordBytesMax = 72;

/** Only Bitnami's run.sh sets a root password and gives up root. The scripts of node/image set the variable. */
export function isStartedByBitnamiRun(environment: Environment): boolean {
  return environment["ETCDLIKE_IMAGE"] === "bitnami";
}

/** Bitnami's entrypoint gives any command that image's data directory and URLs, and so does its run.sh. */
export function hasBitnamiDefaults(environment: Environment): boolean {
  return isStartedByBitnamiRun(environment) || environment["ETCDLIKE_IMAGE"] === "bitnami-entrypoint";
}

/** Throws a ConfigError, which names the remedy, if a variable of Bitnami's image is set and would have no effect. */
export function rejectIgnoredVariables(environment: Environment): void {
  for (const [variable, value] of Object.entries(environment)) {
    const remedy = value ? remedyFor(variable, value, environment) : undefined;
    if (remedy !== undefined) throw new ConfigError(`${variable} is set, but would be ignored: ${remedy}`);
  }
}

function remedyFor(variable: string, value: string, environment: Environment): string | undefined {
  const isRun = isStartedByBitnamiRun(environment);
  if (serviceVariable.test(variable)) return undefined;
  if (variable === passwordVariable || variable === passwordFileVariable) {
    return isRun
      ? undefined
      : 'only the default command (run.sh) of the image etcdlike-bitnami reads it. Use that, or remove the variable and turn on authentication with "etcdctl auth enable"';
  }
  if (/^ETCD_ROOT_?(PASS|PW)/.test(variable) || closest(variable, [passwordVariable, passwordFileVariable]))
    return `did you mean ${passwordVariable}? Only the image etcdlike-bitnami reads that variable`;
  // These name no setting, and start scripts use them for their own paths.
  if (/^ETCD_CFG_(?!(DIR|FILE|PATH)(_|$))/.test(variable))
    return `rename it to ${variable.replace("_CFG", "")}, or put the setting into the file of --config-file`;
  if (variable === "ETCD_START_FROM_SNAPSHOT" || variable === "ETCD_DISASTER_RECOVERY") {
    return isOn(value)
      ? 'remove it. To start from a snapshot, fill the data directory with "etcdlike snapshot restore" first'
      : undefined;
  }
  if (variable === "ETCD_ON_K8S" && isRun && isOn(value))
    return "this image does not manage members. The chart etcdlike-cluster takes the values of Bitnami's chart";
  const plain = variable.replace(/_FILE$/, "");
  // A start script has probably read the file into the plain variable.
  if (!hasBitnamiDefaults(environment) && environment[plain]) return undefined;
  if (plain !== variable && isFlagVariable(plain) && !isFlagVariable(variable))
    return `remove it, and put the content of that file into ${plain}`;
  return undefined;
}

function isFlagVariable(variable: string): boolean {
  return [...flagTable.keys()].some((name) => environmentName(name) === variable);
}

function isOn(value: string | undefined): boolean {
  return /^(1|yes|true)$/i.test(value ?? "");
}

/** Throws a ConfigError if there is no root password, unless the user has allowed a store without one. */
export function requireRootPassword(
  environment: Environment,
  readFile: (path: string) => Uint8Array,
): string | undefined {
  const password = readRootPassword(environment, readFile);
  if (password !== undefined || isOn(environment["ALLOW_NONE_AUTHENTICATION"])) return password;
  throw new ConfigError(
    `${passwordVariable} is not set: set it, or set ALLOW_NONE_AUTHENTICATION=yes for a store that is open to all`,
  );
}

/** Returns undefined if no password is set. Throws a ConfigError, which never contains the password, if it is invalid. */
export function readRootPassword(
  environment: Environment,
  readFile: (path: string) => Uint8Array,
): string | undefined {
  const path = redactPath(environment[passwordFileVariable] ?? "");
  const password = path ? readPasswordFile(path, readFile) : (environment[passwordVariable] ?? "");
  if (password === "" && !path) return undefined;
  // Node replaces the invalid bytes of a variable with this character.
  if (!path && password.includes("\ufffd")) throw new ConfigError(`${passwordVariable} is not valid UTF-8`);
  const bytes = Buffer.byteLength(password);
  if (bytes > 0 && bytes <= passwordBytesMax) return password;
  const source = path ? `${passwordFileVariable} (${path})` : passwordVariable;
  throw new ConfigError(`the password in ${source} has ${bytes} bytes, expected 1 to ${passwordBytesMax}`);
}

function readPasswordFile(path: string, readFile: (path: string) => Uint8Array): string {
  try {
    // Bitnami's shell script removes all line feeds at the end.
    return decodeText(readFile(path)).replace(/\n+$/, "");
  } catch (error) {
    const reason = error instanceof EncodingError ? error.message : describeSystemError(error);
    throw new ConfigError(`${passwordFileVariable}: read ${path}: ${reason}`);
  }
}

/** Returns the variables that a member of Bitnami's image gets. That image overrides ETCD_DATA_DIR. */
export function bitnamiEnvironment(environment: Environment, notices: Notice[]): Environment {
  const dataDir = environment["ETCD_DATA_DIR"];
  if (dataDir && dataDir.replace(/\/+$/, "") !== bitnamiDataDir) {
    notices.push({
      level: "warn",
      message: `ETCD_DATA_DIR has no effect, as in Bitnami's image; mount a volume at /bitnami/etcd, or use --data-dir`,
      fields: { "variable-value": dataDir },
    });
  }
  const consumed = ["ETCD_DATA_DIR", passwordVariable, passwordFileVariable];
  return Object.fromEntries(Object.entries(environment).filter(([name]) => !consumed.includes(name)));
}

/** Adds the defaults in which Bitnami's image differs from etcd. */
export function withBitnamiDefaults(settings: Settings): Settings {
  const urls = (flag: string, text: string): [string, FlagValue] => {
    const parsed = parseUrls(text);
    return [flag, parsed.ok ? parsed.value : defaultOf(flag)];
  };
  return new Map([
    ["data-dir", bitnamiDataDir],
    urls("listen-client-urls", "http://0.0.0.0:2379"),
    urls("advertise-client-urls", "http://127.0.0.1:2379"),
    ...settings,
  ]);
}
