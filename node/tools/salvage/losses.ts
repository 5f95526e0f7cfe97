// The list of what a result lacks, or may lack. It can have a line for each key, so it is kept on disk.

import { ScratchTables } from "./scratch-tables.ts";

export interface Loss {
  /**
   * "key": the key is absent. "outdated": it may have had a later change or deletion. "value": its value looks damaged.
   * "revisions": keys whose names are unknown may be lost. "v2": a key of etcd's v2 API is left behind.
   */
  readonly kind: "key" | "outdated" | "value" | "revisions" | "lease" | "auth" | "alarm" | "v2";
  readonly text: string;
  readonly key?: Uint8Array | undefined;
  /** The revision of the key's version, or the first of the lost revisions. */
  readonly revision?: number | undefined;
  /** The last of the lost revisions; absent if any later one may be lost. */
  readonly lastRevision?: number | undefined;
}

/** Returns the loss for a key whose record is intact but in a free page, where its tombstone may have been compacted. */
export function strayLoss(key: Uint8Array, revision: number): Loss {
  const text =
    "a free page has a version of it, which is not recovered because the key may have been deleted";
  return { kind: "key", key, revision, text };
}

export class Losses implements Iterable<Loss> {
  readonly #tables: ScratchTables;

  constructor(scratchDir: string) {
    this.#tables = new ScratchTables(
      scratchDir,
      "CREATE TABLE losses (kind, text, key, revision, lastRevision, UNIQUE (key, kind))",
    );
  }

  get count(): number {
    return this.#tables.get<{ count: number }>("SELECT count(*) AS count FROM losses")?.count ?? 0;
  }

  /** Ignores a second loss of the same kind for one key. */
  add({ kind, text, key, revision, lastRevision }: Loss): void {
    const values = [kind, text, key ?? null, revision ?? null, lastRevision ?? null];
    this.#tables.run("INSERT OR IGNORE INTO losses VALUES (?, ?, ?, ?, ?)", ...values);
  }

  /** Yields the losses in the order in which they were added. */
  *[Symbol.iterator](): Generator<Loss> {
    for (const row of this.#tables.rows<object>("SELECT * FROM losses ORDER BY rowid"))
      yield Object.fromEntries(Object.entries(row).filter(([, value]) => value !== null)) as unknown as Loss;
  }

  /** Yields each key of the v3 API that has a loss, once. */
  *keys(): Generator<Uint8Array> {
    const query = "SELECT DISTINCT key FROM losses WHERE key NOT NULL AND kind != 'v2'";
    for (const { key } of this.#tables.rows<{ key: Uint8Array }>(query)) yield key;
  }

  close(): void {
    this.#tables.close();
  }
}
