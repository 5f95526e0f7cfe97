// Builds and pushes an image, and writes its SBOMs.
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { compatibleVersion } from "../../node/lib/version.ts";
import type { Release } from "./release.ts";
import { run } from "./run.ts";
import { writeImageSboms } from "./sbom.ts";

/** The image name of each target of the Dockerfile. */
export const imageNames = {
  node: "etcdlike",
  operator: "etcdlike-operator",
  "like-etcd": "etcdlike-etcd",
  "like-bitnami": "etcdlike-bitnami",
} as const;

type ImageTarget = keyof typeof imageNames;

export const imageTargets = Object.keys(imageNames) as readonly ImageTarget[];

/** Returns the pushed image as REPOSITORY@DIGEST, for each repository that has it. */
export function publishImage(release: Release, target: ImageTarget): readonly string[] {
  const { registry, version, commit, platforms, isPlainHttp, scratch } = release;
  const name = imageNames[target];
  const tags = new Map([[`${registry}/${name}`, version]]);
  // kubeadm pulls REPOSITORY/etcd, and reads etcd's version from the tag.
  if (target === "like-etcd")
    tags.set(`${registry}/etcdlike-kubeadm/etcd`, `${compatibleVersion}-${version}`);
  const names = Array.from(tags, ([repository, tag]) => `${repository}:${tag}`);
  const metadataFile = join(scratch, `${name}.json`);
  const labels = { title: name, version, revision: commit, licenses: "Apache-2.0" };
  run([
    ...["docker", "buildx", "build", `--target=${target}`, `--platform=${platforms.join(",")}`],
    ...Object.entries(labels).map(([key, value]) => `--label=org.opencontainers.image.${key}=${value}`),
    `--output=type=image,"name=${names.join()}",push=true,registry.insecure=${isPlainHttp}`,
    ...[`--metadata-file=${metadataFile}`, "."],
  ]);
  const metadata = JSON.parse(readFileSync(metadataFile, "utf8")) as { "containerimage.digest": string };
  const digest = metadata["containerimage.digest"];
  writeImageSboms(release, { name, image: `${registry}/${name}@${digest}` });
  return Array.from(tags.keys(), (repository) => `${repository}@${digest}`);
}
