// Builds and pushes an image, and writes its SBOMs.
import { readFileSync } from "node:fs";
import { join } from "node:path";
import type { Release } from "./release.ts";
import { run } from "./run.ts";
import { writeImageSboms } from "./sbom.ts";

/** The image name of each target of the Dockerfile. */
export const imageNames = { node: "etcdlike", operator: "etcdlike-operator" } as const;

/** Returns the pushed image as REPOSITORY@DIGEST. */
export function publishImage(release: Release, target: keyof typeof imageNames): string {
  const { registry, version, commit, platforms, isPlainHttp, scratch } = release;
  const name = imageNames[target];
  const metadataFile = join(scratch, `${name}.json`);
  const labels = { title: name, version, revision: commit, licenses: "Apache-2.0" };
  run([
    ...["docker", "buildx", "build", `--target=${target}`, `--platform=${platforms.join(",")}`],
    ...Object.entries(labels).map(([key, value]) => `--label=org.opencontainers.image.${key}=${value}`),
    `--output=type=image,name=${registry}/${name}:${version},push=true,registry.insecure=${isPlainHttp}`,
    ...[`--metadata-file=${metadataFile}`, "."],
  ]);
  const metadata = JSON.parse(readFileSync(metadataFile, "utf8")) as { "containerimage.digest": string };
  const image = `${registry}/${name}@${metadata["containerimage.digest"]}`;
  writeImageSboms(release, { name, image });
  return image;
}
