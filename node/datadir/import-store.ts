// Takes over the data directory of a real etcd. Its WAL stays in use, and its store is copied into a new generation of
// our store; the original store is only read, and is kept under another name.
//
// check-data-dir.ts decides whether there is a store to take over. If a real etcd ran again after the takeover and its
// store is ahead now, it is taken over again.
//
// After a crash, either the imported generation is missing and the next start repeats the import, or the new generation
// is live. Tested against directories of etcd 3.5, 3.6 and 3.7.

import { rmSync } from "node:fs";
import { Members } from "../core/membership/members.ts";
import { emptyConfState } from "../core/raft/conf-state.ts";
import { writeDurableState } from "../core/replica/durable-state.ts";
import { must } from "../lib/assert.ts";
import { hexId } from "../lib/ids.ts";
import type { Logger } from "../lib/log.ts";
import { BoltReader } from "../storage/bbolt/reader.ts";
import { StoredSnapshot } from "../storage/bbolt/snapshot-file.ts";
import { fatalOfDisk } from "../storage/disk.ts";
import { buildGeneration } from "../storage/lmdb/build-generation.ts";
import { dbPath, setEtcdDbAside } from "../storage/lmdb/db-link.ts";
import { dataFileName } from "../storage/lmdb/environment.ts";
import { findLiveStore, nodeStoreDisk } from "../storage/lmdb/store-dir.ts";
import type { ConfState } from "../wire/raft.ts";
import { type EtcdStore, etcdStoreError, findEtcdStore } from "./etcd-store.ts";
import { loadStore } from "./load/load-store.ts";
import { staleNoteName } from "./stale-store.ts";
import { idsOf, type LoadedWal, proposedMemberChanges, termInLog } from "./store-match.ts";

export interface Takeover {
  readonly store: EtcdStore;
  /** The term of the store's last entry. */
  readonly term: number;
  /** Undefined when the Raft configuration has to be derived from the stored members. */
  readonly confState: ConfState | undefined;
}

/** Reads the term and configuration for the takeover from the WAL. The store must match the WAL. */
export function planTakeover(store: EtcdStore, log: LoadedWal): Takeover {
  const term = must(termInLog(log, store.index), "a store is taken over that does not fit the log");
  return { store, term, confState: configurationOf(store, log) };
}

/**
 * `etcdutl snapshot restore` leaves the configuration of the old cluster in the store, and etcd replaces it only at the
 * next membership change. So the stored configuration is used only if the entries after the snapshot can produce it.
 */
function configurationOf({ index, confState }: EtcdStore, log: LoadedWal): ConfState | undefined {
  if (confState === undefined || log.snapshot.index === 0) return confState;
  const { added, removed } = proposedMemberChanges(log, index);
  const [before, stored] = [idsOf(log.snapshot.confState), idsOf(confState)];
  const isReachable =
    stored.every((id) => before.includes(id) || added.includes(id)) &&
    before.every((id) => stored.includes(id) || removed.includes(id));
  return isReachable ? confState : log.snapshot.confState;
}

/**
 * Copies etcd's store into a new live generation. This process must have locked `memberPath`, and no store in it may be
 * open. Rejects with a FatalError, in which case nothing has changed.
 */
export async function takeOver(memberPath: string, takeover: Takeover, log: Logger): Promise<void> {
  const { store, term } = takeover;
  const fields = { path: store.path, "consistent-index": store.index };
  log.info("taking over the store of a real etcd", fields);
  using file = new StoredSnapshot(store.path);
  try {
    const reader = new BoltReader(file);
    await buildGeneration(memberPath, (generation) =>
      loadStore(generation, reader, {
        complete(backend) {
          const members = new Members(backend);
          const confState = takeover.confState ?? confStateOf(members);
          alignMembers(members, confState, log);
          // A correct stored ConfState is not rewritten, because that could change the hash of the whole store.
          if (store.term === undefined || confState !== store.confState)
            writeDurableState(backend, { index: store.index, term, confState });
        },
      }),
    );
  } catch (error) {
    throw etcdStoreError(store.path, error);
  }
  log.info("took over the store of a real etcd", fields);
}

/**
 * Moves etcd's store out of snap/db, where it would go stale. Call this when etcdlike's store is at least as new.
 * Throws a FatalError.
 */
export function retireEtcdStore(memberPath: string): void {
  const path = dbPath(memberPath);
  try {
    if (findEtcdStore(memberPath) === path) {
      const live = findLiveStore(memberPath, 0);
      setEtcdDbAside(nodeStoreDisk, memberPath, live && `${live}/${dataFileName}`);
    }
    rmSync(`${memberPath}/snap/${staleNoteName}`, { force: true });
  } catch (error) {
    throw fatalOfDisk(error, path);
  }
}

function confStateOf(members: Members): ConfState {
  const ids = (isLearner: boolean) =>
    members
      .list()
      .filter((member) => member.isLearner === isLearner)
      .map(({ id }) => id);
  return { ...emptyConfState, voters: ids(false), learners: ids(true) };
}

/**
 * Aligns the stored members with Raft's configuration, which is authoritative. etcd 3.5 kept the members in both the v2
 * store and the backend, and some of its releases did not write a promotion or a removal to the backend.
 */
function alignMembers(members: Members, { voters, learners }: ConfState, log: Logger): void {
  for (const { id, isLearner } of members.list()) {
    if (isLearner && voters.includes(id)) {
      log.warn("promoting a stored learner that is a voter in Raft's configuration", {
        "member-id": hexId(id),
      });
      members.promote(id);
    } else if (!voters.includes(id) && !learners.includes(id)) {
      log.warn("removing a stored member that is not in Raft's configuration", { "member-id": hexId(id) });
      members.remove(id);
    }
  }
}
