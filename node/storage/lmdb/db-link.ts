// Maintains member/snap/db, which is etcd's store in etcd's data directory. Start scripts take a directory without it
// for a lost one, and backup jobs copy it. So in our data directory it is a hard link to the live store's file.
//
// A symbolic link would not do, because `cp -a`, tar and rsync copy it without the data. etcd and etcdutl reject an
// LMDB file before they write to it. A member never opens the store by this name, so after a crash, or in a copy of the
// directory, the next start only has to create the link again. The name is always replaced by one rename.
// 0.6.0 does not maintain the link. link-mark.ts covers a rollback to it.

import { dirname } from "node:path";
import { utf8 } from "../../lib/bytes.ts";
import { notBoltReason } from "../bbolt/reader.ts";
import { StoredSnapshot } from "../bbolt/snapshot-file.ts";
import { type Disk, fatalOfDisk, writeAtomically } from "../disk.ts";
import { hasLmdbMagic } from "./pages/data-file.ts";

export interface LinkingDisk extends Disk {
  /** Creates a hard link. */
  link(from: string, to: string): void;
  /** Returns false if either file is missing. */
  isSameFile(one: string, other: string): boolean;
}

/** The errors of a file system without hard links, such as an SMB share, and of a `snap` directory on another one. */
const noLinkCodes = ["EPERM", "ENOTSUP", "ENOSYS", "EXDEV", "EMLINK"];
/** The content of the file where it cannot be a link. It must not be empty, because etcd would create a store in it. */
const placeholder = utf8(
  "This file system cannot link to etcdlike's store. Back up with: etcdctl snapshot save FILE\n",
);

/** The name under which etcd's store is kept after a takeover. */
export const originalDbName = "db.before-etcdlike";

export function dbPath(memberPath: string): string {
  return `${memberPath}/snap/db`;
}

export function originalDbPath(memberPath: string): string {
  return `${memberPath}/snap/${originalDbName}`;
}

/** Recognises a store by its meta pages. A missing or empty file is "none". */
export function formatOfDb(disk: Disk, path: string): "lmdb" | "bbolt" | "unknown" | "none" {
  if ((disk.stat(path)?.bytes ?? 0) === 0) return "none";
  using file = new StoredSnapshot(path);
  if (hasLmdbMagic(file)) return "lmdb";
  return notBoltReason(file) === undefined ? "bbolt" : "unknown";
}

/** Creates an empty file for a new member, which has no store until it has a WAL. Throws a FatalError. */
export function createDb(disk: Disk, memberPath: string): void {
  const path = dbPath(memberPath);
  if (disk.stat(path) !== undefined) return;
  try {
    disk.close(disk.create(path));
    disk.fsyncDir(dirname(path));
  } catch (error) {
    throw fatalOfDisk(error, path);
  }
}

/**
 * Links to the live store's file. A store of etcd stays in place, because it may be newer, and only a starting member
 * decides that. A temporary store has no `snap` directory, and gets no link.
 */
export function linkDb(disk: LinkingDisk, memberPath: string, dataFile: string): void {
  const path = dbPath(memberPath);
  if (disk.stat(dirname(path)) === undefined || disk.isSameFile(dataFile, path)) return;
  if (formatOfDb(disk, path) !== "bbolt") replaceDb(disk, memberPath, dataFile);
}

/** Gives etcd's store its name as the original, and links to the live store's file, if there is one yet. */
export function setEtcdDbAside(disk: LinkingDisk, memberPath: string, dataFile: string | undefined): void {
  const [path, original] = [dbPath(memberPath), originalDbPath(memberPath)];
  if (!replaceWithLink(disk, path, original)) disk.rename(path, original);
  disk.fsyncDir(dirname(path));
  replaceDb(disk, memberPath, dataFile);
}

function replaceDb(disk: LinkingDisk, memberPath: string, dataFile: string | undefined): void {
  const path = dbPath(memberPath);
  if (dataFile !== undefined && replaceWithLink(disk, dataFile, path)) disk.fsyncDir(dirname(path));
  else writeAtomically(disk, dirname(path), "db", dataFile === undefined ? new Uint8Array(0) : placeholder);
}

/** Returns false if the file system cannot create the link. */
function replaceWithLink(disk: LinkingDisk, from: string, to: string): boolean {
  // `writeAtomically` uses this name too, and must not write through a link that a crash has left behind.
  const temporary = `${dirname(to)}/db.tmp`;
  if (disk.stat(temporary) !== undefined) disk.unlink(temporary);
  if (disk.isSameFile(from, to)) return true;
  try {
    disk.link(from, temporary);
  } catch (error) {
    if (noLinkCodes.includes((error as NodeJS.ErrnoException).code ?? "")) return false;
    throw error;
  }
  disk.rename(temporary, to);
  return true;
}
