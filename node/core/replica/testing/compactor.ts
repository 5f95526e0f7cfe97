// A Compactor over a store in memory, whose flushes end at once.

import { localOptions } from "../../../member/testing/local-replica.ts";
import { Overlay } from "../../mvcc/overlay/overlay.ts";
import { Store } from "../../mvcc/store.ts";
import { Compactor } from "../maintenance/compactor.ts";
import { Space } from "../maintenance/space.ts";
import type { ReplicaOptions } from "../options.ts";
import { Scheduler } from "../scheduler.ts";

export function compactorOf(given: Partial<ReplicaOptions> & Pick<ReplicaOptions, "clock">) {
  const options = localOptions(given);
  const overlay = new Overlay(options.engine);
  const store = new Store(overlay);
  const flusher = {
    isFull: false,
    flushAll: (done: () => void) => overlay.flush(done),
    flushIfIdle: () => overlay.flush(() => {}),
  };
  const applyLoop = {
    isPaused: false,
    pauses: new Set<number>(),
    pause(durationMs: number): void {
      applyLoop.pauses.add(durationMs);
      applyLoop.isPaused = true;
    },
    endPause(): void {
      applyLoop.isPaused = false;
    },
  };
  const parts = {
    store,
    overlay,
    flusher,
    applyLoop,
    scheduler: new Scheduler(options, store),
    space: new Space(options, overlay),
  };
  return { ...parts, options, compactor: new Compactor(options, parts) };
}
