// The flags and variables of the commands in backup-command.ts, and what they mean. The functions throw
// OfflineUsageError for a wrong value.

import type { Login, MemberAccess, MemberTls } from "../common/etcd-client/member-client.ts";
import type { Environment } from "../config/sources.ts";
import {
  type ArtifactLocation,
  parseFolder,
  parseLocation,
  type S3Server,
} from "../tools/object-store/location.ts";
import {
  type OfflineArguments,
  type OfflineFlags,
  OfflineUsageError,
  readOfflineArguments,
} from "./offline-flags.ts";
import { identitiesOf, packingFlags } from "./packing-flags.ts";
import { readPasswordFile } from "./password-file.ts";

export const usageText = `Usage:
  etcdlike snapshot upload LOCATION --endpoints URL,... [options]
  etcdlike snapshot list FOLDER [-w table|json] [options]
  etcdlike snapshot verify LOCATION [options]
  etcdlike snapshot fetch LOCATION --out FILE [options]
  etcdlike snapshot bootstrap LOCATION --data-dir DIR --name NAME [options]
  etcdlike snapshot salvage DIR --data-dir DIR --name NAME [options]
  etcdlike snapshot delete LOCATION [options]

LOCATION is the snapshot file: s3://BUCKET/KEY or a local path. FOLDER is s3://BUCKET[/PREFIX] or a local directory.
S3 credentials are looked up as in the AWS CLI, for example in AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY.
Requests to S3 use the proxy in HTTPS_PROXY or HTTP_PROXY, except for the hosts in NO_PROXY.

Commands:
  upload     Take a snapshot from a member, preferably a follower, and write it to LOCATION with a manifest next to
             it. An existing file is never overwritten. With --scratch-dir, also verify the uploaded file.
  list       List the snapshots under FOLDER, oldest first, with the details from their manifests.
  verify     Download the snapshot, restore it in --scratch-dir, and check its checksum and content.
  fetch      Download the snapshot to --out, as it is stored.
  bootstrap  Restore the snapshot into --data-dir. Does nothing if that directory already contains data.
  salvage    Create --data-dir from DIR, the data directory of a stopped member, after the cluster has lost quorum.
             Does not modify DIR, and does nothing if --data-dir already contains data.
  delete     Delete the snapshot and its manifest.

Every command except list prints its result as one line of JSON.

Options:
  --s3-endpoint URL          URL of the S3 server (default: AWS S3)
  --s3-region REGION         region of the bucket (default "us-east-1")
  --s3-path-style            use path-style URLs, with the bucket name in the path instead of the host name
  --s3-sse AES256|aws:kms    upload, verify: request server-side encryption of new files (env: ETCDLIKE_S3_SSE)
  --s3-sse-kms-key-id ID     upload, verify: the KMS key for aws:kms (env: ETCDLIKE_S3_SSE_KMS_KEY_ID)
  --endpoints URL,...        client URLs of the cluster's members
  --trusted-ca-file, --cert-file, --key-file FILE
                             CA bundle, client certificate and private key for https endpoints
  --user NAME[:PASSWORD], --password PASSWORD
                             credentials of a user with the root role, if authentication is enabled
                             (env: ETCDCTL_USER and ETCDCTL_PASSWORD)
  --scratch-dir DIR          directory for temporary files: the snapshot and the store restored from it
  --compression none|zstd    upload: compress the snapshot (default "none")
  --age-recipient KEY        upload: encrypt the snapshot to this age public key; may be repeated
  --age-identity FILE        upload, verify, bootstrap: file with the age private key
                             (env: ETCDLIKE_AGE_IDENTITY, which holds the key itself)
  --sha256 HEX               expected SHA-256 checksum of the snapshot file
  --revision N, --hash N     expected revision and HashKV hash of the restored store
  --latest                   verify, fetch, bootstrap: treat LOCATION as a FOLDER and use its newest verified snapshot
  --before TIME              with --latest, use the newest snapshot taken before TIME, such as 2026-03-10T02:00:00Z
  --cluster NAME             cluster name that upload records and --latest filters by (env: ETCDLIKE_CLUSTER)
  --check                    verify: exit with code 1 if the snapshot is not sound
  --record                   verify: write the result to the manifest (env: ETCDLIKE_RECORD=true)
  --check-login              verify: report in loginProblem if the restored cluster would reject --user
                             (env: ETCDLIKE_CHECK_LOGIN=true)
  --reuse-before TIME        upload to NAME-UUID.db: if a file with the same NAME is older than TIME, report that file
                             instead of taking a snapshot (env: ETCDLIKE_REUSE_BEFORE)
  --root-password-file FILE  bootstrap, salvage: file with a new password for the root user
                             (env: ETCDLIKE_ROOT_PASSWORD, which holds the password itself)
  --out FILE                 fetch: path to write the snapshot to
  --data-dir DIR, --name NAME, --initial-cluster NAME=URL, --initial-cluster-token TOKEN,
  --initial-advertise-peer-urls URL, --bump-revision N
                             same as for "etcdlike snapshot restore"
  --initial-cluster-state new|existing
                             with existing, bootstrap and salvage do nothing (default "new")
  --result-file FILE         also write the result to FILE (default: /dev/termination-log if it exists)
`;

