// Finds the Pods that belong to a cluster, and reads their logs.

import { labels } from "../api/group.ts";
import { kinds, type ObjectMeta, resourcePath } from "../kube/objects.ts";
import type { Cluster } from "../model/objects.ts";
import type { Restore, Snapshot } from "../model/snapshot-objects.ts";
import { archiveLabelOf } from "../render/archive.ts";
import type { Api } from "./api.ts";
import { fieldsOf } from "./text.ts";

export interface Pod {
  readonly metadata: ObjectMeta & { readonly namespace: string };
  readonly spec: { readonly containers: readonly { readonly name: string }[] };
  readonly status?: {
    readonly phase?: string;
    readonly initContainerStatuses?: readonly ContainerStatus[];
    readonly containerStatuses?: readonly ContainerStatus[];
  };
}

interface ContainerStatus {
  readonly name: string;
  readonly restartCount: number;
}

export interface LogLine {
  readonly pod: string;
  /** RFC 3339 in UTC with nine digits of fraction, so that times sort as text. */
  readonly time: string;
  readonly text: string;
}

const lineLengthMax = 1 << 20;

export function memberPods(api: Api, { metadata }: Cluster): Promise<readonly Pod[]> {
  return api.list(kinds.pod, { labelSelector: `${labels.cluster}=${metadata.name},${labels.member}` });
}

/** Lists the Jobs, or their Pods, that work for the cluster's archive, snapshots and restores. */
export async function agentObjects<T extends { readonly metadata: ObjectMeta }>(
  api: Api,
  cluster: Cluster,
  kind: "job" | "pod",
): Promise<readonly T[]> {
  const [objects, snapshots, restores] = await Promise.all([
    api.list<T>(kinds[kind], { labelSelector: labels.snapshot }),
    api.listFor<Snapshot>(kinds.snapshot, cluster),
    api.listFor<Restore>(kinds.restore, cluster),
  ]);
  const names = [...snapshots, ...restores].map(({ metadata }) => metadata.name);
  const owners = new Set([archiveLabelOf(cluster.metadata.name), ...names]);
  return objects.filter(({ metadata }) => owners.has(metadata.labels?.[labels.snapshot] ?? ""));
}

export async function operatorPods(api: Api, { metadata, status }: Cluster): Promise<readonly Pod[]> {
  const namespace = status?.operator?.split("/")[0];
  if (!namespace)
    throw new Error(`no operator has written the status of ${metadata.name}, so its namespace is unknown`);
  const labelSelector = "app.kubernetes.io/component=operator,app.kubernetes.io/part-of=etcdlike";
  return api.in(namespace).list(kinds.pod, { labelSelector });
}

/** Returns whether a line of the operator's log concerns this cluster or names no cluster. */
export function isAbout({ metadata }: Cluster, line: string): boolean {
  const { namespace = metadata.namespace, cluster = metadata.name } = fieldsOf(line) ?? {};
  return namespace === metadata.namespace && cluster === metadata.name;
}

/**
 * Yields the log of a Pod's main container, or of `query.container`. `query` holds API parameters such as `follow` and
 * `tailLines`. Without `follow`, rejects if no data arrives within the request timeout.
 */
export async function* logOf(
  api: Api,
  { metadata: { namespace, name }, spec }: Pod,
  query: Readonly<Record<string, string>>,
): AsyncGenerator<LogLine> {
  const names = spec.containers.map((one) => one.name);
  const container = names.find((one) => ["etcdlike", "agent", "operator"].includes(one)) ?? names[0] ?? "";
  const request = {
    path: resourcePath(kinds.pod, { namespace, name, subresource: "log" }),
    query: { container, ...query, timestamps: "true" },
    timeoutMs: api.timeoutMs,
  };
  const response = await api.server.send((to) => to.stream(request));
  const chunks = response.setEncoding("utf8")[Symbol.asyncIterator]();
  const stall = () => response.destroy(new Error(`no data arrived within ${api.timeoutMs} ms`));
  try {
    for (let rest = "", isDone = false; !isDone;) {
      const timer = query["follow"] === "true" ? undefined : setTimeout(stall, api.timeoutMs);
      const { done = false, value = "" } = await chunks.next().finally(() => clearTimeout(timer));
      const lines = `${rest}${value}`.split("\n");
      isDone = done;
      rest = isDone || (lines.at(-1)?.length ?? 0) > lineLengthMax ? "" : (lines.pop() ?? "");
      for (const line of lines) if (line !== "") yield logLineOf(name, line);
    }
  } finally {
    response.destroy();
  }
}

/** Parses a log line that the kubelet has prefixed with a timestamp in the node's time zone. */
export function logLineOf(pod: string, line: string): LogLine {
  const [stamp, seconds, fraction = "", zone] =
    /^([\d-]{10}T[\d:]{8})(?:\.(\d{1,9}))?(Z|[+-]\d\d:\d\d) /.exec(line) ?? [];
  const utc = new Date(`${seconds}${zone}`).toJSON()?.slice(0, 19);
  if (stamp === undefined || utc === undefined) return { pod, time: "", text: line };
  return { pod, time: `${utc}.${fraction.padEnd(9, "0")}Z`, text: line.slice(stamp.length) };
}
