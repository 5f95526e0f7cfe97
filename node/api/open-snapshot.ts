// Opens a snapshot file for a client or a lagging follower, while the member keeps serving requests.

import type { SnapshotSource } from "../core/replica/snapshot/snapshot-source.ts";
import type { AppliedState } from "../core/replica/snapshot/snapshotter.ts";
import { apiError } from "./errors.ts";
import { type MemberApi, readSlice } from "./member-api.ts";
import type { SnapshotFile } from "./snapshot-port.ts";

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
  openFile: (source: SnapshotSource) => Promise<SnapshotFile | undefined>,
  isCancelled: () => boolean,
  onStart?: (source: SnapshotSource) => void,
): Promise<OpenSnapshot | undefined> {
  const { replica } = api;
  const { clock, metrics } = api.options;
  const startMs = clock.nowMs();
  const checkStore = api.createStoreCheck();
  const source = replica.openSnapshot();
  onStart?.(source);
  let file: SnapshotFile | undefined;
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
  const opened = file;
  return {
    file: opened,
    state: source.state,
    close() {
      opened.close();
      source.close();
      metrics.backendSnapshotSeconds.observe((clock.nowMs() - startMs) / 1000);
    },
  };
}
