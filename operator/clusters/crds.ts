// Whether the API server's definitions of the custom resources go with this operator. They may be those of an earlier
// release, as somebody else may install them.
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

/** Kinds that came after the first release. Clusters do without them. */
export const accountKinds: readonly Resource[] = [kinds.user, kinds.role];

const neededKinds: readonly Resource[] = [
  ...[kinds.cluster, kinds.member, kinds.snapshot, kinds.schedule, kinds.restore, kinds.defrag],
];

export interface CrdProblem {
  readonly definition: string;
  readonly problem: string;
}

/** Why the operator cannot work with the definitions that are there; undefined when it can. */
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
  // The status of a cluster has to keep what the other resources can ask for.
  const [ofClusters = 0] = revisions;
  const newest = Math.min(schemaRevision, Math.max(...revisions));
  if (ofClusters >= newest) return undefined;
  const problem = `its schema revision is ${ofClusters}, but other CRDs already have ${newest}`;
  return { definition: nameOf(kinds.cluster), problem };
}

/**
 * Returns why nobody can tell which users and roles are declared; undefined when their lists can be believed. While a
 * definition is being deleted, its objects go one by one, and nobody has asked for that.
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

const revisionFreshMs = 10_000;

/** Follows the schema revision of the clusters' CRD, which somebody may upgrade while the operator runs. */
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
   * Returns a value that is at most 10 s old, or the current one with `isFresh`. While the CRD cannot be read it is
   * the last one that was. With `isFresh`, errors other than "missing" and "forbidden" are thrown instead.
   */
  async read({ isFresh }: { readonly isFresh: boolean }): Promise<number | undefined> {
    if (!isFresh && this.#clock.nowMs() - this.#readAtMs < revisionFreshMs) return this.#revision;
    try {
      this.#revision = (await readCrd(this.#client, kinds.cluster)).revision;
    } catch (error) {
      if (isFresh && !isForbiddenOrMissing(error)) throw error;
    }
    this.#readAtMs = this.#clock.nowMs();
    return this.#revision;
  }
}

/** Whether the answer to a list says that there is no such kind, or that the operator may not read it. */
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
  const request = { method: "GET" as const, path, ...(signal === undefined ? {} : { signal }) };
  const { metadata } = (await client.request(request)) as KubeObject;
  return {
    revision: Number(metadata.annotations?.[schemaRevisionAnnotation]),
    isTerminating: metadata.deletionTimestamp !== undefined,
  };
}
