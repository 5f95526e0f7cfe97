// Looks where images and packages of etcd keep their files, before a member starts without having been told about them.
// A member that overlooked a store there would serve an empty one beside it, and pass every health check.

import { basename, dirname, resolve } from "node:path";
import { describeSystemError } from "../lib/text/system-errors.ts";
import { bitnamiConfigFile, bitnamiDataDir } from "./bitnami.ts";
import { ConfigError } from "./sources.ts";

/** The working directory of etcdlike's own image and systemd unit. */
const ownParentDir = "/var/lib/etcdlike";

/** Returns the names in a directory. Throws Node's error when it cannot be read. */
export type ListDir = (path: string) => readonly string[];

export interface DefaultDataDir {
  /** The directory that the member is about to use, which the user did not choose. */
  readonly dataDir: string;
  readonly memberName: string;
  /** A directory that the user has named in a setting that has no effect, or an empty string. */
  readonly ignoredDataDir: string;
  /** The flag or the file key with which the user can choose a directory. */
  readonly setting: string;
}

/** Throws a ConfigError if `dataDir` has no store, while another usual directory has one or cannot be read. */
export function rejectEmptyStoreBesideData(
  { dataDir, memberName, ignoredDataDir, setting }: DefaultDataDir,
  listDir: ListDir,
): void {
  if (findStore(dataDir, listDir) !== undefined) return;
  const own = resolve(dataDir);
  // Members with their own names may share a working directory.
  const isNamedSibling = (dir: string) =>
    dirname(dir) === dirname(own) && memberName !== "default" && basename(dir) !== "default.etcd";
  const usual = new Set([
    ...(ignoredDataDir ? [ignoredDataDir] : []),
    bitnamiDataDir,
    // kubeadm and Ansible roles use this directory itself, and Debian's package the next one.
    "/var/lib/etcd",
    "/var/lib/etcd/default",
    ...["/var/lib/etcd", ownParentDir]
      .flatMap((dir) => dataDirsIn(dir, listDir))
      .filter((dir) => !isNamedSibling(dir)),
  ]);
  const found = [...usual].flatMap((dir) => {
    const store = findStore(dir, listDir);
    return store === undefined ? [] : [{ dir, store }];
  });
  const [first] = found;
  if (first === undefined) return;
  const places = found.map(({ dir, store }) =>
    store === "present" ? `${dir} holds a store` : `${dir} may hold a store (${store.error})`,
  );
  throw new ConfigError(
    `the member would create an empty store in ${own}, while ${places.join(", and ")}: ` +
      `set ${setting} to the directory with the data, or to ${own} for an empty store. ` +
      `In a container, the image ${imageFor(first.dir)} has the defaults of the image that usually writes ${first.dir}`,
  );
}

/**
 * Returns each NAME.etcd in `parent`, and `parent` itself if it is a data directory. A parent that cannot be read has none:
 * our systemd unit closes its directory to all users, whose own members must still start.
 */
function dataDirsIn(parent: string, listDir: ListDir): readonly string[] {
  try {
    const names = listDir(parent);
    const named = names.filter((name) => name.endsWith(".etcd")).map((name) => `${parent}/${name}`);
    return names.includes("member") ? [parent, ...named] : named;
  } catch {
    return [];
  }
}

function imageFor(dataDir: string): string {
  if (dataDir === bitnamiDataDir) return "etcdlike-bitnami";
  return dataDir.startsWith(ownParentDir) ? "etcdlike" : "etcdlike-etcd";
}

/** Returns undefined if the directory is known to have no store. */
function findStore(dataDir: string, listDir: ListDir): "present" | { readonly error: string } | undefined {
  try {
    const names = (path: string) => namesIn(`${dataDir}/member/${path}`, listDir);
    const hasStore =
      names("").includes("CURRENT") ||
      names("snap").includes("db") ||
      names("wal").some((name) => name.endsWith(".wal"));
    return hasStore ? "present" : undefined;
  } catch (error) {
    return { error: describeSystemError(error) };
  }
}

/** Throws a ConfigError if the file from which Bitnami's image reads its settings exists. */
export function rejectBitnamiConfigFile(listDir: ListDir): void {
  let state = "exists";
  try {
    if (!namesIn(dirname(bitnamiConfigFile), listDir).includes(basename(bitnamiConfigFile))) return;
  } catch (error) {
    state = `may exist (${describeSystemError(error)})`;
  }
  throw new ConfigError(
    `${bitnamiConfigFile} ${state}, but would be ignored: set ETCD_CONFIG_FILE to that path, or remove the file`,
  );
}

/** A directory that does not exist is empty. */
function namesIn(path: string, listDir: ListDir): readonly string[] {
  try {
    return listDir(path);
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    if (code === "ENOENT" || code === "ENOTDIR") return [];
    throw error;
  }
}
