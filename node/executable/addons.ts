// Makes the native addons loadable. dlopen needs a file, and Node cannot create a memfd without an addon. So each addon
// is written to a file that has no name any more, and is loaded through /proc/self/fd. Nothing is left to clean up, and
// no other process can replace a file. The descriptors stay open, so that all threads load the same copy: two copies
// of LMDB must not open one store.

import { closeSync, fchmodSync, openSync, unlinkSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { getRawAsset } from "node:sea";
import { getEnvironmentData, setEnvironmentData } from "node:worker_threads";
import { readTextFile } from "../lib/text/text-file.ts";

export const addonNames = ["koffi", "lmdb", "bcrypt", "crc32"] as const;
type AddonName = (typeof addonNames)[number];

/** Its message tells the user what to change. */
export class AddonError extends Error {}

const keyOf = (name: AddonName) => `etcdlike-addon-${name}`;
const loaded = new Map<AddonName, unknown>();

/** Returns the exports of an addon that the main thread has written. */
export function loadAddon(name: AddonName): unknown {
  return load(name, getEnvironmentData(keyOf(name)));
}

function load(name: AddonName, descriptor: unknown): unknown {
  if (!loaded.has(name)) {
    const module = { exports: {} };
    process.dlopen(module, `/proc/self/fd/${descriptor}`);
    loaded.set(name, module.exports);
  }
  return loaded.get(name);
}

/**
 * Writes the addons to the first directory that takes them and from which koffi loads. Throws an AddonError that lists
 * the directories if none works.
 */
export function writeAddons(argv: readonly string[]): void {
  const failures: string[] = [];
  for (const directory of candidateDirectories(argv)) {
    const descriptors = new Map<AddonName, number>();
    try {
      for (const name of addonNames) descriptors.set(name, writeNameless(directory, name));
      load("koffi", descriptors.get("koffi"));
      for (const [name, descriptor] of descriptors) setEnvironmentData(keyOf(name), descriptor);
      return;
    } catch (error) {
      const { code, message } = error as NodeJS.ErrnoException;
      failures.push(`  ${directory}: ${code === "ERR_DLOPEN_FAILED" ? `cannot execute (${message})` : code}`);
      for (const descriptor of descriptors.values()) closeSync(descriptor);
    }
  }
  throw new AddonError(
    "etcdlike cannot load its native code. It needs /proc, and 4 MB in a writable directory that is not mounted with " +
      `noexec. Set TMPDIR to one. It tried:\n${failures.join("\n")}`,
  );
}

/** O_TMPFILE would avoid the name altogether, but overlayfs has it only since Linux 6.10. */
function writeNameless(directory: string, name: AddonName): number {
  const path = join(directory, `.etcdlike-${process.pid}-${Math.random().toString(36).slice(2)}`);
  const descriptor = openSync(path, "wx", 0o700);
  try {
    unlinkSync(path);
    // A member that gives up root opens the file again as another user. Without a name, nobody else can reach it.
    fchmodSync(descriptor, 0o555);
    writeFileSync(descriptor, new Uint8Array(getRawAsset(`${name}.node`) as ArrayBuffer));
    return descriptor;
  } catch (error) {
    closeSync(descriptor);
    throw error;
  }
}

/** Directories on disk come before those in memory. With a read-only root, only the data's volume may be left. */
function candidateDirectories(argv: readonly string[]): ReadonlySet<string> {
  const dataDir = dataDirOf(argv);
  const directories = [
    process.env["TMPDIR"],
    ...["/tmp", "/var/tmp", "/dev/shm", "/run"],
    ...(dataDir ? [dataDir, dirname(dataDir)] : []),
    ".",
  ];
  return new Set(directories.filter((directory): directory is string => Boolean(directory)));
}

/** This only has to find a candidate. The program parses its settings later. */
function dataDirOf(argv: readonly string[]): string | undefined {
  const settingOf = (flag: string, variable: string) =>
    new RegExp(`\0--?${flag}[=\0]([^\0]+)`).exec(`\0${argv.join("\0")}`)?.[1] ?? process.env[variable];
  const configFile = settingOf("config-file", "ETCD_CONFIG_FILE");
  // Reading a pipe would take its content away from the program.
  if (!configFile || /^\/(dev|proc)\//.test(configFile)) return settingOf("data-dir", "ETCD_DATA_DIR");
  try {
    return /^["']?data-dir["']?: *["']?([^"'\n]+)/m.exec(readTextFile(configFile))?.[1]?.trim();
  } catch {
    return undefined;
  }
}
