// The intact entries of a WAL that may be damaged or absent.

import type { NodeId } from "../../../lib/ids.ts";
import { nodeDisk } from "../../../storage/disk.ts";
import { SegmentLoader } from "../../../storage/wal/read.ts";
import type { WalReplay } from "../../../storage/wal/replay.ts";
import { listSegments, segmentName } from "../../../storage/wal/segments.ts";
import type { Entry } from "../../../wire/raft.ts";
import { raftCodecs, type WalSnapshot } from "../../../wire/raft-codec.ts";
import { commitOf, lastIndexOf, RunReader } from "./runs.ts";

export class WalScan {
  /** Undefined if the source is a single file. */
  readonly directory: string | undefined;
  /** True if the WAL ends with an incomplete record, as after a power cut. */
  readonly isTorn: boolean;
  /** The path of the last segment as it was before etcd repaired it, if that has entries after the WAL's last one. */
  readonly longerOriginal: string | undefined;
  readonly #loader = new SegmentLoader(nodeDisk);
  readonly #paths: string[] = [];
  /** The undamaged stretches of the WAL, oldest first. The last one is empty if the WAL ends with damage. */
  readonly #runs: readonly WalReplay[];

  constructor(directory: string | undefined) {
    this.directory = directory;
    const segments = directory === undefined ? [] : listSegments(nodeDisk, directory);
    const reader = new RunReader(segments[0]?.firstIndex ?? 0);
    for (const segment of segments) {
      const path = `${directory}/${segmentName(segment)}`;
      this.#paths.push(path);
      const { bytes, contentEnd } = this.#loader.load(path);
      reader.add({ bytes, contentEnd, sequence: segment.sequence, isLast: segment === segments.at(-1) });
    }
    this.#runs = reader.runs;
    this.isTorn = reader.isTorn;
    const last = segments.at(-1);
    const original = `${this.#paths.at(-1)}.broken`;
    const isLonger = last !== undefined && this.#lastIndexIn(original, last) > this.lastIndex;
    this.longerOriginal = isLonger ? original : undefined;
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
    const commit = commitOf(this.#runs);
    return this.#runs.flatMap((run) => run.snapshots).findLast(({ index }) => index <= commit);
  }

  /** The member's ID, unless the head of every segment is damaged. */
  get ownId(): NodeId | undefined {
    const metadata = this.#runs.find((run) => run.metadata.length > 0)?.metadata;
    return metadata && raftCodecs.WalMetadata.decode(metadata).nodeId;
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

  /** Returns 0 if the file does not exist. */
  #lastIndexIn(
    path: string,
    { firstIndex, sequence }: { readonly firstIndex: number; readonly sequence: number },
  ): number {
    if (nodeDisk.stat(path) === undefined) return 0;
    const reader = new RunReader(firstIndex);
    const { bytes, contentEnd } = this.#loader.load(path);
    reader.add({ bytes, contentEnd, sequence, isLast: true });
    return Math.max(...reader.runs.map(lastIndexOf));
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
