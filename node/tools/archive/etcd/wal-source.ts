// Provides what the archiver expects of a member, from the WAL and the polls of an etcd member (etcd-member.ts).

import { type DecodedEntry, isV2Write, readEntry } from "../../../core/apply/entry.ts";
import { must } from "../../../lib/assert.ts";
import { backoffMs } from "../../../lib/backoff.ts";
import { FatalError } from "../../../lib/fatal.ts";
import { hexId } from "../../../lib/ids.ts";
import type { Logger } from "../../../lib/log.ts";
import { withoutToken } from "../../../wire/login-token.ts";
import { packEntries } from "../../../wire/packed-entries.ts";
import type { Entry } from "../../../wire/raft.ts";
import type { BaseResponse, Greeting, Origin } from "../../../wire/rpc.ts";
import {
  type Connection,
  type EntriesUpdate,
  MismatchError,
  type SourceTraits,
} from "../source/connection.ts";
import { sleep } from "../time.ts";
import { UnknownEntryError } from "./errors.ts";
import type { EtcdSnapshot } from "./etcd-client.ts";
import type { EtcdMember, Watermark } from "./etcd-member.ts";
import type { PolledMarks } from "./polled-marks.ts";
import { RewrittenError, type WalCursor } from "./wal-cursor.ts";
import { LostRecordsError } from "./wal-records.ts";

const batchBytesMax = 1 << 20;
/** etcd does not report its minimum lease TTL. This is the default, and a restored member raises shorter TTLs itself. */
const minLeaseTtlSeconds = 2;
/** The pause after a snapshot that was not used to its end. Even that costs the member a read of its whole store. */
const snapshotPause = { firstMs: 2_000, maxMs: 300_000 };

export class WalSource implements SourceTraits {
  readonly isOneMember = true;
  readonly usesHostClock = true;
  readonly #member: EtcdMember;
  readonly #log: Logger;
  #hasSeenV2Write = false;
  /** It holds until the WAL is rewritten: a restore does not end this process if the new directory reuses the inode. */
  #storedOrigin: { readonly value: Origin | undefined; readonly restartCount: number } | undefined;
  #unusedSnapshotCount = 0;
  #lastSnapshotMs = Number.NEGATIVE_INFINITY;

  constructor(member: EtcdMember, log: Logger) {
    this.#member = member;
    this.#log = log;
  }

  get storeBytes(): number {
    return this.#member.status?.storeBytes ?? 0;
  }

  get committedIndex(): number {
    return this.#member.wal.committedIndex;
  }

  connect(): Connection {
    return {
      endpoint: this.#member.options.endpoint,
      entries: (startIndex, stop) => this.#entries(startIndex, stop),
      base: (stop) => this.#base(stop),
      close() {},
    };
  }

  async storedOrigin(stop: AbortSignal): Promise<Origin | undefined> {
    if (this.#storedOrigin?.restartCount !== this.#member.wal.restartCount) {
      (await this.#snapshot(stop)).close();
      this.#unusedSnapshotCount = 0;
    }
    return this.#storedOrigin?.value;
  }

  async *#entries(startIndex: number, stop: AbortSignal): AsyncGenerator<EntriesUpdate> {
    const member = this.#member;
    const { endpoint, readOrigin, time } = member.options;
    const origin = await readOrigin();
    // The archive can be ahead of this member, but not of what was committed before the stream began.
    const watermark = await member.nextWatermark(stop);
    const marks = must(member.marks, "a watermark has marks");
    if (startIndex > watermark.index + 1)
      throw new MismatchError(
        "history",
        endpoint,
        `its Raft log ends at ${watermark.index}, before the archive`,
      );
    const members = await member.client.members(stop);
    const greeting = { nowMs: time.wallMs(), oldestMark: marks.oldest, members, origin };
    try {
      // A new range starts after a request, because only a request's ID tells two histories apart.
      const { lastRequestIndex } = member.wal;
      while (startIndex === 0 && member.marks === marks && marks.finalIndex < (lastRequestIndex ?? 0))
        await member.nextPoll(stop);
      const cursor = member.wal.cursorAt(startIndex || (lastRequestIndex ?? watermark.index + 1));
      yield* this.#follow({ cursor, marks, greeting, watermark, isProbe: startIndex === 0 }, stop);
    } catch (error) {
      if (error instanceof LostRecordsError) throw new MismatchError("gap", endpoint, error.message);
      if (error instanceof RewrittenError) throw new MismatchError("history", endpoint, error.message);
      if (error instanceof UnknownEntryError) member.fail(error);
      throw error;
    }
  }

