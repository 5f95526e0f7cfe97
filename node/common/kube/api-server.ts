// Connects to the API server with the credentials and proxy that kubectl would use. client-node loads the certificates
// and provides the HTTP agents. It knows nothing of etcd. test/k8s/plugin-*.test.ts compare it with kubectl.

import { existsSync } from "node:fs";
import type { Agent, RequestOptions } from "node:https";
import { isIP } from "node:net";
import * as tls from "node:tls";
import { type Arguments, UsageError } from "../cli/flags.ts";
import { readTextFile } from "../lib.ts";
import { isStatus } from "./client.ts";
import { type Fields, isTrue, readKubeconfigs, resolveContext } from "./kubeconfig.ts";
import { type Credential, execCredential, isExpired, oidcCredential } from "./login.ts";
import { allowPendingHandshake, hostOf, proxyOf } from "./proxy.ts";
import { createTransport, separateCas, type Transport } from "./transport.ts";

export interface ApiServer {
  readonly namespace: string;
  /** Runs `send`, and once more with new credentials if the API server rejects the old ones. */
  send<T>(send: (transport: Transport) => Promise<T>): Promise<T>;
}

/** Rejects with an Error when a kubeconfig cannot be read or names no usable server. */
export async function apiServerOf(
  given: Arguments,
  environment: NodeJS.ProcessEnv,
  userAgent: string,
): Promise<ApiServer> {
  const config = new (await import("@kubernetes/client-node")).KubeConfig();
  let selected = resolveContext(readKubeconfigs(given, environment), given);
  if (selected.cluster["server"] === undefined && environment["KUBERNETES_SERVICE_HOST"]) {
    config.loadFromCluster();
    selected = resolveContext([{ dir: "/", content: JSON.parse(config.exportConfig()) }], given);
  }
  const { cluster, user, namespace } = selected;
  const [server, impersonation] = [serverOf(cluster, user, given), impersonationOf(user)];
  const isTls = server.protocol === "https:";
  const skipsVerify = isTrue(cluster["insecure-skip-tls-verify"]);
  const proxy = proxyOf(server, cluster["proxy-url"], environment);
  // client-node rejects a plain HTTP server, such as `kubectl proxy`, unless TLS verification is off.
  const own = { server: server.href, "proxy-url": proxy, "insecure-skip-tls-verify": skipsVerify || !isTls };
  // A kubeconfig's credentials are never sent without TLS.
  const { exec, as: _, tokenFile, ...fixed }: Fields = isTls ? user : { token: given.text("token") };
  const isOidc = fixed["auth-provider"]?.name === "oidc";
  const users = [{ name: "own", user: isOidc ? { ...fixed, "auth-provider": null } : fixed }];
  const contexts = [{ name: "own", context: { cluster: "own", user: "own" } }];
  const clusters = [{ name: "own", cluster: { ...cluster, ...own } }];
  config.loadFromString(JSON.stringify({ clusters, users, contexts, "current-context": "own" }));
  if (!cluster["certificate-authority"] && !cluster["certificate-authority-data"])
    tls.setDefaultCACertificates([...tls.getCACertificates(), ...tls.getCACertificates("system")]);

  let cached: Credential | undefined;
  let pending: Promise<Credential> | undefined;
  async function credentialOf(options: RequestOptions): Promise<Credential> {
    if (tokenFile !== undefined) return { token: readToken(tokenFile, fixed["token"]) };
    if (!isOidc && (exec === undefined || fixed["token"] || options.auth || options.cert)) return {};
    if (cached !== undefined && !isExpired(cached)) return cached;
    // Concurrent requests share one login.
    pending ??= isOidc
      ? oidcCredential(user, given, environment)
      : execCredential(exec ?? {}, clusterInfoOf(cluster, options.ca), environment);
    cached = await pending.finally(() => {
      pending = undefined;
    });
    return cached;
  }

  async function apply(options: RequestOptions): Promise<void> {
    await config.applyToHTTPSOptions(options);
    const { token, clientCertificateData, clientKeyData } = await credentialOf(options);
    Object.assign(options.headers ?? {}, token && { Authorization: `Bearer ${token}` }, impersonation);
    const certificate = { cert: clientCertificateData || options.cert, key: clientKeyData || options.key };
    configureAgent({ ...options, ...certificate }, cluster, server, proxy);
  }

  const applyToHTTPSOptions = (options: RequestOptions) =>
    apply(options).catch((cause) => {
      throw new Error("cannot get the credentials for the API server", { cause });
    });
  const access = { getCurrentCluster: () => ({ server: server.href }), applyToHTTPSOptions };
  const transport = createTransport(access, { userAgent, usesProxy: true });
  return {
    namespace,
    send(send) {
      const used = cached;
      return send(transport).catch((error) => {
        if (!isStatus(error, 401)) throw error;
        if (cached === used) cached = undefined;
        return send(transport);
      });
    },
  };
}

