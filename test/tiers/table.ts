// Every suite of the project. `.ci/run`, `npm run test:release`, the nightly workflow, `--changed`, the keys of cached
// results and docs/reference/test-suites.md all come from this table.
// Long: it is one table, with a row for each suite.

/** Each tier also runs the suites of the tiers before it. The nightly tier runs them in the full form. */
export const tiers = ["gate", "release", "nightly"] as const;
export type Tier = (typeof tiers)[number];

/** A prerequisite that a suite cannot install or build by itself. Root is also needed for apt-get. */
export type Need = "Go" | "Rust" | "root" | "micromamba" | "Chromium";

export interface Suite {
  readonly name: string;
  /** The first tier that runs the suite. */
  readonly tier: Tier;
  /** One sentence that says what the suite checks, for the manual. */
  readonly checks: string;
  /** The command line, which is split at spaces. It runs in the checkout, with `node_modules/.bin` on the PATH. */
  readonly command: string;
  /** The suite's time budget in the short form, on 2 cores with its tools already built. */
  readonly minutes: number;
  /**
   * Prefixes of the paths that can change the suite's result, in addition to those that inputs.ts adds. "" matches
   * every file.
   */
  readonly covers: readonly string[];
  readonly needs?: readonly Need[];
  /** A suite of a later tier that contains this one, and replaces it there. */
  readonly partOf?: string;
  /** True if the suite needs about one core. Consecutive light suites run two at a time. */
  readonly isLight?: boolean;
}

const member = ["node/", "proto/"];
const core = ["node/core/"];
const operator = [...member, "operator/", "crds/", "charts/"];
/** The pages whose procedures run on Kubernetes, and the manifests that they link. */
const procedures = ["docs/kubernetes/", "docs/examples/"];
const everything = [""];

/** The slowest suites come first, so that both cores stay busy to the end. */
const lightGate: readonly Omit<Suite, "tier">[] = [
  {
    name: "package",
    checks:
      "The npm package installs locally, globally and from a git URL. The README's local commands work.",
    command: "node test/install/main.ts --except package-managers --except platforms",
    minutes: 3,
    covers: [...operator, "README.md", "LICENSE", "docs/guides/node.md", "test/install/"],
    needs: ["Go"],
  },
  {
    name: "k8s-slice",
    checks: "The operator, the cluster chart and the objects of earlier releases, on a real API server.",
    command: "node test/k8s/main.ts operator.test custom-resources-migration cluster-chart released",
    minutes: 1.5,
    covers: [...operator, "test/k8s/"],
    needs: ["Go"],
    partOf: "k8s",
  },
  // This file reads every page. As a part of `k8s`, it would repeat that whole suite after any edit of the manual.
  {
    name: "manifests",
    checks: "The CRDs, and every manifest in the manual, on a real API server.",
    command: "node test/k8s/main.ts custom-resources.test",
    minutes: 1,
    covers: [...operator, "docs/", "README.md", "test/k8s/custom-resources.test.ts"],
    needs: ["Go"],
  },
  {
    name: "requests-slice",
    checks: "A member responds to generated requests of every RPC, and survives extreme tokens and headers.",
    command: "node --test test/requests/requests.test.ts",
    minutes: 0.5,
    covers: member,
  },
  {
    name: "workflows",
    checks: "The GitHub workflows, with actionlint.",
    command: "node test/tools/check-workflows.ts",
    minutes: 0.1,
    covers: [".github/"],
    needs: ["Go"],
  },
  {
    name: "raft-transcripts",
    checks: "Raft against the data-driven test files of the Go module etcd-io/raft.",
    command: "node test/transcripts/main.ts",
    minutes: 0.1,
    covers: ["node/core/raft/"],
    needs: ["Go"],
  },
];

