// Builds the programs that tests need, such as etcd and etcdctl, from pinned Go modules. A family is a group of
// programs that are built together. The binaries are cached outside the checkout under a hash of their inputs, so that
// fresh clones share one build. If two processes need the same family, the second waits for the first.
import { spawn } from "node:child_process";
import { createHash } from "node:crypto";
import { access, mkdtemp, readdir, readFile, rename, rm } from "node:fs/promises";
import { join } from "node:path";
import { must } from "../../node/lib/assert.ts";
import { condaTool } from "./conda.ts";
import { goEnvironment } from "./go-modules.ts";
import { exclusively, toolCache } from "./lock.ts";

interface Family {
  /** The directory of the family's go.mod, relative to this file. */
  readonly source: string;
  /** The packages to build. Go names each binary after the last element of its path, ignoring a major version suffix. */
  readonly packages: readonly string[];
  /** Maps a binary's name to its tool name, where they differ. */
  readonly renames: Readonly<Record<string, string>>;
  readonly tools: readonly string[];
  /** If true, the family is built on first use, and not by the default build. */
  readonly isOnDemand?: boolean;
  /** For the linker: `-s -w` keeps large programs small, `-X` sets a version. */
  readonly linkerFlags?: string;
  /** Go's build tags. */
  readonly tags?: string;
  /** The Go release that builds the family, if not the installed one. Go downloads it as a module. */
  readonly toolchain?: string;
}

/**
 * etcd's releases are built with this one. With Go 1.27, the gateway has other JSON errors and redirects than users see,
 * and crypto/x509 rejects certificates that etcd accepts.
 */
const etcdToolchain = "go1.26.12";

/** The nodes run 1.34, because later kubelets reject cgroup v1. `oldest` is the lowest release that the charts accept. */
export const kubernetesVersions = { usual: "1.34.4", newest: "1.38.0-rc.0", oldest: "1.29.6" } as const;

function kubernetesLinkerFlagsOf(version: string): string {
  const settings = [`gitVersion=v${version}`, "gitMajor=1", `gitMinor=${version.split(".")[1]}`];
  return ["-s -w", ...settings.map((set) => `-X k8s.io/component-base/version.${set}`)].join(" ");
}

/** The programs of another release are called PROGRAM-RELEASE, such as kube-apiserver-newest. */
function kubernetesRelease(release: "newest" | "oldest", programs: readonly string[]): Family {
  return {
    source: `go/kubernetes-${release}`,
    packages: programs.map((program) => `k8s.io/kubernetes/cmd/${program}`),
    renames: Object.fromEntries(programs.map((program) => [program, `${program}-${release}`])),
    tools: programs.map((program) => `${program}-${release}`),
    isOnDemand: true,
    linkerFlags: kubernetesLinkerFlagsOf(kubernetesVersions[release]),
  };
}

