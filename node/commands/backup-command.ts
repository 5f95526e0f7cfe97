// The commands of the agent: `etcdlike snapshot upload|verify|fetch|bootstrap|salvage|delete`. Each ends with one line
// of JSON on standard output and in the termination log, where the operator reads it.

import { existsSync, writeFileSync } from "node:fs";
import { bootstrap } from "../backup/bootstrap.ts";
import { type ArtifactLocation, parseLocation, uriOf } from "../backup/location.ts";
import {
  type HashAnswer,
  type Login,
  type MemberAccess,
  MemberClient,
  type MemberTls,
} from "../backup/member-client.ts";
import { openStore } from "../backup/open-store.ts";
import { salvage } from "../backup/salvage.ts";
import { upload } from "../backup/upload.ts";
import { digestFault, type Expected, fetchTo, verify } from "../backup/verify.ts";
import type { Environment } from "../config/sources.ts";
import type { Logger } from "../lib/log.ts";
import { plainText } from "../lib/plain-text.ts";
import {
  type OfflineArguments,
  type OfflineFlags,
  OfflineUsageError,
  readOfflineArguments,
  usageWith,
} from "./offline-flags.ts";
import type { CommandResult } from "./snapshot-command.ts";

const usageText = `Usage:
  etcdlike snapshot upload LOCATION --endpoints URL,... [options]
  etcdlike snapshot verify LOCATION [options]
  etcdlike snapshot fetch LOCATION --out FILE [options]
  etcdlike snapshot bootstrap LOCATION --data-dir DIR --name NAME [options]
  etcdlike snapshot salvage DIR --data-dir DIR --name NAME [options]
  etcdlike snapshot delete LOCATION [options]

LOCATION is where the snapshot file is kept: s3://BUCKET/KEY or a path. Credentials for S3 are found as by the AWS
tools, for example in AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY.

  upload     takes a snapshot from a member, preferably a follower, and writes it to LOCATION. It never replaces a file
             there. With --scratch-dir it then verifies the file.
  verify     fetches the file, restores it in --scratch-dir, and compares its checksum and content.
  fetch      copies the file to --out.
  bootstrap  restores the file into --data-dir. It does nothing when that directory already holds data.
  salvage    makes --data-dir from DIR, the data directory of a stopped member, when the cluster has lost its quorum.
             It does not change DIR, and does nothing when --data-dir already holds data.
  delete     removes the file.

Each command prints its result as one line of JSON.

Options:
  --s3-endpoint URL          URL of the S3 server (default: that of AWS)
  --s3-region REGION         region of the bucket (default "us-east-1")
  --s3-path-style            put the bucket's name into the path of the URL instead of the host name
  --endpoints URL,...        client URLs of the cluster's members
  --trusted-ca-file, --cert-file, --key-file FILE   TLS files for https endpoints
  --user NAME[:PASSWORD], --password PASSWORD   a user with the role root, for clusters with authentication
                             (default: ETCDCTL_USER and ETCDCTL_PASSWORD from the environment)
  --scratch-dir DIR          directory for temporary files: the snapshot file and a store restored from it
  --sha256 HEX               SHA-256 that the snapshot file must have
  --revision N, --hash N     revision and HashKV hash that the restored store must have
  --out FILE                 path of the copy that fetch makes
  --data-dir DIR, --name NAME, --initial-cluster NAME=URL, --initial-cluster-token TOKEN,
  --initial-advertise-peer-urls URL, --bump-revision N   as for "etcdlike snapshot restore"
  --initial-cluster-state new|existing   with existing, bootstrap and salvage do nothing (default "new")
  --result-file FILE         file that also gets the result (default: /dev/termination-log if it exists)
`;

