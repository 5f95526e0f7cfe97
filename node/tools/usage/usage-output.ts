// Formats the output of `etcdlike usage` and `etcdlike top`. Keys are escaped in the same way in tables and in JSON.

import { tableText } from "../../common/cli/table.ts";
import { formatDuration } from "../../lib/text/duration.ts";
import { humanBytes } from "../../lib/text/human-bytes.ts";
import { keyText } from "../../lib/text/key-text.ts";
import { plainText } from "../../lib/text/plain-text.ts";
import { noTraffic, type Traffic } from "../../lib/traffic.ts";
import type { ChildrenResponse, Footprint, KeyLoad } from "../../wire/rpc.ts";
import type { ClusterTop } from "./cluster-top.ts";

export interface Output {
  readonly table: string;
  readonly json: object;
}

/** Returns one line of JSON that is safe to show on a terminal. */
export function jsonLine({ json }: Output): string {
  return `${plainText(JSON.stringify(json))}\n`;
}

/** Returns the child prefix that holds all of the parent's bytes, if there is one, such as "/" above "/registry/". */
export function onlyPrefixOf({ children: [first], total }: ChildrenResponse): Uint8Array | undefined {
  return first?.isPrefix && total !== undefined && bytesOf(first) === bytesOf(total) ? first.key : undefined;
}

export function bySizeOutput({ header, children, total, largestKeys, quotas }: ChildrenResponse): Output {
  const rest = { keyCount: 0, liveBytes: 0, historyBytes: 0, ...total };
  for (const child of children) {
    rest.keyCount -= child.keyCount;
    rest.liveBytes -= child.liveBytes;
    rest.historyBytes -= child.historyBytes;
  }
  const totalBytes = total === undefined ? 0 : bytesOf(total);
  const row = (name: string, sizes: Sizes) => [
    ...sizeCells(sizes),
    `${((100 * bytesOf(sizes)) / totalBytes).toFixed(1)}%`,
    name,
  ];
  const table =
    total === undefined || totalBytes === 0
      ? noKeys
      : tableText([
          ["KEYS", "LIVE", "HISTORY", "SHARE", "NAME"],
          ...children.map((child) => row(keyText(child.key), child)),
          ...(bytesOf(rest) > 0 ? [row("(others)", rest)] : []),
          row("(total)", total),
        ]) +
        section("Largest keys", [
          ["LIVE", "HISTORY", "KEY"],
          ...largestKeys
            .slice(0, largestKeysShown)
            .map((one) => [...sizeCells(one).slice(1), keyText(one.key)]),
        ]);
  const quotaRows = quotas.map(({ prefix, liveBytes, bytesLimit, keyCount, keyLimit }) => [
    ...[humanBytes(liveBytes), bytesLimit < 0 ? "-" : humanBytes(bytesLimit)],
    ...[keyCount, keyLimit < 0 ? "-" : keyLimit, keyText(prefix)],
  ]);
  const quotaHeadings = ["LIVE", "LIMIT", "KEYS", "KEY LIMIT", "PREFIX"];
  return {
    table: quotas.length === 0 ? table : table + section("Prefix quotas", [quotaHeadings, ...quotaRows]),
    json: {
      ...(quotas.length > 0 && { quotas: quotas.map((one) => ({ ...one, prefix: keyText(one.prefix) })) }),
      revision: header?.revision,
      children: children.map(footprintJson),
      total: total && footprintJson(total),
      largestKeys: largestKeys.map(footprintJson),
    },
  };
}

export function byKeyOutput(children: readonly Footprint[], more: boolean): Output {
  const rows = children.map((child) => [...sizeCells(child), keyText(child.key)]);
  return {
    table: rows.length === 0 ? noKeys : tableText([["KEYS", "LIVE", "HISTORY", "NAME"], ...rows]),
    json: { children: children.map(footprintJson), more },
  };
}

export function searchOutput(found: readonly Uint8Array[], more: boolean): Output {
  const keys = found.map(keyText);
  return { table: keys.map((key) => `${key}\n`).join(""), json: { keys, more } };
}

