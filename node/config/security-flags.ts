// The flags for certificates, TLS and authentication.

import { type FlagSpec, flag, inert } from "./flag-spec.ts";

export const securityFlags: readonly FlagSpec[] = [
  flag("cert-file", "string", "", "Path to the TLS server certificate for the client listeners."),
  flag("key-file", "string", "", "Path to the private key for --cert-file."),
  inert("client-cert-file", "string", "", "a member never connects to itself as a client"),
  inert("client-key-file", "string", "", "a member never connects to itself as a client"),
  flag(
    "client-cert-auth",
    "boolean",
    "false",
    "Require clients to present a certificate signed by a CA in --trusted-ca-file (mTLS).",
  ),
  flag(
    "client-crl-file",
    "string",
    "",
    "Path to the certificate revocation list (CRL) for client certificates.",
  ),
  flag(
    "client-cert-allowed-hostname",
    "names",
    "",
    "Comma-separated list of allowed host names. A client certificate must be valid for one of them.",
  ),
  flag("trusted-ca-file", "string", "", "Path to the CA bundle used to verify client certificates."),
  flag("auto-tls", "boolean", "false", "Generate a self-signed certificate for the client listeners."),
  flag("peer-cert-file", "string", "", "Path to the TLS server certificate for the peer listeners."),
  flag("peer-key-file", "string", "", "Path to the private key for --peer-cert-file."),
  flag(
    "peer-client-cert-file",
    "string",
    "",
    "Path to the client certificate for outgoing peer connections. If empty, --peer-cert-file is used.",
  ),
  flag("peer-client-key-file", "string", "", "Path to the private key for --peer-client-cert-file."),
  flag(
    "peer-client-cert-auth",
    "boolean",
    "false",
    "Require peers to present a certificate signed by a CA in --peer-trusted-ca-file (mTLS).",
  ),
  flag("peer-trusted-ca-file", "string", "", "Path to the CA bundle used to verify peer certificates."),
  flag("peer-auto-tls", "boolean", "false", "Generate a self-signed certificate for the peer listeners."),
  flag("peer-crl-file", "string", "", "Path to the certificate revocation list (CRL) for peer certificates."),
  flag(
    "peer-cert-allowed-cn",
    "names",
    "",
    "Comma-separated list of allowed common names (CN). A peer certificate must have one of them.",
  ),
  flag(
    "peer-cert-allowed-hostname",
    "names",
    "",
    "Comma-separated list of allowed host names. A peer certificate must be valid for one of them.",
  ),
  flag(
    "peer-skip-client-san-verification",
    "boolean",
    "false",
    "Skip checking a connecting peer's address against the subject alternative names (SAN) in its certificate.",
  ),
  flag(
    "self-signed-cert-validity",
    "uint",
    "1",
    "Validity period of generated self-signed certificates, in years.",
  ),
  flag(
    "cipher-suites",
    "words",
    "",
    "Comma-separated list of TLS 1.2 cipher suites, named as in Go. If empty, the default suites are used.",
  ),
  flag("tls-min-version", "string", "TLS1.2", "Minimum TLS version: TLS1.2 or TLS1.3."),
  flag(
    "tls-max-version",
    "string",
    "",
    "Maximum TLS version: TLS1.2 or TLS1.3. If empty, the newest version is allowed.",
  ),
  flag(
    "auth-token",
    "string",
    "simple",
    "Type of authentication token: simple, or jwt followed by its options, such as jwt,sign-method=RS256,priv-key=FILE,ttl=5m.",
  ),
  flag("auth-token-ttl", "uint", "300", "Time in seconds after which an unused simple token expires."),
  flag(
    "bcrypt-cost",
    "uint",
    "10",
    "bcrypt cost factor for hashing passwords, from 4 to 31. Each increment doubles the time that authentication takes.",
  ),
];

/** The flags for the secondary peer TLS settings; see secondary-peers.ts. */
export const secondaryPeerFlags: readonly FlagSpec[] = [
  flag(
    "secondary-listen-peer-urls",
    "urls",
    "",
    "Additional URLs to listen on for peer traffic, with the secondary TLS settings. These settings also apply to connections to other members at the same port numbers.",
  ),
  flag(
    "secondary-peer-urls",
    "urls",
    "",
    "Peer URLs of further members that are contacted with the secondary TLS settings.",
  ),
  flag("secondary-peer-cert-file", "string", "", "Path to the TLS certificate for secondary peer traffic."),
  flag("secondary-peer-key-file", "string", "", "Path to the private key for --secondary-peer-cert-file."),
  flag(
    "secondary-peer-trusted-ca-file",
    "string",
    "",
    "Path to the CA bundle that the certificates of secondary peers must be signed by.",
  ),
  flag(
    "secondary-peer-auto-tls",
    "boolean",
    "false",
    "Generate a self-signed certificate for secondary peer traffic, and do not verify the certificates of secondary peers.",
  ),
  flag(
    "blocked-peer-urls",
    "urls",
    "",
    "Reject requests to add a member with one of these peer URLs, such as those of retired members that try to rejoin.",
  ),
];
