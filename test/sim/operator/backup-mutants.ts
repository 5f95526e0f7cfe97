// Bugs in snapshots, schedules and restores that the seeds have to find. Each replaces a string in a source file below
// operator/ at load time.
import type { Mutant } from "../seeded/runs.ts";

/** The seeds that are multiples of this draw mostly events of backups. */
export const backupSeedStep = 5;

const [read, snapshot] = ["snapshots/read.ts", "snapshots/decide/decide-snapshot.ts"];

export const backupMutants: readonly Mutant[] = [
  {
    name: "a snapshot whose Pod has a sidecar gets no retry",
    breaks: "liveness",
    file: read,
    from: 'failed !== undefined ? "Failed"',
    to: 'failed !== undefined || own.some((pod) => isRunning(pod) && pod.status.containerStatuses?.length > 1 && agentExitOf(pod)) ? "Failed"',
  },
  {
    name: "a sidecar keeps a failed Pod running",
    breaks: "liveness",
    file: "snapshots/reconcile-pod.ts",
    from: "!isBlockedBySidecar(pod)",
    to: "true",
  },
  {
    name: "a failed Job is deleted with its logs",
    breaks: "truth",
    file: "model/snapshot-objects.ts",
    from: 'job.outcome === "Complete"',
    to: 'job.outcome !== "Active"',
  },
  {
    name: "a snapshot that failed for a wrong endpoint cannot be deleted",
    breaks: "rule 4: the operator keeps writing",
    file: snapshot,
    from: "if (observation.snapshot.status?.artifact === undefined)",
    to: "if (false)",
  },
  {
    name: "a failed Delete Job is replaced at once, without end",
    breaks: "truth",
    file: snapshot,
    from: "const remedy = ",
    to: 'return decision(observation, {}, { kind: "DeleteJob", name: job.name, uid: job.uid }); const remedy = ',
  },
  {
    name: "a stored file is given up after one failed Job",
    breaks: "safety",
    file: snapshot,
    from: "if (observation.snapshot.status?.artifact === undefined)",
    to: "if (true)",
  },
  {
    name: "a sidecar's exit code fails a stored snapshot",
    breaks: "truth",
    file: read,
    from: " || own.some((pod) => agentExitOf(pod)?.exitCode === 0)",
    to: "",
  },
  {
    name: "a Pod on a lost node keeps its Job from failing",
    breaks: "liveness",
    file: read,
    from: ' ?? ended("FailureTarget")',
    to: "",
  },
  {
    name: "a file is deleted while a restore needs it",
    breaks: "safety",
    file: snapshot,
    from: "needsFileOf(restore, snapshot))",
    to: "false)",
  },
  {
    name: "a file is deleted while an agent can still store it",
    breaks: "safety",
    file: snapshot,
    from: "observation.hasLiveAgent === true",
    to: "false",
  },
  {
    name: "retention keeps one snapshot too few",
    breaks: "safety",
    file: "snapshots/decide/retention.ts",
    from: "verified.at(-keepLast)",
    to: "verified.at(-Math.max(1, keepLast - 1))",
  },
  {
    name: "no snapshot follows a restore",
    breaks: "liveness",
    file: "snapshots/decide/decide-schedule.ts",
    from: "if (hasStarted)",
    to: "if (true)",
  },
];
