// Remembers what this operator process has written to TLS and binding Secrets. If that is lost, the next correction of a Secret is
// immediate, and a CA that was created but not yet recorded is replaced.

import { group, labels } from "../../api/group.ts";
import { fieldManager } from "../../kube/client.ts";
import { canonical } from "../../lib/canonical.ts";
import { type Overwrite, shortHashOf } from "../../model/certificates.ts";
import { definedOf } from "../../model/defined.ts";
import type { Plane } from "../../model/names.ts";
import type { Cluster } from "../../model/objects.ts";
import type { Observation } from "../../model/observation.ts";
import { operatorSecretNameOf } from "../../model/tls-names.ts";
import { cached, type Secret } from "./secrets.ts";

const clustersMax = 10_000;
/** A write is forgotten after this time, and so are corrections. */
const retentionMs = 3_600_000;
/** How many of the operator's writes to one Secret a cache may be behind. */
const replacedVersionsMax = 8;

interface Write extends Omit<Overwrite, "isChanged"> {
  readonly atMs: number;
  readonly digest: string;
  /** The resourceVersions that the operator has overwritten, which a stale cache may still show. */
  readonly replacedVersions: readonly string[];
}

interface ClusterSecrets {
  /** The fingerprint of the CA that was created last. */
  readonly createdCas: { [P in Plane]?: string };
  /** Keyed by NAMESPACE/NAME. */
  readonly writes: Map<string, Write>;
  /** The names of the Secrets that were the cluster's own in the last observation. */
  ownNames: ReadonlySet<string>;
  /** The last usable Secret with the operator's certificate, so that overwriting it does not cut the operator off. */
  operatorSecret?: Secret | undefined;
  /** That Secret as it was written last. */
  writtenOperatorSecret?: Secret;
}

export class SecretMemory {
  readonly #clusters = new Map<string, ClusterSecrets>();

  of({ metadata: { uid } }: Cluster): ClusterSecrets {
    const memory = this.#clusters.get(uid) ?? { createdCas: {}, writes: new Map(), ownNames: new Set() };
    this.#clusters.delete(uid);
    this.#clusters.set(uid, memory);
    for (const oldest of this.#clusters.keys()) {
      if (this.#clusters.size <= clustersMax) break;
      this.#clusters.delete(oldest);
    }
    return memory;
  }

  /** Records a write. `replacedVersion` is undefined for a creation. Any other write counts as a correction unless it follows ours. */
  recordWrite(
    { cluster, nowMs, overwrites }: Observation,
    written: Secret,
    replacedVersion: string | undefined,
  ): void {
    const memory = this.of(cluster);
    const key = keyOf(written);
    const { count = 0, correctedAtMs = 0, isChanged = true, writer } = overwrites?.get(key) ?? {};
    const isCorrection = replacedVersion !== undefined && isChanged;
    const replacedVersions = [...(memory.writes.get(key)?.replacedVersions ?? []), replacedVersion ?? ""];
    memory.writes.set(key, {
      ...(isCorrection ? { count: count + 1, correctedAtMs: nowMs } : { count, correctedAtMs }),
      ...definedOf({ writer }),
      atMs: nowMs,
      digest: digestOf(written),
      replacedVersions: replacedVersions.slice(-replacedVersionsMax),
    });
    // Another controller may overwrite a new certificate before the next reconcile sees it.
    if (written.metadata.name === operatorSecretNameOf(cluster)) memory.writtenOperatorSecret = written;
  }

  /** Compares the Secrets with what was written to them. A Secret without a remembered write counts as changed. */
  overwritesOf(cluster: Cluster, secrets: readonly Secret[], nowMs: number): ReadonlyMap<string, Overwrite> {
    const { writes } = this.of(cluster);
    for (const [key, { atMs }] of writes) if (nowMs - atMs > retentionMs) writes.delete(key);
    return new Map(
      secrets.map((secret) => {
        const last = writes.get(keyOf(secret));
        const isStale = last?.replacedVersions.includes(secret.metadata.resourceVersion ?? "") === true;
        const isChanged = last === undefined || (!isStale && last.digest !== digestOf(secret));
        const { correctedAtMs = 0 } = last ?? {};
        const count = last === undefined || nowMs - correctedAtMs > retentionMs ? 0 : last.count;
        const writer = (isChanged ? otherWriterOf(secret) : undefined) ?? last?.writer;
        return [keyOf(secret), { count, correctedAtMs, isChanged, ...definedOf({ writer }) }];
      }),
    );
  }
}

function keyOf({ metadata: { namespace, name } }: Secret): string {
  return `${namespace}/${name}`;
}

/** Hashes the parts of a Secret that the operator would correct. */
const digestOf = cached(({ data, metadata }) => {
  const own = Object.entries(metadata.annotations ?? {}).filter(([name]) => name.startsWith(`${group}/`));
  const owners = metadata.ownerReferences?.map(({ uid }) => uid) ?? [];
  return shortHashOf(
    canonical([data ?? {}, Object.fromEntries(own), metadata.labels?.[labels.cluster] ?? "", owners]),
  );
});

/** Names the last field manager other than the operator that has written the Secret's data. */
function otherWriterOf({ metadata }: Secret): string | undefined {
  const certificate = metadata.annotations?.["cert-manager.io/certificate-name"];
  if (certificate !== undefined) return `cert-manager (Certificate ${certificate.slice(0, 253)})`;
  return metadata.managedFields
    ?.filter(({ manager, fieldsV1 }) => manager !== fieldManager && "f:data" in (fieldsV1 ?? {}))
    .toSorted((a, b) => Date.parse(a.time ?? "") - Date.parse(b.time ?? ""))
    .at(-1)?.manager;
}
