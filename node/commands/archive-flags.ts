// The flags of `etcdlike archive` and `etcdlike undo`, and what they mean. The functions throw OfflineUsageError for a wrong value.

import type { ClusterAccess } from "../common/etcd-client/member-client.ts";
import type { Environment } from "../config/sources.ts";
import { hexId } from "../lib/ids.ts";
import type { Target } from "../tools/archive/points.ts";
import { count, loginOf, s3Flags } from "./backup-flags.ts";
import { type OfflineArguments, type OfflineFlags, OfflineUsageError } from "./offline-flags.ts";
import { packingFlags } from "./packing-flags.ts";
import { restoreFlags } from "./snapshot-flags.ts";
import { timeOf } from "./times.ts";

export const archiveUsage = `Usage:
  etcdlike archive run LOCATION --endpoints URL,... [options]
  etcdlike archive status LOCATION [-w table|json] [--check]
  etcdlike archive log LOCATION [--prefix PREFIX] [--since TIME] [--until TIME] [-w table|json]
  etcdlike archive restore LOCATION [--to-time TIME | --to-revision N] (--data-dir DIR | --out FILE) [options]
  etcdlike archive verify LOCATION
  etcdlike archive rehearse LOCATION [--endpoints URL,... | --to-time TIME | --to-revision N] [--check]
  etcdlike archive bootstrap LOCATION --data-dir DIR --name NAME [options]
  etcdlike archive delete LOCATION --timeline N [--yes]

LOCATION is a directory or s3://BUCKET[/PREFIX]. S3 credentials are looked up as in the AWS CLI.
TIME has a zone, as in 2026-03-10T02:00:00Z or "2026-03-10 03:00:00 +01:00", or is relative, as in "10m ago".

Commands:
  run        Archive base snapshots and all committed Raft entries, until SIGTERM or SIGINT. Requires the root role.
  status     Print the times and revisions that can be restored, and the files that are missing. With --age-identity,
             also check that the key decrypts every base snapshot.
  log        List the changes of keys, with time, revision and user.
  restore    Create a data directory or an etcd snapshot file. Without a target, restores the latest state.
  verify     Check the checksum of every file and the chain of segments. With --age-identity, also decrypt them.
  rehearse   Restore into a temporary directory. With --endpoints, compare the KV hash with the running cluster's.
  bootstrap  Like restore for a single member, but does nothing if --data-dir already contains data.
  delete     Delete a timeline that retention keeps. Without --yes, only print what would be deleted.

rehearse and bootstrap print their result as one line of JSON.

Options for run:
  --window DURATION           recovery window; older data is deleted (default "7d")
  --base-interval DURATION    time between base snapshots (default "24h")
  --segment-interval DURATION longest time that an entry waits for its upload (default "3s")
  --compression none|zstd     compression of new files (default "none")
  --age-recipient KEY         encrypt new files to this age public key; may be repeated
  --listen [HOST]:PORT        serve /metrics and /status over HTTP
  --adopt-cluster ID          archive this cluster although the location belongs to another (env: ETCDLIKE_ADOPT_CLUSTER)

Options for reading an archive:
  --to-time TIME              restore the state at this time
  --to-revision N             restore the state right after this revision
  --to-position RANGE:INDEX   restore the state that an earlier rehearse has reported
  --timeline N                the timeline to use, if several have the target
  --check                     status, rehearse: exit with 1 for any damage, a negative verdict or a stale archive
  --check-login               rehearse without --endpoints: report in loginProblem if the restored cluster would reject --user
                              (env: ETCDLIKE_CHECK_LOGIN=true)
  --max-lag DURATION          with --check, the age at which the end of the archive counts as stale (default "5m")
  --age-identity FILE         file with the age private key (env: ETCDLIKE_AGE_IDENTITY, which holds the key itself)
  --scratch-dir DIR           directory for temporary files (default: next to the output, or the system's)
  --out FILE                  restore: write an etcd snapshot file instead of a data directory
  --data-dir DIR, --wal-dir DIR, --name NAME, --initial-cluster NAME=URL,..., --initial-cluster-token TOKEN,
  --initial-advertise-peer-urls URLS, --bump-revision N, --mark-compacted, --root-password-file FILE
                              same as for "etcdlike snapshot restore"
  --initial-cluster-state new|existing, --result-file FILE
                              same as for "etcdlike snapshot bootstrap"
  --bump-from-highest         bootstrap: count --bump-revision from the highest revision of any timeline
                              (env: ETCDLIKE_BUMP_FROM_HIGHEST=true)

Connection options:
  --endpoints URL,...         client URLs of the cluster's members (env: ETCDCTL_ENDPOINTS)
  --cacert, --cert, --key FILE
                              CA bundle, client certificate and private key (env: ETCDCTL_CACERT, ETCDCTL_CERT and
                              ETCDCTL_KEY); also accepted as --trusted-ca-file, --cert-file and --key-file
  --user NAME[:PASSWORD], --password PASSWORD
                              credentials, if authentication is enabled (env: ETCDCTL_USER and ETCDCTL_PASSWORD)
  --s3-endpoint URL, --s3-region REGION, --s3-path-style
                              same as for "etcdlike snapshot upload"
`;

