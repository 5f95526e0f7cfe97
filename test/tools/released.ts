// Installs the last release, the only one that is upgraded in place, from git history into the tool cache, once.
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { existsSync } from "node:fs";
import { mkdtemp, rename } from "node:fs/promises";
import { join } from "node:path";
import { promisify } from "node:util";
import { checkout, releases } from "../release/version.ts";
import { exclusively, toolCache } from "./lock.ts";

const run = promisify(execFile);
const lastRelease = releases.at(-1) ?? assert.fail("there is no release");

/** Returns the path of that release's `bin.mjs`. Rejects in a clone that lacks its commit. */
export async function releasedProgram(commit = lastRelease.commit): Promise<string> {
  const target = join(toolCache, `etcdlike-${commit}`);
  await exclusively(`etcdlike-${commit}`, async () => {
    if (existsSync(target)) return;
    const directory = await mkdtemp(join(toolCache, ".building-etcdlike-"));
    await run("git", ["archive", "--output", join(directory, "source.tar"), commit], { cwd: checkout });
    await run("tar", ["-xf", "source.tar"], { cwd: directory });
    await run("npm", ["ci", "--omit=dev", "--ignore-scripts"], { cwd: directory });
    await rename(directory, target);
  });
  return join(target, "node", "bin.mjs");
}
