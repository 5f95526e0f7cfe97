// Counts the use of the prefix quotas. A scan reads the store at one revision, and every later change is added as it is
// applied, so the counts are exact and the same on all members. They are kept in memory, and are not part of the replicated
// state. api/limits/write-gate.ts enforces the limits. It is tested against a recount after random writes and compactions.

import type { BackendReader } from "../../../lib/backend.ts";
import { compareBytes, prefixEnd } from "../../../lib/bytes.ts";
import type { PrefixQuota } from "../../../lib/prefix-quota.ts";
import type { RecordId } from "../index/version.ts";
import type { RevisionView } from "../range/revision-view.ts";
import { recordSize } from "../records.ts";
import { PrefixTable, type PrefixUse } from "./prefix-table.ts";
import type { KeySpan } from "./scan.ts";
import { StoredVersions } from "./stored-versions.ts";

/** The subset of Store that the counter uses. */
interface Store {
  readonly replacements: number;
  readonly compactRevision: number;
  readonly isInTransaction: boolean;
  openView(): RevisionView;
}

type Totals = Pick<PrefixUse, "bytes" | "keys" | "historyBytes">;

interface Count {
  /** Holds the changes since the view's revision. */
  readonly table: PrefixTable;
  readonly view: RevisionView;
  readonly scans: StoredVersions[];
  readonly scanned: Map<PrefixUse, Totals>;
}

const sliceEntries = 250;
/** The number of recent revisions whose record sizes are kept. They take 2 MiB. */
const recentRevisions = 1 << 17;

export class PrefixCounter {
  readonly #store: Store;
  readonly #reader: BackendReader;
  #quotas: readonly PrefixQuota[] = [];
  #isOutdated = false;
  #table: PrefixTable | undefined;
  #isComplete = false;
  #count: Count | undefined;
  /** The state of the store when the last count began. */
  #counted = { compactRevision: 0, replacements: 0 };
  /** A ring of pairs: a revision, and the size of its first record. Replacing such a record needs no read of the store. */
  #recentSizes: Float64Array | undefined;

  constructor(store: Store, reader: BackendReader) {
    this.#reader = reader;
    this.#store = store;
  }

  /** Undefined without quotas. Until `isComplete`, it holds only the changes since the count began. */
  get table(): PrefixTable | undefined {
    return this.#table;
  }

  get isComplete(): boolean {
    return this.#isComplete && this.#counted.replacements === this.#store.replacements;
  }

  /** The plain prefixes, and the children that have keys. It is empty until they are counted. */
  get uses(): PrefixUse[] {
    const all = this.isComplete ? (this.#table?.uses ?? []) : [];
    return all.filter(({ keys, quota }) => keys > 0 || quota.suffix === undefined);
  }

  /** False while `historyBytes` still include versions that were compacted. */
  get isHistoryCurrent(): boolean {
    return this.#count === undefined && this.#counted.compactRevision === this.#store.compactRevision;
  }

  /** Replaces the quotas. Earlier ones stay in effect until the new ones are counted. */
  configure(quotas: readonly PrefixQuota[]): void {
    this.#endCount();
    this.#quotas = quotas;
    this.#isOutdated = true;
    if (quotas.length > 0 && this.#table !== undefined && this.#isComplete) return;
    this.#table = quotas.length === 0 ? undefined : new PrefixTable(quotas);
    this.#isComplete = false;
  }

  /** Counts a new record of `bytes`. `replaced` is the key's version before it, if the key existed. */
  noteChange(key: Uint8Array, written: RecordId, bytes: number, replaced: RecordId | undefined): void {
    if (this.#table === undefined) return;
    const uses = this.#table.usesOf(key);
    const next = this.#count?.table;
    if (next !== undefined && next !== this.#table) uses.push(...next.usesOf(key));
    if (uses.length === 0) return;
    const { isTombstone } = written;
    const replacedBytes = replaced === undefined ? 0 : this.#sizeOf(replaced);
    if (written.sub === 0) this.#keepSize(written.main, bytes);
    for (const use of uses) {
      use.bytes += (isTombstone ? 0 : bytes) - replacedBytes;
      use.historyBytes += (isTombstone ? bytes : 0) + replacedBytes;
      use.keys += (isTombstone ? 0 : 1) - (replaced === undefined ? 0 : 1);
    }
  }

  #keepSize(revision: number, bytes: number): void {
    const at = 2 * (revision % recentRevisions);
    this.#recentSizes ??= new Float64Array(2 * recentRevisions);
    this.#recentSizes[at] = revision;
    this.#recentSizes[at + 1] = bytes;
  }

  #sizeOf(id: RecordId): number {
    const at = 2 * (id.main % recentRevisions);
    const sizes = this.#recentSizes;
    return id.sub === 0 && sizes?.[at] === id.main ? (sizes[at + 1] as number) : recordSize(this.#reader, id);
  }

  /** Does one slice of counting, and returns whether there is more to do now. `needsHistory` asks for current history sizes. */
  step(needsHistory: boolean): boolean {
    if (this.#table === undefined) return false;
    const store = this.#store;
    if (this.#counted.replacements !== store.replacements) {
      this.#endCount();
      this.#isComplete = false;
      this.#isOutdated = true;
    }
    if (this.#count === undefined) {
      // A recount also drops the children that have no versions any more.
      const isStale = (needsHistory || this.#table.isFull) && !this.isHistoryCurrent;
      if (!(this.#isOutdated || isStale) || store.isInTransaction) return false;
      this.#count = this.#beginCount();
    }
    const { table, scans, scanned } = this.#count;
    if (scans[0]?.step(sliceEntries) === true) scans.shift();
    if (scans.length > 0) return true;
    for (const [use, { bytes, keys, historyBytes }] of scanned) {
      use.bytes += bytes;
      use.keys += keys;
      use.historyBytes += historyBytes;
    }
    this.#table = table;
    this.#isComplete = true;
    this.#endCount();
    return false;
  }

  #beginCount(): Count {
    const view = this.#store.openView();
    const table = new PrefixTable(this.#quotas);
    const scanned = new Map<PrefixUse, Totals>();
    this.#isOutdated = false;
    this.#counted = { compactRevision: view.compactRevision, replacements: this.#store.replacements };
    if (!this.#isComplete) this.#table = table;
    let totals: Totals[] = [];
    const visitor = {
      key(key: Uint8Array): boolean {
        totals = table.usesOf(key).map((use) => {
          const sums = scanned.get(use) ?? { bytes: 0, keys: 0, historyBytes: 0 };
          scanned.set(use, sums);
          return sums;
        });
        return true;
      },
      version(version: RecordId, isLive: boolean): void {
        const bytes = totals.length === 0 ? 0 : recordSize(view.reader, version);
        for (const sums of totals) {
          sums[isLive ? "bytes" : "historyBytes"] += bytes;
          if (isLive) sums.keys++;
        }
      },
    };
    const scans = spansOf(this.#quotas).map((span) => new StoredVersions(view, span, visitor));
    return { table, view, scans, scanned };
  }

  #endCount(): void {
    this.#count?.view.close();
    this.#count = undefined;
  }
}

/** Returns the key ranges that the quotas cover, without overlap. */
function spansOf(quotas: readonly PrefixQuota[]): KeySpan[] {
  const spans: KeySpan[] = [];
  for (const start of quotas.map(({ prefix }) => prefix).sort(compareBytes)) {
    const last = spans.at(-1);
    if (last === undefined || (last.end !== undefined && compareBytes(start, last.end) >= 0))
      spans.push({ start, end: prefixEnd(start) });
  }
  return spans;
}
