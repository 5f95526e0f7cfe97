// Gives a local program access to a cluster: a forwarded port for each member, and the cluster's credentials as ETCDCTL_*
// variables. No secret appears on a command line.

import { once } from "node:events";
import { createServer } from "node:net";
import { connect, createServer as createTlsServer, type TLSSocket } from "node:tls";
import { createPki } from "../../../node/common/pki/issuer.ts";
import type { MemberStatus } from "../../api/cluster-status.ts";
import { isStatus } from "../../kube/client.ts";
import { kinds } from "../../kube/objects.ts";
import { credentialsRefOf, rootPasswordRefOf } from "../../model/accounts.ts";
import { clusterBindingNameOf, type Entries, userBindingNameOf } from "../../model/bindings.ts";
import { clientPort, hostOf, loginKeys, metricsPort } from "../../model/names.ts";
import type { Cluster, User } from "../../model/objects.ts";
import { hasTls } from "../../model/tls-names.ts";
import { type Api, explain } from "../api.ts";
import type { Context } from "../command.ts";
import { namesText } from "../text.ts";
import { privateFile } from "./child.ts";
import { forward, openTunnel } from "./tunnel.ts";

const dayMs = 86_400_000;
/** Matches the etcdctl variables that are dropped from the user's environment, since they refer to another cluster. */
const connectionVariable =
  /^ETCDCTL_(ENDPOINTS|CACERT|CERT|KEY|USER|PASSWORD|CLUSTER|AUTH_JWT_TOKEN|INSECURE_.*|DISCOVERY_.*)$/;

/** Returns the member with this name. Throws an Error that lists the members otherwise. */
export function memberNamed({ metadata, status }: Cluster, name: string): MemberStatus {
  const members = status?.members ?? [];
  const member = members.find((one) => one.name === name);
  if (member !== undefined) return member;
  throw new Error(
    `cluster ${metadata.name} has no member "${name}"; it has: ${namesText(members.map((one) => one.name))}`,
  );
}

/** Returns the healthy voters, leader first. Without quorum, returns the members that still serve serializable reads. */
export function servingMembers({ status }: Cluster): readonly string[] {
  const voters = (status?.members ?? []).filter(({ role }) => role !== "Learner");
  // The status may be outdated, so members that were unreachable are the last resort.
  const best = [["Healthy"], ["Lagging", "LoginRefused"], ["Starting", "Unreachable"]]
    .map((states) => voters.filter(({ health }) => states.includes(health)))
    .find((some) => some.length > 0);
  const ordered = best?.toSorted((a, b) => Number(b.role === "Leader") - Number(a.role === "Leader"));
  return ordered?.map(({ name }) => name) ?? [];
}

/** Resolves with the result of the first member for which `request` succeeds. Rejects with the first member's error. */
export async function tryMembers<T>(
  { metadata }: Cluster,
  members: readonly string[],
  request: (member: string) => Promise<T>,
): Promise<T> {
  if (members.length === 0)
    throw new Error(
      `no member of ${metadata.name} is running; see "kubectl etcdlike status ${metadata.name}"`,
    );
  return Promise.any(members.map(request)).catch(({ errors: [error] }: AggregateError) => {
    throw new Error(`cannot forward a port to ${members[0]}: ${explain(error)}`);
  });
}

/** Resolves with the decoded entries of a Secret. */
export async function secretOf(api: Api, name: string): Promise<Entries> {
  const { data = {} } = await api.get<{ data?: Entries }>(kinds.secret, name);
  return Object.fromEntries(
    Object.entries(data).map(([key, text]) => [key, Buffer.from(text, "base64").toString()]),
  );
}

/**
 * Forwards a port to each member, or with `isSingle` to the first member that responds. Resolves with the environment
 * for a client. The ports and the credential files last until the process exits.
 */
export async function connectTo(
  { api, given, environment }: Context,
  cluster: Cluster,
  { members, isSingle = false }: { readonly members: readonly string[]; readonly isSingle?: boolean },
): Promise<NodeJS.ProcessEnv> {
  const entries = await credentialsOf(api, cluster, given.text("etcd-user"));
  // A test tunnel reports a missing RBAC permission now, whereas the child process would only time out.
  const responding = await tryMembers(cluster, members, async (member) => {
    (await openTunnel(api, member, metricsPort)).destroy();
    return member;
  });
  const isTls = (member: string) =>
    hasTls(cluster, "client") && !cluster.status?.plaintextMembers?.includes(member);
  // etcdctl uses one scheme for all endpoints.
  const chosen = isSingle ? [responding] : members.filter((member) => isTls(member) === isTls(responding));
  const proxy =
    isTls(responding) && cluster.spec.tls.client.source === "Secret"
      ? await createTlsProxy(api, cluster, entries)
      : undefined;
  const plain = (member: string) =>
    forward(member, { server: createServer(), event: "connection" }, () =>
      openTunnel(api, member, clientPort),
    );
  const ports = await Promise.all(chosen.map(proxy?.forwardTo ?? plain));
  const files = isTls(responding) ? (proxy?.entries ?? entries) : {};
  const fileOf = (key: string) => files[key] && privateFile(key, files[key]);
  return {
    ...withoutConnection(environment),
    ETCDCTL_ENDPOINTS: ports
      .map((port) => `${isTls(responding) ? "https" : "http"}://127.0.0.1:${port}`)
      .join(),
    ETCDCTL_CACERT: fileOf("ca.crt"),
    ETCDCTL_CERT: fileOf("tls.crt"),
    ETCDCTL_KEY: fileOf("tls.key"),
    ...(entries["password"] && { ETCDCTL_USER: entries["username"], ETCDCTL_PASSWORD: entries["password"] }),
  };
}

