// Settings that restrict access, for clients and for peers. One member tests one setting of each side.
import type { ConnectionOptions } from "node:tls";
import type { Certificates } from "./callers.ts";
import type { OutgoingSetting } from "./outgoing.ts";
import type { ProbeName } from "./probes.ts";

/** Flag values by name, without the member's name and addresses. */
export type Flags = Readonly<Record<string, string>>;

/** One probe by one caller, for settings that do not use the default set. */
export interface ProbeCase {
  readonly probe: ProbeName;
  readonly caller?: string;
  readonly host?: string;
  readonly headers?: Readonly<Record<string, string>>;
  readonly before?: string;
  readonly tls?: ConnectionOptions;
  /** Whether to use TLS. Defaults to the scheme of the listener's URL. */
  readonly isSecure?: boolean;
  /** The label in the report. */
  readonly as?: string;
}

export interface Setting {
  readonly name: string;
  readonly flags?: (files: Certificates) => Flags;
  /** Defaults to https. */
  readonly scheme?: "http" | "unix" | "unixs";
  /** Listens on ::1. */
  readonly isIpv6?: boolean;
  /** The keys of a configuration file, which replaces the flags. */
  readonly file?: (files: Certificates) => Readonly<Record<string, unknown>>;
  /** Defaults to the standard probes from all callers. */
  readonly cases?: readonly ProbeCase[];
  /** Whether HTTP has a separate listener (--listen-client-http-urls). */
  readonly isSplit?: boolean;
}

const clientPair = ({ server }: Certificates): Flags => ({
  "cert-file": server.certFile,
  "key-file": server.keyFile,
});
const client = (files: Certificates): Flags => ({
  ...clientPair(files),
  "trusted-ca-file": files.root,
  "client-cert-auth": "true",
});
const peerPair = ({ server }: Certificates): Flags => ({
  "peer-cert-file": server.certFile,
  "peer-key-file": server.keyFile,
});
const peer = (files: Certificates): Flags => ({
  ...peerPair(files),
  "peer-trusted-ca-file": files.root,
  "peer-client-cert-auth": "true",
});

const section = ({ server, root }: Certificates): Readonly<Record<string, unknown>> => ({
  "cert-file": server.certFile,
  "key-file": server.keyFile,
  "trusted-ca-file": root,
  "client-cert-auth": true,
});

function inCapitals(keys: Readonly<Record<string, unknown>>): Readonly<Record<string, unknown>> {
  return Object.fromEntries(Object.entries(keys).map(([key, value]) => [key.toUpperCase(), value]));
}

/** Clients that support only some TLS versions, cipher suites or ALPN protocols. */
const handshakes: readonly ProbeCase[] = [
  ["TLS 1.2", { maxVersion: "TLSv1.2" }],
  ["TLS 1.3", { minVersion: "TLSv1.3" }],
  ["no forward secrecy", { maxVersion: "TLSv1.2", ciphers: "AES128-SHA:AES128-GCM-SHA256:@SECLEVEL=0" }],
  ["AES-128 with GCM", { maxVersion: "TLSv1.2", ciphers: "ECDHE-ECDSA-AES128-GCM-SHA256" }],
  ["AES-256 with GCM", { maxVersion: "TLSv1.2", ciphers: "ECDHE-ECDSA-AES256-GCM-SHA384" }],
  ["ChaCha20", { maxVersion: "TLSv1.2", ciphers: "ECDHE-ECDSA-CHACHA20-POLY1305" }],
  ["AES-128 with CBC", { maxVersion: "TLSv1.2", ciphers: "ECDHE-ECDSA-AES128-SHA" }],
  [
    "AES-128 with CBC and SHA-256",
    { maxVersion: "TLSv1.2", ciphers: "ECDHE-ECDSA-AES128-SHA256:@SECLEVEL=0" },
  ],
  ["AES-256 with CCM", { maxVersion: "TLSv1.2", ciphers: "ECDHE-ECDSA-AES256-CCM" }],
  ["DHE", { maxVersion: "TLSv1.2", ciphers: "DHE-RSA-AES128-GCM-SHA256" }],
  ["no protocol named", { ALPNProtocols: [] }],
  ["a protocol that nobody has", { ALPNProtocols: ["imap"] }],
  ["HTTP/1.0 and 1.1 named", { ALPNProtocols: ["http/1.0", "http/1.1"] }],
].flatMap(([as, tls]) =>
  (["grpc", "health", "metrics", "members"] as const).map((probe) => ({ probe, as, tls }) as ProbeCase),
);

