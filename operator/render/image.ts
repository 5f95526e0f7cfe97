// Determines the image of a cluster's members and agents.
import { defaultVersion } from "../api/cluster-spec.ts";
import type { Cluster } from "../model/objects.ts";
import type { Settings } from "../model/observation.ts";

/** Returns an error unless the cluster's image is allowlisted, since the image can read every Secret of its Pods. */
export function imageError(cluster: Cluster | undefined, settings: Settings): string | undefined {
  const repository = cluster?.spec.image.repository;
  return repository === undefined ? undefined : repositoryError(repository, settings);
}

/** Strips the tag or digest from an image reference. */
export function repositoryOf(image: string): string {
  return image.replace(/@.*$/, "").replace(/:[^/:]*$/, "");
}

export function repositoryError(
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

/** Returns the cluster's image, or the default image if the cluster was deleted. */
export function imageOf(cluster: Cluster | undefined, { memberImageRepository }: Settings): string {
  if (cluster === undefined) return `${memberImageRepository}:${defaultVersion}`;
  const { image, version } = cluster.spec;
  const repository = image.repository ?? memberImageRepository;
  return image.digest === undefined ? `${repository}:${version}` : `${repository}@${image.digest}`;
}
