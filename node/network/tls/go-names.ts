// Translates TLS versions and cipher suites from Go's names, which etcd's flags use, to OpenSSL's.

import type { SecureVersion } from "node:tls";

const versions: Readonly<Record<string, SecureVersion>> = { "TLS1.2": "TLSv1.2", "TLS1.3": "TLSv1.3" };

/** The TLS 1.3 suites. Go offers all of them regardless of the flags, and OpenSSL uses the same names. */
const tls13Suites = ["TLS_AES_128_GCM_SHA256", "TLS_AES_256_GCM_SHA384", "TLS_CHACHA20_POLY1305_SHA256"];

/** Suites that Go supports but OpenSSL has removed. The flags accept them, but no connection uses them. */
const removedSuites: readonly string[] = [
  "TLS_RSA_WITH_RC4_128_SHA",
  "TLS_RSA_WITH_3DES_EDE_CBC_SHA",
  "TLS_ECDHE_ECDSA_WITH_RC4_128_SHA",
  "TLS_ECDHE_RSA_WITH_RC4_128_SHA",
  "TLS_ECDHE_RSA_WITH_3DES_EDE_CBC_SHA",
];

/** Go's default TLS 1.2 suites. All of them have forward secrecy. */
const defaultSuites = [
  "TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256",
  "TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256",
  "TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384",
  "TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384",
  "TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305_SHA256",
  "TLS_ECDHE_RSA_WITH_CHACHA20_POLY1305_SHA256",
  "TLS_ECDHE_ECDSA_WITH_AES_128_CBC_SHA",
  "TLS_ECDHE_RSA_WITH_AES_128_CBC_SHA",
  "TLS_ECDHE_ECDSA_WITH_AES_256_CBC_SHA",
  "TLS_ECDHE_RSA_WITH_AES_256_CBC_SHA",
];

/** The cipher list entry that disables OpenSSL's security levels. As in Go, `go/chain.ts` rejects weak keys instead. */
const securityLevelZero = "@SECLEVEL=0";

/** The signature algorithms that Go offers for handshakes. */
export const signatureAlgorithms = [
  ...["RSA-PSS+SHA256", "ECDSA+SHA256", "ed25519", "RSA-PSS+SHA384", "RSA-PSS+SHA512"],
  ...["RSA+SHA256", "RSA+SHA384", "RSA+SHA512", "ECDSA+SHA384", "ECDSA+SHA512"],
].join(":");

/** OpenSSL's names for the suites of TLS 1.2. */
const suites: Readonly<Record<string, string>> = {
  TLS_RSA_WITH_AES_128_CBC_SHA: "AES128-SHA",
  TLS_RSA_WITH_AES_256_CBC_SHA: "AES256-SHA",
  TLS_RSA_WITH_AES_128_CBC_SHA256: "AES128-SHA256",
  TLS_RSA_WITH_AES_128_GCM_SHA256: "AES128-GCM-SHA256",
  TLS_RSA_WITH_AES_256_GCM_SHA384: "AES256-GCM-SHA384",
  TLS_ECDHE_ECDSA_WITH_AES_128_CBC_SHA: "ECDHE-ECDSA-AES128-SHA",
  TLS_ECDHE_ECDSA_WITH_AES_256_CBC_SHA: "ECDHE-ECDSA-AES256-SHA",
  TLS_ECDHE_ECDSA_WITH_AES_128_CBC_SHA256: "ECDHE-ECDSA-AES128-SHA256",
  TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256: "ECDHE-ECDSA-AES128-GCM-SHA256",
  TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384: "ECDHE-ECDSA-AES256-GCM-SHA384",
  TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305: "ECDHE-ECDSA-CHACHA20-POLY1305",
  TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305_SHA256: "ECDHE-ECDSA-CHACHA20-POLY1305",
  TLS_ECDHE_RSA_WITH_AES_128_CBC_SHA: "ECDHE-RSA-AES128-SHA",
  TLS_ECDHE_RSA_WITH_AES_256_CBC_SHA: "ECDHE-RSA-AES256-SHA",
  TLS_ECDHE_RSA_WITH_AES_128_CBC_SHA256: "ECDHE-RSA-AES128-SHA256",
  TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256: "ECDHE-RSA-AES128-GCM-SHA256",
  TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384: "ECDHE-RSA-AES256-GCM-SHA384",
  TLS_ECDHE_RSA_WITH_CHACHA20_POLY1305: "ECDHE-RSA-CHACHA20-POLY1305",
  TLS_ECDHE_RSA_WITH_CHACHA20_POLY1305_SHA256: "ECDHE-RSA-CHACHA20-POLY1305",
};

/** Returns undefined for an empty string. Throws an Error with etcd's message for an unknown version. */
export function tlsVersionOf(text: string): SecureVersion | undefined {
  if (text === "") return undefined;
  const version = versions[text];
  if (version === undefined) throw new Error(`unexpected TLS version "${text}"`);
  return version;
}

/**
 * Returns an OpenSSL cipher list, with Go's default suites if `names` is empty. Throws an Error with etcd's message for
 * an unknown suite.
 */
export function ciphersOf(names: readonly string[]): string {
  const found = (names.length === 0 ? defaultSuites : names).flatMap((name) => {
    if (tls13Suites.includes(name) || removedSuites.includes(name)) return [];
    const suite = suites[name];
    if (suite === undefined) throw new Error(`unexpected TLS cipher suite "${name}"`);
    return [suite];
  });
  return [...tls13Suites, ...found, ...(found.length === 0 ? [] : [securityLevelZero])].join(":");
}
