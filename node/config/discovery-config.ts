// Builds the discovery settings, which a new member uses to bootstrap, with etcd's checks and error messages.

import { reader } from "./flag-reader.ts";
import { ConfigError, type Settings } from "./sources.ts";

/** Discovery through DNS SRV records. */
export interface SrvDiscovery {
  readonly kind: "srv";
  readonly domain: string;
  /** The suffix of the SRV service names; may be empty. */
  readonly serviceName: string;
}

/** v3 discovery: members register in another etcd cluster, and wait until the expected number have registered. */
export interface ServiceDiscovery {
  readonly kind: "service";
  readonly token: string;
  readonly endpoints: readonly string[];
  readonly dialTimeoutMs: number;
  readonly requestTimeoutMs: number;
  readonly keepaliveTimeMs: number;
  readonly keepaliveTimeoutMs: number;
  /** Whether to use TLS for endpoints that have no URL scheme. */
  readonly usesTls: boolean;
  readonly checksCertificate: boolean;
  readonly certFile: string;
  readonly keyFile: string;
  readonly caFile: string;
  /** The user name and password for the discovery service; undefined if the member does not authenticate. */
  readonly login: { readonly name: string; readonly password: string } | undefined;
}

export type Discovery = SrvDiscovery | ServiceDiscovery;

/**
 * Returns the discovery settings, or undefined for static bootstrapping with --initial-cluster. Throws ConfigError if
 * more than one bootstrap method is set.
 */
export function buildDiscovery(settings: Settings): Discovery | undefined {
  const get = reader(settings);
  const domain = get<string>("discovery-srv");
  const endpoints = get<readonly string[]>("discovery-endpoints");
  if (endpoints.some((endpoint) => endpoint.includes("@")))
    throw new ConfigError("--discovery-endpoints has a login: use --discovery-user and --discovery-password");
  const hasCluster = settings.has("initial-cluster") && get<string>("initial-cluster") !== "";
  if ([hasCluster, domain !== "", endpoints.length > 0].filter((isSet) => isSet).length > 1) {
    throw new ConfigError(
      "multiple discovery or bootstrap flags are set. " +
        'Choose one of "initial-cluster", "discovery", "discovery-endpoints" or "discovery-srv"',
    );
  }
  const isDiscoverySet = (name: string): boolean => get<string>(`discovery-${name}`) !== "";
  if (
    isDiscoverySet("proxy") &&
    (endpoints.length > 0 || ["token", "cert", "key", "cacert", "user", "password"].some(isDiscoverySet))
  ) {
    throw new ConfigError(
      "both v2 discovery settings (discovery, discovery-proxy) and v3 discovery settings (discovery-token, " +
        "discovery-endpoints, discovery-cert, discovery-key, discovery-cacert, discovery-user, discovery-password) are set",
    );
  }
  if ((get<string>("discovery-token") !== "") !== endpoints.length > 0) {
    throw new ConfigError("both --discovery-token and --discovery-endpoints must be set");
  }
  if (domain !== "") return { kind: "srv", domain, serviceName: get("discovery-srv-name") };
  return endpoints.length === 0 ? undefined : buildService(settings, endpoints);
}

function buildService(settings: Settings, endpoints: readonly string[]): ServiceDiscovery {
  const get = reader(settings);
  const certFile = get<string>("discovery-cert");
  const keyFile = get<string>("discovery-key");
  const caFile = get<string>("discovery-cacert");
  if ((certFile === "") !== (keyFile === "")) {
    throw new ConfigError(
      `--discovery-cert and --discovery-key must both be set (cert: "${certFile}", key: "${keyFile}")`,
    );
  }
  const checksCertificate = !get<boolean>("discovery-insecure-skip-tls-verify");
  const isPlain = get<boolean>("discovery-insecure-transport");
  return {
    kind: "service",
    token: get("discovery-token"),
    endpoints,
    dialTimeoutMs: get("discovery-dial-timeout"),
    requestTimeoutMs: get("discovery-request-timeout"),
    keepaliveTimeMs: get("discovery-keepalive-time"),
    keepaliveTimeoutMs: get("discovery-keepalive-timeout"),
    usesTls: !isPlain || !checksCertificate || certFile !== "" || caFile !== "",
    checksCertificate,
    certFile,
    keyFile,
    caFile,
    login: loginOf(get("discovery-user"), get("discovery-password")),
  };
}

function loginOf(user: string, password: string): ServiceDiscovery["login"] {
  if (user === "") return undefined;
  const colon = user.indexOf(":");
  if (password !== "" || colon < 0) return { name: user, password };
  return { name: user.slice(0, colon), password: user.slice(colon + 1) };
}
