// Watch clients: they create and cancel watches, request progress, read slowly, and resume on any member after a crash.
// The events of each watch are checked against the guarantees when it ends.

import type { Replica } from "../../../../node/core/replica/replica.ts";
import { describe } from "../../../../node/core/watch/testing/watch-testing.ts";
import type { WatchResponse } from "../../../../node/core/watch/watch-response.ts";
import type { WatchCreateRequest, WatchStream } from "../../../../node/core/watch/watch-stream.ts";
import { must } from "../../../../node/lib/assert.ts";
import { textOf } from "../../../../node/lib/bytes.ts";
import { codecs } from "../../../../node/wire/codecs.ts";
import { textOfKeyValue } from "../checks/text.ts";
import { checkWatch, firstRevision, type SeenEvent, type Watch } from "../checks/watch-guarantees.ts";
import type { SimCluster } from "../cluster.ts";
import type { Load } from "./load.ts";

const watchesMax = 6;

export class WatchClient {
  readonly #cluster: SimCluster;
  readonly #load: Load;
  /** The member that has the stream. */
  #replica: Replica | undefined;
  #stream: WatchStream | undefined;
  /** The create requests whose response has not been read. */
  #pending: { readonly request: WatchCreateRequest; readonly createdAt: number }[] = [];
  readonly #live = new Map<bigint, Watch>();
  /** The IDs of watches that a compaction has canceled. */
  readonly #compacted = new Set<bigint>();
  /** The watches that have ended but are not checked yet. */
  #ended: Watch[] = [];
  /** The create requests that will resume interrupted watches. */
  #resumes: WatchCreateRequest[] = [];

  constructor(cluster: SimCluster, load: Load) {
    this.#cluster = cluster;
    this.#load = load;
  }

