// Reads the term and index of a member's last Raft log entry. etcd's Status only has the commit index, and the member may have
// acknowledged later entries to a leader. etcdlike members therefore export both as metrics.
import type { Probe } from "../model/observation.ts";
import { fetchPage, metricValueOf } from "./metrics-page.ts";

const prefix = "etcdlike_raft_last_log_";

/** The fields of a probe that describe the last Raft log entry. Empty if the member's release does not export them. */
type LastLog = Pick<Probe & { hasResponded: true }, "lastLog" | "isLastLogUnknown">;

/** `address` is ADDRESS:PORT of the member's metrics. */
export async function readLastLog(address: string): Promise<LastLog> {
  const unknown = { isLastLogUnknown: true } as const;
  const text = await fetchPage(address, "/metrics");
  if (text === undefined) return unknown;
  const [term, index] = [metricValueOf(text, `${prefix}term`), metricValueOf(text, `${prefix}index`)];
  if (term !== undefined && index !== undefined && term >= 0 && index >= 0)
    return { lastLog: { term, index } };
  return text.includes(prefix) ? unknown : {};
}
