// The commands of the agent: `etcdlike snapshot upload|list|verify|fetch|bootstrap|salvage|delete`. All but `list` end
// with one line of JSON on standard output and in the termination log, where the operator reads it.

import { existsSync, writeFileSync } from "node:fs";
import { type HashAnswer, MemberClient } from "../common/etcd-client/member-client.ts";
import type { Environment } from "../config/sources.ts";
import { newIdentity } from "../lib/age.ts";
import type { Logger } from "../lib/log.ts";
import { plainLine, plainText } from "../lib/text/plain-text.ts";
import { locationIn, splitLocation, uriOf } from "../tools/object-store/location.ts";
import { openStore } from "../tools/object-store/open-store.ts";
import { type ArtifactStore, isUnlistable } from "../tools/object-store/store.ts";
import { bootstrap } from "../tools/snapshot/bootstrap.ts";
import { earlierNamesake, latestVerified, listSnapshots, takenMsOf } from "../tools/snapshot/catalog.ts";
import { removeManifest } from "../tools/snapshot/manifest.ts";
import { type Findings, recordFindings } from "../tools/snapshot/record.ts";
import { salvage } from "../tools/snapshot/salvage.ts";
import { upload } from "../tools/snapshot/upload.ts";
import { digestFault, type Expected, fetchTo, type Verdict, verify } from "../tools/snapshot/verify.ts";
import {
  accessOf,
  count,
  endpointsOf,
  folderOf,
  formatOf,
  type Inputs,
  locationOf,
  loginOf,
  onlyArgument,
  readInputs,
  required,
  usageText,
} from "./backup-flags.ts";
import { type OfflineArguments, OfflineUsageError, usageWith } from "./offline-flags.ts";
import { packingOf } from "./packing-flags.ts";
import type { CommandResult } from "./snapshot-command.ts";
import { snapshotJson, snapshotTable } from "./snapshot-list.ts";
import { timeOf } from "./times.ts";

const defaultResultFile = "/dev/termination-log";
/** Kubernetes keeps only a part of this size of a container's termination message. */
const messageCharsMax = 3_000;
const warningCharsMax = 500;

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
    const given = readInputs(rest, environment);
    resultFile = given.text("result-file");
    if (given.isSet("check") && word !== "verify")
      throw new OfflineUsageError(`--check is for verify, not for ${word}`);
    if (word === "list") return await list(given);
    const result = await run(word, given, log);
    const failsCheck = given.isSet("check") && !(result["verification"] as Pick<Verdict, "isSound">).isSound;
    return reported(result, resultFile, "error" in result || failsCheck ? 1 : 0);
  } catch (error) {
    if (!(error instanceof Error)) throw error;
    if (error instanceof OfflineUsageError) {
      return { exitCode: error.wantsHelp ? 0 : 2, stdout: "", stderr: usageWith(error, usageText) };
    }
    return reportedFailure(error, resultFile);
  }
}

export function reportedFailure({ message }: Error, resultFile: string): CommandResult {
  return reported({ error: message.slice(0, messageCharsMax) }, resultFile, 1);
}

/** Prints the result, and writes it to the file that --result-file has `given`, or to the termination log. */
export function reported(result: Result, given: string, exitCode: number): CommandResult {
  const line = `${plainText(JSON.stringify(result))}\n`;
  const path = given === "" && existsSync(defaultResultFile) ? defaultResultFile : given;
  if (path !== "") writeFileSync(path, line);
  return { exitCode, stdout: line, stderr: "" };
}

async function list(given: OfflineArguments): Promise<CommandResult> {
  const format = formatOf(given);
  try {
    const listed = await listSnapshots(await openStore(folderOf(given)));
    return {
      exitCode: 0,
      stdout: format === "json" ? snapshotJson(listed) : snapshotTable(listed),
      stderr: "",
    };
  } catch (error) {
    if (!(error instanceof Error) || error instanceof OfflineUsageError) throw error;
    return { exitCode: 1, stdout: "", stderr: `Error: ${plainLine(error.message)}\n` };
  }
}