const families: Readonly<Record<string, Family>> = {
  etcd: {
    source: "go/etcd",
    packages: ["go.etcd.io/etcd/server/v3", "go.etcd.io/etcd/etcdctl/v3", "go.etcd.io/etcd/etcdutl/v3"],
    renames: { server: "etcd" },
    tools: ["etcd", "etcdctl", "etcdutl"],
    toolchain: etcdToolchain,
  },
  // The previous and the next etcd release, for tests that take over their data directories.
  "etcd-3.5": {
    source: "go/etcd-3.5",
    packages: ["go.etcd.io/etcd/server/v3"],
    renames: { server: "etcd-3.5" },
    tools: ["etcd-3.5"],
    toolchain: etcdToolchain,
  },
  "etcd-3.7": {
    source: "go/etcd-3.7",
    packages: ["go.etcd.io/etcd/server/v3"],
    renames: { server: "etcd-3.7" },
    tools: ["etcd-3.7"],
    toolchain: etcdToolchain,
  },
  "etcd-3.7-clients": {
    source: "go/etcd-3.7-clients",
    packages: ["go.etcd.io/etcd/etcdctl/v3", "go.etcd.io/etcd/etcdutl/v3"],
    renames: { etcdctl: "etcdctl-3.7", etcdutl: "etcdutl-3.7" },
    tools: ["etcdctl-3.7", "etcdutl-3.7"],
    isOnDemand: true,
  },
  "etcd-tools": {
    source: "go/etcd-tools",
    packages: [
      "go.etcd.io/etcd/v3/tools/benchmark",
      "go.etcd.io/etcd/v3/tools/etcd-dump-db",
      "go.etcd.io/etcd/v3/tools/etcd-dump-logs",
    ],
    renames: {},
    tools: ["benchmark", "etcd-dump-db", "etcd-dump-logs"],
  },
  // A patch release that checks less of a transaction than the newest one.
  "etcd-3.6.8": {
    source: "go/etcd-tools",
    packages: ["go.etcd.io/etcd/server/v3"],
    renames: { server: "etcd-3.6.8" },
    tools: ["etcd-3.6.8"],
    isOnDemand: true,
  },
  // For the comparison of a salvage with `bbolt surgery`.
  bbolt: {
    source: "go/etcd-tools",
    packages: ["go.etcd.io/bbolt/cmd/bbolt"],
    renames: {},
    tools: ["bbolt"],
    isOnDemand: true,
  },
  h2spec: {
    source: "go/h2spec",
    packages: ["github.com/summerwind/h2spec/cmd/h2spec"],
    renames: {},
    tools: ["h2spec"],
  },
  actionlint: {
    source: "go/actionlint",
    packages: ["github.com/rhysd/actionlint/cmd/actionlint"],
    renames: {},
    tools: ["actionlint"],
  },
  // An S3-compatible server.
  minio: {
    source: "go/minio",
    packages: ["github.com/minio/minio"],
    renames: {},
    tools: ["minio"],
    linkerFlags: "-s -w",
  },
  // An emulator of Google Cloud Storage.
  "fake-gcs-server": {
    source: "go/fake-gcs-server",
    packages: ["github.com/fsouza/fake-gcs-server"],
    renames: {},
    tools: ["fake-gcs-server"],
    isOnDemand: true,
    linkerFlags: "-s -w",
  },
  "client-checks": {
    source: "../e2e/go",
    packages: ["."],
    renames: {},
    tools: ["clientv3-checks"],
  },
  "client-values": {
    source: "../network/go",
    packages: ["."],
    renames: {},
    tools: ["clientv3-values"],
  },
  "soak-load": {
    source: "../soak/go",
    packages: ["."],
    renames: {},
    tools: ["soak-load"],
    isOnDemand: true,
  },
  "kubernetes-load": {
    source: "../bench/go",
    packages: ["."],
    renames: {},
    tools: ["kubernetes-load"],
    isOnDemand: true,
  },
  application: {
    source: "../nodes/go",
    packages: ["."],
    renames: {},
    tools: ["application"],
    isOnDemand: true,
  },
  kubernetes: {
    source: "go/kubernetes",
    packages: ["k8s.io/kubernetes/cmd/kube-apiserver", "k8s.io/kubernetes/cmd/kube-controller-manager"],
    renames: {},
    tools: ["kube-apiserver", "kube-controller-manager"],
    linkerFlags: kubernetesLinkerFlagsOf(kubernetesVersions.usual),
  },
  "kubernetes-newest": kubernetesRelease("newest", ["kube-apiserver", "kubeadm"]),
  "kubernetes-oldest": {
    ...kubernetesRelease("oldest", ["kube-apiserver"]),
    tags: "providerless",
  },
  // The crypto/x509 that etcd contains, the reference for certificates.
  "verify-certificates": {
    source: "go/verify-certificates",
    packages: ["."],
    renames: {},
    tools: ["verify-certificates"],
    toolchain: etcdToolchain,
  },
  "slow-sync": {
    source: "go/slow-sync",
    packages: ["."],
    renames: {},
    tools: ["slow-sync"],
    isOnDemand: true,
  },
  // Prometheus' own parser of rules and expressions.
  prometheus: {
    source: "go/prometheus",
    packages: ["."],
    renames: { prometheus: "check-queries" },
    tools: ["check-queries"],
  },
  // Evaluates etcd's monitoring mixin.
  jsonnet: {
    source: "go/jsonnet",
    packages: ["github.com/google/go-jsonnet/cmd/jsonnet"],
    renames: {},
    tools: ["jsonnet"],
  },
  // Argo CD's engine.
  gitops: {
    source: "go/gitops",
    packages: ["."],
    renames: { gitops: "gitops-sync" },
    tools: ["gitops-sync"],
    linkerFlags: "-s -w",
  },
  coredns: {
    source: "go/coredns",
    packages: ["."],
    renames: {},
    tools: ["coredns"],
    isOnDemand: true,
    linkerFlags: "-s -w",
  },
  // The enforcer of NetworkPolicies from kubernetes-sigs, which kind also uses.
  "network-policies": {
    source: "go/network-policies",
    packages: ["."],
    renames: {},
    tools: ["network-policies"],
    isOnDemand: true,
    linkerFlags: "-s -w",
  },
  kamaji: {
    source: "go/kamaji",
    packages: ["github.com/clastix/kamaji"],
    renames: {},
    tools: ["kamaji"],
    isOnDemand: true,
    linkerFlags: "-s -w",
  },
  // The builder behind `docker buildx`.
  buildkit: {
    source: "go/buildkit",
    packages: ["github.com/moby/buildkit/cmd/buildkitd"],
    renames: {},
    tools: ["buildkitd"],
    isOnDemand: true,
  },
  "kubernetes-nodes": {
    source: "go/kubernetes",
    packages: [
      "k8s.io/kubernetes/cmd/kube-proxy",
      "k8s.io/kubernetes/cmd/kube-scheduler",
      "k8s.io/kubernetes/cmd/kubelet",
    ],
    renames: {},
    tools: ["kube-proxy", "kube-scheduler", "kubelet"],
    isOnDemand: true,
    linkerFlags: kubernetesLinkerFlagsOf(kubernetesVersions.usual),
  },
};

