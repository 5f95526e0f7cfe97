// Asks a member where its log ends. etcd's Status only says which entries the member knows to be committed, and the
// member may have acknowledged more to a leader. So our members report the end of the log among their metrics.
import type { Probe } from "../model/observation.ts";
import { fetchPage, metricValueOf } from "./metrics-page.ts";

const prefix = "etcdlike_raft_last_log_";

/** The part of a probe about the end of the log. It is empty when the member's release does not report it. */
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
