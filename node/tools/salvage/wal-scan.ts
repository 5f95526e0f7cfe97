// Reads the intact parts of a damaged WAL. After damage, reading resumes at the next sync mark or segment. Both state
// their own position, so a block that belongs elsewhere is never taken for the continuation. etcd writes no marks, so
// there it resumes at an entry whose checksum continues that of the record before it, and that is not yet committed.

import type { NodeId } from "../../lib/ids.ts";
import { nodeDisk } from "../../storage/disk.ts";
import {
  checkedCrc,
  Frame,
  frameAlignment,
  frameEnd,
  isSyncMark,
  readFrame,
  recordTypes,
} from "../../storage/wal/frame.ts";
import { SegmentLoader } from "../../storage/wal/read.ts";
import { WalReplay } from "../../storage/wal/replay.ts";
import { listSegments, segmentName } from "../../storage/wal/segments.ts";
import { hasLostSector, isTorn } from "../../storage/wal/torn.ts";
import type { Entry } from "../../wire/raft.ts";
import { raftCodecs, type WalSnapshot } from "../../wire/raft-codec.ts";
import { unlessDamaged } from "./store-file.ts";

export class WalScan {
  readonly directory: string;
  /** True if the WAL ends with an incomplete record, as after a power cut. */
  readonly isTorn: boolean = false;
  readonly #loader = new SegmentLoader(nodeDisk);
  readonly #paths: readonly string[];
  /** The undamaged stretches of the WAL, oldest first. The last one is empty if the WAL ends with damage. */
  readonly #runs: WalReplay[];

  constructor(directory: string) {
    this.directory = directory;
    const segments = listSegments(nodeDisk, directory);
    this.#paths = segments.map((segment) => `${directory}/${segmentName(segment)}`);
    let run = new WalReplay(segments[0]?.firstIndex ?? 0);
    this.#runs = [run];
    const frame = new Frame();
    let crc: number | undefined;
    for (const [position, { sequence }] of segments.entries()) {
      const { bytes, contentEnd: end } = this.#loader.load(this.#paths[position] as string);
      const beginRun = () => {
        // The first entry replaces this base index.
        run = new WalReplay(Number.MAX_SAFE_INTEGER);
        for (let i = 0; i <= position; i++) run.beginSegment();
        this.#runs.push(run);
      };
      const isMarkAt = (at: number) =>
        readFrame(bytes, at, frame) === "frame" && isSyncMark(bytes, frame, sequence, at);
      run.beginSegment();
      if (readFrame(bytes, 0, frame) === "frame" && frame.crc !== crc) {
        if (position > 0) beginRun();
        crc = frame.crc;
      }
      let hasMarks = false;
      /** The commit index at the first damage. Later runs may be misplaced blocks, so it does not follow them. */
      let commit: number | undefined;
      /** No mark follows this offset. */
      let markless = end;
      if (end === 0) beginRun();
      for (let at = 0; at < end; ) {
        hasMarks ||= isMarkAt(at);
        const next = readFrame(bytes, at, frame) === "frame" ? checkedCrc(crc ?? 0, bytes, frame) : undefined;
        if (next !== undefined && unlessDamaged(() => run.add(bytes, frame) === undefined)) {
          [crc, at] = [next, frame.end];
          continue;
        }
        const isLast = position === segments.length - 1;
        this.isTorn =
          isLast &&
          at > 0 &&
          next === undefined &&
          isCutOff(bytes, at, end) &&
          isTorn(bytes, { sequence, offset: at, hasMarks });
        if (this.isTorn) break;
        commit ??= this.#commit;
        beginRun();
        let mark = at + frameAlignment;
        if (mark >= markless) mark = end;
        while (mark < end && !isMarkAt(mark)) mark += frameAlignment;
        if (mark >= end) markless = Math.min(markless, at);
        [at, crc] = mark < end ? [mark, frame.crc] : findChain(bytes, { start: at, end, commit });
      }
    }
  }

