// Packs the npm package. It contains the pinned Node of one architecture, so each other platform gets a file of its own.
import { cpSync, rmSync } from "node:fs";
import { join } from "node:path";
import { downloadLocked, nodeArchOf, unpackNpmFile } from "./locked-package.ts";
import type { Release } from "./release.ts";
import { capture } from "./run.ts";

type Options = Pick<Release, "version" | "out" | "scratch" | "platforms">;

/** Writes the files to `out`, and returns a directory with the unpacked package. */
export function packNpmPackages({ version, out, scratch, platforms }: Options): string {
  capture(["npm", "pack", `--pack-destination=${out}`]);
  const file = join(out, `etcdlike-${version}.tgz`);
  for (const platform of platforms) {
    const arch = nodeArchOf(platform);
    if (arch === process.arch) continue;
    const dist = join(unpackNpmFile(file, join(scratch, arch)), "dist");
    const node = downloadLocked(`node-linux-${arch}`, scratch);
    rmSync(join(dist, `node-linux-${process.arch}`), { recursive: true });
    for (const path of ["bin/node", "package.json", "LICENSE"])
      cpSync(join(node, path), join(dist, `node-linux-${arch}`, path));
    const name = join(out, `etcdlike-${version}-linux-${arch}.tgz`);
    capture(["tar", "--create", "--gzip", `--file=${name}`, `--directory=${join(scratch, arch)}`, "package"]);
  }
  return unpackNpmFile(file, join(scratch, "npm"));
}
