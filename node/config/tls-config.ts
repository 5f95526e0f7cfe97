// Builds the client and peer TLS configurations from their flags, with etcd's checks and error messages.

import { reader } from "./flag-reader.ts";
import { ConfigError, type Settings } from "./sources.ts";

export interface TlsConfig {
  /** The prefix of the flags that set this configuration. */
  readonly flagPrefix: "" | "peer-" | "secondary-peer-";
  readonly certFile: string;
  readonly keyFile: string;
  /** The certificate and key for outgoing connections. If they are empty, `certFile` and `keyFile` are used. */
  readonly clientCertFile: string;
  readonly clientKeyFile: string;
  /** The CA bundle's file. If it is empty, the certificates of clients or peers are not verified. */
  readonly trustedCaFile: string;
  /** Whether a connecting client or peer must present a certificate signed by the trusted CA. */
  readonly requiresClientCert: boolean;
  /** The file of the certificate revocation list (CRL); empty if there is none. */
  readonly crlFile: string;
  /**
   * The allowed common names or host names. If a list is not empty, the remote certificate must have one of its names.
   * At most one list may be set. A flag that was set to an empty string yields [""], which rejects every certificate
   * that has a name.
   */
  readonly allowedCns: readonly string[];
  readonly allowedHostnames: readonly string[];
  /**
   * Whether the address of a connecting client or peer must match a SAN of its certificate. For clients, this is
   * checked only on metrics listeners.
   */
  readonly checksClientAddress: boolean;
  /** "TLS1.2" or "TLS1.3". An empty `maxVersion` means the newest version. */
  readonly minVersion: string;
  readonly maxVersion: string;
  /** The allowed cipher suites, named as in Go's crypto/tls. */
  readonly cipherSuites: readonly string[];
  /** When this is true and no certificate is given, the member generates a self-signed certificate. */
  readonly isAuto: boolean;
  readonly validityYears: number;
}

export function buildClientTls(settings: Settings): TlsConfig {
  const get = reader(settings);
  return validateTls({
    ...commonSettings(settings),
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
  return validateTls({
    ...commonSettings(settings),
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
  return validateTls({
    ...commonSettings(settings),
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

function commonSettings(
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

function validateTls(tls: TlsConfig): TlsConfig {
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
