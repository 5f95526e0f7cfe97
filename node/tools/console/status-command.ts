// The command `etcdlike status`: the console's Overview as one table, with the same judgement.

import { tableText } from "../../common/cli/table.ts";
import { humanBytes } from "../../lib/text/human-bytes.ts";
import { plainLine } from "../../lib/text/plain-text.ts";
import { type Command, formatFlag } from "../command.ts";
import { type Connection, connectionOf, localConnectionFlags, withVariable } from "../connection.ts";
import type { Overview } from "./calls.ts";
import { ClusterSource } from "./cluster/cluster-source.ts";

const exitCodes = { healthy: 0, unhealthy: 1, unknown: 3 } as const;

export const status: Command = {
  synopsis: "[flags]",
  summary: "Shows the members, the leader and the problems of a cluster of etcdlike or etcd.",
  details: `The exit code is 0 if the cluster is healthy, 1 if it has a problem, and 3 if no problem was found but something could
not be checked. Members that are not in --endpoints are contacted at their advertised client URLs.`,
  wordCount: [0, 0],
  flags: {
    "write-out": withVariable("write-out", { help: "", ...formatFlag["write-out"] }),
    ...localConnectionFlags,
    cluster: withVariable("cluster", { default: "true", help: "with =false, contact only --endpoints" }),
  },
  async run({ given }) {
    const isJson = given.choice("write-out", ["table", "simple", "json"]) === "json";
    const connection = connectionOf(given);
    let overview = await overviewOf(connection);
    const more = given.isSet("cluster") ? otherEndpoints(overview, connection) : [];
    if (more.length > 0)
      overview = await overviewOf({ ...connection, endpoints: [...connection.endpoints, ...more] });
    const { samples: _, ...facts } = overview;
    const health = facts.problems.length > 0 ? "unhealthy" : facts.notes.length > 0 ? "unknown" : "healthy";
    const stdout = isJson ? `${JSON.stringify({ health, ...facts })}\n` : textOf(overview);
    return { exitCode: exitCodes[health], stdout, stderr: "" };
  },
};

function overviewOf(connection: Connection): Promise<Overview> {
  const source = new ClusterSource(connection);
  return source.overview().finally(() => source.close());
}

/** Returns the URLs of the members that were not contacted. A password that was sent over TLS is not sent without it. */
function otherEndpoints({ members }: Overview, { endpoints }: Connection): readonly string[] {
  const pattern = endpoints.some((one) => one.startsWith("https:"))
    ? /^https:\/\/.+:\d+$/
    : /^https?:\/\/.+:\d+$/;
  const unchecked = members.filter(({ status, error }) => status === undefined && error === "");
  return [...new Set(unchecked.map(({ url }) => url))].filter(
    (url) => pattern.test(url) && !endpoints.includes(url),
  );
}

function textOf({ members, alarms, problems, notes, revision }: Overview): string {
  const hasLeader = members.some(({ role, status }) => role === "leader" && status);
  const rows = members.map(({ name, id, url, role, status, error }) => [
    name,
    id || undefined,
    url || undefined,
    error ? "not responding" : status ? role : `${role} (not checked)`,
    status?.version,
    status?.term,
    hasLeader ? status?.lag : undefined,
    status && humanBytes(status.sizeBytes),
    status?.quotaBytes
      ? `${Math.round((100 * status.sizeBytes) / status.quotaBytes)}% of ${humanBytes(status.quotaBytes)}`
      : undefined,
    alarms.flatMap(({ member, alarm }) => (member === name ? alarm : [])).join() || undefined,
  ]);
  const headings = [
    "NAME",
    "ID",
    "CLIENT URL",
    "ROLE",
    "VERSION",
    "TERM",
    "LAG",
    "DB SIZE",
    "QUOTA",
    "ALARMS",
  ];
  const findings = [
    ...problems.map(({ severity, text }) => `${severity === "critical" ? "Critical" : "Warning"}: ${text}`),
    ...notes.map((note) => `Note: ${note}`),
  ];
  const healthy = `Healthy: all members respond and have the same leader. The revision is ${revision}.`;
  return `${tableText([headings, ...rows])}\n${findings.map(plainLine).join("\n") || healthy}\n`;
}
