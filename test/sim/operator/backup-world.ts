// The state that the parts of the backup simulation share: the surrounding world, the active faults and the stored files.

import type { Random } from "../../../node/lib/random.ts";
import { labels } from "../../../operator/api/group.ts";
import type { MemoryApi, StoredObject } from "../../../operator/clusters/testing/memory-api.ts";
import type { KubeClient } from "../../../operator/kube/client.ts";
import { kinds, type Resource, resourcePath } from "../../../operator/kube/objects.ts";
import type { Restore, Schedule, Snapshot } from "../../../operator/model/snapshot-objects.ts";
import { type Choices, choicesOf } from "../choices.ts";
import { StoredTimelines } from "./backup-timelines.ts";

export interface BackupWorld {
  /** Holds the EtcdLikeCluster, which may be deleted, hibernated or without quorum. */
  readonly api: MemoryApi;
  /** The operator's client. It throws at drawn changes, to crash the operator. */
  readonly client: KubeClient;
  readonly random: Random;
  nowMs(): number;
  /** The ID of the cluster that really runs. */
  clusterId(): string;
  /** Whether an agent can take a snapshot now. */
  isServing(): boolean;
  recordEvent(type: "Normal" | "Warning", reason: string, message: string): void;
  trace(text: string): void;
  /** The last Raft log position on a member's PVC. Without it, an inspection Job cannot read the volume. */
  logOn?(pvc: string): { lastTerm: number; lastIndex: number; commit: number } | undefined;
}

export const namespace = "default";
export const clusterName = "c";
export const wrongEndpoint = "http://wrong.example";

/** The faults that last for a while. */
export const lastingFaults = [
  "the members are unreachable",
  "storage is down",
  "downloads fail",
  "agents run out of memory",
  "an injected init container fails",
  "an injected image cannot be pulled",
  "a policy rejects Pods",
  "a policy rejects changes to Pods",
  "a quota rejects Jobs",
  "results are truncated",
  "a restore cannot write its record",
] as const;
export type LastingFault = (typeof lastingFaults)[number];

/** A classic sidecar never exits by itself. A failing one exits with 1 after the agent. The kubelet stops a native one. */
export const sidecars = ["none", "classic", "failing", "native"] as const;
export type Sidecar = (typeof sidecars)[number];

export interface StoredFile {
  isDamaged: boolean;
  /** Whether an agent has restored the file successfully. */
  wasVerified: boolean;
  /** The ID of the cluster that it was taken from. */
  readonly timeline: string;
  readonly revision: number;
  readonly takenMs: number;
}

export class BackupState {
  readonly world: BackupWorld;
  readonly oneIn: Choices["oneIn"];
  readonly pick: Choices["pick"];
  /** The stored files, by the location that the agent is given. */
  readonly files = new Map<string, StoredFile>();
  readonly timelines = new StoredTimelines(this);
  /** When each fault ends. */
  readonly faultEndsMs = new Map<LastingFault, number>();
  /** When the destination of each schedule was last changed, by its name. */
  readonly correctedMs = new Map<string, number>();
  /** The sidecar that a webhook injects into new Pods. It belongs to the platform, so it stays when the faults stop. */
  sidecar: Sidecar = "none";

  constructor(world: BackupWorld) {
    ({ oneIn: this.oneIn, pick: this.pick } = choicesOf(world.random));
    this.world = world;
  }

  has(fault: LastingFault): boolean {
    return this.world.nowMs() < (this.faultEndsMs.get(fault) ?? 0);
  }

  snapshots(): readonly Snapshot[] {
    return this.#all(kinds.snapshot);
  }

  schedules(): readonly Schedule[] {
    return this.#all(kinds.schedule);
  }

  restores(): readonly Restore[] {
    return this.#all(kinds.restore);
  }

  /** The Pods of Jobs, and not those of members or archivers. */
  pods(): readonly StoredObject[] {
    return this.world.api
      .all(kinds.pod.plural)
      .filter(
        ({ metadata }) =>
          metadata.labels?.[labels.snapshot] !== undefined && metadata.ownerReferences?.[0]?.kind === "Job",
      );
  }

  /** Creates an object as a user or a controller would, unless it exists. The world may reject it. */
  create({ apiVersion, kind, plural }: Resource, metadata: { name: string }, fields: object = {}): void {
    if (this.world.api.get(plural, metadata.name) !== undefined) return;
    const path = resourcePath({ apiVersion, kind, plural }, { namespace });
    this.#send({ method: "POST", path, body: { apiVersion, kind, metadata, ...fields } });
  }

  /** Deletes an object as kubectl does, so that finalizers and grace periods apply. */
  delete(resource: Resource, name: string): void {
    this.#send({ method: "DELETE", path: resourcePath(resource, { namespace, name }) });
  }

  /** MemoryApi applies a request before it returns the promise. */
  #send(request: Parameters<MemoryApi["request"]>[0]): void {
    this.world.api.request(request).catch((error) => this.world.trace(`${request.path}: ${error}`));
  }

  #all<T>({ plural }: Resource): readonly T[] {
    return this.world.api.all(plural) as T[];
  }
}

export function ownerUidOf({ metadata }: Pick<StoredObject, "metadata">): string | undefined {
  return metadata.ownerReferences?.[0]?.uid;
}

export function isDeleted({ metadata }: { readonly metadata: { readonly deletionTimestamp?: string } }) {
  return metadata.deletionTimestamp !== undefined;
}

/** Whether a location is that of the snapshot's own file. */
export function isFileOf(location: string, { metadata }: Snapshot): boolean {
  return location.endsWith(`/${metadata.name}-${metadata.uid}.db`);
}
