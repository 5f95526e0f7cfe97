// The parts of the release suite: every test that is too long for the gate, or needs root or a quiet machine.

export interface Part {
  readonly name: string;
  /** The arguments of `npm run`. */
  readonly script: readonly string[];
  /** The part fails when it runs longer. The limits leave time to build its tools. */
  readonly limitMinutes: number;
}

/** The short parts come first. */
export const parts: readonly Part[] = [
  { name: "h2", script: ["test:h2"], limitMinutes: 20 },
  { name: "conformance", script: ["test:conformance", "--", "--ci"], limitMinutes: 45 },
  { name: "requests", script: ["test:requests"], limitMinutes: 90 },
  { name: "sim", script: ["test:sim"], limitMinutes: 20 },
  { name: "fresh-seeds", script: ["test:sim", "--", "--fresh", "--seeds", "5000"], limitMinutes: 45 },
  { name: "archive-sim", script: ["test:sim", "--", "--archive"], limitMinutes: 60 },
  { name: "e2e", script: ["test:e2e"], limitMinutes: 120 },
  { name: "network", script: ["test:network"], limitMinutes: 20 },
  { name: "power", script: ["test:power"], limitMinutes: 60 },
  { name: "chaos", script: ["test:chaos"], limitMinutes: 30 },
  { name: "memory-limit", script: ["bench:limit"], limitMinutes: 30 },
  { name: "large-store", script: ["bench:store", "--", "--gigabytes", "2"], limitMinutes: 30 },
  {
    name: "archive",
    script: ["bench:archive", "--", "--s3", "--packed", "--entries", "100000"],
    limitMinutes: 30,
  },
  { name: "archive-revisions", script: ["test:e2e", "--", "--full", "archive/exact"], limitMinutes: 20 },
  { name: "scale", script: ["test:scale", "--", "--factor", "0.002"], limitMinutes: 30 },
  { name: "operator", script: ["test:operator"], limitMinutes: 60 },
  { name: "k8s", script: ["test:k8s"], limitMinutes: 45 },
  { name: "k8s-newest", script: ["test:k8s", "--", "--release", "newest"], limitMinutes: 60 },
  { name: "k8s-oldest", script: ["test:k8s", "--", "--release", "oldest"], limitMinutes: 60 },
  {
    name: "range-stream",
    script: ["bench", "--", "--only=range-stream", "--rounds=1", "--kinds=etcd-3.7,built"],
    limitMinutes: 45,
  },
  { name: "rust-client", script: ["test:rust-client"], limitMinutes: 30 },
  { name: "kubernetes-storage", script: ["test:kubernetes-storage"], limitMinutes: 60 },
  { name: "etcd-suites", script: ["test:suites"], limitMinutes: 90 },
  { name: "etcd-3.7-suites", script: ["test:suites", "--", "--release", "3.7"], limitMinutes: 90 },
  { name: "robustness", script: ["test:robustness"], limitMinutes: 60 },
  { name: "nodes", script: ["test:nodes"], limitMinutes: 240 },
];
