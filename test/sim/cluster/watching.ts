// Watchers of all keys on random members. Each must receive every revision from its start, once, in order and complete,
// even if the member's store is replaced meanwhile.

import type { Replica } from "../../../node/core/replica/replica.ts";
import type { WatchStream } from "../../../node/core/watch/watch-stream.ts";
import { textOf } from "../../../node/lib/bytes.ts";
import { hexId } from "../../../node/lib/ids.ts";
import type { Random } from "../../../node/lib/random.ts";
import { codecs } from "../../../node/wire/codecs.ts";
import type { Scheduler } from "../scheduler.ts";
import type { History } from "./checks/history.ts";

interface Watch {
  readonly replica: Replica;
  readonly stream: WatchStream;
  /** The next revision that the watch may receive. */
  next: number;
  isDone: boolean;
}

const watchesMax = 4;
const allKeys = Uint8Array.of(0);

export class Watching {
  readonly #history: History;
  readonly #scheduler: Scheduler;
  #watches: Watch[] = [];

  constructor(history: History, scheduler: Scheduler) {
    this.#history = history;
    this.#scheduler = scheduler;
  }

  /** Starts a watch on the member from the next, a recent or the compact revision, or reads from its existing watches. */
  act(replica: Replica, random: Random): void {
    const own = this.#watches.filter((watch) => watch.replica === replica && !watch.isDone);
    if (own.length >= watchesMax) {
      for (const watch of own) this.#read(watch, 1 + random.below(20));
      return;
    }
    const { currentRevision, compactRevision } = replica.store;
    const starts = [0, 0, Math.max(1, currentRevision - random.below(30)), Math.max(1, compactRevision)];
    const startRevision = starts[random.below(starts.length)] as number;
    const stream = replica.hub.openStream(() => {}, this.#scheduler.nowMs);
    const watch: Watch = {
      replica,
      stream,
      next: startRevision === 0 ? currentRevision + 1 : startRevision,
      isDone: false,
    };
    stream.create({
      key: allKeys,
      rangeEnd: allKeys,
      startRevision,
      progressNotify: true,
      filters: [],
      prevKv: false,
      watchId: 0n,
      fragment: false,
    });
    // The member responds immediately if no watcher lags, and otherwise not at all.
    stream.requestProgress();
    this.#watches.push(watch);
  }

  /** Drops the watches of a stopped member. Responses already sent are read first, unless it failed while sending. */
  forget(replica: Replica, isReadable: boolean): void {
    if (isReadable) this.drain(replica);
    this.#watches = this.#watches.filter((watch) => watch.replica !== replica);
  }

  /** Reads all pending responses. */
  drain(replica: Replica): void {
    for (const watch of this.#watches) if (watch.replica === replica) this.#read(watch, 1_000_000);
  }

  #read(watch: Watch, responsesMax: number): void {
    for (let left = responsesMax; left > 0 && !watch.isDone; left--) {
      const response = watch.stream.next();
      if (response === undefined) return;
      if (response.canceled) watch.isDone = true;
      const where = `a watch on ${hexId(watch.replica.nodeId)}`;
      let keys: string[] = [];
      let revision = 0;
      const report = (): void => {
        if (revision === 0) return;
        this.#history.watch(where, revision, watch.next, keys);
        watch.next = revision + 1;
        keys = [];
      };
      for (const bytes of response.events) {
        const { kv } = codecs.Event.decode(bytes);
        if (kv === undefined) continue;
        if (kv.modRevision !== revision) report();
        revision = kv.modRevision;
        keys.push(textOf(kv.key));
      }
      report();
      // A progress notification: no more events up to this revision will follow.
      if (response.events.length === 0 && !response.created && !response.canceled) {
        watch.next = Math.max(watch.next, response.revision + 1);
      }
    }
  }
}