/** Probes with and without TLS, which show whether a listener is encrypted. */
const inBothForms: readonly ProbeCase[] = (["grpc", "health", "metrics", "members"] as const).flatMap(
  (probe) =>
    [true, false].map((isSecure) => ({ probe, isSecure, as: isSecure ? "over TLS" : "in clear text" })),
);

const origins: readonly ProbeCase[] = ["http://good.example:8080", "http://bad.example:8080"].flatMap(
  (origin) =>
    (["json over HTTP/1.1", "websocket", "health"] as const).map((probe) => ({
      probe,
      headers: { origin },
      as: `a page of ${origin}`,
    })),
);

const hosts: readonly ProbeCase[] = [
  ...["http://other", "http://good.example", "http://x@good.example:1"].flatMap((before) =>
    ["good.example", "other"].map(
      (host): ProbeCase => ({ probe: "health", before, host, as: `${before} with ${host}` }),
    ),
  ),
  ...(
    ["good.example", "good.example:2379", "GOOD.example", "127.0.0.1", "[::1]:1", "other"] as const
  ).flatMap((host) =>
    (
      ["grpc", "json over HTTP/1.1", "json over HTTP/2", "websocket", "health", "metrics", "members"] as const
    ).map((probe) => ({ probe, host, as: host })),
  ),
];

