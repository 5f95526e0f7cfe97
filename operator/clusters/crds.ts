// Checks that the installed CRDs are compatible with this operator. They may be from an earlier release, because an administrator
// may install them separately.
import {
  accountsRevision,
  group,
  schemaRevision,
  schemaRevisionAnnotation,
  schemaRevisionMin,
} from "../api/group.ts";
import { isStatus, type KubeClient } from "../kube/client.ts";
import { type KubeObject, kinds, type Resource, resourcePath } from "../kube/objects.ts";
import type { Clock } from "../lib/clock.ts";
import { describeError } from "../lib/log.ts";

/** The user and role kinds. They were added after the first release, and clusters work without their CRDs. */
export const accountKinds: readonly Resource[] = [kinds.user, kinds.role];

const neededKinds: readonly Resource[] = [
  ...[kinds.cluster, kinds.member, kinds.snapshot, kinds.schedule, kinds.restore, kinds.defrag],
];

export interface CrdProblem {
  readonly definition: string;
  readonly problem: string;
}

/** Returns why the operator cannot work with the installed CRDs, or undefined if it can. */
export async function problemOfCrds(client: KubeClient): Promise<CrdProblem | undefined> {
  const revisions: number[] = [];
  for (const resource of neededKinds) {
    const definition = nameOf(resource);
    try {
      const { revision } = await readCrd(client, resource);
      if (!(revision >= schemaRevisionMin)) {
        const problem = `its schema revision is ${revision}, but at least ${schemaRevisionMin} is required`;
        return { definition, problem };
      }
      revisions.push(revision);
    } catch (error) {
      return { definition, problem: describeError(error) };
    }
  }
  // The cluster CRD must be as new as the other CRDs, because the cluster's status has fields for the other kinds.
  const [clusterRevision = 0] = revisions;
  const newest = Math.min(schemaRevision, Math.max(...revisions));
  if (clusterRevision >= newest) return undefined;
  const problem = `its schema revision is ${clusterRevision}, but other CRDs already have ${newest}`;
  return { definition: nameOf(kinds.cluster), problem };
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
        const { revision, isTerminating } = await readCrd(client, resource, signal);
        if (isTerminating) return `the CRD ${name} is being deleted`;
        if (revision >= accountsRevision) return undefined;
        return `the CRD ${name} has schema revision ${revision}, but ${accountsRevision} is required`;
      } catch (error) {
        if (isForbiddenOrMissing(error)) return `the CRD ${name} cannot be read: ${describeError(error)}`;
        throw error;
      }
    }),
  );
  return obstacles.find((one) => one !== undefined);
}

const revisionCacheTtlMs = 10_000;

/** Tracks the schema revision of the cluster CRD, which may be upgraded while the operator runs. */
export class CrdRevision {
  readonly #client: KubeClient;
  readonly #clock: Pick<Clock, "nowMs">;
  #revision: number | undefined;
  #readAtMs = Number.NEGATIVE_INFINITY;

  constructor(client: KubeClient, clock: Pick<Clock, "nowMs">) {
    this.#client = client;
    this.#clock = clock;
  }

  /**
   * Returns the schema revision, cached for up to 10 s unless `isFresh` is set. If the CRD cannot be read, returns the
   * last known revision; with `isFresh`, errors other than 403 and 404 are thrown instead.
   */
  async read({ isFresh }: { readonly isFresh: boolean }): Promise<number | undefined> {
    if (!isFresh && this.#clock.nowMs() - this.#readAtMs < revisionCacheTtlMs) return this.#revision;
    try {
      this.#revision = (await readCrd(this.#client, kinds.cluster)).revision;
    } catch (error) {
      if (isFresh && !isForbiddenOrMissing(error)) throw error;
    }
    this.#readAtMs = this.#clock.nowMs();
    return this.#revision;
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
    revision: Number(metadata.annotations?.[schemaRevisionAnnotation]),
    isTerminating: metadata.deletionTimestamp !== undefined,
  };
}