function configureAgent(options: RequestOptions, cluster: Fields, server: URL, proxy?: string): void {
  // Without these options, client-node would keep its first client certificate, and verify localhost over SOCKS.
  const [agent, name] = [options.agent as Agent, cluster["tls-server-name"] ?? hostOf(server)];
  Object.assign(agent.options, {
    cert: options.cert,
    key: options.key,
    ca: separateCas(options.ca),
    servername: isIP(name) === 0 ? name : "",
    allowPartialTrustChain: true,
    // client-node's HTTP proxy agent needs the brackets around an IPv6 address.
    ...(proxy?.startsWith("http") && { host: server.hostname }),
    checkServerIdentity: (_: string, shown: tls.PeerCertificate) => tls.checkServerIdentity(name, shown),
  });
  // As in kubectl, the cluster's CA is also trusted for an https proxy.
  const ca = options.ca && [options.ca, ...tls.getCACertificates()];
  Object.assign(agent, {
    keepAlive: !proxy,
    proxyRequestOptions: { ca, rejectUnauthorized: !isTrue(cluster["insecure-skip-tls-verify"]) },
  });
  if (proxy && server.protocol === "https:") allowPendingHandshake(agent);
}

/** A server address without a scheme uses https only if --server or a TLS setting is given. */
function serverOf(cluster: Fields, user: Fields, given: Arguments): URL {
  if (cluster["server"] === undefined)
    throw new Error(
      "no API server is configured: set KUBECONFIG, or pass --kubeconfig, --context or --server",
    );
  const names = Object.entries({ ...cluster, ...user }).flatMap(([name, value]) => (value ? [name] : []));
  const isTls = given.text("server") || /certificate|tls-verify/.test(names.join());
  const server = String(cluster["server"]).replace(/^(?!\w+:\/\/)/, isTls ? "https://" : "http://");
  if (/^https?:\/\//.test(server) && URL.canParse(server)) return new URL(server);
  throw new Error(`the address of the API server must be an http or https URL, not "${server}"`);
}

function impersonationOf(user: Fields): Readonly<Record<string, string[]>> {
  const all: Record<string, unknown> = { User: user["as"], Uid: user["as-uid"], Group: user["as-groups"] };
  for (const [key, values] of Object.entries(user["as-user-extra"] ?? {}))
    all[`Extra-${encodeURIComponent(key).replaceAll("(", "%28").replaceAll(")", "%29")}`] = values;
  const set = Object.entries(all).filter(([, values]) => values);
  if (set.length > 0 && user["as"] === undefined) throw new UsageError("--as-group and --as-uid need --as");
  // Node writes headers as Latin-1, and the API server reads UTF-8.
  const encoded = (values: unknown) => [values].flat().map((one) => Buffer.from(`${one}`).toString("latin1"));
  return Object.fromEntries(set.map(([name, values]) => [`Impersonate-${name}`, encoded(values)]));
}

/** The file is read for each request, since its token may be rotated. */
function readToken(file: string, fallback: string | undefined): string {
  return fallback !== undefined && !existsSync(file) ? fallback : readTextFile(file).trim();
}

/** Returns the cluster information that a credential plugin receives with provideClusterInfo. */
function clusterInfoOf({ "certificate-authority": _, extensions, ...cluster }: Fields, ca: unknown): object {
  const own = extensions?.find(({ name }) => name === "client.authentication.k8s.io/exec");
  return {
    ...cluster,
    config: own?.extension ?? null,
    "insecure-skip-tls-verify": isTrue(cluster["insecure-skip-tls-verify"]) || undefined,
    "certificate-authority-data": (ca as Buffer | undefined)?.toString("base64"),
  };
}