export const undoUsage = `Usage:
  etcdlike undo (--prefix PREFIX | --key KEY) (--to-time TIME | --to-revision N) --endpoints URL,... [options]

Puts the keys under PREFIX back as they were, with ordinary writes to a running cluster of etcdlike or etcd. Prints what
it would create, change and delete, and asks for confirmation. Keys that change in the meantime, whose lease no longer
exists, or that cannot be written are reported and left alone; the exit code is then 3. An interrupted run can be repeated.

The old values come from the cluster's own history. If that is compacted, they come from --archive or --snapshot.

Options:
  --prefix PREFIX             the keys to put back; --prefix "" means all keys
  --key KEY                   without --prefix, one key to put back; the client certificate's key is then --key-file.
                              In KEY and PREFIX, \\xff stands for a byte, and two backslashes for one
  --to-time TIME              a time with a zone, such as 2026-03-10T02:00:00Z, or a relative one, such as "10m ago"
  --to-revision N             a revision; with --snapshot, the default is the snapshot's revision
  --archive LOCATION          a continuous archive of the cluster
  --snapshot FILE             a snapshot file of the cluster
  --allow-other-cluster       use an archive or snapshot that is not known to come from this cluster
  --yes                       do not ask for confirmation
  --dry-run                   only print what would be done
  --timeline N, --age-identity FILE, --scratch-dir DIR, and the connection options
                              same as for "etcdlike archive"
`;

const text = { kind: "string", default: "" } as const;
const toggle = { kind: "boolean", default: "false" } as const;
const tlsNames = { cacert: "trusted-ca-file", cert: "cert-file", key: "key-file" } as const;
export const clusterFlags: OfflineFlags = {
  endpoints: { kind: "list", default: "" },
  ...Object.fromEntries([...Object.entries(tlsNames).flat(), "user", "password"].map((name) => [name, text])),
};
const format = { "write-out": { kind: "string", default: "table", short: "w" } } as const;
const reading = { ...s3Flags, timeline: text, "age-identity": text, "scratch-dir": text };
const target = { "to-time": text, "to-revision": text };
const checking = { check: toggle, "max-lag": { kind: "string", default: "5m" } } as const;
const restoring = { ...reading, ...target, "to-position": text };

export const archiveFlags = {
  run: {
    ...{ ...s3Flags, ...clusterFlags, ...packingFlags, listen: text, "adopt-cluster": text },
    window: { kind: "string", default: "7d" },
    "base-interval": { kind: "string", default: "24h" },
    "segment-interval": { kind: "string", default: "3s" },
  },
  status: { ...s3Flags, ...format, ...checking, "age-identity": text },
  log: { ...reading, ...format, prefix: text, since: text, until: text },
  restore: { ...restoreFlags, ...restoring, out: text },
  verify: { ...s3Flags, "age-identity": text },
  rehearse: {
    ...restoring,
    ...clusterFlags,
    ...checking,
    "result-file": text,
    "check-login": { kind: "boolean", default: "" },
  },
  bootstrap: {
    ...{ ...restoreFlags, ...restoring, "result-file": text, "bump-from-highest": toggle },
    "initial-cluster-state": { kind: "string", default: "new" },
  },
  delete: { ...s3Flags, timeline: text, yes: toggle },
} as const satisfies Readonly<Record<string, OfflineFlags>>;