const text = { kind: "string", default: "" } as const;
const flags: OfflineFlags = {
  "s3-endpoint": text,
  "s3-region": { kind: "string", default: "us-east-1" },
  "s3-path-style": { kind: "boolean", default: "false" },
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

const defaultResultFile = "/dev/termination-log";
/** Kubernetes keeps only a part of this size of a container's termination message. */
const messageCharsMax = 3_000;

type Result = Readonly<Record<string, unknown>>;

/** The inputs of a command besides its arguments. */
export interface Surroundings {
  readonly log: Logger;
  readonly environment: Environment;
}

/** Runs one of the commands. `argv` holds the arguments after the word "snapshot"; the first one is the command. */
export async function runBackupCommand(
  argv: readonly string[],
  { log, environment }: Surroundings,
): Promise<CommandResult> {
  const [word = "", ...rest] = argv;
  let resultFile = "";
  try {
    const given = withEnvironment(readOfflineArguments(rest, flags), environment);
    resultFile = given.text("result-file");
    const result = await run(word, given, log);
    return reported(result, resultFile, "error" in result ? 1 : 0);
  } catch (error) {
    if (!(error instanceof Error)) throw error;
    if (error instanceof OfflineUsageError) {
      return { exitCode: error.wantsHelp ? 0 : 2, stdout: "", stderr: usageWith(error, usageText) };
    }
    return reported({ error: error.message.slice(0, messageCharsMax) }, resultFile, 1);
  }
}

/** Takes the login from the variables that etcdctl reads, where no flag gives it. */
function withEnvironment(given: OfflineArguments, environment: Environment): OfflineArguments {
  const variables: Readonly<Record<string, string>> = { user: "ETCDCTL_USER", password: "ETCDCTL_PASSWORD" };
  const text = (name: string): string => given.text(name) || environment[variables[name] ?? ""] || "";
  return { ...given, text };
}

function reported(result: Result, given: string, exitCode: number): CommandResult {
  const line = `${plainText(JSON.stringify(result))}\n`;
  const path = given === "" && existsSync(defaultResultFile) ? defaultResultFile : given;
  if (path !== "") writeFileSync(path, line);
  return { exitCode, stdout: line, stderr: "" };
}

async function run(word: string, given: OfflineArguments, log: Logger): Promise<Result> {
  if (word === "salvage") {
    const [program = process.execPath, script = ""] = process.argv;
    return salvage({
      ...newMemberOf(given, log),
      from: onlyArgument(given, "DIR"),
      command: [program, script],
      login: loginOf(given),
    });
  }
  const location = locationOf(given);
  const stopping = new AbortController();
  const store = await openStore(location, stopping.signal);
  switch (word) {
    case "upload": {
      const access = accessOf(given);
      const stop = () => stopping.abort(new Error("the upload was stopped by SIGTERM"));
      process.once("SIGTERM", stop);
      const taking = upload({ store, endpoints: endpointsOf(given), access, log });
      const { member, ...digest } = await taking.finally(() => process.off("SIGTERM", stop));
      const artifact = { uri: uriOf(location), ...digest };
      const from = member === undefined ? {} : { endpoint: member.endpoint, clusterId: member.clusterId };
      const isVerified = given.text("scratch-dir") !== "";
      const verification = isVerified ? await verified(location, given, log, digest.sha256) : undefined;
      return { artifact, ...from, ...(verification === undefined ? {} : { verification }) };
    }
    case "verify": {
      const verification = await verified(location, given, log, given.text("sha256") || undefined);
      return { artifact: { uri: uriOf(location) }, verification };
    }
    case "fetch": {
      const digest = await fetchTo(store, required(given, "out"));
      const fault = digestFault(digest, given.text("sha256") || undefined);
      return {
        artifact: { uri: uriOf(location), ...digest },
        ...(fault === undefined ? {} : { error: fault.message }),
      };
    }
    case "bootstrap":
      return bootstrap({
        store,
        sha256: given.text("sha256") || undefined,
        ...newMemberOf(given, log),
      });
    case "delete":
      await store.remove();
      return { artifact: { uri: uriOf(location) } };
    default:
      throw new OfflineUsageError(`unknown command "${word}" for "etcdlike snapshot"`);
  }
}

function newMemberOf(given: OfflineArguments, log: Logger) {
  return {
    dataDir: required(given, "data-dir"),
    name: required(given, "name"),
    peerUrl: required(given, "initial-advertise-peer-urls"),
    clusterToken: given.text("initial-cluster-token"),
    clusterState: given.text("initial-cluster-state"),
    bumpRevision: given.number("bump-revision"),
    log,
  };
}

async function verified(
  location: ArtifactLocation,
  given: OfflineArguments,
  log: Logger,
  sha256: string | undefined,
): Promise<Result> {
  const expected: Expected = { sha256, revision: count(given, "revision"), hash: count(given, "hash") };
  const verdict = await verify({
    store: await openStore(location),
    expected,
    scratchFolder: required(given, "scratch-dir"),
    hashOfCluster: (revision) => hashOfCluster(given, revision, log),
    log,
  });
  if (!verdict.isSound) return verdict;
  return { isSound: true, ...verdict.digest, ...verdict.content };
}

/** Returns the hash from the first member that has it, or undefined. Members that compacted the revision have none. */
async function hashOfCluster(
  given: OfflineArguments,
  revision: number,
  log: Logger,
): Promise<HashAnswer | undefined> {
  const access = accessOf(given);
  for (const endpoint of given.text("endpoints").split(",").filter(Boolean)) {
    const client = new MemberClient(endpoint, access);
    try {
      return await client.hashKv(revision);
    } catch (error) {
      log.warn("failed to get the hash of the revision from a member", {
        endpoint,
        revision,
        error: (error as Error).message,
      });
    } finally {
      client.close();
    }
  }
  return undefined;
}

function locationOf(given: OfflineArguments): ArtifactLocation {
  return parseLocation(onlyArgument(given, "LOCATION"), {
    endpoint: given.text("s3-endpoint") || undefined,
    region: given.text("s3-region"),
    isPathStyle: given.isSet("s3-path-style"),
  });
}

function onlyArgument(given: OfflineArguments, what: string): string {
  const [argument, ...more] = given.positionals;
  if (argument === undefined || more.length > 0)
    throw new OfflineUsageError(`expected exactly one ${what}, got ${given.positionals.length}`);
  return argument;
}

function endpointsOf(given: OfflineArguments): readonly string[] {
  return required(given, "endpoints").split(",").filter(Boolean);
}

function accessOf(given: OfflineArguments): MemberAccess {
  return { tls: tlsOf(given), login: loginOf(given) };
}

/** Reads the login as etcdctl does: a password of its own leaves colons to the name. */
function loginOf(given: OfflineArguments): Login | undefined {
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

function required(given: OfflineArguments, name: string): string {
  const value = given.text(name);
  if (value === "") throw new OfflineUsageError(`--${name} is required`);
  return value;
}

function count(given: OfflineArguments, name: string): number | undefined {
  const value = given.text(name);
  if (value === "") return undefined;
  if (!/^\d{1,15}$/.test(value))
    throw new OfflineUsageError(`--${name} must be a number of at most 15 digits, not "${value}"`);
  return Number(value);
}
