// All keys of etcd's configuration file, and the flag that each key sets. Most keys have the name of their flag. Others
// are in sections, under the field names of etcd's Go structs. Some keys restrict who may connect, or decide which
// cluster the member joins. These are never ignored: the member either reads them or fails to start. Otherwise it could
// accept unauthorized clients, or bootstrap a separate cluster.

import type { FlagSpec } from "./flag-spec.ts";
import { flagTable } from "./flags.ts";

export type FileKey =
  | { readonly kind: "flag"; readonly spec: FlagSpec }
  /** A key that holds a single name for a flag that takes a list of names; an empty string means no name. */
  | { readonly kind: "name"; readonly spec: FlagSpec }
  /** A key that must be empty; `instead` tells the user what to write. */
  | { readonly kind: "rejected"; readonly instead: string }
  | { readonly kind: "section"; readonly keys: FileKeys };

export type FileKeys = ReadonlyMap<string, FileKey>;

type KeyFlagPairs = readonly (readonly [key: string, flag: string])[];

function flags(names: KeyFlagPairs, kind: "flag" | "name" = "flag"): [string, FileKey][] {
  return names.map(([key, name]) => {
    const spec = flagTable.get(name);
    if (spec === undefined) throw new Error(`no such flag: ${name}`);
    return [key, { kind, spec }];
  });
}

function invalid(instead: string, names: readonly string[]): [string, FileKey][] {
  return names.map((name) => [name, { kind: "rejected", instead }]);
}

function section(keys: readonly (readonly [string, FileKey])[]): FileKey {
  return { kind: "section", keys: new Map(keys) };
}

const clientSection = "client-transport-security";
const peerSection = "peer-transport-security";

const clientSecurity: KeyFlagPairs = [
  ["cert-file", "cert-file"],
  ["key-file", "key-file"],
  ["client-cert-file", "client-cert-file"],
  ["client-key-file", "client-key-file"],
  ["client-cert-auth", "client-cert-auth"],
  ["trusted-ca-file", "trusted-ca-file"],
  ["auto-tls", "auto-tls"],
  ["allowed-cn", "client-cert-allowed-cn"],
  ["allowed-hostname", "client-cert-allowed-hostname"],
  ["skip-client-san-verification", "client-skip-client-san-verification"],
];

const peerSecurity: KeyFlagPairs = [
  ["cert-file", "peer-cert-file"],
  ["key-file", "peer-key-file"],
  ["client-cert-file", "peer-client-cert-file"],
  ["client-key-file", "peer-client-key-file"],
  ["client-cert-auth", "peer-client-cert-auth"],
  ["trusted-ca-file", "peer-trusted-ca-file"],
  ["auto-tls", "peer-auto-tls"],
  ["allowed-cn", "peer-cert-allowed-cn"],
  ["allowed-hostname", "peer-cert-allowed-hostname"],
  ["skip-client-san-verification", "peer-skip-client-san-verification"],
];

/**
 * Returns the keys of the section ClientTLSInfo or PeerTLSInfo, named after etcd's Go struct. A key that also exists in
 * the section `sectionName` is rejected here, because etcd would overwrite its value with that section's value.
 */
function tlsInfoSection(side: "client" | "peer", sectionName: string): FileKey {
  return section([
    ...flags([["CRLFile", `${side}-crl-file`]]),
    ...flags(
      [
        ["AllowedCN", `${side}-cert-allowed-cn`],
        ["AllowedHostname", `${side}-cert-allowed-hostname`],
      ],
      "name",
    ),
    ...invalid(`set it in the section ${sectionName}`, [
      "CertFile",
      "KeyFile",
      "ClientCertFile",
      "ClientKeyFile",
      "ClientCertAuth",
      "TrustedCAFile",
      "AllowedCNs",
      "AllowedHostnames",
      "SkipClientSANVerify",
    ]),
    ...invalid("use cipher-suites, tls-min-version or tls-max-version instead", [
      "CipherSuites",
      "MinVersion",
      "MaxVersion",
    ]),
    ...invalid("it is not implemented", ["InsecureSkipVerify", "ServerName", "EmptyCN", "LocalAddr"]),
  ]);
}

