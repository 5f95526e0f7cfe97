// The command `etcdlike status`: the console's Overview as one table, with the same judgement.

import { tableText } from "../../common/cli/table.ts";
import { humanBytes } from "../../lib/text/human-bytes.ts";
import { plainLine } from "../../lib/text/plain-text.ts";
import { type Command, formatFlag } from "../command.ts";
import { type Connection, connectionOf, localConnectionFlags, withVariable } from "../connection.ts";
import type { MemberRow, Overview } from "./calls.ts";
import { Cluster } from "./cluster/cluster.ts";
import { Identity } from "./cluster/identity.ts";
import { Monitor } from "./cluster/monitor.ts";
import { withHashes } from "./problems.ts";

const exitCodes = { healthy: 0, unhealthy: 1, unknown: 3 } as const;

export const status: Command = {
  synopsis: "[flags]",
  summary: "Shows the members, the leader and the problems of a cluster of etcdlike or etcd.",
  details: `The cluster is healthy if every member serves a read and a test entry is committed through every voter. No key is written.
The exit code is 0 if the cluster is healthy, 1 if it has a problem, and 3 if no problem was found but something could
not be checked. Members that are not in --endpoints are contacted at their advertised client URLs.`,
  wordCount: [0, 0],
  flags: {
    "write-out": withVariable("write-out", { help: "", ...formatFlag["write-out"] }),
    "compare-hashes": { help: "also compare the KV hashes, for which each member reads its whole store" },
    ...localConnectionFlags,
    cluster: withVariable("cluster", { default: "true", help: "with =false, contact only --endpoints" }),
  },
  async run({ given }) {
    const isJson = given.choice("write-out", ["table", "simple", "json"]) === "json";
    const connection = connectionOf(given);
    const more = given.isSet("cluster")
      ? otherEndpoints(await withMonitor(connection, (monitor) => monitor.members()), connection)
      : [];
    const endpoints = [...connection.endpoints, ...more];
    const { overview, hashes } = await withMonitor({ ...connection, endpoints }, async (monitor) => {
      const overview = await monitor.overview();
      const hashes = given.isSet("compare-hashes") ? await monitor.compareHashes() : undefined;
      return { overview: hashes === undefined ? overview : withHashes(overview, hashes), hashes };
    });
    const { samples: _, ...facts } = overview;
    const health = facts.problems.length > 0 ? "unhealthy" : facts.notes.length > 0 ? "unknown" : "healthy";
    const stdout = isJson ? `${JSON.stringify({ health, ...facts, hashes })}\n` : textOf(overview);
    return { exitCode: exitCodes[health], stdout, stderr: "" };
  },
};

function withMonitor<T>(connection: Connection, use: (monitor: Monitor) => Promise<T>): Promise<T> {
  const cluster = new Cluster(connection);
  return use(new Monitor(cluster, new Identity(cluster))).finally(() => cluster.close());
}

/** Returns the URLs of the members that were not contacted. A password that was sent over TLS is not sent without it. */
function otherEndpoints(members: readonly MemberRow[], { endpoints }: Connection): readonly string[] {
  const pattern = endpoints.some((one) => one.startsWith("https:"))
    ? /^https:\/\/.+:\d+$/
    : /^https?:\/\/.+:\d+$/;
  const unchecked = members.filter(({ status, error }) => status === undefined && error === "");
  return [...new Set(unchecked.map(({ url }) => url))].filter(
    (url) => pattern.test(url) && !endpoints.includes(url),
  );
}

function textOf({ members, alarms, problems, notes, hints, revision }: Overview): string {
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
  const healthy = `Healthy: every member serves reads, and the cluster commits. The revision is ${revision}.`;
  const lines = [...hints.map((hint) => `Hint: ${hint}`), ...(findings.length === 0 ? [healthy] : findings)];
  return `${tableText([headings, ...rows])}\n${lines.map(plainLine).join("\n")}\n`;
}
