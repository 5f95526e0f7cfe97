// Writes the SBOMs of a release in SPDX, with syft.
import { join } from "node:path";
import type { Release } from "./release.ts";
import { run } from "./run.ts";

/** `image` is REPOSITORY@DIGEST, and `name` is the prefix of the SBOM file names. */
export function writeImageSboms(release: Release, { name, image }: { name: string; image: string }): void {
  for (const platform of release.platforms) {
    scan(release, `${name}-image-${release.version}-${platform.replace("/", "-")}`, [
      ...[`registry:${image}`, `--platform=${platform}`],
      // A scanner cannot see into the bundles, so the build lists their packages in a file that this cataloger reads.
      "--select-catalogers=+sbom-cataloger",
    ]);
  }
}

/**
 * Lists the production dependencies, which include every bundled package; test/structure.test.ts checks that. `npm sbom
 * --omit=dev` is not used, because it also omits the dependencies that a development tool shares with us.
 */
export function writePackageSbom(release: Release): void {
  const { version } = release;
  const source = ["file:package-lock.json", "--source-name=etcdlike", `--source-version=${version}`];
  scan(release, `etcdlike-npm-${version}`, source);
}

function scan({ out, isPlainHttp }: Release, name: string, source: readonly string[]): void {
  run(["syft", "scan", ...source, `--output=spdx-json=${join(out, `${name}.spdx.json`)}`, "--quiet"], {
    SYFT_CHECK_FOR_APP_UPDATE: "false",
    SYFT_REGISTRY_INSECURE_USE_HTTP: String(isPlainHttp),
  });
}