const gate: readonly Omit<Suite, "tier">[] = [
  {
    name: "check",
    checks:
      "Biome's format and lint rules, the types, and that `proto/gen` and the CRDs match their sources.",
    command: "npm run check",
    minutes: 0.7,
    covers: everything,
  },
  {
    name: "test",
    checks:
      "Unit and property tests, short slices of the simulators and the damage sweep, and the manual's links and commands.",
    command: "npm test",
    minutes: 2,
    covers: everything,
  },
  {
    name: "long-tests",
    checks:
      "The tests that `npm test` leaves out: scenarios in simulated clusters, longer slices of the simulators, and sweeps.",
    command: "npm test -- --long",
    minutes: 5,
    covers: everything,
  },
  {
    name: "sim-slice",
    checks: "The first 300 seeds of the cluster simulator.",
    command: "node test/sim/main.ts --seeds 300",
    minutes: 0.7,
    covers: [...core, "test/sim/"],
    partOf: "sim",
  },
  {
    name: "space-slice",
    checks: "The first 6 seeds of the suite `space`.",
    command: "node test/space/main.ts --seeds 6",
    minutes: 0.6,
    covers: member,
    partOf: "space",
  },
  {
    name: "gate-tools",
    checks: "Builds etcd, Kubernetes and actionlint, so that no test waits for a build.",
    command: "node test/tools/build.ts etcd etcd-3.5 etcd-3.7 kubernetes actionlint",
    minutes: 0,
    covers: [],
    needs: ["Go"],
    partOf: "tools",
  },
  ...lightGate.map((suite) => ({ ...suite, isLight: true })),
  {
    name: "conformance-slice",
    checks: "Random histories, fixed cases and JSON requests get the same responses as from etcd.",
    command: "node test/conformance/main.ts --only histories,cases,gateway",
    minutes: 2,
    covers: [...member, "test/conformance/"],
    needs: ["Go"],
    partOf: "conformance",
  },
  {
    name: "e2e-slice",
    checks:
      "Mixed clusters, undo, an archive restore, the data of earlier releases, the key commands, `startMember`, `startCluster`, and the console and the demo in a browser.",
    command:
      "node test/e2e/main.ts mixed/mixed archive/undo archive/point-in-time released/stored console/text console/demo kv-commands start-member start-cluster",
    minutes: 3,
    covers: [...member, "test/e2e/"],
    needs: ["Go", "Chromium"],
    partOf: "e2e",
  },
];

