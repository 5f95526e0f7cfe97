// Says in sentences what is wrong with a cluster. The thresholds are those of the chart's alerts, whose runbooks the page shows.

import type { MemberRow, Overview, Problem } from "./calls.ts";

const quotaShareMax = 0.85;
/** From this lag on, etcd rejects proposals. */
const lagMax = 5_000;
const walSyncMsMax = 500;

export interface Findings extends Pick<Overview, "members" | "alarms"> {
  /** The 99th percentile of each member's WAL syncs, by the member's name. */
  readonly walSyncMs: ReadonlyMap<string, number>;
}

/** The most severe problems come first. */
export function problemsOf({ members, alarms, walSyncMs }: Findings): Problem[] {
  const problems: Problem[] = [];
  const add = (severity: Problem["severity"], runbook: string, text: string) =>
    problems.push({ severity, text, runbook: `Etcdlike${runbook}` });
  const responding = members.filter(({ status }) => status !== undefined);
  const silent = members.filter(({ error }) => error !== "");
  const leaderless = responding.filter(({ status }) => status?.hasLeader === false);
  const isQuorumLost = responding.length > 0 && leaderless.length === responding.length;
  if (responding.length === 0 && silent.length > 0) {
    add("critical", "MembersMissing", `No member responds to the console: ${silent[0]?.error}`);
  } else if (isQuorumLost) {
    const cause = silent.length === 0 ? "" : ` Not responding: ${silent.map(({ name }) => name).join(", ")}.`;
    add("critical", "QuorumLost", `The cluster has no leader, so it accepts no writes.${cause}`);
  }
  for (const { member, alarm } of alarms) {
    const effect = alarm === "NOSPACE" ? "accepts only reads and deletes" : "rejects reads and writes";
    add("critical", "Alarm", `${member} has raised the ${alarm} alarm, so the cluster ${effect}.`);
  }
  if (responding.length > 0 && !isQuorumLost) {
    for (const { name, error } of silent)
      add("warning", "MembersMissing", `${name} does not respond: ${error}`);
    for (const { name } of leaderless)
      add("warning", "MemberWithoutLeader", `${name} has no leader, so it serves no writes.`);
  }
  const shareOf = ({ status }: MemberRow) => (status?.quotaBytes ? status.sizeBytes / status.quotaBytes : 0);
  const [fullest] = responding.toSorted((a, b) => shareOf(b) - shareOf(a));
  if (fullest !== undefined && shareOf(fullest) > quotaShareMax) {
    const text = `The database of ${fullest.name} is at ${Math.round(100 * shareOf(fullest))}% of its quota. At 100%, writes stop.`;
    add("warning", "DatabaseNearQuota", text);
  }
  for (const { name, status } of responding) {
    if (status?.hasLeader && status.lag > lagMax)
      add("warning", "SlowDisk", `${name} is ${status.lag} entries behind the leader.`);
    const syncMs = walSyncMs.get(name) ?? 0;
    if (syncMs > walSyncMsMax)
      add(
        "warning",
        "SlowDisk",
        `The disk of ${name} is slow: WAL syncs take up to ${Math.round(syncMs)} ms.`,
      );
  }
  return problems;
}
