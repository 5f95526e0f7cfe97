// The flags for DNS and v3 discovery, with which a new member finds the other members.

import { type FlagSpec, flag, unsupported } from "./flag-spec.ts";

export const discoveryFlags: readonly FlagSpec[] = [
  flag(
    "discovery-srv",
    "string",
    "",
    "DNS domain whose SRV records list the members of a new cluster: _etcd-server-ssl._tcp for https, _etcd-server._tcp for http.",
  ),
  flag(
    "discovery-srv-name",
    "string",
    "",
    "Suffix for the SRV service names queried by --discovery-srv, as in _etcd-server-NAME._tcp.",
  ),
  flag(
    "discovery-token",
    "string",
    "",
    "Token that identifies the new cluster in the discovery service, which is an existing etcd cluster.",
  ),
  flag(
    "discovery-endpoints",
    "words",
    "",
    "Comma-separated list of the discovery service's client endpoints.",
  ),
  flag(
    "discovery-dial-timeout",
    "duration",
    "2s",
    "Timeout for connecting and authenticating to the discovery service.",
  ),
  flag(
    "discovery-request-timeout",
    "duration",
    "5s",
    "Timeout for a request to the discovery service. The member retries after a timeout.",
  ),
  flag(
    "discovery-keepalive-time",
    "duration",
    "2s",
    "Idle time after which the member pings the discovery service.",
  ),
  flag(
    "discovery-keepalive-timeout",
    "duration",
    "6s",
    "Time to wait for the response to a ping before closing the connection to the discovery service.",
  ),
  flag(
    "discovery-insecure-transport",
    "boolean",
    "true",
    "Connect to the discovery service without TLS, unless one of the discovery certificate flags is set.",
  ),
  flag(
    "discovery-insecure-skip-tls-verify",
    "boolean",
    "false",
    "Use TLS, but do not verify the discovery service's certificate. Use this only for testing.",
  ),
  flag(
    "discovery-cert",
    "string",
    "",
    "Path to the client certificate that the member presents to the discovery service.",
  ),
  flag("discovery-key", "string", "", "Path to the private key for --discovery-cert."),
  flag(
    "discovery-cacert",
    "string",
    "",
    "Path to the CA bundle used to verify the discovery service's certificate.",
  ),
  flag(
    "discovery-user",
    "string",
    "",
    "User name for authenticating to the discovery service, or USER:PASSWORD if --discovery-password is empty.",
  ),
  flag("discovery-password", "string", "", "Password for --discovery-user."),
  unsupported(
    "discovery",
    "string",
    "",
    "v2 discovery needs etcd's v2 API; use --discovery-token and --discovery-endpoints",
  ),
];
