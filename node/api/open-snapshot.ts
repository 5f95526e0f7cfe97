// Opens a snapshot file for a client or a lagging follower, while the member keeps serving requests.

import type { AppliedState } from "../core/replica/applied.ts";
import type { SnapshotSource } from "../core/replica/snapshot/snapshot-source.ts";
import { apiError, endedForSpace } from "./errors.ts";
import { checkTask, nextSlice } from "./jobs.ts";
import type { MemberApi } from "./member-api.ts";
import type { SnapshotFile, SpoolableFile } from "./snapshot-port.ts";

export interface OpenSnapshot {
  readonly file: SnapshotFile;
  /** The state that the member had applied when the snapshot was opened. */
  readonly state: AppliedState;
  /** Closes the file, and lets compactions remove records again. */
  close(): void;
}

/**
 * Flushes the store, and opens the file with `openFile`, which calls `check` after it has waited. Resolves with undefined if the caller cancels. Rejects with an
 * ApiError when the store is being replaced.
 */
export async function openSnapshot(
  api: MemberApi,
  openFile: (source: SnapshotSource, check: () => void) => Promise<SpoolableFile | undefined>,
  isCancelled: () => boolean,
  onStart?: (source: SnapshotSource) => void,
): Promise<OpenSnapshot | undefined> {
  const { replica } = api;
  const { clock, metrics, log } = api.options;
  const { scheduler } = replica;
  const startMs = clock.nowMs();
  const source = replica.openSnapshot();
  let file: SpoolableFile | undefined;
  let state: "reading" | "spooling" | "closed" = "reading";
  const close = (reason?: Error): void => {
    state = "closed";
    scheduler.diskUsers.delete(end);
    file?.close(reason);
    task.close();
  };
  const end = (): void => {
    log.warn("ended a snapshot download because the member needs its space");
    close(endedForSpace());
  };
  /** Moves the snapshot to a temporary file, so that it needs its pin no longer. */
  const spool = (): void => {
    if (file === undefined || state !== "reading") return;
    state = "spooling";
    scheduler.diskUsers.add(end);
    const { space } = replica.maintenance;
    const growthBytes = space.quotaBytes + space.bytes("spare") - replica.sizes.sizeBytes;
    file.spool(growthBytes === Infinity ? 0 : Math.max(0, growthBytes), end).then(
      () => {
        task.close();
        log.info("moved a snapshot download to a temporary file, so that a compaction can go on");
      },
      (error: unknown) => {
        if (state !== "closed") log.warn("a snapshot download keeps delaying a compaction", { error });
      },
    );
  };
  const task = scheduler.open(source, {
    givesWay(demand) {
      if (demand !== "critical") spool();
      else if (file !== undefined) end();
      return false;
    },
  });
  try {
    onStart?.(source);
    while (!(await nextSlice(task))) if (isCancelled()) break;
    // The file is built from the on-disk state, so the write buffer is flushed first.
    if (!isCancelled()) await new Promise<void>((done) => replica.flush(done));
    checkTask(task);
    // The flush has no effect while a snapshot is being installed.
    if (replica.isInstalling) throw apiError("leaderChanged");
    if (!isCancelled()) file = await openFile(source, () => checkTask(task));
    // A compaction that could not wait may have removed records while the file was opened.
    if (task.interruption() === "gaveWay") throw endedForSpace();
  } catch (error) {
    close();
    throw error;
  }
  if (file === undefined) {
    close();
    return undefined;
  }
  return {
    file,
    state: source.state,
    close() {
      close();
      metrics.backendSnapshotSeconds.observe((clock.nowMs() - startMs) / 1000);
    },
  };
}
