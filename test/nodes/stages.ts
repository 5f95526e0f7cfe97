// Defines which test files run together, with which IP families, and in which order.
import { availableParallelism } from "node:os";
import { isFull } from "../../node/lib/testing/mode.ts";
import type { Addressing } from "./addresses.ts";

export interface Stage {
  readonly addressing: Addressing;
  /** Names without ".test.ts", in the order in which they start. */
  readonly files: readonly string[];
  /** How many files run concurrently. If unset, each file has exclusive use of the nodes and all cluster-scoped objects. */
  readonly concurrency?: number;
  /** A file that runs in parallel with the others. It must need little CPU, and nothing that they change. */
  readonly parallelFile?: string;
  /** Whether the files start without CRDs, and install them. */
  readonly installsCrds?: true;
}

export const stages: readonly Stage[] = [
  {
    addressing: "ipv4",
    files: ["plugin-without-crds", "upgrade", "upgrade-midway", "published", "local-install"],
    parallelFile: "kubeadm",
    installsCrds: true,
  },
  {
    addressing: "ipv4",
    // The slowest files come first. A running cluster uses CPU even while its test waits, so running more files than
    // cores is slower.
    files: [
      "clouds",
      ...["plugin", "migration", "archiver", "migration-guide", "snapshots", "manual", "restores", "archive"],
      ...["matrix-scoped", "disaster", "heal", "manual-application", "operator-kills", "changes", "day-two"],
      ...[
        "kube-apiserver",
        "cluster-chart",
        "examples",
        "timelines",
        "undo",
        "live-settings",
        "audit-log",
        "release",
        "short",
        "platforms",
      ],
      "capacity",
    ],
    concurrency: Math.min(4, availableParallelism()),
    parallelFile: "tls",
  },
  { addressing: "ipv4", files: ["timing", "kamaji", "matrix-ipv4", "drain", "lost-node"] },
  { addressing: "ipv6", files: ["ipv6", "matrix-ipv6"] },
  { addressing: "dual", files: ["dual-stack"] },
];

/** Each of these files runs last, on a new cluster of kubeadm-cluster.ts. */
export const kubeadmFiles: readonly string[] = ["kubeadm-recovery"];

/**
 * These files repeat on real nodes, or with other settings, what another file, the suite `k8s` or the operator's
 * simulated cluster tests, or they mostly wait. On two cores they would add about an hour. In the short form, they run only if their
 * full name is given.
 */
const nightlyFiles = [
  ...["migration", "archiver", "restores", "archive", "disaster", "manual-application", "operator-kills"],
  ...["day-two", "kube-apiserver", "cluster-chart", "release", "short", "timing", "dual-stack"],
  ...["kamaji", "matrix-scoped", "matrix-ipv4", "matrix-ipv6", "platforms", "audit-log", "upgrade-midway"],
  "kubeadm-recovery",
  "clouds",
];

/** Whether the name filters from the command line select this file. */
export function isChosen(file: string, parts: readonly string[]): boolean {
  if (nightlyFiles.includes(file) && !isFull) return parts.includes(file);
  return parts.length === 0 || parts.some((part) => `${file}.test.ts`.includes(part));
}
