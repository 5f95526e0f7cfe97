// Writes the SBOMs of a release in SPDX, with syft.
import { copyFileSync } from "node:fs";
import { join } from "node:path";
import type { Release } from "./release.ts";
import { checkout, run } from "./run.ts";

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

/** Lists the bundled packages and the Node in the unpacked package `dir`, and the production dependencies of the lockfile. */
export function writePackageSbom(release: Release, dir: string): void {
  const { version } = release;
  copyFileSync(join(checkout, "package-lock.json"), join(dir, "package-lock.json"));
  const source = [`dir:${dir}`, "--source-name=etcdlike", `--source-version=${version}`];
  scan(release, `etcdlike-npm-${version}`, [...source, "--select-catalogers=+sbom-cataloger"]);
}

function scan({ out, isPlainHttp }: Release, name: string, source: readonly string[]): void {
  run(["syft", "scan", ...source, `--output=spdx-json=${join(out, `${name}.spdx.json`)}`, "--quiet"], {
    SYFT_CHECK_FOR_APP_UPDATE: "false",
    SYFT_REGISTRY_INSECURE_USE_HTTP: String(isPlainHttp),
  });
}
