// The only parser of connection flags, which match etcdctl's flags and variables. Invalid values throw UsageError.

import type { Arguments, Flag, Flags } from "../common/cli/flags.ts";
import {
  type ClusterAccess,
  firstResponding,
  type Login,
  RequestError,
  withClient,
} from "../common/etcd-client/member-client.ts";
import { hexId } from "../lib/ids.ts";
import { plainLine } from "../lib/text/plain-text.ts";
import type { MemberListResponse } from "../wire/rpc.ts";
import { services } from "../wire/services.ts";
import { type Context, fail, type Terminal } from "./command.ts";

const etcdctlFlags = {
  endpoints: { value: "URL,...", help: "client URLs of the cluster's members" },
  cacert: { value: "FILE", help: "CA bundle for https endpoints" },
  cert: { value: "FILE", help: "client certificate" },
  key: { value: "FILE", help: "private key of the client certificate" },
  user: { value: "NAME[:PASSWORD]", help: "user, if authentication is enabled" },
  password: { value: "PASSWORD", help: "password of that user" },
  "insecure-transport": { default: "true", help: "with =false, endpoints without a scheme always use TLS" },
  "insecure-skip-tls-verify": { help: "accept any server certificate" },
  "dial-timeout": { value: "DURATION", default: "2s", help: "time allowed for connecting to a member" },
  "command-timeout": { value: "DURATION", default: "5s", help: "time allowed for a short request" },
  "keepalive-time": { value: "DURATION", default: "30s", help: "time between pings" },
  "keepalive-timeout": { value: "DURATION", default: "20s", help: "time to wait for the response to a ping" },
  "max-request-bytes": { value: "N", help: "largest request to send (default: no limit)" },
  "max-recv-bytes": { value: "N", help: "largest response to accept (default: no limit)" },
  cluster: { help: "use the client URLs of all members in the member list" },
  // `connectionOf` rejects the first two, and the others change neither the target nor the result without them.
  "discovery-srv": { value: "DOMAIN", short: "d", help: "" },
  "auth-jwt-token": { value: "TOKEN", help: "" },
  "discovery-srv-name": { value: "NAME", help: "" },
  "insecure-discovery": { help: "" },
  debug: { help: "" },
} satisfies Flags;

/** Aliases for etcdctl's TLS flags, with the names that the etcd server uses. */
const aliases = { cacert: "trusted-ca-file", cert: "cert-file", key: "key-file" };

export const withVariable = (name: string, flag: Flag): Flag => ({
  ...flag,
  variable: `ETCDCTL_${name.toUpperCase().replaceAll("-", "_")}`,
});

export const connectionFlags: Flags = Object.fromEntries([
  ...Object.entries(etcdctlFlags).map(([name, flag]) => [name, withVariable(name, flag)]),
  ...Object.entries(aliases).map(([name, alias]) => [
    alias,
    { value: "FILE", help: `etcd's name for etcdctl's --${name}` },
  ]),
]);

/** The connection flags with localhost as the default endpoint, which is safe for commands that only read by default. */
export const localConnectionFlags: Flags = {
  ...connectionFlags,
  endpoints: withVariable("endpoints", { ...etcdctlFlags.endpoints, default: "127.0.0.1:2379" }),
};

export interface Connection extends ClusterAccess {
  /** The deadline of a request that does not scan keys. */
  readonly commandTimeoutMs: number;
  /** In the console, a member that does not report its status within this time counts as not responding. */
  readonly dialTimeoutMs: number;
}

/** Throws UsageError if one of these flags of etcdctl, or its variable, is set. */
export function rejectUnsupported(given: Arguments, names: readonly string[], advice = "use etcdctl"): void {
  for (const name of names)
    if ((given.value(name) ?? "false") !== "false")
      fail(`${given.sourceOf(name)} is not supported: ${advice}`);
}

/** An endpoint without a scheme uses TLS if any TLS flag is set. */
export function connectionOf(given: Arguments): Connection {
  rejectUnsupported(given, ["discovery-srv"], "remove it, and list the members in --endpoints");
  rejectUnsupported(given, ["auth-jwt-token"], "remove it, and authenticate with --user or --cert");
  // Error messages use the flag names that the user typed: etcdctl's or the aliases.
  const usesAliases = Object.values(aliases).some((alias) => given.has(alias));
  const flagOf = (name: keyof typeof aliases) =>
    given.value(aliases[name]) || (usesAliases && !given.value(name)) ? aliases[name] : name;
  const flags = [flagOf("cacert"), flagOf("cert"), flagOf("key")] as const;
  const [caFile, certFile, keyFile] = flags.map((name) => given.value(name));
  const skipsVerification = given.isSet("insecure-skip-tls-verify");
  const hasTls =
    skipsVerification || !given.isSet("insecure-transport") || (caFile ?? certFile ?? keyFile) !== undefined;
  const endpoints = (given.list("endpoints").join() || (given.text("endpoints") ?? ""))
    .split(",")
    .map((one) => one.trim().replace(/\/$/, ""))
    .filter(Boolean)
    .map((one) => (one.includes("://") ? one : `${hasTls ? "https" : "http"}://${one}`));
  if (endpoints.length === 0) fail("--endpoints is required");
  const durationMs = (name: string) => given.durationMs(name, "1ms", "24h");
  const timeouts = {
    commandTimeoutMs: durationMs("command-timeout"),
    dialTimeoutMs: durationMs("dial-timeout"),
  };
  const isUnset = (name: "dial-timeout" | "command-timeout") =>
    given.text(name) === etcdctlFlags[name].default;
  const access = {
    tls: hasTls ? { caFile, certFile, keyFile, flags, skipsVerification } : undefined,
    login: loginOf(given),
    keepalive: { timeMs: durationMs("keepalive-time"), timeoutMs: durationMs("keepalive-timeout") },
    options: {
      "grpc.max_send_message_length": given.integer("max-request-bytes", 0) || -1,
      "grpc.max_receive_message_length": given.integer("max-recv-bytes", 0) || -1,
    },
    // If neither timeout flag is set, use the client's longer default, which allows for a login on a busy member.
    timeoutMs: isUnset("dial-timeout") && isUnset("command-timeout") ? undefined : shortTimeoutMs(timeouts),
  };
  return { endpoints, access, ...timeouts };
}