/** Here too, the slowest suites come first. */
const lightRelease: readonly Omit<Suite, "tier">[] = [
  {
    name: "etcd-suites",
    checks: "The `common` and `e2e` suites of etcd 3.6.",
    command: "node test/suites/main.ts",
    minutes: 21,
    covers: [...member, "test/suites/", "docs/compatibility.md"],
    needs: ["Go", "root"],
  },
  {
    name: "k8s",
    checks: "The operator, the charts, the plugin and the manual's procedures on a real kube-apiserver.",
    command: "node test/k8s/main.ts --except custom-resources.test",
    minutes: 18,
    covers: [
      ...operator,
      ...procedures,
      "test/k8s/",
      "docs/operations/rescuing-etcd.md",
      "docs/guides/kubeadm-recovery.md",
    ],
    needs: ["Go"],
  },
  {
    name: "conformance",
    checks: "The same request sequences get the same responses from etcdlike and etcd, also in clusters.",
    command: "node test/conformance/main.ts",
    minutes: 8,
    covers: [...member, "test/conformance/"],
    needs: ["Go"],
  },
  {
    name: "soak",
    checks: "One cluster under load and faults, for 4 minutes or in the full form for 2 hours.",
    command: "node test/soak/members.ts",
    minutes: 5,
    covers: [...member, "test/soak/go/"],
    needs: ["Go", "root"],
  },
  {
    name: "requests",
    checks: "Each field of each RPC at its limits, over gRPC and JSON, beside etcd and in mixed clusters.",
    command: "node test/requests/main.ts",
    minutes: 4,
    covers: [...member, "test/requests/"],
    needs: ["Go"],
  },
  {
    name: "chaos",
    checks: "Client traffic during kills, pauses, partitions, packet loss, and full or corrupt disks.",
    command: "node test/chaos/main.ts",
    minutes: 6,
    covers: [...member, "test/chaos/"],
    needs: ["Go", "root"],
  },
  {
    name: "kubernetes-storage",
    checks: "The storage tests of kube-apiserver.",
    command: "node test/clients/kubernetes-storage.ts",
    minutes: 4,
    covers: member,
    needs: ["Go", "root"],
  },
  {
    name: "power",
    checks: "Recovery from power failures at random points of a member's recorded disk writes.",
    command: "node test/power/main.ts",
    minutes: 2,
    covers: [...member, "test/power/"],
  },
  {
    name: "network",
    checks: "Clients and members over links with latency, packet loss and low bandwidth.",
    command: "node test/network/main.ts",
    minutes: 4,
    covers: [...member, "test/network/"],
    needs: ["Go", "root"],
  },
  {
    name: "etcd-3.7-suites",
    checks: "The suites of etcd 3.7, against members with `--compatible-version=3.7`.",
    command: "node test/suites/main.ts --release 3.7",
    minutes: 2,
    covers: [...member, "test/suites/", "docs/compatibility.md"],
    needs: ["Go", "root"],
  },
  {
    name: "operator-soak",
    checks:
      "The operator under continuous changes, for a minute or in the full form with 50 clusters for 30 minutes.",
    command: "node test/soak/operator.ts",
    minutes: 2,
    covers: operator,
    needs: ["Go", "root"],
  },
  {
    name: "rust-client",
    checks: "The tests of the Rust crate `etcd-client`.",
    command: "node test/clients/rust-client.ts",
    minutes: 2,
    covers: member,
    needs: ["Go", "Rust", "root"],
  },
  {
    name: "damage",
    checks:
      "A member with damaged files responds correctly or exits, and `inspect` and a salvage agree. Torn copies, lagging followers and etcd's directories are salvaged too. The short form takes every 17th damage. The full form adds directories that kube-apiserver has filled.",
    command: "node test/damage/main.ts",
    minutes: 5,
    covers: [...member, "crds/", "test/damage/"],
    needs: ["Go"],
  },
  {
    name: "h2",
    checks:
      "The HTTP/2 server, with all of h2spec, with Go, Python and JavaScript clients, and with a fuzzer.",
    command: "node test/h2/main.ts",
    minutes: 1,
    covers: [...member, "test/h2/"],
    needs: ["Go"],
  },
];

const release: readonly Omit<Suite, "tier">[] = [
  {
    name: "tools",
    checks: "Builds the Go programs that several suites use.",
    command: "node test/tools/build.ts",
    minutes: 0,
    covers: [],
    needs: ["Go"],
  },
  ...lightRelease.map((suite) => ({ ...suite, isLight: true })),
  {
    name: "sim-mutants",
    checks: "The cluster simulator finds every injected bug.",
    command: "node test/sim/main.ts --mutants",
    minutes: 1,
    covers: [...core, "test/sim/"],
    partOf: "sim",
  },
  {
    name: "archive-sim-slice",
    checks: "The first 2,000 seeds of the archive simulator, which also finds every injected bug.",
    command: "node test/sim/main.ts --archive --seeds 2000 --mutants",
    minutes: 5,
    covers: ["node/tools/archive/", "node/tools/object-store/", "node/tools/snapshot/", "test/sim/"],
    partOf: "archive-sim",
  },
  {
    name: "e2e",
    checks:
      "Real members, alone and with etcd members, with etcdctl, client libraries, a browser, object storage and Patroni.",
    command: "node test/e2e/main.ts --except archive/etcd/",
    minutes: 28,
    covers: [
      ...operator,
      "Dockerfile",
      "test/e2e/",
      "docs/operations/etcd-does-not-start.md",
      "docs/operations/audit-log.md",
      "docs/reference/exit-codes.md",
    ],
    needs: ["Go", "root", "Chromium", "micromamba"],
  },
  // This suite does not share the CPU, because it needs a minimum request rate, and its failpoints have a fixed timeout
  // of 1 s.
  {
    name: "robustness",
    checks: "Linearizability and watch guarantees under failpoints, by etcd's robustness suite.",
    command: "node test/robustness/main.ts",
    minutes: 3,
    covers: member,
    needs: ["Go", "root"],
  },
  {
    name: "space",
    checks:
      "Compactions and slow readers cause no NOSPACE and leak no page, for 40 seeds or in the full form 500. Injected bugs are found.",
    command: "node test/space/main.ts --mutants",
    minutes: 4,
    covers: member,
  },
  {
    name: "memory-limit",
    checks: "Three members stay within a memory limit of 128 MiB under load.",
    command: "node test/bench/memory-limit.ts",
    minutes: 3,
    covers: member,
    needs: ["Go", "root"],
  },
  {
    name: "nodes",
    checks: "The images, the charts and the manual's procedures on a Kubernetes cluster of three nodes.",
    command: "node test/nodes/main.ts test",
    minutes: 52,
    covers: [
      ...operator,
      "Dockerfile",
      ".dockerignore",
      ".ci/release/",
      "test/nodes/",
      ...procedures,
      "docs/guides/kamaji.md",
      "docs/guides/kube-apiserver.md",
      "docs/guides/kubeadm-recovery.md",
    ],
    needs: ["Go", "root", "micromamba"],
  },
];