export const undoFlags: OfflineFlags = {
  ...{ ...reading, ...target, ...clusterFlags },
  ...{ prefix: text, archive: text, snapshot: text, yes: toggle, "dry-run": toggle },
  ...{ key: text, "allow-other-cluster": toggle },
};

/** Reads the connection as etcdctl does. An endpoint without a scheme uses TLS with a certificate flag or `wantsTls`. */
export function clusterOf(
  given: OfflineArguments,
  environment: Environment,
  wantsTls = false,
): ClusterAccess {
  const setting = (name: string): string =>
    given.text(name) || environment[`ETCDCTL_${name.toUpperCase()}`] || "";
  const [caFile, certFile, keyFile] = Object.entries(tlsNames).map(
    ([name, other]) => given.text(other) || setting(name) || undefined,
  );
  const hasTls = wantsTls || (caFile ?? certFile ?? keyFile) !== undefined;
  const endpoints = setting("endpoints")
    .split(",")
    .map((one) => one.trim().replace(/\/$/, ""))
    .filter(Boolean)
    .map((one) => (one.includes("://") ? one : `${hasTls ? "https" : "http"}://${one}`));
  if (endpoints.length === 0) throw new OfflineUsageError("--endpoints is required");
  const tls = hasTls ? { caFile, certFile, keyFile } : undefined;
  return { endpoints, access: { tls, login: loginOf({ text: setting }) } };
}

export function targetOf(given: OfflineArguments): Target {
  const set = ["to-time", "to-revision", "to-position"].filter((name) => given.has(name));
  if (set.length > 1) throw new OfflineUsageError(`--${set.join(" and --")} exclude each other`);
  const [name] = set;
  const timeline = count(given, "timeline");
  if (name === undefined) return { kind: "latest", timeline };
  // An empty value, as from an unset variable, must not mean the latest state.
  const value = given.text(name).trim();
  if (value === "") throw new OfflineUsageError(`--${name} is empty`);
  if (name === "to-time") return { kind: "time", timeMs: timeOf(given, name) ?? 0, timeline };
  if (name === "to-revision") {
    const revision = count(given, name) ?? 0;
    if (revision === 0) throw new OfflineUsageError("--to-revision must be at least 1, not 0");
    return { kind: "revision", revision, timeline };
  }
  const [, range, index] = /^(\d{1,6}):(\d{1,15})$/.exec(value) ?? [];
  if (range === undefined) throw new OfflineUsageError(`--to-position must be RANGE:INDEX, not "${value}"`);
  return { kind: "position", range: Number(range), index: Number(index), timeline };
}

/** Returns the cluster ID as the archive spells it. */
export function adoptedClusterOf(given: OfflineArguments, environment: Environment): string | undefined {
  const value = given.text("adopt-cluster") || environment["ETCDLIKE_ADOPT_CLUSTER"] || undefined;
  if (value === undefined || /^[0-9a-f]{1,16}$/i.test(value)) return value && hexId(BigInt(`0x${value}`));
  throw new OfflineUsageError(`--adopt-cluster must be a cluster ID in hexadecimal, not "${value}"`);
}

export function listenAddressOf(
  given: OfflineArguments,
): { readonly host: string | undefined; readonly port: number } | undefined {
  const value = given.text("listen");
  if (value === "") return undefined;
  const [, host, port] = /^(.*):(\d{1,5})$/.exec(value) ?? [];
  if (port === undefined) throw new OfflineUsageError(`--listen must be HOST:PORT or :PORT, not "${value}"`);
  return { host: host?.replace(/^\[(.*)\]$/, "$1") || undefined, port: Number(port) };
}
