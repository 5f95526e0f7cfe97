// Describes a release, and runs the checks that precede any build or push.
import { existsSync, readdirSync } from "node:fs";
import { packageVersion } from "../../test/release/version.ts";
import type { Options } from "./options.ts";
import { attempt, capture, ReleaseError } from "./run.ts";

export interface Release extends Options {
  readonly version: string;
  readonly commit: string;
  /** A directory for intermediate files. */
  readonly scratch: string;
}

const tools = [
  ["docker", "buildx", "version"],
  ["helm", "version"],
  ["syft", "--version"],
] as const;

/** Throws a ReleaseError if the output directory is not empty, the checkout is dirty, or a tool is missing. */
export function checkedRelease(options: Options, scratch: string): Release {
  if (existsSync(options.out) && readdirSync(options.out).length > 0) {
    throw new ReleaseError(`${options.out} is not empty: remove it, or choose another folder with --out`);
  }
  const changes = capture(["git", "status", "--porcelain"]).stdout.trimEnd();
  if (changes !== "" && !options.allowsDirty) {
    throw new ReleaseError(`the checkout has uncommitted changes:\n${changes}`);
  }
  const missing = tools.filter((command) => !attempt(command).isOk);
  if (missing.length > 0) {
    throw new ReleaseError(`install ${missing.map((command) => command.slice(0, -1).join(" ")).join(", ")}`);
  }
  const commit = capture(["git", "rev-parse", "HEAD"]).stdout.trim();
  return { ...options, version: packageVersion(), commit, scratch };
}