const nightly: readonly Omit<Suite, "tier">[] = [
  {
    name: "sim",
    checks:
      "Whole clusters under faults, deterministically for 2,000 seeds, and that every injected bug is found.",
    command: "node test/sim/main.ts",
    minutes: 8,
    covers: [...core, "test/sim/"],
  },
  {
    name: "archive-sim",
    checks:
      "The archiver, retention and restores under wrong clocks, foreign clusters, lost files and kills, for 20,000 seeds.",
    command: "node test/sim/main.ts --archive",
    minutes: 20,
    covers: ["node/tools/archive/", "node/tools/object-store/", "node/tools/snapshot/", "test/sim/"],
  },
  {
    name: "operator-sim",
    checks:
      "The operator heals, loses no data and reports the truth under overlapping changes and faults, for 5,000 seeds.",
    command: "node test/sim/main.ts --operator",
    minutes: 25,
    covers: ["operator/", "test/sim/"],
  },
  {
    name: "history-sim",
    checks:
      "No timeline loses its last good backup while clusters are deleted, applied again and restored, for 5,000 seeds.",
    command: "node test/sim/main.ts --history",
    minutes: 15,
    covers: ["operator/", "node/common/", "node/tools/snapshot/", "test/sim/"],
  },
  {
    name: "sites-sim",
    checks:
      "The latest snapshot is right beside twins, drills, returning sites and wrong clocks, for 10,000 fresh seeds.",
    command: "node test/sim/main.ts --sites --fresh --seeds 10000 --mutants",
    minutes: 1,
    covers: ["node/common/", "node/tools/snapshot/", "test/sim/"],
  },
  {
    name: "fresh-seeds",
    checks: "The cluster simulator for 5,000 seeds from a random start.",
    command: "node test/sim/main.ts --fresh --seeds 5000",
    minutes: 15,
    covers: [...core, "test/sim/"],
  },
  {
    name: "operator-fresh-seeds",
    checks: "The operator's simulator for 2,000 seeds from a random start.",
    command: "node test/sim/main.ts --operator --fresh --seeds 2000",
    minutes: 10,
    covers: ["operator/", "test/sim/"],
  },
  {
    name: "operator",
    checks:
      "The operator against simulated kubelets and members, with a crash at each of its writes in turn.",
    command: "env ETCDLIKE_TEST_MODE=full node test/run.mjs operator/",
    minutes: 15,
    covers: everything,
    partOf: "test",
  },
  ...(["newest", "oldest"] as const).map((end) => ({
    name: `k8s-${end}`,
    checks: `The suites \`k8s\` and \`manifests\` on the ${end} supported kube-apiserver.`,
    command: `node test/k8s/main.ts --release ${end}`,
    minutes: 10,
    covers: [...operator, "docs/", "README.md", "test/k8s/"],
    needs: ["Go"] as const,
  })),
  {
    name: "archive-revisions",
    checks: "An archive restores each of its revisions exactly.",
    command: "node test/e2e/main.ts --full archive/exact",
    minutes: 10,
    covers: [...member, "test/e2e/"],
    needs: ["Go"],
    partOf: "e2e",
  },
  {
    name: "archive",
    checks: "An archive of 100,000 entries in S3 keeps up and restores.",
    command: "node test/bench/archive.ts --s3 --packed --entries 100000",
    minutes: 10,
    covers: member,
    needs: ["Go"],
  },
  {
    name: "etcd-archive",
    checks: "Archives of real etcd members, through elections, snapshots, purges, restores and upgrades.",
    command: "node test/e2e/main.ts archive/etcd/",
    minutes: 12,
    covers: [...member, "test/e2e/"],
    needs: ["Go", "root"],
  },
  {
    name: "range-stream",
    checks: "Large streamed ranges, beside etcd 3.7.",
    command: "node test/bench/compare.ts --only=range-stream --rounds=1 --kinds=etcd-3.7,built",
    minutes: 10,
    covers: [...member, "test/bench/"],
    needs: ["Go"],
  },
  {
    name: "large-store",
    checks: "Every step in the life of a store of 2 GB, on members with 1 GiB of memory.",
    command: "node test/bench/large-store.ts --gigabytes 2",
    minutes: 10,
    covers: member,
    needs: ["Go", "root"],
  },
  {
    name: "packages",
    checks:
      "The single executable, the tarball, the deb and the rpm, also under systemd, and the images with the settings of twelve set-ups.",
    command: "node test/packages/main.ts",
    minutes: 8,
    covers: [
      ...member,
      "Dockerfile",
      ".dockerignore",
      ".ci/release/",
      "test/packages/",
      "docs/hosts/",
      "docs/guides/patroni-recovery.md",
    ],
    needs: ["Go", "root", "micromamba"],
  },
  {
    name: "package-elsewhere",
    checks: "The npm package with pnpm, Yarn, Jest and vitest, on musl, and without `/proc` and FFI.",
    command: "node test/install/main.ts package-managers platforms",
    minutes: 5,
    covers: [...operator, ".ci/release/", "test/install/"],
    needs: ["root"],
  },
  {
    name: "site",
    checks:
      "The manual's site builds, and its links, search, navigation, diagrams and layout work in a browser.",
    command: "node --test test/site/site.test.ts",
    minutes: 2,
    // The site also shows the source files that the manual links to.
    covers: [
      ".ci/site/",
      "docs/",
      "README.md",
      "ARCHITECTURE.md",
      "LICENSE",
      "charts/",
      "crds/",
      "proto/",
      "node/tools/console/web/icon.svg",
    ],
    needs: ["Chromium"],
  },
  {
    name: "arm64",
    checks:
      "A member with 128 MiB of memory in an emulated arm64 machine, with 4 and 16 KiB pages, huge pages and cgroup v2.",
    command: "node test/arm64/main.ts",
    minutes: 10,
    covers: [...member, "test/arm64/"],
    needs: ["Go", "root"],
  },
  {
    name: "scale",
    checks: "Fifteen workloads that stress one dimension each, at 0.2 % of their full size.",
    command: "node test/scale/main.ts --factor 0.002",
    minutes: 10,
    covers: [...member, "test/scale/"],
    needs: ["Go", "root"],
  },
];

/** All suites, in the order in which they start. */
export const suites: readonly Suite[] = tiers.flatMap((tier) =>
  ({ gate, release, nightly })[tier].map((suite) => ({ ...suite, tier })),
);

/** The suites that a tier runs. */
export function suitesOf(tier: Tier): readonly Suite[] {
  const reached = suites.filter((suite) => tiers.indexOf(suite.tier) <= tiers.indexOf(tier));
  return reached.filter(({ partOf }) => !reached.some(({ name }) => name === partOf));
}