export const familyNames: readonly string[] = Object.keys(families);

/** The families that build.ts builds when it gets no argument. */
export const defaultFamilies: readonly string[] = familyNames.filter(
  (name) => families[name]?.isOnDemand !== true,
);

const building = new Map<string, Promise<string>>();

/** Returns the path of a tool, and builds its family first if necessary. */
export async function toolPath(tool: string): Promise<string> {
  // etcd 3.4 comes from conda-forge, because its tags are not valid versions of its Go module.
  if (tool === "etcd-3.4") return condaTool("etcd");
  if (tool === "etcdctl-3.4") return condaTool("etcdctl");
  const entry = Object.entries(families).find(([, family]) => family.tools.includes(tool));
  const [name] = must(entry, "a tool belongs to a family", { tool });
  return join(await buildFamily(name), tool);
}

/** Builds a family unless it is cached. Returns the directory of its programs. */
export function buildFamily(name: string): Promise<string> {
  const pending = building.get(name) ?? build(name);
  building.set(name, pending);
  return pending;
}

async function build(name: string): Promise<string> {
  const family = must(families[name], "the family exists", { name, known: familyNames });
  const source = join(import.meta.dirname, family.source);
  const target = join(toolCache, `${name}-${await familyKey(source, family)}`);
  if (await exists(target)) return target;
  await exclusively(name, async () => {
    if (!(await exists(target))) await buildInto(target, name, family, source);
  });
  return target;
}

async function buildInto(target: string, name: string, family: Family, source: string): Promise<void> {
  await requireGo(name);
  const directory = await mkdtemp(join(toolCache, `.building-${name}-`));
  try {
    const flags = [
      "-trimpath",
      ...(family.linkerFlags ? ["-ldflags", family.linkerFlags] : []),
      ...(family.tags ? ["-tags", family.tags] : []),
    ];
    const env = { ...goEnvironment(), ...(family.toolchain ? { GOTOOLCHAIN: family.toolchain } : {}) };
    await run("nice", ["go", "build", ...flags, "-o", `${directory}/`, ...family.packages], source, env);
    for (const [from, to] of Object.entries(family.renames))
      await rename(join(directory, from), join(directory, to));
    await rename(directory, target);
  } finally {
    await rm(directory, { recursive: true, force: true });
  }
}

async function familyKey(source: string, family: Family): Promise<string> {
  const hash = createHash("sha256");
  const files = (await readdir(source)).filter((file) => /^go\.(mod|sum)$|\.go$/.test(file)).sort();
  for (const file of files) hash.update(await readFile(join(source, file)));
  hash.update(JSON.stringify([family, process.platform, process.arch]));
  return hash.digest("hex").slice(0, 16);
}

async function requireGo(family: string): Promise<void> {
  const output = await capture("go", ["version"]).catch((cause: unknown) => {
    throw new Error(
      `building the tool family "${family}" needs Go 1.27 or newer on PATH: https://go.dev/dl, ` +
        "or Debian's golang-go from backports",
      { cause },
    );
  });
  const version = /go(\d+)\.(\d+)/.exec(output);
  const [major, minor] = [Number(version?.[1]), Number(version?.[2])];
  if (major > 1 || minor >= 27) return;
  throw new Error(`building the tool family "${family}" needs Go 1.27 or newer; found ${output.trim()}`);
}

function capture(command: string, args: readonly string[]): Promise<string> {
  return new Promise((resolve, reject) => {
    const child = spawn(command, args, { stdio: ["ignore", "pipe", "inherit"] });
    let output = "";
    child.stdout.on("data", (chunk: Buffer) => {
      output += chunk.toString();
    });
    child.on("error", reject);
    child.on("close", (code) => {
      if (code === 0) resolve(output);
      else reject(new Error(`${command} ${args.join(" ")} exited with ${code}`));
    });
  });
}

function run(command: string, args: readonly string[], cwd: string, env: NodeJS.ProcessEnv): Promise<void> {
  return new Promise((resolve, reject) => {
    const child = spawn(command, args, { cwd, env, stdio: ["ignore", "inherit", "inherit"] });
    child.on("error", reject);
    child.on("close", (code) => {
      if (code === 0) resolve();
      else reject(new Error(`${command} ${args.join(" ")} in ${cwd} exited with ${code}`));
    });
  });
}

async function exists(path: string): Promise<boolean> {
  return access(path).then(
    () => true,
    () => false,
  );
}