  /** True if the member has no events left to look up for this client. */
  get isCaughtUp(): boolean {
    return (this.#replica?.hub.laggingCount ?? 0) === 0;
  }

  /** Performs a random action, and returns its text for the trace. A client without a stream opens one on `offered`. */
  act(offered: Replica): string {
    const load = this.#load;
    this.#replica ??= offered;
    const replica = this.#replica;
    this.#stream ??= replica.hub.openStream(() => this.#readLater(), this.#cluster.memberOf(replica).nowMs());
    const stream = this.#stream;
    const action = load.below(10);
    if (stream.isCongested) return "watch waits";
    if (action < 6 && this.#live.size + this.#pending.length < watchesMax) {
      const resumed = this.#resumes.pop();
      if (resumed !== undefined) this.#cluster.note("watches resumed");
      const request = resumed ?? load.watch(this.#cluster.oracle.modelOf(replica));
      this.#pending.push({ request, createdAt: replica.store.currentRevision });
      stream.create(request);
      // The member responds immediately if no watcher lags, and otherwise not at all.
      if (load.chance(30)) stream.requestProgress();
      return `watch ${textOf(request.key)}..${textOf(request.rangeEnd)} from ${request.startRevision}`;
    }
    if (action < 8) {
      const ids = [...this.#live.keys()];
      const id = ids.length > 0 && load.chance(90) ? load.pick(ids) : 99n;
      stream.cancel(id);
      return `cancel ${id}`;
    }
    if (action < 9) {
      stream.requestProgress();
      return "progress";
    }
    stream.close();
    this.forget(replica, false);
    return "close";
  }

  /** Ends the stream if it is on this member: checks the received events, and queues some watches to be resumed. */
  forget(replica: Replica, isReadable: boolean): void {
    if (replica !== this.#replica) return;
    if (isReadable) this.drain();
    this.#cut();
    this.check(false);
    this.#replica = undefined;
  }

  /** Reads all pending responses. */
  drain(): void {
    if (this.#stream === undefined) return;
    for (let next = this.#stream.next(); next !== undefined; next = this.#stream.next()) this.#take(next);
  }

  /** Checks the received events against the model. Ended watches are checked once. */
  check(isDrained: boolean): void {
    if (this.#replica === undefined) return;
    const model = this.#cluster.oracle.modelOf(this.#replica);
    for (const watch of [...this.#ended, ...this.#live.values()]) {
      checkWatch(this.#cluster.guarantees, watch, model, isDrained);
    }
    this.#ended = [];
    if (isDrained) {
      const isDone = this.#pending.length === 0;
      this.#cluster.guarantees.check(
        "watchCompleteOrCanceled",
        isDone,
        () => "a create request has no response",
      );
    }
  }

  #readLater(): void {
    const stream = this.#stream;
    const delayMs = this.#load.below(this.#load.chance(5) ? 3_000 : 30);
    this.#cluster.after(delayMs, "watch", () => {
      if (stream === this.#stream) this.#read();
    });
  }

  #cut(): void {
    for (const watch of this.#live.values()) {
      watch.end = "cut";
      dropFragments(watch);
      this.#ended.push(watch);
      this.#resume(watch);
    }
    this.#live.clear();
    this.#compacted.clear();
    this.#pending = [];
    this.#stream = undefined;
  }

  /** Resumes after the last seen revision, so that the two watches together miss nothing. */
  #resume(watch: Watch): void {
    if (this.#load.chance(40)) return;
    const seen = watch.events.at(-1)?.revision ?? 0;
    const progress = watch.bookmarks.at(-1)?.revision ?? 0;
    const next = Math.max(firstRevision(watch), seen + 1, progress + 1);
    this.#resumes.push({ ...watch.request, startRevision: next });
  }

  #read(): void {
    const stream = this.#stream;
    if (stream === undefined) return;
    for (let left = 1 + this.#load.below(8); left > 0; left--) {
      const response = stream.next();
      if (response === undefined) return;
      this.#take(response);
    }
    this.#readLater();
  }

  #take(response: WatchResponse): void {
    this.#cluster.trace?.(`watch ${describe(response)}`);
    const { guarantees } = this.#cluster;
    // Clients reassemble a response from consecutive fragments, so no other response may come between them.
    const isBetween = [...this.#live].some(([id, watch]) => watch.isInFragments && id !== response.watchId);
    guarantees.check("watchAtomic", !isBetween, () => `a response of ${response.watchId} between fragments`);
    if (response.created) {
      const created = must(this.#pending.shift(), "a response has a request");
      if (response.canceled) return;
      const watch: Watch = {
        ...created,
        events: [],
        bookmarks: [],
        end: "open",
        batch: 0,
        isInFragments: false,
      };
      this.#live.set(response.watchId, watch);
      return;
    }
    if (response.watchId === -1n) {
      for (const watch of this.#live.values()) bookmark(watch, response);
      return;
    }
    const watch = this.#live.get(response.watchId);
    // A watch that a compaction canceled still responds to a cancel request, but sends nothing else.
    if (watch === undefined && response.canceled && this.#compacted.delete(response.watchId)) return;
    guarantees.check("watchFilter", watch !== undefined, () => `events for no watch: ${response.watchId}`);
    if (watch === undefined) return;
    if (response.canceled) {
      this.#live.delete(response.watchId);
      this.#ended.push(watch);
      dropFragments(watch);
      const { compactRevision } = response;
      if (compactRevision > 0) this.#compacted.add(response.watchId);
      watch.end = compactRevision === 0 ? "canceled" : { compactRevision };
    } else if (response.events.length === 0) {
      bookmark(watch, response);
    } else {
      if (!watch.isInFragments) watch.batch++;
      watch.isInFragments = response.fragment;
      for (const bytes of response.events) watch.events.push(decode(bytes, watch.batch));
      if ((watch.events[0]?.revision ?? 0) <= watch.createdAt) this.#cluster.note("watches caught up");
      const last = watch.events.at(-1)?.revision ?? 0;
      guarantees.check("watchBookmark", last <= response.revision, () => "a header is behind its events");
    }
  }
}

/** Discards the events of a fragmented response that did not arrive completely. */
function dropFragments(watch: Watch): void {
  while (watch.isInFragments && watch.events.at(-1)?.batch === watch.batch) watch.events.pop();
  watch.isInFragments = false;
}

function bookmark(watch: Watch, { revision }: WatchResponse): void {
  watch.bookmarks.push({ revision, eventCount: watch.events.length });
}

function decode(bytes: Uint8Array, batch: number): SeenEvent {
  const { type, kv, prevKv } = codecs.Event.decode(bytes);
  const { key, modRevision, createRevision } = must(kv, "an event has a key value");
  return {
    type: type === 0 ? "put" : "delete",
    key: textOf(key),
    revision: modRevision,
    isCreate: type === 0 && createRevision === modRevision,
    kv: textOfKeyValue(must(kv, "an event has a key value")),
    previous: prevKv === undefined ? undefined : textOfKeyValue(prevKv),
    batch,
  };
}
