// Reads the schema revisions of the installed CRDs. They may be from another release, because an administrator may install them
// separately.
import { group, schemaRevisionAnnotation, schemaRevisionMin } from "../api/group.ts";
import { isStatus, type KubeClient } from "../kube/client.ts";
import { type KubeObject, kinds, type Resource, resourcePath } from "../kube/objects.ts";
import type { Clock } from "../lib/clock.ts";
import { describeError } from "../lib/log.ts";

/** The user and role kinds. Clusters keep running while their CRDs are missing. */
export const accountKinds: readonly Resource[] = [kinds.user, kinds.role];

const otherKinds = [
  kinds.member,
  kinds.snapshot,
  kinds.schedule,
  kinds.restore,
  kinds.defrag,
  ...accountKinds,
];

/** A CRD whose schema revision is below `schemaRevisionMin`. */
export interface OldCrd {
  readonly name: string;
  readonly revision: number;
}

export interface CrdVersions {
  /** The schema revision of the cluster CRD. */
  readonly revision: number;
  readonly oldCrd: OldCrd | undefined;
}

/**
 * Returns why the lists of users and roles cannot be trusted, or undefined if they can. While a CRD is being deleted, its objects
 * disappear although nobody asked to delete those users or roles.
 */
export async function accountsObstacleOf(
  client: KubeClient,
  signal?: AbortSignal,
): Promise<string | undefined> {
  const obstacles = await Promise.all(
    [...accountKinds, kinds.cluster].map(async (resource) => {
      const name = nameOf(resource);
      try {
        const { isTerminating } = await readCrd(client, resource, signal);
        return isTerminating ? `the CRD ${name} is being deleted` : undefined;
      } catch (error) {
        if (isForbiddenOrMissing(error)) return `the CRD ${name} cannot be read: ${describeError(error)}`;
        throw error;
      }
    }),
  );
  return obstacles.find((one) => one !== undefined);
}

const revisionCacheTtlMs = 10_000;

/** Tracks the schema revisions of the CRDs, which may be upgraded or rolled back while the operator runs. */
export class InstalledCrds {
  readonly #client: KubeClient;
  readonly #clock: Pick<Clock, "nowMs">;
  #versions: CrdVersions | undefined;
  #readAtMs = Number.NEGATIVE_INFINITY;

  constructor(client: KubeClient, clock: Pick<Clock, "nowMs">) {
    this.#client = client;
    this.#clock = clock;
  }

  /**
   * Returns the revisions, cached for up to 10 s unless `isFresh` is set. It rejects until the CRDs have been read once. After that,
   * it returns the last known revisions if they cannot be read; with `isFresh`, only if the error is a 403 or 404.
   */
  async read({ isFresh }: { readonly isFresh: boolean }): Promise<CrdVersions> {
    const known = this.#versions;
    if (known !== undefined && !isFresh && this.#clock.nowMs() - this.#readAtMs < revisionCacheTtlMs)
      return known;
    this.#versions = await this.#readAfter(known).catch((error: unknown) => {
      if (known === undefined || (isFresh && !isForbiddenOrMissing(error))) throw error;
      return known;
    });
    this.#readAtMs = this.#clock.nowMs();
    return this.#versions;
  }

  /** CRDs are applied together, so an idle operator reads only that of clusters. */
  async #readAfter(known: CrdVersions | undefined): Promise<CrdVersions> {
    const { revision } = await readCrd(this.#client, kinds.cluster);
    if (revision < schemaRevisionMin) return { revision, oldCrd: { name: nameOf(kinds.cluster), revision } };
    if (known?.revision === revision && known.oldCrd === undefined) return known;
    for (const resource of otherKinds) {
      const crd = await readCrd(this.#client, resource).catch((error: unknown) => {
        if (!accountKinds.includes(resource) || !isForbiddenOrMissing(error)) throw error;
      });
      if (crd !== undefined && crd.revision < schemaRevisionMin)
        return { revision, oldCrd: { name: nameOf(resource), revision: crd.revision } };
    }
    return { revision, oldCrd: undefined };
  }
}

/** Whether the error means that the kind does not exist, or that RBAC forbids reading it. */
export function isForbiddenOrMissing(error: unknown): boolean {
  return isStatus(error, 403, 404);
}

function nameOf({ plural }: Resource): string {
  return `${plural}.${group}`;
}

async function readCrd(
  client: KubeClient,
  resource: Resource,
  signal?: AbortSignal,
): Promise<{ readonly revision: number; readonly isTerminating: boolean }> {
  const path = resourcePath(kinds.definition, { name: nameOf(resource) });
  // Every uncached read includes three CRDs, whose schemas are large.
  const accept = "application/json;as=PartialObjectMetadata;g=meta.k8s.io;v=v1, application/json";
  const request = { method: "GET" as const, path, accept, ...(signal === undefined ? {} : { signal }) };
  const { metadata } = (await client.request(request)) as KubeObject;
  return {
    revision: Number(metadata.annotations?.[schemaRevisionAnnotation]) || 0,
    isTerminating: metadata.deletionTimestamp !== undefined,
  };
}
