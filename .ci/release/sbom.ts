// Writes the SBOMs of a release in SPDX, with syft.
import { copyFileSync } from "node:fs";
import { join } from "node:path";
import { unpackNpmFile } from "./locked-package.ts";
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

/** Lists the bundled packages in the packed `file`, and the production dependencies of the lockfile. */
export function writePackageSbom(release: Release, file: string): void {
  const { version, scratch } = release;
  const dir = unpackNpmFile(file, join(scratch, "npm"));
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
