// A restore's message suggests a forced deletion of each Pod that it waits for. The plugin shows that only for a stuck Pod.

import type { Cluster } from "../../model/objects.ts";

/** The time that a kubelet and the operator get on top of a Pod's grace period. */
const marginSeconds = 30;

/** Returns whether a member has been down for longer than an ordinary shutdown takes. */
export function hasOutlastedShutdown({ spec, status }: Cluster, member: string, nowMs: number): boolean {
  const { since = "" } = status?.members?.find(({ name }) => name === member) ?? {};
  return !(nowMs - Date.parse(since) < (spec.template.terminationGracePeriodSeconds + marginSeconds) * 1000);
}

export function applicableText(message: string, cluster: Cluster, nowMs: number): string {
  return message.replace(/\. If [^,]+ is lost, [^:]+: kubectl delete pod (\S+) --force/, (advice, pod) =>
    hasOutlastedShutdown(cluster, pod, nowMs) ? advice : "",
  );
}