/** As in etcdctl, --user is not split at a colon if --password is set. */
export function loginOf(given: Arguments): Login | undefined {
  const [user, password] = [given.value("user"), given.value("password")];
  if (user === undefined) return undefined;
  if (password !== undefined) return { name: user, password };
  const colon = user.indexOf(":");
  if (colon < 0) fail("--user needs a password: NAME:PASSWORD, or --password");
  return { name: user.slice(0, colon), password: user.slice(colon + 1) };
}

/** What the member at an endpoint says about itself. */
export interface EndpointView {
  readonly endpoint: string;
  readonly list: MemberListResponse;
  /** The start time of its process, if that is known. */
  readonly startSeconds?: number | undefined;
}

/** Describes the endpoints if they belong to more than one cluster. */
export function describeSeparateClusters(views: readonly EndpointView[]): string | undefined {
  const urlsOf = ({ list }: EndpointView, id: bigint | undefined) =>
    list.members.find(({ ID }) => ID === id)?.clientURLs.join() || undefined;
  const differ = <T>(a: T, b: T) => a !== undefined && b !== undefined && a !== b;
  const areSeparate = (a: EndpointView, b: EndpointView) => {
    const { clusterId, memberId } = b.list.header ?? {};
    // Clusters that were restored with the same flags have the same IDs, but their own processes and client URLs.
    return (
      differ(a.list.header?.clusterId, clusterId) ||
      differ(urlsOf(a, memberId), urlsOf(b, memberId)) ||
      (a.list.header?.memberId === memberId && differ(a.startSeconds, b.startSeconds))
    );
  };
  if (!views.some((a) => views.some((b) => areSeparate(a, b)))) return undefined;
  const names = views.map(
    ({ endpoint, list }) => `${endpoint} (cluster ID ${hexId(list.header?.clusterId ?? 0n)})`,
  );
  return `the endpoints belong to separate clusters: ${names.join(", ")}`;
}

/** Asks the endpoints that respond within the dial timeout. */
async function separateClustersOf({
  endpoints,
  access,
  dialTimeoutMs,
}: Connection): Promise<string | undefined> {
  const ask = (endpoint: string) =>
    withClient(endpoint, access, async (client) => {
      const stop = AbortSignal.timeout(dialTimeoutMs);
      return [
        {
          endpoint,
          list: await client.call(services.cluster.memberList, { linearizable: false }, dialTimeoutMs, stop),
        },
      ];
    }).catch((error: unknown) => {
      // The command itself reports an endpoint that it needs and cannot use.
      if (error instanceof RequestError) return [];
      throw error;
    });
  return describeSeparateClusters(endpoints.length < 2 ? [] : (await Promise.all(endpoints.map(ask))).flat());
}

export async function warnOfSeparateClusters({ write }: Terminal, connection: Connection): Promise<void> {
  const text = await separateClustersOf(connection);
  if (text !== undefined) write(2, `Warning: ${plainLine(text)}\n`);
}

/** For commands that must not guess which history is meant. */
export async function rejectSeparateClusters(connection: Connection): Promise<void> {
  const text = await separateClustersOf(connection);
  if (text !== undefined) throw new Error(`${text}. Pass the endpoints of only one of them`);
}

/** With --cluster, replaces the endpoints by one client URL of each member that has started. Rejects if no member responds. */
export async function withMembers(
  context: Context,
  connection = connectionOf(context.given),
): Promise<Connection> {
  const { given } = context;
  await warnOfSeparateClusters(context, connection);
  if (!given.isSet("cluster")) return connection;
  const { client, result } = await firstResponding(connection, (one) =>
    one.call(services.cluster.memberList, { linearizable: false }, shortTimeoutMs(connection)),
  );
  client.close();
  const endpoints = result.members.flatMap(
    ({ clientURLs }) => urlLike(client.endpoint, clientURLs) ?? clientURLs.slice(0, 1),
  );
  return endpoints.length === 0 ? connection : { ...connection, endpoints };
}

/** Returns the first of a member's client URLs that has the scheme of `endpoint`, so that the same TLS settings apply. */
export function urlLike(endpoint: string, clientUrls: readonly string[]): string | undefined {
  const scheme = endpoint.slice(0, endpoint.indexOf(":") + 1);
  return clientUrls.find((url) => url.startsWith(scheme));
}

/** Returns the timeout for a short request, plus the dial timeout, because the first request must also connect. */
export function shortTimeoutMs(timeouts: Pick<Connection, "dialTimeoutMs" | "commandTimeoutMs">): number {
  return timeouts.dialTimeoutMs + timeouts.commandTimeoutMs;
}
