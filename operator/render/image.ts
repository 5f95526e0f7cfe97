// The image of members, and of the agents that work for them.
import { defaultVersion } from "../api/cluster-spec.ts";
import type { Cluster } from "../model/objects.ts";
import type { Settings } from "../model/observation.ts";

/** Why this operator runs no Pod of the cluster's image: whoever chooses the image reads what its Pods are given. */
export function problemOfImage(cluster: Cluster | undefined, settings: Settings): string | undefined {
  const repository = cluster?.spec.image.repository;
  return repository === undefined ? undefined : problemOfRepository(repository, settings);
}

/** `image`: with tag or digest, as a container names it. */
export function repositoryOf(image: string): string {
  return image.replace(/@.*$/, "").replace(/:[^/:]*$/, "");
}

export function problemOfRepository(
  repository: string,
  { allowedImageRepositories: allowed = [], memberImageRepository }: Settings,
): string | undefined {
  if (repository === memberImageRepository || allowed.length === 0) return undefined;
  const isAllowed = allowed.some(
    (one) => repository === one || repository.startsWith(`${one.replace(/\/$/, "")}/`),
  );
  return isAllowed
    ? undefined
    : `image repository ${repository} is not allowed; allowed repositories: ${allowed.join(", ")}`;
}

/** Returns a cluster's image; for a cluster that is gone, the one that a new cluster would get. */
export function imageOf(cluster: Cluster | undefined, { memberImageRepository }: Settings): string {
  if (cluster === undefined) return `${memberImageRepository}:${defaultVersion}`;
  const { image, version } = cluster.spec;
  const repository = image.repository ?? memberImageRepository;
  return image.digest === undefined ? `${repository}:${version}` : `${repository}@${image.digest}`;
}