  // biome-ignore lint/complexity/noExcessiveCognitiveComplexity: The reading of the WAL and the watermarks share one state.
  async *#follow(stream: Stream, stop: AbortSignal): AsyncGenerator<EntriesUpdate> {
    const member = this.#member;
    const { cursor, marks, isProbe } = stream;
    const [directoryId, dataDir] = [member.options.directoryId(), member.options.dataDirId()];
    let greeting: Greeting | undefined = stream.greeting;
    let unsent: Watermark | undefined = stream.watermark;
    let sent: Watermark | undefined;
    for (;;) {
      const { status, applied } = member;
      if (member.marks !== marks || status === undefined || !member.hasGrown)
        throw new Error("the member was out of touch with its cluster, or the clock has jumped");
      // The cursor reads no further while it has committed entries, so that its memory stays bounded.
      const isAtEnd = cursor.committedIndex < cursor.nextIndex && !cursor.read();
      if (isAtEnd && applied !== undefined) cursor.noteApplied(applied);
      const startIndex = cursor.nextIndex;
      const taken = cursor.take({ lastIndex: marks.finalIndex, bytesMax: batchBytesMax });
      const { entries, error } = isProbe ? { entries: taken, error: undefined } : this.#knownPartOf(taken);
      const endIndex = startIndex + entries.length;
      if (unsent === undefined && member.watermark !== sent) unsent = member.watermark;
      const completeMs = unsent !== undefined && unsent.index < endIndex ? unsent.timeMs : 0;
      if (completeMs > 0) [sent, unsent] = [unsent, undefined];
      const isWaiting = entries.length === 0 && (isAtEnd || endIndex > marks.finalIndex);
      // While the cursor searches for the start, empty responses show that the stream is alive.
      const isSearching = entries.length === 0 && !isWaiting;
      if (isSearching ? !isProbe : entries.length > 0 || completeMs > 0) {
        const packed = packEntries(entries.map(withoutToken));
        const { header, commitIndex, version } = status;
        const directory = `${hexId(header.memberId)}:${directoryId}`;
        const wal = { commitIndex, version, dataDir, directory };
        const fields = { header, wal, startIndex, completeMs, greeting, totals: undefined };
        yield { ...fields, entries: packed, marks: marks.within(startIndex, endIndex) };
        greeting = undefined;
      }
      if (error !== undefined) throw error;
      if (isWaiting || endIndex > marks.finalIndex) await member.nextPoll(stop);
      else await sleep(member.options.time, 0, stop);
    }
  }

  /** Returns the entries before the first one that a replay would not understand, and the error for that one. */
  #knownPartOf(entries: Entry[]): { entries: Entry[]; error: UnknownEntryError | undefined } {
    for (const [i, entry] of entries.entries()) {
      const request = requestOf(entry);
      if (request instanceof UnknownEntryError) return { entries: entries.slice(0, i), error: request };
      if (this.#hasSeenV2Write || request === undefined || !isV2Write(request)) continue;
      this.#hasSeenV2Write = true;
      this.#log.warn("a client writes to etcd's v2 store, which a restore does not bring back", {
        path: request.v2?.Path,
      });
    }
    return { entries, error: undefined };
  }

  async *#base(stop: AbortSignal): AsyncGenerator<BaseResponse> {
    const member = this.#member;
    const snapshot = await this.#snapshot(stop);
    try {
      const { index, revision, marks, requestedMs } = snapshot;
      // This also shows that the WAL is still that of the member which has sent the snapshot.
      while (member.marks === marks && (member.watermark?.index ?? 0) < index)
        await member.nextWatermark(stop);
      const committedMs = member.marks === marks ? marks?.timeOf(index) : undefined;
      if (committedMs === undefined) throw new Error("the member was out of touch during its snapshot");
      const mark = { timeMs: Math.max(requestedMs, committedMs), index, revision };
      for await (const blob of snapshot.read()) yield { header: undefined, mark, minLeaseTtlSeconds, blob };
      this.#unusedSnapshotCount = 0;
    } finally {
      snapshot.close();
    }
  }

  async #snapshot(stop: AbortSignal) {
    const member = this.#member;
    const { time } = member.options;
    const count = this.#unusedSnapshotCount;
    const pauseMs = count === 0 ? 0 : backoffMs(count, snapshotPause);
    await sleep(time, Math.max(0, this.#lastSnapshotMs + pauseMs - time.nowMs()), stop);
    const { client, marks, status } = member;
    const { restartCount } = member.wal;
    const requestedMs = time.wallMs();
    this.#unusedSnapshotCount++;
    try {
      const snapshot: EtcdSnapshot = await client.snapshot(status?.storeBytes ?? 0, stop);
      this.#storedOrigin = { value: snapshot.origin, restartCount };
      return { ...snapshot, marks, requestedMs };
    } catch (error) {
      if (error instanceof UnknownEntryError) member.fail(error);
      throw error;
    } finally {
      this.#lastSnapshotMs = time.nowMs();
    }
  }
}

interface Stream {
  readonly cursor: WalCursor;
  readonly marks: PolledMarks;
  readonly greeting: Greeting;
  readonly watermark: Watermark;
  /** Whether the stream only finds the end of the log. Its entries are not archived. */
  readonly isProbe: boolean;
}

function requestOf(entry: Entry): DecodedEntry | UnknownEntryError | undefined {
  const { type, index, data } = entry;
  if (type === "EntryConfChange") return undefined;
  if (type !== "EntryNormal") return new UnknownEntryError(`entry ${index} has type ${type}`);
  try {
    return data.length > 0 ? readEntry(entry) : undefined;
  } catch (error) {
    if (error instanceof FatalError) return new UnknownEntryError(error.message);
    throw error;
  }
}
