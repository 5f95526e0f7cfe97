// Builds what is installed on a host: the single executable, a tarball in the layout of etcd's, a deb and an rpm.
// Tested in test/packages.
import { copyFileSync, linkSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { compatibleVersion } from "../../node/lib/version.ts";
import { goEnvironment } from "../../test/tools/go-modules.ts";
import { buildExecutable, licensesOfExecutable } from "./executable.ts";
import type { Release } from "./release.ts";
import { capture, checkout, run } from "./run.ts";

export const hostFileKinds = ["executable", "tarball", "deb", "rpm"] as const;
export type HostFileKind = (typeof hostFileKinds)[number];

const systemdDir = join(checkout, "node", "systemd");

type Options = Pick<Release, "version" | "out" | "scratch" | "platforms">;

/** The parts of one platform's files. */
interface Parts extends Options {
  /** Go's name, which the file names use. */
  readonly arch: string;
  readonly executable: string;
  readonly licenses: string;
}

/** Writes the files of these kinds to `out`, for each platform. */
export function buildHostFiles(options: Options, kinds: readonly HostFileKind[] = hostFileKinds): void {
  const { version, out, scratch, platforms } = options;
  capture([process.execPath, "node/build.mjs", `--into=${join(scratch, "host")}`]);
  for (const platform of platforms) {
    const arch = platform.replace("linux/", "");
    const parts = {
      ...options,
      arch,
      executable: join(scratch, `etcdlike-${arch}`),
      licenses: join(scratch, "LICENSES"),
    };
    const inputs = { dist: join(scratch, "host", "dist"), platform, scratch };
    buildExecutable(inputs, parts.executable);
    writeFileSync(parts.licenses, licensesOfExecutable(inputs));
    if (kinds.includes("executable")) {
      copyFileSync(parts.executable, join(out, `etcdlike-${version}-linux-${arch}`));
      copyFileSync(parts.licenses, join(out, `etcdlike-${version}-LICENSES.txt`));
    }
    if (kinds.includes("tarball")) writeTarball(parts);
    for (const kind of kinds) if (kind === "deb" || kind === "rpm") writePackage(kind, parts);
  }
}

/** Installers derive the directory's name from etcd's version or from the file's name, so both are as etcd's. */
function writeTarball({ arch, executable, licenses, out, scratch }: Parts): void {
  const name = `etcd-v${compatibleVersion}-linux-${arch}`;
  const dir = join(scratch, name);
  mkdirSync(dir);
  for (const program of ["etcd", "etcdutl"]) linkSync(executable, join(dir, program));
  copyFileSync(licenses, join(dir, "LICENSES"));
  // Installers copy `etcd*`, which must not match these files.
  mkdirSync(join(dir, "systemd"));
  for (const file of ["etcdlike-archive.service", "etcdlike-archive.env"])
    copyFileSync(join(systemdDir, file), join(dir, "systemd", file));
  const flags = ["-trimpath", "-ldflags=-s -w", "-o", dir];
  go("etcd", ["build", ...flags, "go.etcd.io/etcd/etcdctl/v3"], { GOOS: "linux", GOARCH: arch });
  capture([
    ...["tar", "--create", "--gzip", `--file=${join(out, `${name}.tar.gz`)}`, `--directory=${scratch}`],
    ...["--sort=name", "--owner=root:0", "--group=root:0", "--mode=u=rwX,go=rX", name],
  ]);
}

/**
 * The package has no scripts, so it starts nothing, creates no user and touches no data. It conflicts with no package of etcd,
 * because purging Debian's would delete /var/lib/etcd.
 */
function writePackage(
  kind: "deb" | "rpm",
  { version, arch, executable, licenses, out, scratch }: Parts,
): void {
  const file = (src: string, dst: string, mode: number) => ({ src, dst, file_info: { mode } });
  const units = ["etcdlike.service", "etcdlike-archive.service"].map((name) => {
    // A search of the PATH would first find an npm installation in /usr/local/bin.
    const text = readFileSync(join(systemdDir, name), "utf8");
    writeFileSync(join(scratch, name), text.replace("/usr/bin/env etcdlike", "/usr/bin/etcdlike"));
    return file(join(scratch, name), `/usr/lib/systemd/system/${name}`, 0o644);
  });
  // The administrator adds credentials to this file, and an upgrade keeps them.
  const settings = file(join(systemdDir, "etcdlike-archive.env"), "/etc/default/etcdlike-archive", 0o600);
  const config = {
    name: "etcdlike",
    version,
    arch,
    platform: "linux",
    section: "database",
    license: "Apache-2.0",
    maintainer: "The etcdlike authors",
    description: "A distributed key-value store that replaces etcd.",
    contents: [
      file(executable, "/usr/bin/etcdlike", 0o755),
      ...units,
      { ...settings, type: "config|noreplace" },
      file(licenses, "/usr/share/doc/etcdlike/copyright", 0o644),
    ],
    depends: kind === "deb" ? ["libc6 (>= 2.28)", "libstdc++6"] : ["glibc >= 2.28", "libstdc++"],
  };
  const configFile = join(scratch, "nfpm.yaml");
  writeFileSync(configFile, JSON.stringify(config));
  const flags = [`--config=${configFile}`, `--packager=${kind}`, `--target=${out}`];
  go("nfpm", ["run", "github.com/goreleaser/nfpm/v2/cmd/nfpm", "package", ...flags]);
}

/** Runs Go in one of the modules that pin the versions and checksums of our Go tools. */
function go(module: "etcd" | "nfpm", args: readonly string[], env: NodeJS.ProcessEnv = {}): void {
  const dir = join(checkout, "test", "tools", "go", module);
  run(["go", "-C", dir, ...args], { ...goEnvironment(), ...env });
}