export const clientSettings: readonly Setting[] = [
  { name: "a certificate alone", flags: clientPair },
  { name: "--client-cert-auth", flags: client },
  {
    name: "--trusted-ca-file without --client-cert-auth",
    flags: (f) => ({ ...clientPair(f), "trusted-ca-file": f.root }),
  },
  {
    name: "--client-cert-auth without --trusted-ca-file",
    flags: (f) => ({ ...clientPair(f), "client-cert-auth": "true" }),
  },
  {
    name: "--trusted-ca-file with the issuer alone",
    flags: (f) => ({ ...client(f), "trusted-ca-file": f.below }),
  },
  { name: "--client-crl-file", flags: (f) => ({ ...client(f), "client-crl-file": f.revoked }) },
  {
    name: "--client-crl-file with an authority",
    flags: (f) => ({ ...client(f), "client-crl-file": f.revokedBelow }),
  },
  { name: "--client-crl-file in PEM", flags: (f) => ({ ...client(f), "client-crl-file": f.revokedPem }) },
  { name: "--client-crl-file that is none", flags: (f) => ({ ...client(f), "client-crl-file": f.root }) },
  {
    name: "--client-cert-allowed-hostname",
    flags: (f) => ({ ...client(f), "client-cert-allowed-hostname": "allowed.example" }),
  },
  {
    name: "--client-cert-allowed-hostname with two",
    flags: (f) => ({ ...client(f), "client-cert-allowed-hostname": "x.example,10.9.9.9" }),
  },
  {
    name: "--client-cert-allowed-hostname of nobody",
    flags: (f) => ({ ...client(f), "client-cert-allowed-hostname": "" }),
  },
  { name: "--auto-tls", flags: () => ({ "auto-tls": "true" }) },
  {
    name: "--auto-tls with --client-cert-auth",
    flags: (f) => ({ "auto-tls": "true", "trusted-ca-file": f.root, "client-cert-auth": "true" }),
  },
  { name: "--auto-tls with a certificate", flags: (f) => ({ ...client(f), "auto-tls": "true" }) },
  {
    name: "HTTP apart, --client-crl-file",
    isSplit: true,
    flags: (f) => ({ ...client(f), "client-crl-file": f.revoked }),
  },
  {
    name: "HTTP apart, --client-cert-allowed-hostname",
    isSplit: true,
    flags: (f) => ({ ...client(f), "client-cert-allowed-hostname": "allowed.example" }),
  },
  { name: "no encryption, --client-cert-auth", scheme: "http", flags: client },
  { name: "--cors", scheme: "http", cases: origins, flags: () => ({ cors: "http://good.example:8080" }) },
  { name: "clients at a unix socket", scheme: "unix", cases: inBothForms, flags: client },
  { name: "clients at a unixs socket", scheme: "unixs", cases: inBothForms, flags: client },
  { name: "clients over https", cases: inBothForms, flags: client },
  { name: "clients over IPv6", isIpv6: true, flags: client },
  {
    name: "client-transport-security.allowed-cn",
    file: (f) => ({ "client-transport-security": { ...section(f), "allowed-cn": ["Doe, Jane", "good"] } }),
  },
  {
    name: "client-transport-security in capitals",
    file: (f) => ({ "CLIENT-TRANSPORT-SECURITY": inCapitals(section(f)) }),
  },
  {
    name: "client-transport-security.allowed-hostname of nobody",
    file: (f) => ({ "client-transport-security": { ...section(f), "allowed-hostname": [""] } }),
  },
  {
    name: "ClientTLSInfo.CRLFile",
    file: (f) => ({ "client-transport-security": section(f), ClientTLSInfo: { CRLFile: f.revoked } }),
  },
  {
    name: "client-transport-security.skip-client-san-verification",
    file: (f) => ({
      "client-transport-security": { ...section(f), "skip-client-san-verification": true },
    }),
  },
  {
    name: "ClientTLSInfo.AllowedCN",
    file: (f) => ({ "client-transport-security": section(f), clienttlsinfo: { allowedcn: "good" } }),
  },
  {
    name: "--host-whitelist",
    scheme: "http",
    cases: hosts,
    flags: () => ({ "host-whitelist": "good.example,::1" }),
  },
  {
    name: "--host-whitelist of nobody",
    scheme: "http",
    cases: hosts,
    flags: () => ({ "host-whitelist": "" }),
  },
  {
    name: "--host-whitelist over TLS",
    cases: hosts,
    flags: (f) => ({ ...client(f), "host-whitelist": "good.example" }),
  },
  { name: "--cipher-suites unset", cases: handshakes, flags: client },
  { name: "--cipher-suites unset, HTTP apart", isSplit: true, cases: handshakes, flags: client },
  {
    name: "--cipher-suites with one",
    cases: handshakes,
    flags: (f) => ({ ...client(f), "cipher-suites": "TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256" }),
  },
  {
    name: "--cipher-suites with CBC",
    cases: handshakes,
    flags: (f) => ({
      ...client(f),
      "cipher-suites": "TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256,TLS_ECDHE_ECDSA_WITH_AES_128_CBC_SHA",
    }),
  },
  {
    name: "--cipher-suites with CBC, HTTP apart",
    isSplit: true,
    cases: handshakes,
    flags: (f) => ({
      ...client(f),
      "cipher-suites": "TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256,TLS_ECDHE_ECDSA_WITH_AES_128_CBC_SHA",
    }),
  },
  {
    name: "--cipher-suites without what HTTP/2 asks for",
    cases: handshakes,
    flags: (f) => ({ ...client(f), "cipher-suites": "TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384" }),
  },
  {
    name: "--tls-min-version=TLS1.3",
    cases: handshakes,
    flags: (f) => ({ ...client(f), "tls-min-version": "TLS1.3" }),
  },
  {
    name: "--tls-max-version=TLS1.2",
    cases: handshakes,
    flags: (f) => ({ ...client(f), "tls-max-version": "TLS1.2" }),
  },
];

