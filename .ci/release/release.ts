// Describes a release, and has the steps that precede and follow its build.
import { hash } from "node:crypto";
import { existsSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { packageVersion } from "../../test/release/version.ts";
import type { Options } from "./options.ts";
import { attempt, capture, ReleaseError } from "./run.ts";

export interface Release extends Options {
  readonly version: string;
  readonly commit: string;
  /** A directory for intermediate files. */
  readonly scratch: string;
}

/** Calls `main` with a directory for intermediate files, and prints a ReleaseError without its stack. */
export function runProgram(name: string, main: (scratch: string) => void): void {
  const scratch = mkdtempSync(join(tmpdir(), "etcdlike-release-"));
  try {
    main(scratch);
  } catch (error) {
    if (!(error instanceof ReleaseError)) throw error;
    console.error(`${name}: ${error.message}`);
    process.exitCode = 1;
  } finally {
    rmSync(scratch, { recursive: true, force: true });
  }
}

/** Throws a ReleaseError if the output directory is not empty, the checkout is dirty, or a tool is missing. */
export function checkedRelease(options: Options, scratch: string): Release {
  checkEmpty(options.out);
  const changes = capture(["git", "status", "--porcelain"]).stdout.trimEnd();
  if (changes !== "" && !options.allowsDirty) {
    throw new ReleaseError(`the checkout has uncommitted changes:\n${changes}`);
  }
  checkTools([
    ["docker", "buildx", "version"],
    ["helm", "version"],
    ["syft", "--version"],
    ["go", "version"],
  ]);
  const commit = capture(["git", "rev-parse", "HEAD"]).stdout.trim();
  return { ...options, version: packageVersion(), commit, scratch };
}

export function checkEmpty(out: string): void {
  if (existsSync(out) && readdirSync(out).length > 0)
    throw new ReleaseError(`${out} is not empty: remove it, or choose another folder with --out`);
}

/** Each command prints the version of a tool. */
export function checkTools(commands: readonly (readonly string[])[]): void {
  const missing = commands
    .filter((command) => !attempt(command).isOk)
    .map((words) => words.slice(0, -1).join(" "));
  if (missing.length > 0) throw new ReleaseError(`install ${missing.join(", ")}`);
}

/** Writes SHA256SUMS for the files in `out`, and returns their names. */
export function writeChecksums(out: string): readonly string[] {
  const files = readdirSync(out).sort();
  const lines = files.map((file) => `${hash("sha256", readFileSync(join(out, file)))}  ${file}\n`);
  writeFileSync(join(out, "SHA256SUMS"), lines.join(""));
  return files;
}
