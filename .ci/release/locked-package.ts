// Downloads the npm packages of a platform, which `npm ci` installs only on that platform.
import { hash } from "node:crypto";
import { existsSync, mkdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { capture, checkout, ReleaseError } from "./run.ts";

/** Returns Node's name for the architecture of a platform such as "linux/amd64". */
export function nodeArchOf(platform: string): "x64" | "arm64" {
  return platform === "linux/amd64" ? "x64" : "arm64";
}

/** The lockfile beside this file pins the Node of the single executable. Nothing installs it. */
const lockfiles = [join(checkout, "package-lock.json"), join(import.meta.dirname, "package-lock.json")];

/** Returns the directory of the unpacked package, whose version and checksum are those of a lockfile. */
export function downloadLocked(name: string, scratch: string): string {
  const { version, integrity } = lockfiles
    .map((file) => JSON.parse(readFileSync(file, "utf8")).packages[`node_modules/${name}`])
    .find((entry) => entry !== undefined);
  const flatName = name.replace("@", "").replace("/", "-");
  const dir = join(scratch, flatName);
  if (existsSync(dir)) return join(dir, "package");
  capture(["npm", "pack", `${name}@${version}`, `--pack-destination=${scratch}`]);
  const file = join(scratch, `${flatName}-${version}.tgz`);
  if (`sha512-${hash("sha512", readFileSync(file), "base64")}` !== integrity)
    throw new ReleaseError(`${name} ${version} does not have the checksum in package-lock.json`);
  return unpackNpmFile(file, dir);
}

/** Returns the directory with the package's files. */
export function unpackNpmFile(file: string, dir: string): string {
  mkdirSync(dir);
  capture(["tar", "--extract", `--file=${file}`, `--directory=${dir}`]);
  return join(dir, "package");
}