async function run(word: string, given: Inputs, log: Logger): Promise<Result> {
  const isChosen = given.isSet("latest");
  if (isChosen && !["verify", "fetch", "bootstrap"].includes(word)) {
    throw new OfflineUsageError(`--latest is for verify, fetch and bootstrap, not for ${word}`);
  }
  if (!isChosen && given.text("before") !== "") throw new OfflineUsageError("--before needs --latest");
  switch (word) {
    case "upload":
      return runUpload(given, log);
    case "verify": {
      const { store, sha256, artifact } = await choose(given);
      const verdict = await verified(store, given, log, { sha256, identities: given.identities() });
      const digest = verdict.isSound ? verdict.digest : undefined;
      const findings = { digest, verdict, clusterId: undefined, takenMs: undefined };
      const warning = given.isSet("record") ? await record(store, given, findings) : {};
      return { artifact, verification: resultOf(verdict), ...warning };
    }
    case "fetch": {
      const { store, sha256, artifact } = await choose(given);
      const digest = await fetchTo(store, required(given, "out"));
      const fault = digestFault(digest, sha256);
      return {
        artifact: { ...artifact, ...digest },
        ...(fault === undefined ? {} : { error: fault.message }),
      };
    }
    case "bootstrap": {
      onlyArgument(given, "LOCATION");
      let chosen: Chosen | undefined;
      const result = await bootstrap({
        ...newMemberOf(given, log),
        identities: given.identities(),
        choose: async () => {
          chosen = await choose(given);
          return chosen;
        },
      });
      return isChosen && chosen !== undefined ? { ...result, artifact: chosen.artifact } : result;
    }
    case "salvage": {
      const [program = process.execPath, script = ""] = process.argv;
      return salvage({
        ...newMemberOf(given, log),
        from: onlyArgument(given, "DIR"),
        command: [program, script],
      });
    }
    case "delete": {
      const { store, artifact } = await choose(given);
      await store.remove({ isPermanent: true });
      await removeManifest(store);
      return { artifact };
    }
    default:
      throw new OfflineUsageError(`unknown command "${word}" for "etcdlike snapshot"`);
  }
}

interface Chosen {
  readonly store: ArtifactStore;
  readonly sha256: string | undefined;
  /** `name` is the path below the folder, for a file that was chosen from one. */
  readonly artifact: { readonly uri: string; readonly name?: string };
}

/** Returns the snapshot that the arguments name, directly or with --latest. */
async function choose(given: OfflineArguments): Promise<Chosen> {
  const sha256 = given.text("sha256") || undefined;
  if (!given.isSet("latest")) {
    const location = locationOf(given);
    return { store: await openStore(location), sha256, artifact: { uri: uriOf(location) } };
  }
  const choice = { cluster: given.text("cluster") || undefined, beforeMs: timeOf(given, "before") };
  const location = folderOf(given);
  const folder = await openStore(location);
  const { name, manifest } = latestVerified(await listSnapshots(folder), choice);
  const artifact = { uri: uriOf(locationIn(location, name)), name };
  return { store: folder.extendedBy(name), sha256: sha256 ?? manifest.sha256, artifact };
}

