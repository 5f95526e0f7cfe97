// The metrics of prefix quotas and of `--compact-near-quota`.

import type { WriteGate } from "../api/limits/write-gate.ts";
import { fullestFirst } from "../core/mvcc/usage/prefix-table.ts";
import type { ServingReplica } from "../core/replica/replica.ts";
import { keyText } from "../lib/text/key-text.ts";
import { type Family, gaugeFamily, valueFamily } from "../observe/instruments.ts";

/** Clients choose the children of a pattern, so only the fullest prefixes get time series. */
const prefixesMax = 20;

export function quotaFamilies(
  replica: ServingReplica,
  gate: WriteGate,
  areFilesValid: () => boolean,
): Family[] {
  const { store, maintenance } = replica;
  const samples = (field: "used" | "limit") =>
    fullestFirst(store.prefixes.uses)
      .slice(0, prefixesMax)
      .flatMap(({ prefix, bytes, keys, quota }) => [
        { labels: { prefix: keyText(prefix), resource: "bytes" }, used: bytes, limit: quota.bytesMax },
        { labels: { prefix: keyText(prefix), resource: "keys" }, used: keys, limit: quota.keysMax },
      ])
      .filter(({ limit }) => limit < Infinity)
      .map((row) => ({ labels: row.labels, value: row[field] }));
  const steps = maintenance.keeper.isEnabled ? maintenance.keeper.counts : {};
  return [
    gaugeFamily(
      "etcdlike_prefix_quota_used",
      `Bytes and keys of the ${prefixesMax} prefixes that are nearest to their quota.`,
      () => samples("used"),
    ),
    gaugeFamily("etcdlike_prefix_quota_limit", "The limits of the same prefixes.", () => samples("limit")),
    valueFamily(
      "counter",
      "etcdlike_prefix_quota_rejections_total",
      "Writes that a prefix quota has rejected.",
      () => gate.rejectedCount,
    ),
    valueFamily(
      "gauge",
      "etcdlike_settings_files_valid",
      "0 while a reloaded settings file is invalid, and its previous content applies.",
      () => Number(areFilesValid()),
    ),
    {
      name: "etcdlike_near_quota_steps_total",
      help: "Compactions, defragmentations and disarmed alarms of --compact-near-quota.",
      type: "counter",
      samples: () => Object.entries<number>(steps).map(([step, value]) => ({ labels: { step }, value })),
    },
  ];
}
