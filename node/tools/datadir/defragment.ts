// `etcdlike defrag` does for a stopped member what the Defragment RPC does for a running member. It also merges the key
// index updates that a killed member had postponed, so that earlier releases can open the store.

import { existsSync } from "node:fs";
import { Overlay } from "../../core/mvcc/overlay/overlay.ts";
import type { DefragmentOutcome } from "../../lib/backend.ts";
import type { Logger } from "../../lib/log.ts";
import { dataDirPaths, openDataDir } from "../../storage/data-dir.ts";
import { nodeDisk } from "../../storage/disk.ts";
import { rejectIfEtcdRuns } from "../../storage/etcd-lock.ts";
import { LmdbEngine } from "../../storage/lmdb/engine.ts";

/** Defragments the store in a data directory. On failure, rejects with an Error and leaves the records unchanged. */
export async function defragmentDataDir(dataDir: string, log: Logger): Promise<void> {
  const { member, wal } = dataDirPaths(dataDir);
  if (!existsSync(`${member}/CURRENT`)) throw new Error(`${member} holds no store of etcdlike`);
  if (existsSync(`${member}/INSTALL`)) {
    throw new Error(
      `${member} contains a snapshot that is only partly installed: start the member once, stop it, and defragment then`,
    );
  }
  rejectIfEtcdRuns(nodeDisk, wal);
  const { unlock } = openDataDir(dataDir, log);
  try {
    await defragment(member, log);
  } finally {
    unlock();
  }
}

async function defragment(memberPath: string, log: Logger): Promise<void> {
  const { promise: failure, reject: onFatal } = Promise.withResolvers<never>();
  const engine = new LmdbEngine({ memberPath, onFatal });
  const before = engine.size();
  const running = new Promise<DefragmentOutcome>((resolve) => engine.defragment(resolve));
  const outcome = await Promise.race([running, failure]);
  if (outcome.ok) await Promise.race([mergeIndexUpdates(engine), failure]);
  const after = engine.size();
  await new Promise<void>((done) => engine.close(done));
  if (!outcome.ok) throw new Error(`failed to defragment ${memberPath}: ${reasonOf(outcome)}`);
  log.info("finished defragmenting directory", {
    directory: memberPath,
    "previous-db-size-bytes": before.sizeBytes,
    "current-db-size-bytes": after.sizeBytes,
    "current-db-size-in-use-bytes": after.sizeInUseBytes,
  });
}

function reasonOf(outcome: DefragmentOutcome & { readonly ok: false }): string {
  if (outcome.reason !== "noSpace") return outcome.reason === "failed" ? outcome.text : outcome.reason;
  return `it needs ${outcome.neededBytes} bytes of free space, but the disk has ${outcome.availableBytes}`;
}

/** Merges the postponed key index updates. Runs after the defragmentation, which frees the disk space for the merge. */
async function mergeIndexUpdates(engine: LmdbEngine): Promise<void> {
  const overlay = new Overlay(engine);
  while (overlay.hasPostponed) await new Promise<void>((done) => overlay.flush(done));
}
