// Visits every version of the keys in a span that a finished compaction would leave: keys in ascending order, and the
// versions of a key newest first. Versions that a running compaction has not removed yet are skipped, so the result is
// the same on all members.
//
// The newest and the older versions are in different buckets with the same key order. So one cursor over the older
// versions advances together with the walk over the newest versions, and no key needs a seek.

import type { Cursor } from "../../../lib/backend.ts";
import { successor } from "../../../lib/bytes.ts";
import type { Job, SliceLimits } from "../../../lib/job.ts";
import { historyKey, isHistoryOf, type KeyLocation, type Table } from "../index/index-key.ts";
import { decodeVersion, type RecordId } from "../index/version.ts";
import { ofClientKeys, VersionWalk } from "../index/version-walk.ts";
import { bytesPerEntry, type KeySpan, type ScanView } from "./scan.ts";

export interface VersionVisitor {
  /** Called before the first version of a key. The visitor must not modify `key`. Returning false ends the scan. */
  key(key: Uint8Array): boolean;
  /** `isLive` is true for the current version of a key that exists. */
  version(version: RecordId, isLive: boolean): void;
}

export class StoredVersions implements Job {
  readonly #view: ScanView;
  readonly #visitor: VersionVisitor;
  readonly #walk: VersionWalk;
  /** The cursor over `index_history`. While it is open and has an entry, it is at the first unvisited version. */
  #historyCursor: Cursor | undefined;
  #hasHistoryEntry = false;
  /** The index table whose older versions the cursor is currently reading. */
  #historyTable: Table | undefined;
  /** The current key, until it is passed to the visitor. That happens only if one of its versions is visited. */
  #key: Uint8Array | undefined;
  /** True once the walk has seen a version of the current key at or below the view's revision. */
  #hasSeenNewest = false;
  /** True once the walk has seen a version of the current key at or below the compact revision. */
  #isCompacted = false;
  /** Where the next `step` resumes, if the last one stopped among the older versions of a key. */
  #resumePoint: { readonly location: KeyLocation; readonly start: Uint8Array } | undefined;
  #isEnded = false;

  constructor(view: ScanView, span: KeySpan, visitor: VersionVisitor) {
    this.#view = view;
    this.#visitor = visitor;
    this.#walk = new VersionWalk(view.reader, ofClientKeys({ ...span, revision: "any" as const }));
  }

  /** A slice visits at least one index entry. */
  step({ recordsMax }: SliceLimits): boolean {
    const walk = this.#walk;
    walk.allow(recordsMax);
    if (this.#resumePoint !== undefined) {
      const { location, start } = this.#resumePoint;
      this.#resumePoint = undefined;
      this.#openOlder(start);
      this.#visitOlder(location);
    }
    while (this.#resumePoint === undefined && !this.#isEnded && walk.next()) this.#visitKey();
    this.#closeOlder();
    if (this.#isEnded) walk.finish();
    else walk.pause();
    return walk.isDone;
  }

  /** Visits all versions of the walk's current key. This runs for every key. */
  #visitKey(): void {
    const walk = this.#walk;
    this.#key = walk.keyView();
    this.#hasSeenNewest = false;
    this.#isCompacted = false;
    walk.spend(Math.floor(this.#key.length / bytesPerEntry));
    this.#visit(walk.version);
    if (this.#historyTable !== walk.table) {
      this.#openOlder(historyKey(walk.location, Number.MAX_SAFE_INTEGER, 0xffff_ffff));
      this.#historyTable = walk.table;
    }
    if (this.#hasHistoryEntry) this.#visitOlder(walk.location);
  }

  #visitOlder(location: KeyLocation): void {
    const older = this.#historyCursor as Cursor;
    while (this.#hasHistoryEntry && !this.#isEnded && isHistoryOf(location, older.key)) {
      this.#visit(decodeVersion(older.value));
      this.#walk.spend(1);
      if (this.#walk.entriesLeft <= 0) {
        this.#resumePoint = { location, start: successor(older.key) };
        return;
      }
      this.#hasHistoryEntry = older.next();
    }
  }

  #visit(version: RecordId): void {
    const { currentRevision, compactRevision } = this.#view;
    const { main, isTombstone } = version;
    if (main > currentRevision || this.#isCompacted) return;
    const isLive = !this.#hasSeenNewest && !isTombstone;
    this.#hasSeenNewest = true;
    this.#isCompacted = main <= compactRevision;
    if (isTombstone && main < compactRevision) return;
    if (this.#key !== undefined) this.#isEnded = !this.#visitor.key(this.#key);
    this.#key = undefined;
    if (!this.#isEnded) this.#visitor.version(version, isLive);
  }

  #openOlder(start: Uint8Array): void {
    this.#closeOlder();
    this.#historyCursor = this.#view.reader.cursor("index_history", { start });
    this.#hasHistoryEntry = this.#historyCursor.next();
  }

  #closeOlder(): void {
    this.#historyCursor?.close();
    this.#historyCursor = undefined;
    this.#historyTable = undefined;
  }
}
