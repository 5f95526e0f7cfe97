// Looks at the volumes, and where images and packages of etcd keep their files, before a member starts without having
// been told about them. A member that overlooked a store there would serve an empty one beside it, and pass every health
// check.

import { basename, dirname, join, resolve } from "node:path";
import type { Mount } from "../lib/mounts.ts";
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

export interface Host {
  readonly listDir: ListDir;
  readonly mounts: readonly Mount[];
}

/** Throws a ConfigError if `dataDir` has no store, while the member's data is, or should be, somewhere else. */
export function rejectEmptyStoreBesideData(choice: DefaultDataDir, host: Host): void {
  if (findStore(choice.dataDir, host.listDir) !== undefined) return;
  const own = resolve(choice.dataDir);
  const found = findOtherStores(choice, host);
  const [first] = found;
  if (first !== undefined) {
    throw new ConfigError(
      `the member would create an empty store in ${own}, while ${found.map(describe).join(", and ")}: ` +
        `set ${choice.setting} to the directory with the data, or to ${own} for an empty store${imageAdvice(first.dir)}`,
    );
  }
  const missed = findMissedVolume(choice, volumesOf(host.mounts));
  if (missed !== undefined) {
    throw new ConfigError(
      `the member would create its store in ${own}, which is not on a volume, while ${missed} is: ` +
        `set ${choice.setting} to the directory that you mean${imageAdvice(missed)}`,
    );
  }
}

/**
 * etcd's image ran in `/` up to 3.5.6, so a relative directory may mean another one than in our images. Throws a
 * ConfigError if `dataDir` has no store, while that other directory has one or is on a volume.
 */
export function rejectMovedRelativeDir(
  { dataDir, setting }: Pick<DefaultDataDir, "dataDir" | "setting">,
  { listDir, mounts }: Host,
): void {
  if (!imageByParentDir.has(resolve()) || findStore(dataDir, listDir) !== undefined) return;
  const dir = join("/", dataDir);
  const store = findStore(dir, listDir);
  if (store === undefined && !isBelowAny(volumesOf(mounts), dir)) return;
  const reason = store === undefined ? `${dir} is on a volume` : describe({ dir, store });
  throw new ConfigError(
    `the member would create an empty store in ${resolve(dataDir)}, while ${reason}: set ${setting} to an absolute path`,
  );
}

/** The kernel's directories, and those that all users of a host share. */
const systemDirs = /^\/$|^\/(proc|sys|dev)(\/|$)|^(\/var)?\/tmp$/;
/** A read of these can block for ever, so they count only if the mount point's name suggests a store. */
const remoteTypes = /^(autofs|nfs4?|cifs|smb3|9p|ceph|lustre|afs|fuse(\..*)?)$/;

/** Returns the mount points that may be meant for a member's data. */
function volumesOf(mounts: readonly Mount[]): readonly string[] {
  return mounts
    .filter(({ point, isReadOnly }) => !isReadOnly && !systemDirs.test(point))
    .filter(({ point, type }) => !remoteTypes.test(type) || point.includes("etcd"))
    .map(({ point }) => point);
}

function isBelowAny(points: readonly string[], dir: string): boolean {
  return points.some((point) => `${resolve(dir)}/`.startsWith(`${point}/`));
}

interface Found {
  readonly dir: string;
  readonly store: NonNullable<ReturnType<typeof findStore>>;
}

function findOtherStores(
  { dataDir, memberName, ignoredDataDir }: DefaultDataDir,
  host: Host,
): readonly Found[] {
  // Members with their own names may share a working directory.
  const isNamedSibling = (dir: string) =>
    dirname(dir) === dirname(resolve(dataDir)) &&
    memberName !== "default" &&
    dir.endsWith(".etcd") &&
    basename(dir) !== "default.etcd";
  const candidates = new Set([
    ...(ignoredDataDir ? [ignoredDataDir] : []),
    bitnamiDataDir,
    // kubeadm and Ansible roles use this directory itself, and Debian's package the next one.
    "/var/lib/etcd",
    "/var/lib/etcd/default",
    ...["/", "/var/lib/etcd", ownParentDir, ...volumesOf(host.mounts)]
      .flatMap((dir) => dataDirsIn(dir, host))
      .filter((dir) => !isNamedSibling(dir)),
  ]);
  return [...candidates].flatMap((dir) => {
    const store = findStore(dir, host.listDir);
    return store === undefined ? [] : [{ dir, store }];
  });
}

function describe({ dir, store }: Found): string {
  return store === "present" ? `${dir} holds a store` : `${dir} may hold a store (${store.error})`;
}

/** Returns a directory on a volume that the user has evidently meant for the data, unless `dataDir` is on one too. */
function findMissedVolume(
  { dataDir, ignoredDataDir }: DefaultDataDir,
  volumes: readonly string[],
): string | undefined {
  if (isBelowAny(volumes, dataDir)) return undefined;
  const namesakes = volumes.filter((point) => point.endsWith(".etcd"));
  return [ignoredDataDir, bitnamiDataDir, ...namesakes].find((dir) => dir !== "" && isBelowAny(volumes, dir));
}

/** The search of one directory ends after this many entries, apart from those with the usual names. */
const entriesSearchedMax = 256;
const usualNames = /\.etcd$|^data$/;
/** These count as data directories even if they cannot be read. Others may be lost+found, or another user's home. */
const evidentDataDirs = /\.etcd$|etcd.*\/data$/;

/** Returns the data directories directly below `parent`, and `parent` itself if it is one. */
function dataDirsIn(parent: string, { listDir, mounts }: Host): readonly string[] {
  const names = readableNamesIn(parent, listDir);
  // A mount point is searched as a volume or not at all, and the root directory is no volume.
  const isSearched = (dir: string) => parent !== "/" && !mounts.some(({ point }) => point === dir);
  const below = names
    .filter((name, i) => i < entriesSearchedMax || usualNames.test(name))
    .map((name) => join(parent, name))
    .filter((dir) => evidentDataDirs.test(dir) || (isSearched(dir) && findStore(dir, listDir) === "present"));
  return names.includes("member") ? [parent, ...below] : below;
}

/** Our systemd unit closes its directory to all users, whose own members must still start. */
function readableNamesIn(dir: string, listDir: ListDir): readonly string[] {
  try {
    return listDir(dir);
  } catch {
    return [];
  }
}

/** The images, by the directory in which they keep their data by default. */
const imageByParentDir = new Map([
  [dirname(bitnamiDataDir), "etcdlike-bitnami"],
  [ownParentDir, "etcdlike"],
  ["/var/lib/etcd", "etcdlike-etcd"],
]);

function imageAdvice(dataDir: string): string {
  const image = imageByParentDir.get(dirname(dataDir));
  return image === undefined
    ? ""
    : `. In a container, the image ${image} has the defaults of the image that usually writes ${dataDir}`;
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
