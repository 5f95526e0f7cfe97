// Turns the client or peer TLS configuration into credentials. With auto TLS, it generates a self-signed certificate.

import type { TlsConfig } from "../../config/tls-config.ts";
import type { EndpointUrl } from "../../config/values.ts";
import type { Logger } from "../../lib/log.ts";
import { Credentials } from "./credentials.ts";
import { ciphersOf, tlsVersionOf } from "./go-names.ts";
import { selfSignedFiles } from "./self-signed.ts";
import type { TlsSettings } from "./settings.ts";

export interface TlsPair {
  /** The credentials of listeners. */
  readonly server: Credentials;
  /** The credentials of connections that this member opens. */
  readonly client: Credentials;
}

export interface TlsOpenOptions {
  readonly config: TlsConfig;
  /** A generated certificate is valid for the hosts of these URLs. */
  readonly listenUrls: readonly EndpointUrl[];
  /** The directory that stores a generated key pair. */
  readonly fixturesPath: string;
  readonly log: Logger;
}

/**
 * Returns undefined when there is no certificate. Rejects when a certificate cannot be used, or when a cipher suite is
 * unknown.
 */
export async function openTls(options: TlsOpenOptions): Promise<TlsPair | undefined> {
  const { config, listenUrls, fixturesPath, log } = options;
  const { minVersion, maxVersion, cipherSuites, isAuto, validityYears, ...rest } = config;
  const ciphers = ciphersOf(cipherSuites);
  let { certFile, keyFile } = config;
  const isSelfSigned = isAuto && certFile === "";
  if (isSelfSigned) {
    const hosts = [...new Set(listenUrls.map(({ host }) => host))];
    ({ certFile, keyFile } = await selfSignedFiles(fixturesPath, hosts, validityYears, log));
  }
  if (certFile === "") return undefined;
  const settings: TlsSettings = {
    ...rest,
    // As in etcd, a member with a generated certificate ignores the flags for verifying other certificates.
    ...(isSelfSigned ? noVerification : {}),
    certFile,
    keyFile,
    minVersion: tlsVersionOf(minVersion) ?? "TLSv1.2",
    maxVersion: tlsVersionOf(maxVersion),
    ciphers,
    isSelfSigned,
  };
  return {
    server: await Credentials.open(settings, "server", log),
    client: await Credentials.open(settings, "client", log),
  };
}

const noVerification = {
  trustedCaFile: "",
  requiresClientCert: false,
  crlFile: "",
  allowedCns: [],
  allowedHostnames: [],
} as const;
