// Machine-wide file locks, so that two processes never build the same thing at the same time.
import { spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync } from "node:fs";
import { mkdir, mkdtemp, rename, rm } from "node:fs/promises";
import { homedir } from "node:os";
import { join } from "node:path";

/** Where built programs are kept; `XDG_CACHE_HOME` moves it. */
export const toolCache = join(process.env["XDG_CACHE_HOME"] ?? join(homedir(), ".cache"), "etcdlike-tools");

/** Runs `work` while holding the lock of this name. It waits for the lock without a timeout. */
export async function exclusively<T>(name: string, work: () => Promise<T>): Promise<T> {
  await mkdir(toolCache, { recursive: true });
  // cat holds the lock until its stdin closes, which also happens when this process is killed.
  const holder = spawn("flock", [join(toolCache, `${name}.lock`), "sh", "-c", "echo held; exec cat"], {
    stdio: ["pipe", "pipe", "inherit"],
  });
  await once(holder.stdout, "data");
  try {
    return await work();
  } finally {
    holder.stdin.end();
    await once(holder, "close");
  }
}

/**
 * Returns the directory `name` of the tool cache. If it does not exist, `build` fills `output`, which then gets that name.
 * `scratch` is for intermediate files and is removed afterwards.
 */
export async function builtOnce(
  name: string,
  build: (output: string, scratch: string) => Promise<void>,
): Promise<string> {
  const target = join(toolCache, name);
  await exclusively(name, async () => {
    if (existsSync(target)) return;
    const scratch = await mkdtemp(join(toolCache, `.building-${name}-`));
    try {
      const output = join(scratch, "output");
      await mkdir(output);
      await build(output, scratch);
      await rename(output, target);
    } finally {
      await rm(scratch, { recursive: true, force: true });
    }
  });
  return target;
}