async function runUpload(given: Inputs, log: Logger): Promise<Result> {
  const [endpoints, access] = [endpointsOf(given), accessOf(given)];
  const { compression, recipients } = await packingOf(given, log);
  const isVerified = given.text("scratch-dir") !== "";
  const known = given.identities();
  // Without the private key, the file is also encrypted to a key that exists only in this process, so that it can be verified.
  const own =
    isVerified && recipients.length > 0 && known.length === 0 ? [await newIdentity(recipients)] : [];
  const packing = { compression, recipients: [...recipients, ...own.map(({ recipient }) => recipient)] };
  const earlier = await earlierFile(given, log);
  const location = earlier?.location ?? locationOf(given);
  const stopping = new AbortController();
  const store = await openStore(location, stopping.signal);
  const stop = () => stopping.abort(new Error("the upload was stopped by SIGTERM"));
  process.once("SIGTERM", stop);
  const taking = upload({ store, endpoints, access, packing, log });
  const { member, takenMs, ...digest } = await taking.finally(() => process.off("SIGTERM", stop));
  // The cluster that runs now may have other data than an earlier file.
  const asked = earlier === undefined ? given : { ...given, text: withoutEndpoints(given) };
  const sha256 = earlier?.manifest?.sha256 ?? digest.sha256;
  const identities = [...known, ...own.map(({ identity }) => identity)];
  const verdict = isVerified ? await verified(store, asked, log, { sha256, identities }) : undefined;
  return {
    artifact: { uri: uriOf(location), ...digest },
    ...(earlier && { reused: { name: earlier.name, takenAt: new Date(takenMsOf(earlier)).toISOString() } }),
    ...(member && { endpoint: member.endpoint, clusterId: member.clusterId }),
    ...(verdict && { verification: resultOf(verdict) }),
    ...(await record(store, given, { digest, verdict, clusterId: member?.clusterId, takenMs })),
  };
}

function withoutEndpoints({ text }: OfflineArguments): OfflineArguments["text"] {
  return (name) => (name === "endpoints" ? "" : text(name));
}

/** Returns the file that --reuse-before finds. Without the right to list, there is none. */
async function earlierFile(given: OfflineArguments, log: Logger) {
  const beforeMs = timeOf(given, "reuse-before");
  if (beforeMs === undefined) return undefined;
  const [folder, name] = splitLocation(locationOf(given));
  const choice = { cluster: given.text("cluster") || undefined, beforeMs };
  const found = await earlierNamesake(await openStore(folder), name, choice).catch((error: Error) => {
    if (!isUnlistable(error)) throw error;
    log.info("cannot list the folder; skipping the search for an earlier upload of this snapshot", {
      error: error.message,
    });
  });
  return found ? { ...found, location: locationIn(folder, found.name) } : undefined;
}

/** A snapshot without a manifest can still be restored, so a failure here is only a warning in the result. */
async function record(
  store: ArtifactStore,
  given: OfflineArguments,
  findings: Omit<Findings, "cluster" | "nowMs">,
): Promise<{ readonly warning?: string }> {
  try {
    await recordFindings(store, {
      ...findings,
      cluster: given.text("cluster") || undefined,
      nowMs: Date.now(),
    });
    return {};
  } catch (error) {
    return { warning: `the manifest was not written: ${(error as Error).message}`.slice(0, warningCharsMax) };
  }
}

export function newMemberOf(given: Inputs, log: Logger) {
  return {
    dataDir: required(given, "data-dir"),
    name: required(given, "name"),
    peerUrl: required(given, "initial-advertise-peer-urls"),
    clusterToken: given.text("initial-cluster-token"),
    clusterState: given.text("initial-cluster-state"),
    bumpRevision: given.number("bump-revision"),
    rootPassword: given.rootPassword(),
    log,
  };
}

function verified(
  store: ArtifactStore,
  given: OfflineArguments,
  log: Logger,
  { sha256, identities }: { readonly sha256: string | undefined; readonly identities: readonly string[] },
): Promise<Verdict> {
  const expected: Expected = { sha256, revision: count(given, "revision"), hash: count(given, "hash") };
  return verify({
    store,
    expected,
    identities,
    scratchFolder: required(given, "scratch-dir"),
    loginCheck: given.isSet("check-login") ? { login: loginOf(given) } : undefined,
    hashOfCluster: (revision) => hashOfCluster(given, revision, log),
    log,
  });
}

function resultOf(verdict: Verdict): Result {
  if (!verdict.isSound) return verdict;
  return { isSound: true, ...verdict.digest, ...verdict.content, loginProblem: verdict.loginProblem };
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
      log.warn("failed to get the KV hash at the snapshot's revision from a member", {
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