/** Returns the user's environment for a client that connects through a forwarded port. */
export function withoutConnection(environment: NodeJS.ProcessEnv): NodeJS.ProcessEnv {
  const kept = Object.entries(environment).filter(([name]) => !connectionVariable.test(name));
  return { ETCDCTL_DIAL_TIMEOUT: "10s", ...Object.fromEntries(kept) };
}

/** Returns the credentials from the binding Secret and the cluster's other Secrets; none without TLS and auth. */
async function credentialsOf(api: Api, cluster: Cluster, user: string | undefined): Promise<Entries> {
  const { tls, auth } = cluster.spec;
  if (user !== undefined) {
    const { name } = (await api.get<User>(kinds.user, user)).spec.clusterRef;
    if (name !== cluster.metadata.name)
      throw new Error(`EtcdLikeUser ${user} belongs to cluster ${name}, not to ${cluster.metadata.name}`);
  }
  const name = user === undefined ? clusterBindingNameOf(cluster) : userBindingNameOf({ name: user });
  const needsBinding = hasTls(cluster, "client") || auth?.enabled === true || user !== undefined;
  const entries = { ...(needsBinding && (await bindingOf(api, name))) };
  if (tls.client.mode === "Mutual" && tls.client.secretName !== undefined) {
    // The members' own certificate would authenticate as its common name, not as this user.
    if (user !== undefined && entries["password"] === undefined)
      throw new Error(
        `EtcdLikeUser ${user} authenticates with a certificate that you issue, which no binding Secret holds`,
      );
    const { "tls.crt": certificate = "", "tls.key": key = "" } = await secretOf(api, tls.client.secretName);
    Object.assign(entries, { "tls.crt": certificate, "tls.key": key });
  }
  if (user === undefined && entries["password"] === undefined && credentialsRefOf(cluster) !== undefined) {
    const { secret, user: root, passwordKey = loginKeys.password } = rootPasswordRefOf(cluster);
    const login = await secretOf(api, secret);
    Object.assign(entries, { username: login[loginKeys.name] ?? root, password: login[passwordKey] ?? "" });
  }
  return entries;
}

function bindingOf(api: Api, name: string): Promise<Entries> {
  return secretOf(api, name).catch((error) => {
    if (!isStatus(error, 404)) throw error;
    throw new Error(
      `the binding Secret ${name} does not exist yet; the cluster's BindingsReady condition says why`,
    );
  });
}

/**
 * A user-provided certificate need not be valid for 127.0.0.1, and etcdctl has no flag for the server name. The plugin
 * therefore verifies the member under its real name, and serves the client with a temporary certificate.
 */
async function createTlsProxy(api: Api, cluster: Cluster, entries: Entries) {
  const pki = createPki();
  const validity = { notBeforeMs: Date.now() - dayMs, notAfterMs: Date.now() + 365 * dayMs };
  const ca = await pki.createCa("kubectl-etcdlike CA", validity);
  const own = await pki.issue(ca, { commonName: "kubectl-etcdlike", hosts: ["127.0.0.1"], ...validity });
  const local = {
    ca: ca.certPem,
    cert: own.certPem,
    key: own.keyPem,
    requestCert: true,
    ALPNProtocols: ["h2", "http/1.1"],
  };
  const forwardTo = (member: string) =>
    forward(
      member,
      { server: createTlsServer(local), event: "secureConnection" },
      async (client: TLSSocket) => {
        const upstream = connect({
          socket: await openTunnel(api, member, clientPort),
          servername: hostOf(cluster, member),
          ALPNProtocols: [client.alpnProtocol || "http/1.1"],
          ca: entries["ca.crt"],
          cert: entries["tls.crt"],
          key: entries["tls.key"],
          allowPartialTrustChain: true,
        });
        await once(upstream, "secureConnect", { signal: AbortSignal.timeout(api.timeoutMs) }).catch(
          (error) => {
            upstream.destroy();
            throw error;
          },
        );
        return upstream;
      },
    );
  const files: Entries = { "ca.crt": ca.certPem, "tls.crt": own.certPem, "tls.key": own.keyPem };
  return { forwardTo, entries: files };
}
