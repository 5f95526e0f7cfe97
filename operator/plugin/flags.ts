// kubectl's global flags, and its syntax for timeouts.

import type { Arguments, Flags } from "../../node/common/cli/flags.ts";
import { parseDurationMs } from "../../node/common/cli/times.ts";

/** Flags that every command accepts, with the same meaning as in kubectl. */
export const globalFlags: Flags = {
  namespace: { value: "NAME", short: "n", help: "namespace of the cluster (default: that of the context)" },
  output: { value: "json", short: "o", help: "print the result as JSON" },
  kubeconfig: { value: "FILE", help: "kubeconfig file (default: $KUBECONFIG, or ~/.kube/config)" },
  context: { value: "NAME", help: "kubeconfig context" },
  cluster: { value: "NAME", help: "kubeconfig cluster; this is not the name of an EtcdLikeCluster" },
  user: { value: "NAME", help: "kubeconfig user" },
  as: { value: "USER", help: "user to impersonate" },
  "as-group": { value: "GROUP", help: "group to impersonate; can be repeated" },
  "as-uid": { value: "UID", help: "UID to impersonate" },
  server: { value: "URL", short: "s", help: "URL of the API server" },
  token: { value: "TOKEN", help: "bearer token for the API server" },
  "certificate-authority": { value: "FILE", help: "CA certificate of the API server" },
  "client-certificate": { value: "FILE", help: "client certificate for the API server" },
  "client-key": { value: "FILE", help: "private key of that certificate" },
  "tls-server-name": { value: "NAME", help: "name to expect in the API server's certificate" },
  "insecure-skip-tls-verify": { help: "do not verify the API server's certificate" },
  "request-timeout": { value: "DURATION", help: "time limit of one request; 0 means none (default: 30s)" },
};

/** The longest accepted duration. Node's timers support at most 24.8 days. */
const durationMsMax = 24 * 86_400_000;

/** Parses a duration flag. A bare number means seconds, and 0 means the maximum. Throws UsageError. */
export function timeLimitMsOf(given: Arguments, name: string): number | undefined {
  return given.parsed(name, "a duration of at most 24d, such as 30s or 1h30m", (text) => {
    const ms = parseDurationMs(/^\d+$/.test(text) ? `${text}s` : text) ?? Number.POSITIVE_INFINITY;
    return ms <= durationMsMax ? ms || durationMsMax : undefined;
  });
}
