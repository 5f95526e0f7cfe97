// Counts the recovered and the listed keys, and those of Kubernetes also by their resource type.

import { textOf } from "../../../lib/bytes.ts";
import { currentKeyValues } from "../key-values.ts";
import type { Salvaged } from "../salvage.ts";

export interface KeyCount {
  /** The keys of the result. */
  recovered: number;
  /** Those of them that are listed, because they may be outdated or damaged. */
  uncertain: number;
  /** The listed keys that the result lacks. */
  missing: number;
}

export interface KeyCounts {
  readonly total: KeyCount;
  /** By names such as "secrets" and "certificates.cert-manager.io". */
  readonly byResourceType: ReadonlyMap<string, KeyCount>;
}

/** Matches /registry/RESOURCE/ and /registry/GROUP/RESOURCE/. Only the name of an API group has a dot. */
const resourcePattern =
  /^\/registry\/(?:([a-z0-9-]+\.[a-z0-9.-]+)\/)?(services\/(?:specs|endpoints)|[a-z0-9-]+)\//i;
const prefixBytesMax = 512;
/** Bounds the memory. A large cluster has some hundreds of types. */
const resourceTypesMax = 10_000;
/** The resource types whose keys do not have the name that kubectl knows. */
const kubectlNames: ReadonlyMap<string, string> = new Map([
  ["minions", "nodes"],
  ["controllers", "replicationcontrollers"],
  ["ingress", "ingresses"],
  ["services/specs", "services"],
  ["services/endpoints", "endpoints"],
]);

export function countKeys({ replay, losses }: Salvaged): KeyCounts {
  const total = { recovered: 0, uncertain: 0, missing: 0 };
  const byResourceType = new Map<string, KeyCount>();
  const count = (key: Uint8Array, column: keyof KeyCount) => {
    total[column]++;
    const type = resourceTypeOf(key);
    if (type === undefined) return;
    if (!byResourceType.has(type) && byResourceType.size < resourceTypesMax)
      byResourceType.set(type, { recovered: 0, uncertain: 0, missing: 0 });
    const counts = byResourceType.get(type);
    if (counts !== undefined) counts[column]++;
  };
  for (const { key } of currentKeyValues(replay)) count(key, "recovered");
  for (const key of losses.keys())
    count(key, replay.store.versionOf(key) === undefined ? "missing" : "uncertain");
  return { total, byResourceType };
}

function resourceTypeOf(key: Uint8Array): string | undefined {
  const [, group, resource] = resourcePattern.exec(textOf(key.subarray(0, prefixBytesMax))) ?? [];
  if (resource === undefined) return undefined;
  return group === undefined ? (kubectlNames.get(resource) ?? resource) : `${resource}.${group}`;
}
