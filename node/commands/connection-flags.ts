// etcdctl's connection flags and variables, for the commands that inspect a running cluster.

import { type ClusterAccess, firstResponding } from "../common/etcd-client/member-client.ts";
import type { Environment } from "../config/sources.ts";
import { parseBoolean, parseDurationMs } from "../config/values.ts";
import { services } from "../wire/services.ts";
import { clusterFlags, clusterOf } from "./archive-flags.ts";
import { type OfflineArguments, type OfflineFlags, OfflineUsageError } from "./offline-flags.ts";

export const connectionHelp = `Connection options, as in etcdctl. Each can also be set as an ETCDCTL_* variable:
  --endpoints URL,...         client URLs of the cluster's members (default "127.0.0.1:2379")
  --cacert, --cert, --key FILE
                              CA bundle, client certificate and private key
  --user NAME[:PASSWORD], --password PASSWORD
                              credentials, if authentication is enabled
  --cluster                   use the client URLs of all members in the member list
  --insecure-transport=false  use TLS for endpoints without a scheme, even without a certificate flag
  --insecure-skip-tls-verify  accept any server certificate
  --dial-timeout DURATION     time after which a member counts as not responding (default "2s")
  --command-timeout DURATION  deadline of a request that does not scan keys (default "5s")
  --keepalive-time, --keepalive-timeout DURATION
                              time between pings, and time to wait for their responses (default "30s" and "20s")
`;

const text = { kind: "string", default: "" } as const;
const toggle = { kind: "boolean", default: "false" } as const;

export const connectionFlags: OfflineFlags = {
  ...clusterFlags,
  ...{ cluster: toggle, "insecure-transport": toggle, "insecure-skip-tls-verify": toggle },
  ...{ "dial-timeout": text, "command-timeout": text, "keepalive-time": text, "keepalive-timeout": text },
};

export interface Connection extends ClusterAccess {
  readonly commandTimeoutMs: number;
  readonly dialTimeoutMs: number;
  readonly usesMemberList: boolean;
}

/** Throws OfflineUsageError for a wrong value. */
export function connectionOf(given: OfflineArguments, environment: Environment): Connection {
  const setting = <T>(
    name: string,
    usual: string,
    expected: string,
    parse: (text: string) => T | undefined,
  ): T => {
    const variable = `ETCDCTL_${name.toUpperCase().replaceAll("-", "_")}`;
    const value = given.has(name) ? given.text(name) : environment[variable] || usual;
    const parsed = parse(value);
    if (parsed !== undefined) return parsed;
    throw new OfflineUsageError(
      `${given.has(name) ? `--${name}` : variable} must be ${expected}, not "${value}"`,
    );
  };
  const isSet = (name: string, usual = "false") =>
    setting(name, usual, "true or false", (value) => {
      const parsed = parseBoolean(value);
      return parsed.ok ? parsed.value : undefined;
    });
  const durationMs = (name: string, usual: string) =>
    setting(name, usual, "a duration from 1ms to 24h, such as 5s", (value) => {
      const parsed = parseDurationMs(value);
      return parsed.ok && parsed.value >= 1 && parsed.value <= 24 * 3_600_000
        ? Math.round(parsed.value)
        : undefined;
    });
  const skipsVerification = isSet("insecure-skip-tls-verify");
  const { endpoints, access } = clusterOf(
    given,
    { ...environment, ETCDCTL_ENDPOINTS: environment["ETCDCTL_ENDPOINTS"] || "127.0.0.1:2379" },
    skipsVerification || !isSet("insecure-transport", "true"),
  );
  const keepalive = {
    timeMs: durationMs("keepalive-time", "30s"),
    timeoutMs: durationMs("keepalive-timeout", "20s"),
  };
  return {
    endpoints,
    access: { ...access, tls: access.tls && { ...access.tls, skipsVerification }, keepalive },
    commandTimeoutMs: durationMs("command-timeout", "5s"),
    dialTimeoutMs: durationMs("dial-timeout", "2s"),
    usesMemberList: isSet("cluster"),
  };
}

/** With --cluster, replaces the endpoints by one client URL of each member that has started. Rejects if no member responds. */
export async function withMembers(connection: Connection): Promise<Connection> {
  if (!connection.usesMemberList) return connection;
  const { client, result } = await firstResponding(connection, (one) =>
    one.call(services.cluster.memberList, { linearizable: false }, shortTimeoutMs(connection)),
  );
  client.close();
  const scheme = client.endpoint.slice(0, client.endpoint.indexOf(":") + 1);
  const endpoints = result.members.flatMap(
    ({ clientURLs }) => clientURLs.find((url) => url.startsWith(scheme)) ?? clientURLs.slice(0, 1),
  );
  return endpoints.length === 0 ? connection : { ...connection, endpoints };
}

/** The first request to a member includes the time to connect. */
export function shortTimeoutMs({ dialTimeoutMs, commandTimeoutMs }: Connection): number {
  return dialTimeoutMs + commandTimeoutMs;
}
