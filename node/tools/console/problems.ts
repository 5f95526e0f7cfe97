// Describes a cluster's problems, using the thresholds and explanations of the Helm chart's alerts.

import { alarmEffects, alerts } from "../../common/alerts.ts";
import type { MemberRow, Overview, Problem } from "./calls.ts";

/** The apply lag that is reported as a problem. etcd rejects proposals once a member has this many unapplied entries. */
const lagMax = 5_000;

export interface ClusterState extends Pick<Overview, "members" | "alarms"> {
  /** The 99th percentile of each member's WAL syncs, by the member's name. */
  readonly walSyncMs: ReadonlyMap<string, number>;
  /** The description of the endpoints, if they belong to more than one cluster. */
  readonly separateClusters?: string | undefined;
}

/** Returns the cluster's problems, most severe first. */
export function problemsOf({ members, alarms, walSyncMs, separateClusters }: ClusterState): Problem[] {
  const problems: Problem[] = [];
  const add = (severity: Problem["severity"], runbook: string, text: string) =>
    problems.push({ severity, text, runbook: runbook && `Etcdlike${runbook}` });
  const responding = members.filter(({ status }) => status !== undefined);
  const down = members.filter(({ error }) => error !== "");
  const leaderless = responding.filter(({ status }) => status?.hasLeader === false);
  const unchecked = members.filter(({ status, error }) => status === undefined && error === "");
  const followers = responding.filter(({ status }) => status?.hasLeader);
  if (separateClusters !== undefined) {
    add("critical", "", `Clients see different data, because ${separateClusters}.`);
  } else if (new Set(followers.map(({ status }) => status?.leader)).size > 1) {
    const nameOf = (leader = "") => members.find(({ id }) => id === leader)?.name ?? leader;
    const views = followers.map(
      ({ name, status }) => `${name} names ${nameOf(status?.leader)} in term ${status?.term}`,
    );
    add(
      "critical",
      "",
      `The members disagree on the leader: ${views.join(", ")}. Unless an election is in progress, they are partitioned or belong to separate clusters.`,
    );
  }
  // Members that were not queried may still have a leader among themselves.
  const isQuorumLost =
    responding.length > 0 && leaderless.length === responding.length && unchecked.length === 0;
  if (responding.length === 0 && down.length > 0) {
    add("critical", "MembersMissing", `No member responds: ${down[0]?.error}`);
  } else if (isQuorumLost) {
    const cause = down.length === 0 ? "" : ` Not responding: ${down.map(({ name }) => name).join(", ")}.`;
    add(
      "critical",
      "QuorumLost",
      `The cluster has no leader, so it accepts no writes.${cause} ${alerts.QuorumLost.explanation}`,
    );
  }
  for (const { member, alarm } of alarms) {
    const effect = alarm in alarmEffects ? `, so the cluster ${alarmEffects[alarm]}` : "";
    add(
      "critical",
      "Alarm",
      `${member === "0" ? "A member" : member} has raised the ${alarm} alarm${effect}.`,
    );
  }
  if (responding.length > 0 && !isQuorumLost) {
    for (const { name, error } of down)
      add("warning", "MembersMissing", `${name} does not respond: ${error}`);
    for (const { name } of leaderless)
      add(
        "critical",
        "MemberWithoutLeader",
        `${name} has no leader. ${alerts.MemberWithoutLeader.explanation}`,
      );
    for (const { name, missedBy } of members.filter(
      ({ error, missedBy }) => error === "" && missedBy.length > 0,
    ))
      add(
        "warning",
        "MembersMissing",
        `${name} is unreachable from ${missedBy.join(", ")}. ${alerts.MembersMissing.explanation}`,
      );
  }
  const usageOf = ({ status }: MemberRow) => (status?.quotaBytes ? status.sizeBytes / status.quotaBytes : 0);
  const [fullest] = responding.toSorted((a, b) => usageOf(b) - usageOf(a));
  if (fullest?.status?.isNearQuota) {
    const text = `The database of ${fullest.name} is at ${Math.round(100 * usageOf(fullest))}% of its quota. ${alerts.DatabaseNearQuota.explanation}`;
    add("warning", "DatabaseNearQuota", text);
  }
  for (const { name, status } of responding) {
    if (status?.hasLeader && status.lag > lagMax)
      add("warning", "SlowDisk", `${name} is ${status.lag} entries behind the leader.`);
    const syncMs = walSyncMs.get(name) ?? 0;
    if (syncMs > 1000 * alerts.SlowDisk.threshold)
      add(
        "warning",
        "SlowDisk",
        `The disk of ${name} is slow: its p99 WAL fsync latency is ${Math.round(syncMs)} ms. ${alerts.SlowDisk.explanation}`,
      );
  }
  return problems.sort((a, b) => a.severity.localeCompare(b.severity));
}
