// What the suite runs, and the root file systems that it runs on. They are built before the suite loses its network.
import { hash } from "node:crypto";
import { existsSync } from "node:fs";
import { cp, mkdir, readdir, readFile, rm, symlink, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { systemFiles } from "../arm64/packages.ts";
import { buildTarget, prepareBases } from "../nodes/images.ts";
import { run } from "../nodes/shell.ts";
import { checkout, packageVersion } from "../release/version.ts";
import { bundledProgram } from "../tools/bundle.ts";
import { debianTool } from "../tools/debian.ts";
import { builtOnce } from "../tools/lock.ts";
import { toolPath } from "../tools/toolchain.ts";

/** The output of `npm run dist`, for both architectures. */
export const distDir = join(checkout, ".tmp", "packages-test");
export const hostArch = process.arch === "arm64" ? "arm64" : "amd64";

export function executablePath(arch: string = hostArch): string {
  return join(distDir, `etcdlike-${packageVersion()}-linux-${arch}`);
}

export const imageTargets = ["node", "like-etcd", "like-bitnami"] as const;
export type ImageTarget = (typeof imageTargets)[number];

export const imageOf = (target: ImageTarget): string => `localhost/etcdlike-packages-test:${target}`;

export async function prepareInputs(): Promise<void> {
  for (const tool of ["runc", "qemu-arm64-user"]) await debianTool(tool);
  await toolPath("etcd");
  await toolPath("etcd-3.5");
  await Promise.all([debianRoot(), oldGlibcRoot(), systemFiles()]);
  await buildDist();
  await prepareBases();
  for (const target of imageTargets) await buildTarget({ context: checkout, target, image: imageOf(target) });
}

/** Keeps the files of the last run if their sources are the same. */
async function buildDist(): Promise<void> {
  const scripts = await run("sh", "-c", 'cat "$0"/.ci/release/* "$0"/test/tools/go/*/go.mod', checkout);
  const [key, keyFile] = [hash("sha256", `${bundledProgram()}${scripts}`), `${distDir}.key`];
  if (existsSync(keyFile) && (await readFile(keyFile, "utf8")) === key && existsSync(distDir)) return;
  for (const path of [keyFile, distDir]) await rm(path, { recursive: true, force: true });
  await run(
    ...["npm", `--prefix=${checkout}`, "run", "dist", "--", "executable", "tarball", "deb", "rpm"],
    ...["--platforms=linux/amd64,linux/arm64", `--out=${distDir}`],
  );
  await writeFile(keyFile, key);
}

/** Returns a Debian with systemd and rpm, and without Node. */
export function debianRoot(): Promise<string> {
  return builtOnce("debian-systemd-root", async (output) => {
    const options = ["--variant=minbase", "--include=systemd,rpm,procps"];
    await run(await debianTool("debootstrap"), ...options, "bookworm", output);
  });
}

/** Returns a root that has nothing but the glibc 2.28 and the GCC 8 libraries of RHEL 8, as conda-forge repackages them. */
export function oldGlibcRoot(): Promise<string> {
  return builtOnce("glibc-2.28-root", async (output, scratch) => {
    const [machine, platform] = hostArch === "arm64" ? ["aarch64", "aarch64"] : ["x86_64", "64"];
    const prefix = join(scratch, "prefix");
    const packages = [`sysroot_linux-${platform}=2.28`, "libstdcxx-ng=8", "libgcc-ng=8"];
    await run("micromamba", "create", "--yes", "--prefix", prefix, "--channel", "conda-forge", ...packages);
    await mkdir(join(output, "lib64"));
    await symlink("lib64", join(output, "lib"));
    for (const dir of [join(prefix, `${machine}-conda-linux-gnu/sysroot/lib64`), join(prefix, "lib")]) {
      for (const name of (await readdir(dir)).filter((file) =>
        /^(ld-|lib(c|m|dl|rt|pthread|stdc\+\+|gcc_s|nss_files)\.so\.\d+$)/.test(file),
      ))
        await cp(join(dir, name), join(output, "lib64", name), { dereference: true });
    }
  });
}
