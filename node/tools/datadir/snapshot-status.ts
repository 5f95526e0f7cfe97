// `etcdlike snapshot status` summarizes a snapshot file, in etcdutl's output formats.

import { keyOfRecord } from "../../core/mvcc/records.ts";
import { isTombstoneKey, mainOf, recordKeyBytes } from "../../core/mvcc/revision.ts";
import { textOf, utf8 } from "../../lib/bytes.ts";
import { updateCrc32c } from "../../lib/crc32c.ts";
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

/** Throws an Error for an unknown format. */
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
      if (bucket === "meta" && textOf(key) === "storageVersion") version = textOf(value);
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
  const { hash, revision, totalKey, totalSize, version } = status;
  switch (format) {
    case "json":
      return JSON.stringify({ hash, revision, totalKey, totalSize, version });
    case "fields":
      return [
        `"Hash" : ${hash}`,
        `"Revision" : ${revision}`,
        `"Keys" : ${totalKey}`,
        `"Size" : ${totalSize}`,
        `"Version" : ${plainLine(version)}`,
      ].join("\n");
    case "simple":
      return rowOf(status).join(", ");
    case "table":
      return tableOf(["HASH", "REVISION", "TOTAL KEYS", "TOTAL SIZE", "VERSION"], rowOf(status));
  }
}

function rowOf({ hash, revision, totalKey, totalSize, version }: SnapshotStatus): readonly string[] {
  return [hash.toString(16), String(revision), String(totalKey), humanBytes(totalSize), plainLine(version)];
}

/** Draws a table with one row. */
export function tableOf(header: readonly string[], row: readonly string[]): string {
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