export const peerSettings: readonly Setting[] = [
  { name: "peers over IPv6", isIpv6: true, flags: peer },
  { name: "peers over https", cases: inBothForms, flags: peer },
  { name: "peers at a unix socket", scheme: "unix", cases: inBothForms, flags: peer },
  { name: "peers at a unixs socket", scheme: "unixs", cases: inBothForms, flags: peer },
  { name: "a certificate alone for peers", flags: peerPair },
  { name: "--peer-client-cert-auth", flags: peer },
  {
    name: "--peer-trusted-ca-file without --peer-client-cert-auth",
    flags: (f) => ({ ...peerPair(f), "peer-trusted-ca-file": f.root }),
  },
  {
    name: "--peer-client-cert-auth without --peer-trusted-ca-file",
    flags: (f) => ({ ...peerPair(f), "peer-client-cert-auth": "true" }),
  },
  {
    name: "--peer-trusted-ca-file with the issuer alone",
    flags: (f) => ({ ...peer(f), "peer-trusted-ca-file": f.below }),
  },
  { name: "--peer-crl-file", flags: (f) => ({ ...peer(f), "peer-crl-file": f.revoked }) },
  {
    name: "--peer-crl-file with an authority",
    flags: (f) => ({ ...peer(f), "peer-crl-file": f.revokedBelow }),
  },
  { name: "--peer-cert-allowed-cn", flags: (f) => ({ ...peer(f), "peer-cert-allowed-cn": "good" }) },
  {
    name: "--peer-cert-allowed-cn with two",
    flags: (f) => ({ ...peer(f), "peer-cert-allowed-cn": "Doe,evil" }),
  },
  { name: "--peer-cert-allowed-cn of nobody", flags: (f) => ({ ...peer(f), "peer-cert-allowed-cn": "" }) },
  {
    name: "--peer-cert-allowed-hostname",
    flags: (f) => ({ ...peer(f), "peer-cert-allowed-hostname": "allowed.example" }),
  },
  {
    name: "--peer-cert-allowed-hostname with an address",
    flags: (f) => ({ ...peer(f), "peer-cert-allowed-hostname": "0:0:0:0:0:0:0:1" }),
  },
  {
    name: "--peer-cert-allowed-hostname of nobody",
    flags: (f) => ({ ...peer(f), "peer-cert-allowed-hostname": "" }),
  },
  {
    name: "--peer-skip-client-san-verification",
    flags: (f) => ({ ...peer(f), "peer-skip-client-san-verification": "true" }),
  },
  { name: "--peer-auto-tls", flags: () => ({ "peer-auto-tls": "true" }) },
  {
    name: "--peer-auto-tls with --peer-client-cert-auth",
    flags: (f) => ({
      "peer-auto-tls": "true",
      "peer-trusted-ca-file": f.root,
      "peer-client-cert-auth": "true",
      "peer-cert-allowed-cn": "good",
    }),
  },
  { name: "no encryption, --peer-client-cert-auth", scheme: "http", flags: peer },
  {
    name: "peer-transport-security.allowed-cn",
    file: (f) => ({ "peer-transport-security": { ...section(f), "allowed-cn": ["Doe, Jane", "good"] } }),
  },
  {
    name: "peer-transport-security in capitals",
    file: (f) => ({ "PEER-TRANSPORT-SECURITY": inCapitals({ ...section(f), "allowed-cn": ["good"] }) }),
  },
  {
    name: "peer-transport-security.allowed-hostname of nobody",
    file: (f) => ({ "peer-transport-security": { ...section(f), "allowed-hostname": [""] } }),
  },
  {
    name: "PeerTLSInfo.CRLFile",
    file: (f) => ({ "peer-transport-security": section(f), PeerTLSInfo: { CRLFile: f.revoked } }),
  },
  {
    name: "PeerTLSInfo.AllowedHostname",
    file: (f) => ({
      "peer-transport-security": { ...section(f), "skip-client-san-verification": true },
      peerTLSinfo: { allowedHostname: "allowed.example" },
    }),
  },
];

/** Settings for how a member verifies the peers that it connects to. */
export const outgoingSettings: readonly OutgoingSetting[] = [
  { name: "connects with --peer-trusted-ca-file", flags: peer },
  { name: "connects without --peer-trusted-ca-file", flags: peerPair },
  {
    name: "connects with the issuer alone",
    flags: (f) => ({ ...peer(f), "peer-trusted-ca-file": f.below }),
  },
  {
    name: "connects with --peer-cert-allowed-cn",
    flags: (f) => ({ ...peer(f), "peer-cert-allowed-cn": "good" }),
  },
  {
    name: "connects with --peer-cert-allowed-hostname",
    flags: (f) => ({ ...peer(f), "peer-cert-allowed-hostname": "allowed.example" }),
  },
  { name: "connects with --peer-crl-file", flags: (f) => ({ ...peer(f), "peer-crl-file": f.revoked }) },
  { name: "connects with --peer-auto-tls", flags: () => ({ "peer-auto-tls": "true" }) },
];
