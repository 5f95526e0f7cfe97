// Opens a snapshot file for a client or a lagging follower, while the member keeps serving requests.

import type { AppliedState } from "../core/replica/applied.ts";
import type { SnapshotSource } from "../core/replica/snapshot/snapshot-source.ts";
import { apiError, endedForSpace } from "./errors.ts";
import { type MemberApi, readSlice } from "./member-api.ts";
import type { SnapshotFile, SpoolableFile } from "./snapshot-port.ts";

export interface OpenSnapshot {
  readonly file: SnapshotFile;
  /** The state that the member had applied when the snapshot was opened. */
  readonly state: AppliedState;
  /** Closes the file, and lets compactions remove records again. */
  close(): void;
}

/**
 * Flushes the store, and opens the file with `openFile`. Resolves with undefined if the caller cancels. Rejects with an
 * ApiError when the store is being replaced.
 */
export async function openSnapshot(
  api: MemberApi,
  openFile: (source: SnapshotSource) => Promise<SpoolableFile | undefined>,
  isCancelled: () => boolean,
  onStart?: (source: SnapshotSource) => void,
): Promise<OpenSnapshot | undefined> {
  const { replica } = api;
  const { clock, metrics } = api.options;
  const startMs = clock.nowMs();
  const checkStore = api.createStoreCheck();
  const source = replica.openSnapshot();
  onStart?.(source);
  let file: SpoolableFile | undefined;
  try {
    while (!source.step(readSlice)) {
      await api.yieldToLoop();
      checkStore();
      if (isCancelled()) return undefined;
    }
    // The file is built from the on-disk state, so the write buffer is flushed first.
    await new Promise<void>((done) => replica.flush(done));
    checkStore();
    // The flush has no effect while a snapshot is being installed.
    if (replica.isInstalling) throw apiError("leaderChanged");
    file = await openFile(source);
  } finally {
    if (file === undefined) source.close();
  }
  if (file === undefined) return undefined;
  const close = giveWayOnDemand(api, source, file);
  return {
    file,
    state: source.state,
    close() {
      close();
      metrics.backendSnapshotSeconds.observe((clock.nowMs() - startMs) / 1000);
    },
  };
}

/**
 * Moves the snapshot to a temporary file when a compaction cannot wait for it, and ends it if that does not help. Returns
 * the function that closes both the source and the file.
 */
function giveWayOnDemand(
  { replica, options }: MemberApi,
  source: SnapshotSource,
  file: SpoolableFile,
): () => void {
  const { readers, space } = replica.maintenance;
  const close = (reason?: Error): void => {
    for (const leave of registrations.splice(0)) leave();
    file.close(reason);
    source.close();
  };
  const end = (): void => {
    options.log.warn("ended a snapshot download because the member needs its space");
    close(endedForSpace());
  };
  const spool = (): void => {
    registrations.push(readers.add("disk", end));
    const growthBytes = space.quotaBytes + space.bytes("spare") - replica.sizes.sizeBytes;
    file.spool(growthBytes === Infinity ? 0 : Math.max(0, growthBytes), end).then(
      () => {
        leaveStore();
        source.close();
        options.log.info("moved a snapshot download to a temporary file, so that a compaction can go on");
      },
      (error: unknown) => {
        if (registrations.length > 0)
          options.log.warn("a snapshot download keeps delaying a compaction", { error });
      },
    );
  };
  const leaveStore = readers.add("critical", end);
  const registrations = [leaveStore, readers.add("wanted", spool)];
  return close;
}
