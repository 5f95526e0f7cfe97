// Which test files run together, on which Kubernetes, and in which order.
import { availableParallelism } from "node:os";
import { isFull } from "../../node/lib/testing/mode.ts";
import type { Addressing } from "./addresses.ts";

export interface Stage {
  readonly addressing: Addressing;
  /** Names without ".test.ts", in the order in which they start. */
  readonly files: readonly string[];
  /** How many of them run at once. Without it, each has the nodes and all cluster-wide objects to itself. */
  readonly concurrency?: number;
  /** A file that runs in addition to the others. It needs little CPU, and nothing that they change. */
  readonly beside?: string;
  /** Whether the files start without CRDs, and install them. */
  readonly installsCrds?: true;
}

export const stages: readonly Stage[] = [
  {
    addressing: "ipv4",
    files: ["plugin-without-crds", "upgrade", "published", "local-install"],
    beside: "kubeadm",
    installsCrds: true,
  },
  {
    addressing: "ipv4",
    // The longest come first. Every running cluster costs CPU even while its test waits, so more files than cores take longer.
    files: [
      ...["plugin", "migration", "archiver", "migration-guide", "snapshots", "manual", "restores", "archive"],
      ...["matrix-scoped", "disaster", "heal", "manual-application", "operator-kills", "changes", "day-two"],
      ...["kube-apiserver", "cluster-chart", "release", "short"],
    ],
    concurrency: Math.min(4, availableParallelism()),
    beside: "tls",
  },
  { addressing: "ipv4", files: ["timing", "matrix-ipv4", "drain", "lost-node"] },
  { addressing: "ipv6", files: ["ipv6", "matrix-ipv6"] },
  { addressing: "dual", files: ["dual-stack"] },
];

/** These repeat what other files test. The short form runs one only if it is given the whole name. */
const repetitions = ["short", "timing", "matrix-ipv4", "matrix-ipv6"];

/** Whether the file runs when the command line has these parts of names. */
export function isChosen(file: string, parts: readonly string[]): boolean {
  if (repetitions.includes(file) && !isFull) return parts.includes(file);
  return parts.length === 0 || parts.some((part) => `${file}.test.ts`.includes(part));
}
