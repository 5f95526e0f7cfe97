// Reads the metadata that decides whether this member can take over a real etcd's store, `member/snap/db`: the last
// applied entry, and the storage and cluster versions, which may be too new for this program.

import { downgradeCommand, isVersionTooNew } from "../core/membership/cluster-version.ts";
import { FatalError } from "../lib/fatal.ts";
import { highestDataVersion } from "../lib/version.ts";
import { BoltError } from "../storage/bbolt/format.ts";
import { BoltReader } from "../storage/bbolt/reader.ts";
import { StoredSnapshot } from "../storage/bbolt/snapshot-file.ts";
import { fatalOfDisk, nodeDisk } from "../storage/disk.ts";
import { dbPath, formatOfDb, originalDbPath } from "../storage/lmdb/db-link.ts";
import type { ConfState } from "../wire/raft.ts";
import { contentsOfBolt, type StoreSummary, summaryOf } from "./store-summary.ts";

export interface EtcdStore extends StoreSummary {
  readonly path: string;
  /** The stored Raft configuration. Undefined when etcd 3.4 or older was the last to write the store. */
  readonly confState: ConfState | undefined;
  /** For example "3.6.0"; undefined for etcd 3.5 and older. */
  readonly storageVersion: string | undefined;
}

/**
 * Returns the path of etcd's store in the `member` directory: snap/db, or else the original that a takeover has kept.
 * Undefined if there is none. etcd creates the file before it writes to it, so an empty file is treated as missing.
 */
export function findEtcdStore(memberPath: string): string | undefined {
  const [path, original] = [dbPath(memberPath), originalDbPath(memberPath)];
  if (isOfEtcd(path, memberPath)) return path;
  return nodeDisk.stat(original) === undefined ? undefined : original;
}

function isOfEtcd(path: string, memberPath: string): boolean {
  try {
    const format = formatOfDb(nodeDisk, path);
    // A file of no known format is damaged. It belongs to the program that has used the directory.
    return (
      format === "bbolt" || (format === "unknown" && nodeDisk.stat(`${memberPath}/CURRENT`) === undefined)
    );
  } catch {
    // The caller gets this error when it reads the file.
    return true;
  }
}

/** Throws the disk's error, BoltError, or an Error for a counter that cannot be decoded. */
export function readEtcdStore(path: string): EtcdStore {
  return withBolt(path, (reader) => {
    const contents = contentsOfBolt(reader);
    const { confState, storageVersion } = contents.metadata;
    return { path, ...summaryOf(contents), confState, storageVersion };
  });
}

/** Opens the file, calls `read`, and closes the file again. */
export function withBolt<T>(path: string, read: (reader: BoltReader) => T): T {
  using file = new StoredSnapshot(path);
  return read(new BoltReader(file));
}

/** Returns the FatalError for an etcd store that cannot be read or copied. */
export function etcdStoreError(path: string, error: unknown): FatalError {
  if (error instanceof FatalError) return error;
  // A system error, such as a denied permission, does not mean that the file is damaged.
  if (error instanceof Error && "syscall" in error) return fatalOfDisk(error, path);
  const text = error instanceof Error ? error.message : String(error);
  const what = error instanceof BoltError ? text : `it cannot be taken over: ${text}`;
  return new FatalError("STORE_DAMAGED", `${path}: ${what}`, { file: path }, error);
}

/**
 * Throws FatalError UNKNOWN_ENTRY when the store has a newer version than this program supports. The data is intact,
 * and another version of this program may be able to serve it.
 */
export function checkTakeover(store: Pick<EtcdStore, "path" | "storageVersion" | "clusterVersion">): void {
  const { path } = store;
  const newer = [
    isVersionTooNew(store.storageVersion) ? `storage version ${store.storageVersion}` : undefined,
    isVersionTooNew(store.clusterVersion) ? `cluster version ${store.clusterVersion}` : undefined,
  ].filter((text) => text !== undefined);
  if (newer.length > 0) {
    throw new FatalError(
      "UNKNOWN_ENTRY",
      `${path} has ${newer.join(" and ")}, but this version can take over ${highestDataVersion} at most: start etcd on it ` +
        `again, run "${downgradeCommand}", and retry when the cluster version is ${highestDataVersion}`,
      { file: path },
    );
  }
}

/** Checks a store from another member like `checkTakeover`. Also throws unless its applied index equals `index`. */
export function checkReceivedStore(
  store: Parameters<typeof checkTakeover>[0] & { readonly index: number },
  index: number,
): void {
  if (store.index !== index)
    throw new Error(
      `the received store has applied index ${store.index}, but its snapshot message says ${index}`,
    );
  checkTakeover(store);
}
