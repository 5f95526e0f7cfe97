// Restores a point of an archive to a data directory in etcd's layout, as `etcdutl snapshot restore` creates it. A member of
// etcdlike starts on it too, and imports the store.

import { Members } from "../../../core/membership/members.ts";
import { writeDurableState } from "../../../core/replica/durable-state.ts";
import type { Backend, Bucket } from "../../../lib/backend.ts";
import { emptyBytes } from "../../../lib/bytes.ts";
import { nodeDisk } from "../../../storage/disk.ts";
import { dbPath } from "../../../storage/lmdb/db-link.ts";
import { writeBuckets, writeNewFile } from "../../datadir/export-data-dir.ts";
import { hashRootPassword, setRootPassword } from "../../datadir/root-password.ts";
import { createDataDir, firstStateOf, type RestoreOptions } from "../../datadir/snapshot-restore.ts";
import type { Overview } from "../read/overview.ts";
import { type RestoreJob, withReplay } from "./replay.ts";
import { type NewTimeline, prepareStore, type RestoreResult, resultOf } from "./restore.ts";

/** Whether any part of the archive was read from etcd, which cannot start on etcdlike's layout. */
export function hasEtcdSource({ ranges }: Overview): boolean {
  return ranges.some(({ bases, tail }) => [tail, ...bases].some((one) => one?.wal !== undefined));
}

/** On failure, leaves no files, and rejects as `withReplay` and `restoreSnapshot` do. */
export function restoreForEtcd(
  job: RestoreJob,
  options: Omit<RestoreOptions, "path">,
  history: NewTimeline,
): Promise<RestoreResult> {
  const { rootPassword, log } = options;
  return withReplay(job, async (replay) => {
    await replay.complete();
    job.workspace.onProgress("writing the data directory");
    const { backend } = replay;
    const result = resultOf(replay, job.point);
    const start = await history.startOf(result);
    await createDataDir({ ...options, ...start }, async (memberDir, cluster) => {
      const origin = prepareStore(replay, history, start, "member");
      if (rootPassword !== undefined && !setRootPassword(backend, await hashRootPassword(rootPassword)))
        log.warn("the archive has no user root, so no password was set");
      clear(backend, "members");
      clear(backend, "members_removed");
      const members = new Members(backend);
      for (const member of cluster.members) members.add(member);
      writeDurableState(backend, firstStateOf(cluster));
      writeNewFile(nodeDisk, dbPath(memberDir), (file) => writeBuckets(backend, file));
      return origin;
    });
    return result;
  });
}

function clear(backend: Backend, bucket: Bucket): void {
  const keys: Uint8Array[] = [];
  const cursor = backend.cursor(bucket, { start: emptyBytes });
  while (cursor.next()) keys.push(cursor.key.slice());
  cursor.close();
  for (const key of keys) backend.delete(bucket, key);
}
