// Installs the member of a released commit from git history into the tool cache, once.
import { execFile } from "node:child_process";
import { existsSync } from "node:fs";
import { mkdtemp, rename } from "node:fs/promises";
import { join } from "node:path";
import { promisify } from "node:util";
import { checkout } from "../release/version.ts";
import { exclusively, toolCache } from "./lock.ts";

const run = promisify(execFile);

/** Returns the path of that commit's `bin.mjs`. Rejects in a clone that lacks the commit. */
export async function releasedProgram(commit: string): Promise<string> {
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
