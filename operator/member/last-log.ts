// Reads the term and index of a member's last Raft log entry. etcd's Status only has the commit index, and the member may have
// acknowledged later entries to a leader. etcdlike members therefore export both as metrics.
import type { LogPosition } from "../model/observation.ts";
import { fetchPage, metricValueOf } from "./metrics-page.ts";

const prefix = "etcdlike_raft_last_log_";

/** `address` is ADDRESS:PORT of the member's metrics. Resolves to undefined if they cannot be read. */
export async function readLastLog(address: string): Promise<LogPosition | undefined> {
  const text = (await fetchPage(address, "/metrics")) ?? "";
  const [term, index] = [metricValueOf(text, `${prefix}term`), metricValueOf(text, `${prefix}index`)];
  return term !== undefined && index !== undefined && term >= 0 && index >= 0 ? { term, index } : undefined;
}
