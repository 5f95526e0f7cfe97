// Installs programs from conda-forge into the tool cache, once.
import { execFile } from "node:child_process";
import { existsSync } from "node:fs";
import { rm, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { promisify } from "node:util";
import { exclusively, toolCache } from "./lock.ts";

const packages = {
  docker: "docker-cli=29.5.2",
  "docker-buildx": "docker-buildx=0.34.1",
  // This is the newest 3.4 there. It predates the fixes for several messages of an etcd that does not start.
  etcd: "etcd=3.4.16",
  etcdctl: "etcd=3.4.16",
  syft: "syft=1.44.0",
} as const;

/** Returns the path of the program. Rejects when it is missing and micromamba cannot install it. */
export async function condaTool(name: keyof typeof packages): Promise<string> {
  const directory = join(toolCache, packages[name].replace("=", "-"));
  const mark = join(directory, "complete");
  await exclusively("conda", async () => {
    if (existsSync(mark)) return;
    await rm(directory, { recursive: true, force: true });
    const args = ["create", "--yes", "--prefix", directory, "--channel", "conda-forge", packages[name]];
    await promisify(execFile)("micromamba", args).catch((cause: unknown) => {
      throw new Error(`installing ${packages[name]} needs micromamba on PATH, and conda-forge`, { cause });
    });
    await writeFile(mark, "");
  });
  return join(directory, "bin", name);
}
