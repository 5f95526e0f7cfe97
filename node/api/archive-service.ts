// Serves etcdlikepb.Archive. It provides the committed entries and base snapshots for a continuous archive, and maps a
// time to a revision. The member does not know where an archive is stored. Tested end to end in test/e2e/archive.

import { EntryFeed } from "../core/replica/entry-feed.ts";
import type { WalSpan } from "../core/replica/log-store.ts";
import { emptyBytes } from "../lib/bytes.ts";
import { hexId } from "../lib/ids.ts";
import { codecs } from "../wire/codecs.ts";
import { withoutToken } from "../wire/login-token.ts";
import { packEntries } from "../wire/packed-entries.ts";
import type { Entry } from "../wire/raft.ts";
import type {
  BaseResponse,
  EntriesResponse,
  FenceResponse,
  Origin,
  RevisionAtResponse,
  TimeMark,
} from "../wire/rpc.ts";
import { type Call, MessagePiece } from "./call.ts";
import { ApiError, apiError } from "./errors.ts";
import { ReadDeadline, stallText } from "./limits/read-deadline.ts";
import type { MemberApi } from "./member-api.ts";
import type { SnapshotService } from "./snapshot-service.ts";

/** The limit on concurrent streams, because each holds a batch of entries and may keep deleted WAL segments open. */
const streamsMax = 8;
/** The interval of polling for new entries. Sending them in batches costs much less CPU than sending each commit. */
const pollMs = 100;
const watermarkIntervalMs = 1_000;
/** The longest time that a client may block writes, so that its crash cannot leave the cluster read-only for long. */
const fenceSecondsMax = 300;
/** The protobuf field number of `entries` in EntriesResponse. */
const entriesField = 3;

/** Reads the WAL for one stream, without blocking the main thread. */
export interface WalReader {
  /** Resolves with the first entries of a span, or with the reason why this member cannot provide them. */
  read(span: WalSpan): Promise<readonly Entry[] | string>;
  close(): Promise<void>;
}

export interface ArchiveServiceOptions {
  readonly api: MemberApi;
  readonly snapshot: SnapshotService;
  readonly openWal: () => WalReader;
  readonly readOrigin: () => Promise<Origin | undefined>;
}

/** Every entry that was committed before `timeMs` has an index of at most `index`. */
type Watermark = Pick<TimeMark, "timeMs" | "index"> & { readonly resetCount: number };

export class ArchiveService {
  readonly #options: ArchiveServiceOptions;
  #streamCount = 0;

  constructor(options: ArchiveServiceOptions) {
    this.#options = options;
  }