export function topOutput(top: ClusterTop): Output {
  const json = {
    windowMs: top.windowMs,
    clients: top.clients.map(({ user, address, traffic }) => ({ user, address, ...trafficJson(traffic) })),
    prefixes: top.prefixes.map(({ prefix, traffic }) => ({
      prefix: keyText(prefix),
      ...trafficJson(traffic),
    })),
    rewrittenKeys: top.rewrittenKeys.map(keyLoadJson),
    largestKeys: top.largestKeys.map(keyLoadJson),
    slowWatchers: top.slowWatchers.map(({ user, address, key, rangeEnd, lagRevisions }) => ({
      user,
      address,
      lagRevisions,
      key: keyText(key),
      rangeEnd: keyText(rangeEnd),
    })),
    failures: top.failures.map(({ endpoint, error }) => ({ endpoint, error: error.details })),
  };
  const trafficHeadings = ["READS", "WRITES", "RECEIVED", "SENT"];
  const keyRows = (keys: typeof json.largestKeys) => [
    ["WRITES", "LARGEST VALUE", "KEY"],
    ...keys.map(({ key, writeCount, largestValueBytes, isTruncated }) => [
      ...[writeCount, humanBytes(largestValueBytes)],
      isTruncated ? `${key}...` : key,
    ]),
  ];
  const table = [
    `Activity in the last ${formatDuration(1000 * Math.ceil(top.windowMs / 1000))}\n`,
    section("Busiest clients", [
      [...trafficHeadings, "ADDRESS", "USER"],
      ...json.clients.map((one) => [...trafficCells(one), one.address || "-", one.user || "-"]),
    ]),
    section("Busiest prefixes", [
      [...trafficHeadings, "PREFIX"],
      ...json.prefixes.map((one) => [...trafficCells(one), one.prefix || "(all keys)"]),
    ]),
    section("Most rewritten keys", keyRows(json.rewrittenKeys)),
    section("Largest written values", keyRows(json.largestKeys)),
    section("Slow watchers", [
      ["REVISIONS BEHIND", "ADDRESS", "USER", "KEY", "RANGE END"],
      ...json.slowWatchers.map((one) => [
        one.lagRevisions,
        ...[one.address, one.user, one.key, one.rangeEnd].map((cell) => cell || "-"),
      ]),
    ]),
  ];
  return { table: table.join(""), json };
}

type Sizes = Pick<Footprint, "keyCount" | "liveBytes" | "historyBytes">;

const noKeys = "No keys were found that the user may read.\n";
const largestKeysShown = 5;

/** Formats a titled table, whose first row holds the column headings. */
function section(title: string, rows: readonly (readonly (string | number)[])[]): string {
  return rows.length === 1 ? `\n${title}: none\n` : `\n${title}:\n${tableText(rows)}`;
}

function bytesOf({ liveBytes, historyBytes }: Sizes): number {
  return liveBytes + historyBytes;
}

function sizeCells({ keyCount, liveBytes, historyBytes }: Sizes): readonly (string | number)[] {
  return [keyCount, humanBytes(liveBytes), humanBytes(historyBytes)];
}

function trafficCells(traffic: Traffic): readonly (string | number)[] {
  const { readCount, writeCount, receivedBytes, sentBytes } = traffic;
  return [readCount, writeCount, humanBytes(receivedBytes), humanBytes(sentBytes)];
}

function footprintJson({ key, isPrefix, keyCount, liveBytes, historyBytes }: Footprint): object {
  return { key: keyText(key), isPrefix, keyCount, liveBytes, historyBytes };
}

function trafficJson({ readCount, writeCount, receivedBytes, sentBytes }: Traffic = noTraffic): Traffic {
  return { readCount, writeCount, receivedBytes, sentBytes };
}

function keyLoadJson({ key, writeCount, largestValueBytes, isTruncated }: KeyLoad) {
  return { key: keyText(key), writeCount, largestValueBytes, isTruncated };
}