const discovery = section([
  ...flags([["token", "discovery-token"]]),
  [
    "client",
    section([
      ...flags([
        ["endpoints", "discovery-endpoints"],
        ["request-timeout", "discovery-request-timeout"],
        ["dial-timeout", "discovery-dial-timeout"],
        ["keepalive-time", "discovery-keepalive-time"],
        ["keepalive-timeout", "discovery-keepalive-timeout"],
      ]),
      ...invalid("remove it, because discovery messages are always small", [
        "max-request-bytes",
        "max-recv-bytes",
      ]),
      [
        "secure",
        section([
          ...flags([
            ["cert", "discovery-cert"],
            ["key", "discovery-key"],
            ["cacert", "discovery-cacert"],
            ["insecure-transport", "discovery-insecure-transport"],
            ["insecure-skip-tls-verify", "discovery-insecure-skip-tls-verify"],
          ]),
          ...invalid("use a host name from the discovery service's certificate in the endpoints instead", [
            "server-name",
          ]),
        ]),
      ],
      [
        "auth",
        section(
          flags([
            ["username", "discovery-user"],
            ["password", "discovery-password"],
          ]),
        ),
      ],
    ]),
  ],
]);

/** The `section.key` path of each flag that appears in the file only inside a section. */
export const sectionKeyPaths: ReadonlyMap<string, string> = new Map([
  ...clientSecurity.map(([key, name]) => [name, `${clientSection}.${key}`] as const),
  ...peerSecurity.map(([key, name]) => [name, `${peerSection}.${key}`] as const),
]);

export const fileKeys: FileKeys = new Map<string, FileKey>([
  ...[...flagTable.values()]
    .filter(({ name }) => name !== "config-file" && !sectionKeyPaths.has(name))
    .map((spec) => [spec.name, { kind: "flag", spec }] as const),
  // etcd spells this key differently from the flag.
  ...flags([["experimental-snapshot-catch-up-entries", "experimental-snapshot-catchup-entries"]]),
  [clientSection, section(flags(clientSecurity))],
  [peerSection, section(flags(peerSecurity))],
  ["ClientTLSInfo", tlsInfoSection("client", clientSection)],
  ["PeerTLSInfo", tlsInfoSection("peer", peerSection)],
  [
    "socket-options",
    section(
      flags([
        ["reuse-port", "socket-reuse-port"],
        ["reuse-address", "socket-reuse-address"],
      ]),
    ),
  ],
  ["discovery-config", discovery],
  ...invalid(`set auto-tls in the section ${clientSection} instead`, ["ClientAutoTLS"]),
  ...invalid(`set auto-tls in the section ${peerSection} instead`, ["PeerAutoTLS"]),
  ...invalid("write the key with dashes: host-whitelist", ["HostWhitelist"]),
  ...invalid("write the key with dashes: listen-client-urls", ["ListenClientUrls"]),
  ...invalid("write the key with dashes: listen-client-http-urls", ["ListenClientHttpUrls"]),
  ...invalid("write the key with dashes: listen-peer-urls", ["ListenPeerUrls"]),
  ...invalid("write the key with dashes: listen-metrics-urls", ["ListenMetricsUrls"]),
  ...invalid("write the key with dashes: initial-advertise-peer-urls", ["AdvertisePeerUrls"]),
  ...invalid("write the key with dashes: advertise-client-urls", ["AdvertiseClientUrls"]),
  ...invalid("use feature-gates instead", ["ServerFeatureGate"]),
  ...invalid("only a program that embeds etcd can set it", [
    "grpc-additional-server-options",
    "ZapLoggerBuilder",
    "FlagsExplicitlySet",
  ]),
]);

/** Finds a key as Go's JSON decoder does: by its exact name, or else case-insensitively. */
export function findKey(keys: FileKeys, name: string): FileKey | undefined {
  const exact = keys.get(name);
  if (exact !== undefined) return exact;
  const folded = fold(name);
  for (const [key, found] of keys) if (fold(key) === folded) return found;
  return undefined;
}

/** Returns a name in lower case. As in Go, the long s and the Kelvin sign fold to `s` and `k`. */
function fold(name: string): string {
  return name.replaceAll("\u017f", "s").replaceAll("\u212a", "k").toLowerCase();
}
