// Fills in the codes that a status lacks, because an operator before 0.6.0 has written it, or because older CRDs have pruned them.
// This is the only code that reads the operator's own sentences. It runs where a cluster is read, before any decision.

import type { ArchiveStatus } from "../api/backup-spec.ts";
import type { CauseStatus, ClusterStatus, MemberStatus } from "../api/cluster-status.ts";
import type { Condition } from "../api/conditions.ts";
import { adviceSeparator } from "./advice.ts";
import type { ArchiveCode, HealthCode } from "./causes.ts";
import { conditionOf } from "./conditions.ts";
import { definedOf } from "./defined.ts";
import { exitReasons } from "./exits.ts";
import type { Cluster } from "./objects.ts";

/** Returns the time since which a status of an operator before 0.4.0 has reported an outage, which it did not record otherwise. */
export function reportedOutageOf(cluster: Cluster): string | undefined {
  const available = conditionOf(cluster, "Available");
  return available?.status === "False" ? available.lastTransitionTime : undefined;
}

/** Returns the cluster with the codes of the current release. Every status that has them also has a stage. */
export function withCodes(cluster: Cluster): Cluster {
  const { status } = cluster;
  if (status?.conditions === undefined || status.stage !== undefined) return cluster;
  const { members, archive, conditions } = status;
  const filled = definedOf({
    stage: stages.get(conditionOf(cluster, "Available")?.reason) ?? "Running",
    members: members?.map((one) => ({ ...one, ...definedOf({ cause: healthCodeOf(one) }) })),
    archive: archive && { ...archive, ...definedOf({ cause: archiveCodeOf(archive) }) },
    causes: conditions.flatMap(causesOf),
  } as const);
  return { ...cluster, status: { ...status, ...filled } };
}

const stages = new Map<string | undefined, ClusterStatus["stage"]>([
  ["Bootstrapping", "Forming"],
  ["Hibernated", "Hibernated"],
  ["Restarting", "Restarting"],
]);

/** Tells apart only the causes that some reader treats differently. */
function healthCodeOf({ health, reason }: MemberStatus): HealthCode | undefined {
  if (reason === undefined) return undefined;
  if (reason.startsWith("its Pod is Ready, but the operator cannot reach it")) return "CutOff";
  if (reason === "it has no Pod") return "NoPod";
  if (reason.includes("node(s) were unschedulable")) return "NodeCordoned";
  if (health === "Starting") return reason.startsWith("its ") ? "NotScheduled" : "NoResponse";
  return exitReasons.find((one) => one === reason);
}

function archiveCodeOf({ message }: ArchiveStatus): ArchiveCode | undefined {
  if (message === undefined) return undefined;
  const isOperators = /^(starting the archiver|the archiver|an archive needs|(the )?rehearsal)/.test(message);
  return isOperators ? "ArchiverNotRunning" : "ArchiverFailing";
}

function causesOf({ type: condition, status, reason, message: text }: Condition): readonly CauseStatus[] {
  if (!["Available", "Progressing", "SurvivesDrain", "SurvivesZoneLoss"].includes(condition)) return [];
  if (condition === "Available" && status === "True") return [];
  const [sentence = "", advice] = text.split(adviceSeparator);
  const message = sentence.replace(/: if this lasts, check the NetworkPolicies.*/, "");
  const [, member] = / while (\S+) is not healthy/.exec(message) ?? [];
  if (member !== undefined) return [{ condition, code: "MemberNotHealthy", member, message }];
  const code = text.includes("--force") ? "PodNotDeleted" : reason;
  return [{ condition, code, message, ...definedOf({ advice }) }];
}
