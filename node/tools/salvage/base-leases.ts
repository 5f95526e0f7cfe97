// The leases of a base. Leases have no history in the store, so for a base that is rewound, the WAL says which ones existed.

import { encodeLease, leaseKey } from "../../core/lease/record.ts";
import { type LeaseId, leaseId, noLease } from "../../lib/ids.ts";
import type { BoltRecord } from "../../storage/bbolt/reader.ts";
import type { RecordTable } from "./record-table.ts";
import { ScratchTables } from "./scratch-tables.ts";
import type { EntryRange, WalWrites } from "./wal/writes.ts";

/** The TTL of a lost lease that has keys. Its holder has this long to renew it. */
export const lostLeaseTtlSeconds = 300;

export class BaseLeases {
  readonly #tables: ScratchTables;

  constructor(table: RecordTable, scratchDir: string) {
    this.#tables = new ScratchTables(
      scratchDir,
      "CREATE TABLE leases (key PRIMARY KEY, value, isLost); CREATE TABLE used (key PRIMARY KEY)",
    );
    for (const { key, value } of table.records("lease"))
      this.#tables.run("INSERT INTO leases VALUES (?, ?, 0)", key, value);
  }

  /** Notes a lease that a key of the base has, or a record after it. */
  noteUse(id: LeaseId): void {
    if (id !== noLease) this.#tables.run("INSERT OR IGNORE INTO used VALUES (?)", leaseKey(id));
  }

  /**
   * Brings the leases to their state after the entry `accepted.last`. The page that they were read from can be older or
   * newer than that. `accepted` are the entries that neither authentication nor an alarm can have rejected.
   * `knowsAllUses` is true if no record after the base is missing.
   */
  rewind(
    writes: WalWrites,
    { accepted, knowsAllUses }: { readonly accepted: EntryRange; readonly knowsAllUses: boolean },
  ): void {
    for (const key of writes.leaseIds()) {
      const changes = writes.leaseChanges(key);
      const before = changes.findLast(({ entry }) => entry >= accepted.first && entry <= accepted.last);
      const after = changes.find(({ entry }) => entry > accepted.last);
      // A client may also revoke a lease that has ended, and its puts with that lease must fail again.
      const mayHaveKeys =
        !knowsAllUses || this.#tables.get("SELECT 1 FROM used WHERE key = ?", key) !== undefined;
      if (before?.ttlSeconds === null) this.#tables.run("DELETE FROM leases WHERE key = ?", key);
      else if (before !== undefined) this.#grant(key, { ttlSeconds: before.ttlSeconds, isLost: false });
      // The replay revokes this lease, so its TTL does not matter.
      else if (after?.ttlSeconds === null && mayHaveKeys) this.#grant(key, { ttlSeconds: 1, isLost: false });
    }
  }

  /** Grants a key's lease again if it is missing, so that the key still expires. Returns false if it was missing. */
  ensure(id: LeaseId): boolean {
    this.#grant(leaseKey(id), { ttlSeconds: lostLeaseTtlSeconds, isLost: true });
    return (
      this.#tables.get<{ isLost: number }>("SELECT isLost FROM leases WHERE key = ?", leaseKey(id))
        ?.isLost === 0
    );
  }

  /** Yields the records for the bucket `lease`. */
  records(): Iterable<BoltRecord> {
    return this.#tables.rows("SELECT key, value FROM leases ORDER BY key");
  }

  /** Yields the leases that `ensure` has granted again. */
  lost(): Iterable<BoltRecord> {
    return this.#tables.rows("SELECT key, value FROM leases WHERE isLost ORDER BY key");
  }

  close(): void {
    this.#tables.close();
  }

  /** Does nothing if the lease exists. */
  #grant(
    key: Uint8Array,
    { ttlSeconds, isLost }: { readonly ttlSeconds: number; readonly isLost: boolean },
  ): void {
    const id = leaseId(Buffer.from(key).readBigInt64BE());
    const value = encodeLease({ id, ttlSeconds, remainingTtlSeconds: 0 });
    this.#tables.run("INSERT OR IGNORE INTO leases VALUES (?, ?, ?)", key, value, Number(isLost));
  }
}