const text = { kind: "string", default: "" } as const;
export const s3Flags = {
  "s3-endpoint": text,
  "s3-region": { kind: "string", default: "us-east-1" },
  "s3-path-style": { kind: "boolean", default: "false" },
  "s3-sse": text,
  "s3-sse-kms-key-id": text,
} as const;
const snapshotFlags: OfflineFlags = {
  ...s3Flags,
  ...packingFlags,
  "age-identity": text,
  endpoints: text,
  "trusted-ca-file": text,
  "cert-file": text,
  "key-file": text,
  user: text,
  password: text,
  "scratch-dir": text,
  sha256: text,
  revision: text,
  hash: text,
  latest: { kind: "boolean", default: "false" },
  before: text,
  cluster: text,
  check: { kind: "boolean", default: "false" },
  record: { kind: "boolean", default: "" },
  "check-login": { kind: "boolean", default: "" },
  "reuse-before": text,
  "root-password-file": text,
  "write-out": { kind: "string", default: "table", short: "w" },
  out: text,
  "data-dir": text,
  name: text,
  "initial-cluster": text,
  "initial-cluster-token": { kind: "string", default: "etcd-cluster" },
  "initial-cluster-state": { kind: "string", default: "new" },
  "initial-advertise-peer-urls": text,
  "bump-revision": { kind: "uint", default: "0" },
  "result-file": text,
};

/** The operator uses these instead of flags, because the agent of an older image ignores them. */
const variables: Readonly<Record<string, string>> = {
  user: "ETCDCTL_USER",
  password: "ETCDCTL_PASSWORD",
  cluster: "ETCDLIKE_CLUSTER",
  record: "ETCDLIKE_RECORD",
  "check-login": "ETCDLIKE_CHECK_LOGIN",
  "reuse-before": "ETCDLIKE_REUSE_BEFORE",
  "s3-sse": "ETCDLIKE_S3_SSE",
  "s3-sse-kms-key-id": "ETCDLIKE_S3_SSE_KMS_KEY_ID",
};

export interface Inputs extends OfflineArguments {
  /** Returns the new password of root, if any. Throws when its file cannot be read. */
  rootPassword(): string | undefined;
  /** Returns the private keys of age, if any. Throws when their file cannot be read. */
  identities(): readonly string[];
}

/** Reads the arguments after the command's word; variables stand in for absent flags. Throws OfflineUsageError. */
export function readInputs(argv: readonly string[], environment: Environment, flags = snapshotFlags): Inputs {
  const given = readOfflineArguments(argv, flags);
  const text = (name: string): string => given.text(name) || environment[variables[name] ?? ""] || "";
  return {
    ...given,
    text,
    isSet: (name) => given.isSet(name) || text(name) === "true",
    identities: () => identitiesOf(given, environment),
    rootPassword: () =>
      readPasswordFile(given.text("root-password-file")) ??
      (environment["ETCDLIKE_ROOT_PASSWORD"] || undefined),
  };
}

export function locationOf(given: OfflineArguments): ArtifactLocation {
  return parseLocation(onlyArgument(given, "LOCATION"), serverOf(given));
}

export function folderOf(given: OfflineArguments): ArtifactLocation {
  return parseFolder(onlyArgument(given, "FOLDER"), serverOf(given));
}

export function serverOf(given: OfflineArguments): S3Server {
  const [sse, sseKmsKeyId] = ["s3-sse", "s3-sse-kms-key-id"].map((name) => given.text(name) || undefined);
  if (sse !== undefined && sse !== "AES256" && sse !== "aws:kms")
    throw new OfflineUsageError(`--s3-sse must be AES256 or aws:kms, not "${sse}"`);
  if (sseKmsKeyId !== undefined && sse !== "aws:kms")
    throw new OfflineUsageError("--s3-sse-kms-key-id needs --s3-sse aws:kms");
  return {
    ...{ sse, sseKmsKeyId },
    endpoint: given.text("s3-endpoint") || undefined,
    region: given.text("s3-region"),
    isPathStyle: given.isSet("s3-path-style"),
  };
}

export function formatOf(given: OfflineArguments): "table" | "json" {
  const format = given.text("write-out");
  if (format === "table" || format === "json") return format;
  throw new OfflineUsageError(`--write-out must be table or json, not "${format}"`);
}

export function onlyArgument(given: OfflineArguments, what: string): string {
  const [argument, ...more] = given.positionals;
  if (argument === undefined || more.length > 0)
    throw new OfflineUsageError(`expected exactly one ${what}, got ${given.positionals.length}`);
  return argument;
}

export function endpointsOf(given: OfflineArguments): readonly string[] {
  return required(given, "endpoints").split(",").filter(Boolean);
}

export function accessOf(given: OfflineArguments): MemberAccess {
  return { tls: tlsOf(given), login: loginOf(given) };
}

/** Reads the login as etcdctl does: a password of its own leaves colons to the name. */
export function loginOf(given: Pick<OfflineArguments, "text">): Login | undefined {
  const user = given.text("user");
  if (user === "") return undefined;
  const password = given.text("password");
  if (password !== "") return { name: user, password };
  const colon = user.indexOf(":");
  if (colon < 0) throw new OfflineUsageError("--user needs a password: NAME:PASSWORD, or --password");
  return { name: user.slice(0, colon), password: user.slice(colon + 1) };
}

function tlsOf(given: OfflineArguments): MemberTls | undefined {
  const caFile = given.text("trusted-ca-file");
  if (caFile === "") return undefined;
  return {
    caFile,
    certFile: given.text("cert-file") || undefined,
    keyFile: given.text("key-file") || undefined,
  };
}

export function required(given: OfflineArguments, name: string): string {
  const value = given.text(name);
  if (value === "") throw new OfflineUsageError(`--${name} is required`);
  return value;
}

export function count(given: OfflineArguments, name: string): number | undefined {
  const value = given.text(name);
  if (value === "") return undefined;
  if (!/^\d{1,15}$/.test(value))
    throw new OfflineUsageError(`--${name} must be a number of at most 15 digits, not "${value}"`);
  return Number(value);
}
