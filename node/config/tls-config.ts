// Builds the client and peer TLS configurations from their flags, with etcd's checks and error messages.

import { reader } from "./flag-reader.ts";
import { ConfigError, type Settings } from "./sources.ts";

export interface TlsConfig {
  /** The prefix of the flags that set this configuration. */
  readonly flagPrefix: "" | "peer-" | "secondary-peer-";
  readonly certFile: string;
  readonly keyFile: string;
  /** The certificate and key for connections that this member opens. The pair above is used when they are empty. */
  readonly clientCertFile: string;
  readonly clientKeyFile: string;
  /** When this is empty, certificates of the other side are not checked. */
  readonly trustedCaFile: string;
  /** When this is true, the other side must present a certificate signed by the trusted CA. */
  readonly requiresClientCert: boolean;
  /** When this is empty, no certificate is revoked. */
  readonly crlFile: string;
  /**
   * When one of these lists is not empty, the other side's certificate must have one of its names; at most one of the
   * two may be set. A flag that was set to an empty string yields a list with the empty name, which rejects every
   * certificate that has a name.
   */
  readonly allowedCns: readonly string[];
  readonly allowedHostnames: readonly string[];
  /**
   * When this is true, the other side's address must match a SAN of its certificate. For clients, this is checked only
   * on metrics listeners.
   */
  readonly checksClientAddress: boolean;
  /** "TLS1.2" or "TLS1.3". An empty `maxVersion` means the newest version. */
  readonly minVersion: string;
  readonly maxVersion: string;
  /** Cipher suites by the names that Go gives them. */
  readonly cipherSuites: readonly string[];
  /** When this is true and no certificate is given, the member generates a self-signed certificate. */
  readonly isAuto: boolean;
  readonly validityYears: number;
}

export function buildClientTls(settings: Settings): TlsConfig {
  const get = reader(settings);
  return checked({
    ...common(settings),
    flagPrefix: "",
    certFile: get("cert-file"),
    keyFile: get("key-file"),
    clientCertFile: "",
    clientKeyFile: "",
    trustedCaFile: get("trusted-ca-file"),
    requiresClientCert: get("client-cert-auth"),
    crlFile: get("client-crl-file"),
    allowedCns: get("client-cert-allowed-cn"),
    allowedHostnames: get("client-cert-allowed-hostname"),
    checksClientAddress: !get<boolean>("client-skip-client-san-verification"),
    isAuto: get("auto-tls"),
  });
}

export function buildPeerTls(settings: Settings): TlsConfig {
  const get = reader(settings);
  return checked({
    ...common(settings),
    flagPrefix: "peer-",
    certFile: get("peer-cert-file"),
    keyFile: get("peer-key-file"),
    clientCertFile: get("peer-client-cert-file"),
    clientKeyFile: get("peer-client-key-file"),
    trustedCaFile: get("peer-trusted-ca-file"),
    requiresClientCert: get("peer-client-cert-auth"),
    crlFile: get("peer-crl-file"),
    allowedCns: get("peer-cert-allowed-cn"),
    allowedHostnames: get("peer-cert-allowed-hostname"),
    checksClientAddress: !get<boolean>("peer-skip-client-san-verification"),
    isAuto: get("peer-auto-tls"),
  });
}

export function buildSecondaryPeerTls(settings: Settings): TlsConfig {
  const get = reader(settings);
  return checked({
    ...common(settings),
    flagPrefix: "secondary-peer-",
    certFile: get("secondary-peer-cert-file"),
    keyFile: get("secondary-peer-key-file"),
    clientCertFile: "",
    clientKeyFile: "",
    trustedCaFile: get("secondary-peer-trusted-ca-file"),
    requiresClientCert: false,
    crlFile: "",
    allowedCns: [],
    allowedHostnames: [],
    checksClientAddress: false,
    isAuto: get("secondary-peer-auto-tls"),
  });
}

function common(
  settings: Settings,
): Pick<TlsConfig, "minVersion" | "maxVersion" | "cipherSuites" | "validityYears"> {
  const get = reader(settings);
  return {
    minVersion: get("tls-min-version"),
    maxVersion: get("tls-max-version"),
    cipherSuites: get("cipher-suites"),
    validityYears: get("self-signed-cert-validity"),
  };
}

function checked(tls: TlsConfig): TlsConfig {
  const { certFile, keyFile, clientCertFile, clientKeyFile, allowedCns, allowedHostnames } = tls;
  if ((certFile === "") !== (keyFile === "")) {
    throw new ConfigError(`KeyFile and CertFile must both be present[key: ${keyFile}, cert: ${certFile}]`);
  }
  if ((clientCertFile === "") !== (clientKeyFile === "")) {
    throw new ConfigError(
      "ClientKeyFile and ClientCertFile must both be present or both absent: " +
        `key: ${clientKeyFile}, cert: ${clientCertFile}]`,
    );
  }
  if (allowedCns.length > 0 && allowedHostnames.length > 0) {
    const list = (names: readonly string[]): string => names.map((name) => `"${name}"`).join(" ");
    throw new ConfigError(
      `AllowedCNs and AllowedHostnames are mutually exclusive (cns=[${list(allowedCns)}], hostnames=[${list(allowedHostnames)}])`,
    );
  }
  const { minVersion, maxVersion, cipherSuites, isAuto, validityYears } = tls;
  for (const version of [minVersion, maxVersion]) {
    if (!["", "TLS1.2", "TLS1.3"].includes(version)) {
      throw new ConfigError(`unexpected TLS version "${version}"`);
    }
  }
  if (minVersion === "TLS1.3" && maxVersion === "TLS1.2") {
    throw new ConfigError(`min version (${minVersion}) is greater than max version (${maxVersion})`);
  }
  if (minVersion === "TLS1.3" && cipherSuites.length > 0) {
    throw new ConfigError("cipher suites cannot be configured when only TLS1.3 is enabled");
  }
  if (isAuto && validityYears === 0) {
    throw new ConfigError("selfSignedCertValidity is invalid,it should be greater than 0");
  }
  return tls;
}
