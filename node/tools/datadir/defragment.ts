// `etcdlike defrag` does for a stopped member what the Defragment call does for a running one. It also moves the changes
// of the key index that a killed member has left outside their places, so that earlier versions can open the store.

import { existsSync } from "node:fs";
import { Overlay } from "../../core/mvcc/overlay/overlay.ts";
import type { DefragmentOutcome } from "../../lib/backend.ts";
import type { FatalError } from "../../lib/fatal.ts";
import type { Logger } from "../../lib/log.ts";
import { dataDirPaths, openDataDir } from "../../storage/data-dir.ts";
import { LmdbEngine } from "../../storage/lmdb/engine.ts";

/** Defragments the store in a data directory. Rejects with an Error; the store then has the same records as before. */
export async function defragmentDataDir(dataDir: string, log: Logger): Promise<void> {
  const { member } = dataDirPaths(dataDir);
  if (!existsSync(`${member}/CURRENT`)) throw new Error(`${member} holds no store of etcdlike`);
  if (existsSync(`${member}/INSTALL`)) {
    throw new Error(
      `${member} contains a snapshot that is only partly installed: start the member once, stop it, and defragment then`,
    );
  }
  const { unlock } = openDataDir(dataDir, log);
  try {
    await defragment(member, log);
  } finally {
    unlock();
  }
}

async function defragment(memberPath: string, log: Logger): Promise<void> {
  let fail: (error: FatalError) => void = () => {};
  const failure = new Promise<never>((_resolve, reject) => {
    fail = reject;
  });
  const engine = new LmdbEngine({ memberPath, onFatal: (error) => fail(error) });
  const before = engine.size();
  const running = new Promise<DefragmentOutcome>((resolve) => engine.defragment(resolve));
  const outcome = await Promise.race([running, failure]);
  if (outcome.ok) await Promise.race([movePostponed(engine), failure]);
  const after = engine.size();
  await new Promise<void>((done) => engine.close(done));
  if (!outcome.ok) throw new Error(`failed to defragment ${memberPath}: ${JSON.stringify(outcome)}`);
  log.info("finished defragmenting directory", {
    directory: memberPath,
    "previous-db-size-bytes": before.sizeBytes,
    "current-db-size-bytes": after.sizeBytes,
    "current-db-size-in-use-bytes": after.sizeInUseBytes,
  });
}

/** This comes after the copying, because the disk has room for it by then. */
async function movePostponed(engine: LmdbEngine): Promise<void> {
  const overlay = new Overlay(engine);
  while (overlay.hasPostponed) await new Promise<void>((done) => overlay.flush(done));
}
