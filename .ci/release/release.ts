// What is released, and the checks that come before anything is built or pushed.
import { existsSync, readdirSync } from "node:fs";
import { packageVersion } from "../../test/release/version.ts";
import type { Options } from "./options.ts";
import { attempt, capture, ReleaseError } from "./run.ts";

export interface Release extends Options {
  readonly version: string;
  readonly commit: string;
  /** A folder for intermediate files. */
  readonly scratch: string;
}

const tools = [
  ["docker", "buildx", "version"],
  ["helm", "version"],
  ["syft", "--version"],
] as const;

/** Throws a ReleaseError when the release must not or cannot be made. */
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