  async *entries({ startIndex }: { readonly startIndex: number }, call: Call): AsyncIterable<MessagePiece> {
    const { api, openWal } = this.#options;
    const { replica } = api;
    if (startIndex < 0) {
      throw new ApiError("InvalidArgument", `etcdlike: start_index is ${startIndex}, expected 0 or more`);
    }
    const origin = await this.#options.readOrigin();
    const watermark = await this.#readWatermark();
    if (startIndex > watermark.index + 1) {
      const text = `etcdlike: start_index is ${startIndex}, but the Raft log ends at ${watermark.index}`;
      throw new ApiError("FailedPrecondition", text);
    }
    if (this.#streamCount >= streamsMax) throw apiError("tooManyRequests");
    const start = startIndex || Math.max(replica.appliedIndex, replica.appliedLog.firstIndex);
    const feed = new EntryFeed(() => replica.appliedLog, start);
    const wal = openWal();
    const removeReader = replica.addLogReader(feed);
    this.#streamCount++;
    try {
      yield* this.#follow({ feed, wal }, { watermark, origin }, call);
    } finally {
      removeReader();
      this.#streamCount--;
      await wal.close();
    }
  }

  async *base(call: Call): AsyncIterable<BaseResponse> {
    const { api, snapshot } = this.#options;
    let mark: TimeMark | undefined;
    const pieces = snapshot.snapshot({}, call, ({ state, revision }) => {
      mark = { timeMs: api.replica.timeMarks.nowMs(), index: state.index, revision };
    });
    const { minLeaseTtlSeconds } = api.replica;
    for await (const { blob } of pieces) {
      yield { header: api.header(api.currentRevision), mark, minLeaseTtlSeconds, blob };
    }
  }

  async revisionAt({
    timeMs,
    revision: givenRevision,
  }: {
    readonly timeMs: number;
    readonly revision: number;
  }): Promise<RevisionAtResponse> {
    const { api } = this.#options;
    const { timeMarks } = api.replica;
    const directory = (await this.#options.readOrigin())?.directory ?? "";
    await api.readBarrier();
    const nowMs = timeMarks.nowMs();
    const revision = givenRevision || timeMarks.at(timeMs)?.revision;
    if (revision === undefined) {
      throw new ApiError(
        "OutOfRange",
        `etcdlike: this member does not remember its revision at ${timeMs} ms`,
      );
    }
    const revisionMs = timeMarks.timeOf(revision) ?? 0;
    return { header: api.header(api.currentRevision), revision, revisionMs, nowMs, directory };
  }

  async fence({ ttlSeconds }: { readonly ttlSeconds: number }, call: Call): Promise<FenceResponse> {
    const { api } = this.#options;
    if (ttlSeconds < 0 || ttlSeconds > fenceSecondsMax) {
      throw new ApiError(
        "InvalidArgument",
        `etcdlike: ttl_seconds is ${ttlSeconds}, expected 0 to ${fenceSecondsMax}`,
      );
    }
    api.fenceWrites(ttlSeconds * 1000);
    api.options.log.warn("rejecting client writes for the archiver", { "ttl-seconds": ttlSeconds });
    while (api.isFenced && api.replica.writes.pendingCount > 0 && !call.isCancelled) await api.delay(pollMs);
    return { header: api.header(api.currentRevision) };
  }

  async *#follow(
    { feed, wal }: { readonly feed: EntryFeed; readonly wal: WalReader },
    { watermark: first, origin }: { readonly watermark: Watermark; readonly origin: Origin | undefined },
    call: Call,
  ): AsyncGenerator<MessagePiece> {
    const { api } = this.#options;
    const { clock } = api.options;
    const { applier, timeMarks } = api.replica;
    const { auth } = applier;
    let unsent: Watermark | undefined = first;
    let isFirst = true;
    let nextWatermarkMs = clock.nowMs() + watermarkIntervalMs;
    let lastAuthState = "";
    while (!call.isCancelled) {
      if (clock.nowMs() >= nextWatermarkMs) {
        nextWatermarkMs = Number.POSITIVE_INFINITY;
        // Without a quorum the stream cannot confirm that it is up to date, and the client tries another member.
        void this.#readWatermark()
          .catch(() => undefined)
          .then((watermark) => {
            unsent = watermark ?? unsent;
            nextWatermarkMs = clock.nowMs() + watermarkIntervalMs;
          });
      }
      const startIndex = feed.nextIndex;
      const next = feed.read();
      const step = next.kind === "inWal" ? feed.deliver(await readEntries(wal, next.span)) : next;
      // The member may have stopped during that read, and closed its store.
      if (call.isCancelled) return;
      // The permission is checked again, because the stream lasts for days and its user may lose the root role.
      const authState = `${auth.isEnabled} ${auth.revision}`;
      if (authState !== lastAuthState) api.callers.requireRoot(call);
      lastAuthState = authState;
      const nowMs = timeMarks.nowMs();
      if (timeMarks.resetCount !== first.resetCount)
        throw new ApiError("Aborted", "etcdlike: the member's clock has jumped");
      const entries = step.kind === "entries" ? step.entries : [];
      const completeMs = unsent !== undefined && unsent.index < feed.nextIndex ? unsent.timeMs : 0;
      if (completeMs > 0) unsent = undefined;
      const isUpToDate = step.kind === "upToDate" || feed.nextIndex > api.replica.appliedIndex;
      if (entries.length > 0 || completeMs > 0) {
        const greeting = isFirst ? this.#greetingOf(nowMs, origin) : undefined;
        isFirst = false;
        yield* this.#send(
          { startIndex, completeMs, greeting, totals: this.#totalsAfter(feed) },
          entries,
          call,
        );
      }
      await (isUpToDate ? api.delay(pollMs) : api.takeTurn());
    }
  }

  #greetingOf(nowMs: number, origin: Origin | undefined): EntriesResponse["greeting"] {
    const { timeMarks, members } = this.#options.api.replica;
    return {
      nowMs,
      oldestMark: timeMarks.oldest,
      members: members.list().map(({ id }) => hexId(id)),
      origin,
    };
  }

  /** The store's totals describe the entries that were read only if the feed has reached the applied index. */
  #totalsAfter(feed: EntryFeed): EntriesResponse["totals"] {
    const { replica } = this.#options.api;
    const keyCount = feed.nextIndex > replica.appliedIndex ? replica.store.keyCount : undefined;
    return keyCount === undefined ? undefined : { keyCount };
  }

  *#send(
    fields: Pick<EntriesResponse, "startIndex" | "completeMs" | "greeting" | "totals">,
    entries: readonly Entry[],
    call: Call,
  ): Generator<MessagePiece> {
    const { api } = this.#options;
    const { startIndex } = fields;
    const onStalled = () =>
      call.abort(new ApiError("Aborted", `etcdlike: the client read no entries ${stallText}`));
    const deadline = new ReadDeadline(api.options.clock, { onStalled });
    const head = codecs.EntriesResponse.encode({
      header: api.header(api.currentRevision),
      ...fields,
      entries: emptyBytes,
      marks: api.replica.timeMarks.within(startIndex, startIndex + entries.length),
    });
    // The entries are sent as a separate piece of the same gRPC message, which avoids copying them again.
    const packed = packEntries(entries.map(withoutToken), entriesField);
    const first = new MessagePiece(head, { offset: 0, messageBytes: head.length + packed.length });
    yield* deadline.send(first);
    yield* deadline.send(first.followedBy(packed));
  }

  async #readWatermark(): Promise<Watermark> {
    const { api } = this.#options;
    const { timeMarks } = api.replica;
    const [timeMs, resetCount] = [timeMarks.nowMs(), timeMarks.resetCount];
    await api.readBarrier();
    return { timeMs, resetCount, index: api.replica.appliedIndex };
  }
}

async function readEntries(wal: WalReader, span: WalSpan): Promise<readonly Entry[]> {
  const result = await wal.read(span);
  if (typeof result !== "string") return result;
  throw new ApiError("OutOfRange", `etcdlike: this member cannot send entry ${span.start}: ${result}`);
}
