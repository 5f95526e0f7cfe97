// Counts the use of the prefix quotas. A scan reads the store at one revision, and every later change is added as it is
// applied, so the counts are exact and the same on all members. They are kept in memory, and are not part of the replicated
// state. api/limits/write-gate.ts enforces the limits. It is tested against a recount after random writes and compactions.

import type { BackendReader } from "../../../lib/backend.ts";
import { compareBytes, prefixEnd } from "../../../lib/bytes.ts";
import type { Job, SliceLimits } from "../../../lib/job.ts";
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

/** The number of recent revisions whose record sizes are kept. They take 2 MiB. */
const recentRevisions = 1 << 17;

export class PrefixCounter {
  readonly #store: Store;
  readonly #reader: BackendReader;
  #quotas: readonly PrefixQuota[] = [];
  #isOutdated = false;
  #table: PrefixTable | undefined;
  #isComplete = false;
  /** The table of the running count, which holds the changes since that count began. */
  #counting: PrefixTable | undefined;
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
    return this.#counting === undefined && this.#counted.compactRevision === this.#store.compactRevision;
  }

  /** Replaces the quotas. Earlier ones stay in effect until the new ones are counted. */
  configure(quotas: readonly PrefixQuota[]): void {
    this.#counting = undefined;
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
    const next = this.#counting;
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

  /** Returns a job that counts the prefixes, if a count is due and can begin. `needsHistory` asks for current history sizes. */
  startCount(needsHistory: boolean): Job | undefined {
    const store = this.#store;
    if (this.#table === undefined || this.#counting !== undefined || store.isInTransaction) return undefined;
    if (this.#counted.replacements !== store.replacements) this.#isComplete = false;
    // A recount also drops the children that have no versions any more.
    const isStale = (needsHistory || this.#table.isFull) && !this.isHistoryCurrent;
    if (this.#isComplete && !this.#isOutdated && !isStale) return undefined;
    const view = this.#store.openView();
    const table = new PrefixTable(this.#quotas);
    const scanned = new Map<PrefixUse, Totals>();
    this.#counting = table;
    // An interrupted count starts again.
    this.#isOutdated = true;
    this.#counted = { compactRevision: view.compactRevision, replacements: this.#store.replacements };
    if (!this.#isComplete) this.#table = table;
    let totals: Totals[] = [];
    const visitor = {
      key(key: Uint8Array): boolean {
        totals = table
          .usesOf(key)
          .map((use) => scanned.getOrInsert(use, { bytes: 0, keys: 0, historyBytes: 0 }));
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
    const close = (): void => {
      if (this.#counting === table) this.#counting = undefined;
    };
    const step = (limits: SliceLimits): boolean => {
      // New quotas replace this count.
      if (this.#counting !== table) return true;
      if (scans[0]?.step(limits) === true) scans.shift();
      if (scans.length > 0) return false;
      for (const [use, { bytes, keys, historyBytes }] of scanned) {
        use.bytes += bytes;
        use.keys += keys;
        use.historyBytes += historyBytes;
      }
      this.#table = table;
      this.#isComplete = true;
      this.#isOutdated = false;
      close();
      return true;
    };
    return { step, close };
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
