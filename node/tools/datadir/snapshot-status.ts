// `etcdlike snapshot status` summarizes a snapshot file, in etcdutl's output formats.

import { keyOfRecord } from "../../core/mvcc/records.ts";
import { isTombstoneKey, mainOf, recordKeyBytes } from "../../core/mvcc/revision.ts";
import { textOf, utf8 } from "../../lib/bytes.ts";
import { updateCrc32c } from "../../lib/crc32c.ts";
import { metaKeys } from "../../lib/store-keys.ts";
import { humanBytes } from "../../lib/text/human-bytes.ts";
import { plainLine } from "../../lib/text/plain-text.ts";
import { BoltReader, type ByteSource } from "../../storage/bbolt/reader.ts";

export interface SnapshotStatus {
  /** The CRC-32C over the names, keys and values of all buckets, as in etcdutl. The Hash RPC returns another value. */
  readonly hash: number;
  readonly revision: number;
  /** The number of keys that exist at the revision. */
  readonly totalKey: number;
  readonly totalSize: number;
  /** The storage version; empty in a snapshot from etcd 3.5. */
  readonly version: string;
}

const outputFormats = ["fields", "json", "simple", "table"] as const;
export type OutputFormat = (typeof outputFormats)[number];

/** Parses the value of --write-out. Throws an Error for an unknown format. */
export function outputFormat(word: string): OutputFormat {
  const format = outputFormats.find((one) => one === word);
  if (format === undefined) throw new Error(`${word} not supported as output format`);
  return format;
}

/** Throws a descriptive Error if the file is damaged. */
export function snapshotStatus(file: ByteSource): SnapshotStatus {
  const reader = new BoltReader(file);
  let hash = 0;
  let revision = 0;
  let version = "";
  const keys = new Set<string>();
  for (const bucket of reader.bucketNames) {
    hash = updateCrc32c(hash, utf8(bucket));
    for (const { key, value } of reader.records(bucket)) {
      hash = updateCrc32c(updateCrc32c(hash, key), value);
      if (bucket === "meta" && textOf(key) === metaKeys.storageVersion) version = textOf(value);
      if (bucket !== "key") continue;
      if (key.length < recordKeyBytes) throw new Error(`cannot parse revision key: [${key.join(" ")}]`);
      revision = mainOf(key);
      const userKey = Buffer.from(keyOfRecord(value)).toString("latin1");
      if (isTombstoneKey(key)) keys.delete(userKey);
      else keys.add(userKey);
    }
  }
  return { hash, revision, totalKey: keys.size, totalSize: reader.bytes, version };
}

export function formatStatus(status: SnapshotStatus, format: OutputFormat): string {
  const { hash, revision, totalKey, totalSize } = status;
  const version = plainLine(status.version);
  return formatRecord(format, status, [
    ["Hash", hash, "HASH", hash.toString(16)],
    ["Revision", revision, "REVISION"],
    ["Keys", totalKey, "TOTAL KEYS"],
    ["Size", totalSize, "TOTAL SIZE", humanBytes(totalSize)],
    ["Version", version, "VERSION"],
  ]);
}

/** One output column. The "fields" format prints `name` and `value`; tables print `heading` and `cell` or `value`. */
type Column = readonly [name: string, value: string | number, heading: string, cell?: string];

export function formatRecord(format: OutputFormat, json: object, columns: readonly Column[]): string {
  if (format === "json") return JSON.stringify(json);
  if (format === "fields") return columns.map(([name, value]) => `"${name}" : ${value}`).join("\n");
  const header = columns.map(([, , heading]) => heading);
  const row = columns.map(([, value, , cell = String(value)]) => cell);
  return format === "simple" ? row.join(", ") : tableOf(header, row);
}

/** Draws a table with one row. */
function tableOf(header: readonly string[], row: readonly string[]): string {
  const widths = header.map((title, i) => Math.max(title.length, (row[i] as string).length));
  const rule = `+${widths.map((width) => "-".repeat(width + 2)).join("+")}+`;
  const line = (cells: readonly string[], pad: (text: string, width: number) => string): string =>
    `|${cells.map((cell, i) => ` ${pad(cell, widths[i] as number)} `).join("|")}|`;
  return [rule, line(header, centered), rule, line(row, (text, width) => text.padStart(width)), rule].join(
    "\n",
  );
}

function centered(text: string, width: number): string {
  const before = Math.floor((width - text.length) / 2);
  return text.padStart(text.length + before).padEnd(width);
}
