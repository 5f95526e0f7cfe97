// A temporary SQLite database. A salvage joins lists with a row for each record, which may not fit into memory.

import { randomUUID } from "node:crypto";
import { rmSync } from "node:fs";
import { join } from "node:path";
import { DatabaseSync, type StatementSync } from "node:sqlite";
import { writePrivateFile } from "../../lib/files/private-files.ts";

type Value = Uint8Array | string | number | null;

export class ScratchTables {
  readonly #database: DatabaseSync;
  readonly #statements = new Map<string, StatementSync>();

  /** The file has no name in `directory`, and its space is freed by `close`. */
  constructor(directory: string, schema: string) {
    const path = join(directory, `tables-${randomUUID()}`);
    writePrivateFile(path, "");
    this.#database = new DatabaseSync(path);
    this.#database.exec("PRAGMA journal_mode = OFF; PRAGMA synchronous = OFF; PRAGMA cache_size = -8192");
    // SQLite would sort in /var/tmp, which may be small or read-only.
    this.#database.exec(`PRAGMA temp_store_directory = '${directory.replaceAll("'", "''")}'`);
    this.#database.exec(`BEGIN; ${schema}`);
    rmSync(path);
  }

  run(sql: string, ...values: readonly Value[]): void {
    this.#statementOf(sql).run(...values);
  }

  /** Returns the first row of a query. */
  get<Row>(sql: string, ...values: readonly Value[]): Row | undefined {
    return this.#statementOf(sql).get(...values) as Row | undefined;
  }

  /** Returns all rows of a query that has few. */
  all<Row>(sql: string, ...values: readonly Value[]): Row[] {
    return this.#statementOf(sql).all(...values) as Row[];
  }

  /** Yields the rows of a query one at a time. */
  rows<Row>(sql: string, ...values: readonly Value[]): Iterable<Row> {
    return this.#database.prepare(sql).iterate(...values) as Iterable<Row>;
  }

  close(): void {
    this.#database.close();
  }

  #statementOf(sql: string): StatementSync {
    return this.#statements.getOrInsertComputed(sql, () => this.#database.prepare(sql));
  }
}