  /** The index of the last entry that is known to have existed; 0 without a WAL. */
  get lastIndex(): number {
    return Math.max(...this.#runs.map((run) => Math.max(run.hardState.commit, lastIndexOf(run))));
  }

  /** True if no intact entry follows the last damage, which may therefore have destroyed the newest entries. */
  get endsWithDamage(): boolean {
    return lastIndexOf(this.#runs.at(-1) as WalReplay) === 0;
  }

  /** True if the WAL begins with an empty cluster. That of a restore has a snapshot in term 1, before any leader. */
  get isFromStart(): boolean {
    const { baseIndex, lastTerm = 0, snapshots } = this.#runs[0] as WalReplay;
    return baseIndex === 0 && lastTerm > 1 && !snapshots.some(({ index, term }) => index > 0 && term === 1);
  }

  /** The newest committed Raft snapshot. */
  get snapshot(): WalSnapshot | undefined {
    const commit = this.#commit;
    return this.#runs.flatMap((run) => run.snapshots).findLast(({ index }) => index <= commit);
  }

  /** The member's ID, unless the head of every segment is damaged. */
  get ownId(): NodeId | undefined {
    const metadata = this.#runs.find((run) => run.metadata.length > 0)?.metadata;
    return metadata && raftCodecs.WalMetadata.decode(metadata).nodeId;
  }

  get #commit(): number {
    return this.#runs.reduce((highest, { hardState }) => Math.max(highest, hardState.commit), 0);
  }

  termAt(index: number): number | undefined {
    return this.#runs.findLast((run) => run.termOf(index) !== undefined)?.termOf(index);
  }

  /** Yields the intact entries above `index` in ascending order. An entry's data is valid until the next step. */
  *entriesAfter(index: number): Generator<Entry> {
    for (const { run, last } of this.#spans())
      yield* run.scan(
        index + 1,
        last + 1,
        (position) => this.#loader.load(this.#paths[position] as string).bytes,
      );
  }

  /** Returns the highest index up to which all entries after `index` are intact. */
  reachFrom(index: number): number {
    let reached = index;
    for (const { run, last } of this.#spans())
      if (run.baseIndex <= reached) reached = Math.max(reached, last);
    return reached;
  }

  /** Returns the runs with entries, each with the last of its entries that no later leader can have replaced. */
  #spans(): readonly { readonly run: WalReplay; readonly last: number }[] {
    const runs = this.#runs.filter((run) => lastIndexOf(run) > 0);
    return runs.map((run, i) => {
      const later = runs.slice(i + 1);
      const hasSameLeader =
        later[0] === undefined || later[0].termOf(later[0].baseIndex + 1) === run.lastTerm;
      const last = hasSameLeader ? run.lastIndex : Math.min(run.lastIndex, run.hardState.commit);
      return { run, last: Math.min(last, ...later.map(({ baseIndex }) => baseIndex)) };
    });
  }
}

/** True if zeros or the end of the file interrupt the frame at `offset`. No power cut leaves other bytes. */
function isCutOff(bytes: Uint8Array, offset: number, contentEnd: number): boolean {
  const isEnd = (end: number) => contentEnd <= end - frameAlignment;
  return hasLostSector(bytes, offset) || isEnd(frameEnd(bytes, offset) ?? 0) || !isEnd(bytes.length);
}

/** Returns the offset of the first entry above `commit` that continues the checksum of the frame before it, and that checksum. */
function findChain(
  bytes: Uint8Array,
  { start, end, commit }: { readonly start: number; readonly end: number; readonly commit: number },
): [offset: number, crc: number | undefined] {
  const frame = new Frame();
  for (let at = start; at < end; at += frameAlignment) {
    if (readFrame(bytes, at, frame) !== "frame") continue;
    const { crc, end: next } = frame;
    if (readFrame(bytes, next, frame) !== "frame" || frame.type !== recordTypes.entry) continue;
    if (checkedCrc(crc, bytes, frame) === undefined) continue;
    const entry = unlessDamaged(() =>
      raftCodecs.Entry.decode(bytes.subarray(frame.dataStart, frame.dataEnd)),
    );
    if (entry !== undefined && entry.index > commit) return [next, crc];
  }
  return [end, undefined];
}

function lastIndexOf({ lastIndex }: WalReplay): number {
  return lastIndex === Number.MAX_SAFE_INTEGER - 1 ? 0 : lastIndex;
}
