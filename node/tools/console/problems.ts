// Describes a cluster's problems, using the thresholds and explanations of the Helm chart's alerts.

import { alarmEffects, alerts } from "../../common/alerts.ts";
import type { Check, HashComparison, MemberRow, Overview, Problem, RevisionGap } from "./calls.ts";

/** The apply lag that is reported as a problem. etcd rejects proposals once a member has this many unapplied entries. */
const lagMax = 5_000;

export interface ClusterState extends Pick<Overview, "members" | "alarms" | "checks"> {
  readonly revisionGaps: readonly RevisionGap[];
  /** The 99th percentile of each member's WAL syncs, by the member's name. */
  readonly walSyncMs: ReadonlyMap<string, number>;
  /** The description of the endpoints, if they belong to more than one cluster. */
  readonly separateClusters?: string | undefined;
}

/** How to report each kind of check, given the names of the members on which it has not passed. */
const checkTexts: Readonly<
  Record<Check["kind"], { readonly subject: string; failure(names: string, reason: string): Problem }>
> = {
  commit: {
    subject: "Commits",
    failure: (names, reason) =>
      critical(`A test entry was not committed through ${names}: ${reason}.`, "WritesStalled"),
  },
  read: {
    subject: "Reads",
    failure: (names, reason) => critical(`A read failed on ${names}: ${reason}.`, "RequestsFail"),
  },
  catchUp: {
    subject: "New entries",
    failure: (names, reason) =>
      warning(`The learner ${names} has not applied the latest entries: ${reason}.`, "SlowDisk"),
  },
  revision: {
    subject: "Revisions",
    failure: (names, reason) =>
      warning(`A further Status request failed on ${names}: ${reason}.`, "MembersMissing"),
  },
};

/** Returns the cluster's problems, most severe first. */
export function problemsOf(state: ClusterState): Problem[] {
  const problems = [
    ...splitProblems(state),
    ...state.revisionGaps.map(revisionProblem),
    ...state.alarms.map(alarmProblem),
    ...availabilityProblems(state.members),
    ...groupsOf(state.checks, "failed").map(({ kind, names, reason }) =>
      checkTexts[kind].failure(names, reason),
    ),
    ...state.members.flatMap(reportedProblems),
    ...quotaProblems(state.members),
    ...speedProblems(state),
  ];
  return problems.sort((a, b) => a.severity.localeCompare(b.severity));
}

/** Describes the checks that were not possible. */
export function notesOf(checks: readonly Check[]): string[] {
  return groupsOf(checks, "skipped").map(
    ({ kind, names, reason }) => `${checkTexts[kind].subject} were not checked on ${names}: ${reason}.`,
  );
}

/** Adds the result of a comparison to the problems, the notes or the hints. */
export function withHashes(overview: Overview, { outcome, text }: HashComparison): Overview {
  if (outcome === "equal") return { ...overview, hints: [...overview.hints, text] };
  if (outcome === "incomplete") return { ...overview, notes: [...overview.notes, text] };
  return { ...overview, problems: [critical(text), ...overview.problems] };
}

function critical(text: string, alert = ""): Problem {
  return { severity: "critical", text, runbook: alert && `Etcdlike${alert}` };
}

function warning(text: string, alert: string): Problem {
  return { ...critical(text, alert), severity: "warning" };
}

/** Groups the checks with this result by their kind and reason, so that a fault of all members is reported once. */
function groupsOf(checks: readonly Check[], result: Check["result"]) {
  const groups = new Map<string, Pick<Check, "kind" | "reason"> & { readonly members: Set<string> }>();
  for (const { kind, reason, member } of checks.filter((check) => check.result === result)) {
    groups.getOrInsert(`${kind} ${reason}`, { kind, reason, members: new Set() }).members.add(member);
  }
  return [...groups.values()].map(({ members, ...group }) => ({ ...group, names: [...members].join(", ") }));
}

