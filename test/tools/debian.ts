// Programs taken from Debian packages.
import { spawn } from "node:child_process";
import { globSync } from "node:fs";
import { must } from "../../node/lib/assert.ts";
import { exclusively } from "./lock.ts";

const machine = process.arch === "arm64" ? "aarch64" : "x86_64";

interface Program {
  /** A `*` matches the version in a directory name. */
  readonly path: string;
  readonly debianPackage: string;
}

const programs: Readonly<Record<string, Program>> = {
  "etcdctl-3.4": { path: "/usr/bin/etcdctl", debianPackage: "etcd-client" },
  musl: { path: `/lib/ld-musl-${machine}.so.1`, debianPackage: "musl" },
  unzip: { path: "/usr/bin/unzip", debianPackage: "unzip" },
  strace: { path: "/usr/bin/strace", debianPackage: "strace" },
  age: { path: "/usr/bin/age", debianPackage: "age" },
  zstd: { path: "/usr/bin/zstd", debianPackage: "zstd" },
  chromium: { path: "/usr/bin/chromium", debianPackage: "chromium" },
  buildah: { path: "/usr/bin/buildah", debianPackage: "buildah" },
  debootstrap: { path: "/usr/sbin/debootstrap", debianPackage: "debootstrap" },
  registry: { path: "/usr/bin/docker-registry", debianPackage: "docker-registry" },
  busybox: { path: "/bin/busybox", debianPackage: "busybox-static" },
  "debian-keyring": {
    path: "/usr/share/keyrings/debian-archive-keyring.gpg",
    debianPackage: "debian-archive-keyring",
  },
  "qemu-arm64": { path: "/usr/bin/qemu-system-aarch64", debianPackage: "qemu-system-arm" },
  "qemu-arm64-user": { path: "/usr/bin/qemu-aarch64-static", debianPackage: "qemu-user-static" },
  "systemd-nspawn": { path: "/usr/bin/systemd-nspawn", debianPackage: "systemd-container" },
  mke2fs: { path: "/sbin/mke2fs", debianPackage: "e2fsprogs" },
  debugfs: { path: "/sbin/debugfs", debianPackage: "e2fsprogs" },
  containerd: { path: "/usr/bin/containerd", debianPackage: "containerd" },
  runc: { path: "/usr/sbin/runc", debianPackage: "runc" },
  cni: { path: "/usr/lib/cni/bridge", debianPackage: "containernetworking-plugins" },
  ip: { path: "/usr/sbin/ip", debianPackage: "iproute2" },
  iptables: { path: "/usr/sbin/iptables", debianPackage: "iptables" },
  wirefilter: { path: "/usr/bin/wirefilter", debianPackage: "vde-wirefilter" },
  vde_switch: { path: "/usr/bin/vde_switch", debianPackage: "vde-switch" },
  nft: { path: "/usr/sbin/nft", debianPackage: "nftables" },
  conntrack: { path: "/usr/sbin/conntrack", debianPackage: "conntrack" },
  // An LD_PRELOAD library that gives a process a fake clock.
  libfaketime: {
    path: `/usr/lib/${machine}-linux-gnu/faketime/libfaketimeMT.so.1`,
    debianPackage: "libfaketime",
  },
  postgres: { path: "/usr/lib/postgresql/*/bin/postgres", debianPackage: "postgresql" },
  patroni: { path: "/usr/bin/patroni", debianPackage: "patroni" },
  h2load: { path: "/usr/bin/h2load", debianPackage: "nghttp2-client" },
  protoc: { path: "/usr/bin/protoc", debianPackage: "protobuf-compiler" },
  // The well-known types, which protoc imports.
  "protobuf-types": {
    path: "/usr/include/google/protobuf/descriptor.proto",
    debianPackage: "libprotobuf-dev",
  },
};

/** The path of a program from Debian, installed by apt-get when it is missing. */
export async function debianTool(name: string): Promise<string> {
  const program = must(programs[name], "the Debian program is known", { name });
  const present = find(program);
  if (present !== undefined) return present;
  const installed = await exclusively("apt-get", async () => {
    if (await aptGet(["install", program.debianPackage])) return true;
    // An earlier run may have been interrupted, and no package can be installed until dpkg has finished that install.
    await run("dpkg", ["--configure", "-a"]);
    return (await aptGet(["update"])) && (await aptGet(["install", program.debianPackage]));
  });
  const found = installed ? find(program) : undefined;
  if (found !== undefined) return found;
  throw new Error(
    `${name} is missing: install the Debian package ${program.debianPackage} (apt-get, as root)`,
  );
}

function aptGet(args: readonly string[]): Promise<boolean> {
  const options = ["-qq", "-y", "--no-install-recommends", "-o", "DPkg::Lock::Timeout=120"];
  return run("apt-get", [...options, ...args]);
}

/** Runs a program non-interactively, and shows only its errors. Returns whether it succeeded. */
function run(program: string, args: readonly string[]): Promise<boolean> {
  const env = { ...process.env, DEBIAN_FRONTEND: "noninteractive" };
  return new Promise((resolve) => {
    const child = spawn(program, args, { env, stdio: ["ignore", "ignore", "inherit"] });
    child.on("error", () => resolve(false));
    child.on("close", (code) => resolve(code === 0));
  });
}

/** Returns the path of any installed version of the program. */
function find({ path }: Program): string | undefined {
  return globSync(path)[0];
}
