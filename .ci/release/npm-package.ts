// Packs the npm package. It contains the pinned Node of one architecture, so each other platform gets a file of its own.
import { hash } from "node:crypto";
import { cpSync, mkdirSync, readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import type { Release } from "./release.ts";
import { capture, checkout, ReleaseError } from "./run.ts";

type Options = Pick<Release, "version" | "out" | "scratch" | "platforms">;

/** Writes the files to `out`, and returns a directory with the unpacked package. */
export function packNpmPackages({ version, out, scratch, platforms }: Options): string {
  capture(["npm", "pack", `--pack-destination=${out}`]);
  const file = join(out, `etcdlike-${version}.tgz`);
  for (const platform of platforms) {
    const arch = platform === "linux/amd64" ? "x64" : "arm64";
    if (arch === process.arch) continue;
    const dist = join(unpack(file, join(scratch, arch)), "dist");
    const node = downloadNode(`node-linux-${arch}`, scratch);
    rmSync(join(dist, `node-linux-${process.arch}`), { recursive: true });
    for (const path of ["bin/node", "package.json", "LICENSE"])
      cpSync(join(node, path), join(dist, `node-linux-${arch}`, path));
    const name = join(out, `etcdlike-${version}-linux-${arch}.tgz`);
    capture(["tar", "--create", "--gzip", `--file=${name}`, `--directory=${join(scratch, arch)}`, "package"]);
  }
  return unpack(file, join(scratch, "npm"));
}

/** Returns the directory of the unpacked platform package, whose checksum is that of the lockfile. */
function downloadNode(name: string, scratch: string): string {
  const { packages } = JSON.parse(readFileSync(join(checkout, "package-lock.json"), "utf8"));
  const { version, integrity } = packages[`node_modules/${name}`];
  capture(["npm", "pack", `${name}@${version}`, `--pack-destination=${scratch}`]);
  const file = join(scratch, `${name}-${version}.tgz`);
  if (`sha512-${hash("sha512", readFileSync(file), "base64")}` !== integrity)
    throw new ReleaseError(`${name} ${version} does not have the checksum in package-lock.json`);
  return unpack(file, join(scratch, name));
}

function unpack(file: string, dir: string): string {
  mkdirSync(dir);
  capture(["tar", "--extract", `--file=${file}`, `--directory=${dir}`]);
  return join(dir, "package");
}