function splitProblems({ members, separateClusters }: ClusterState): Problem[] {
  if (separateClusters !== undefined)
    return [critical(`Clients see different data, because ${separateClusters}.`)];
  const followers = members.filter(({ status }) => status?.hasLeader);
  if (new Set(followers.map(({ status }) => status?.leader)).size <= 1) return [];
  const nameOf = (leader = "") => members.find(({ id }) => id === leader)?.name ?? leader;
  const views = followers.map(
    ({ name, status }) => `${name} names ${nameOf(status?.leader)} in term ${status?.term}`,
  );
  return [
    critical(
      `The members disagree on the leader: ${views.join(", ")}. Unless an election is in progress, they are partitioned or belong to separate clusters.`,
    ),
  ];
}

function revisionProblem({ member, ahead, revisionCount }: RevisionGap): Problem {
  const revisions = revisionCount === 1 ? "1 revision" : `${revisionCount} revisions`;
  return critical(
    `The members have different data: ${member} is at least ${revisions} behind ${ahead.join(", ")} at the same Raft index.`,
  );
}

function alarmProblem({ member, alarm }: Overview["alarms"][number]): Problem {
  const effect = alarm in alarmEffects ? `, so the cluster ${alarmEffects[alarm]}` : "";
  return critical(`${member === "0" ? "A member" : member} has raised the ${alarm} alarm${effect}.`, "Alarm");
}

function availabilityProblems(members: readonly MemberRow[]): Problem[] {
  const responding = members.filter(({ status }) => status !== undefined);
  const down = members.filter(({ error }) => error !== "");
  const leaderless = responding.filter(({ status }) => status?.hasLeader === false);
  const unchecked = members.filter(({ status, error }) => status === undefined && error === "");
  if (responding.length === 0)
    return down.length === 0 ? [] : [critical(`No member responds: ${down[0]?.error}`, "MembersMissing")];
  // Members that were not queried may still have a leader among themselves.
  if (leaderless.length === responding.length && unchecked.length === 0) {
    const cause = down.length === 0 ? "" : ` Not responding: ${down.map(({ name }) => name).join(", ")}.`;
    const text = `The cluster has no leader, so it accepts no writes.${cause} ${alerts.QuorumLost.explanation}`;
    return [critical(text, "QuorumLost")];
  }
  const unreachable = members.filter(({ error, missedBy }) => error === "" && missedBy.length > 0);
  return [
    ...down.map(({ name, error }) => warning(`${name} does not respond: ${error}`, "MembersMissing")),
    ...leaderless.map(({ name }) =>
      critical(`${name} has no leader. ${alerts.MemberWithoutLeader.explanation}`, "MemberWithoutLeader"),
    ),
    ...unreachable.map(({ name, missedBy }) =>
      warning(
        `${name} is unreachable from ${missedBy.join(", ")}. ${alerts.MembersMissing.explanation}`,
        "MembersMissing",
      ),
    ),
  ];
}

function reportedProblems({ name, status }: MemberRow): Problem[] {
  return (status?.errors ?? []).map((error) => critical(`${name} reports: ${error}.`, "WritesStalled"));
}

function quotaProblems(members: readonly MemberRow[]): Problem[] {
  const usageOf = ({ status }: MemberRow) => (status?.quotaBytes ? status.sizeBytes / status.quotaBytes : 0);
  const [fullest] = members.toSorted((a, b) => usageOf(b) - usageOf(a));
  if (!fullest?.status?.isNearQuota) return [];
  const text = `The database of ${fullest.name} is at ${Math.round(100 * usageOf(fullest))}% of its quota. ${alerts.DatabaseNearQuota.explanation}`;
  return [warning(text, "DatabaseNearQuota")];
}

function speedProblems({ members, walSyncMs }: ClusterState): Problem[] {
  const problems: Problem[] = [];
  for (const { name, status } of members) {
    if (status?.hasLeader && status.lag > lagMax)
      problems.push(warning(`${name} is ${status.lag} entries behind the leader.`, "SlowDisk"));
    const syncMs = walSyncMs.get(name) ?? 0;
    if (syncMs > 1000 * alerts.SlowDisk.threshold) {
      const text = `The disk of ${name} is slow: its p99 WAL fsync latency is ${Math.round(syncMs)} ms. ${alerts.SlowDisk.explanation}`;
      problems.push(warning(text, "SlowDisk"));
    }
  }
  return problems;
}
