// Installs Patroni from PyPI, to run on Debian's Python with the dependencies of Debian's Patroni package. Debian 12's
// Patroni lists the members before it authenticates, which etcdlike rejects, as etcd does since 3.6.9.
import { execFile } from "node:child_process";
import { access, mkdir, mkdtemp, rename, rm } from "node:fs/promises";
import { join } from "node:path";
import { promisify } from "node:util";
import { debianTool } from "./debian.ts";
import { exclusively, toolCache } from "./lock.ts";

const version = "4.1.6";

/** Installs Patroni if it is missing. Returns the directory of its Python packages, which has the programs in `bin`. */
export async function patroniPackages(): Promise<string> {
  await debianTool("patroni");
  const target = join(toolCache, `patroni-${version}`);
  await exclusively("patroni", async () => {
    const exists = await access(target).then(
      () => true,
      () => false,
    );
    if (!exists) await install(target);
  });
  return target;
}

async function install(target: string): Promise<void> {
  await mkdir(toolCache, { recursive: true });
  const directory = await mkdtemp(join(toolCache, ".installing-patroni-"));
  const pip = ["-m", "pip", "install", "--quiet", "--disable-pip-version-check"];
  try {
    await promisify(execFile)("python3", [
      ...pip,
      ...["--no-deps", "--only-binary=:all:", "--target", directory, `patroni==${version}`],
    ]);
    await rename(directory, target);
  } catch (cause) {
    await rm(directory, { recursive: true, force: true });
    throw new Error(`Patroni ${version} cannot be installed: a Python 3 with pip is needed`, { cause });
  }
}
