// The commands `snapshot upload` and `snapshot verify`, which verify a stored snapshot and record the result in its manifest.

import { dirname } from "node:path";
import type { Flags } from "../../common/cli/flags.ts";
import { type ClusterAccess, type KvHash, MemberClient } from "../../common/etcd-client/member-client.ts";
import type { Lineage } from "../../common/lineage.ts";
import { newIdentity } from "../../lib/age.ts";
import { untilInterrupted } from "../../lib/interruption.ts";
import { resolvableFirst } from "../../lib/net/lookup.ts";
import type { Command, Context } from "../command.ts";
import {
  connectionFlags,
  connectionOf,
  loginOf,
  rejectSeparateClusters,
  warnOfSeparateClusters,
} from "../connection.ts";
import { serversOf, storageFlags } from "../object-store/flags.ts";
import { locationIn, openStore, parseLocation, splitLocation } from "../object-store/location.ts";
import { type ArtifactLocation, type ArtifactStore, isUnlistable, uriOf } from "../object-store/store.ts";
import { checkAge, maxAgeFlag } from "./backup-age.ts";
import { findEarlierUpload, takenMsOf } from "./catalog.ts";
import type { Digest } from "./digest.ts";
import { identitiesOf, identityFlag, idListOf, loginCheckFlag, packingFlags, packingOf } from "./flags.ts";
import type { Packing } from "./packing.ts";
import { askMembers, backupOf, type MemberReport, type Provenance, provenanceOf } from "./provenance.ts";
import { type ManifestInput, manifestIfReadable, recordDamage, updateManifest } from "./record.ts";
import { type Result, reportOnlyFlag, resultFlag, withJsonResult } from "./result.ts";
import { checkSpaceIn } from "./scratch-file.ts";
import {
  backupSummaryOf,
  type ChosenSnapshot,
  damageOf,
  rethrowAsDamage,
  selectionFlags,
  selectSnapshot,
  warningOfReplacedFile,
} from "./selection.ts";
import { isEtcdlike } from "./server-kind.ts";
import { locationHelp } from "./stored-commands.ts";
import { type EtcdSize, upload } from "./upload.ts";
import { UploadFolder } from "./upload-folder.ts";
import { digestFault, type Verdict, verify } from "./verify.ts";

const warningCharsMax = 500;
const uncomparedText =
  "the KV hash was not compared: no member has responded, or the cluster has been compacted since the snapshot";

const verifyFlags: Flags = {
  "scratch-dir": {
    value: "DIR",
    help: "directory for temporary files: the snapshot and the store restored from it",
  },
  revision: { value: "N", help: "expected revision of the restored store" },
  hash: { value: "N", help: "expected KV hash of the restored store" },
  ...{
    ...loginCheckFlag,
    ...identityFlag,
    ...resultFlag,
    ...reportOnlyFlag,
    ...storageFlags,
    ...connectionFlags,
  },
  // This overrides etcdctl's boolean --cluster flag.
  cluster: { value: "NAME", variable: "ETCDLIKE_CLUSTER", help: "cluster name that the manifest records" },
};

export const uploadCommand: Command = {
  synopsis: "LOCATION --endpoints URL,... [flags]",
  summary: "Takes a snapshot from a member, preferably a follower, and stores it with a manifest.",
  details: `It fails if the file exists. With --scratch-dir, the stored file is also verified. Requires the root role.
A snapshot of etcd is first downloaded to --scratch-dir or $TMPDIR, so that slow storage cannot harm that etcd.\n${locationHelp}`,
  wordCount: [1, 1],
  flags: {
    ...packingFlags,
    "reuse-existing": {
      variable: "ETCDLIKE_REUSE_EXISTING",
      help: "if the file exists, report it instead of failing; for a retry under a name that is unique to one snapshot",
    },
    "reuse-before": {
      value: "TIME",
      variable: "ETCDLIKE_REUSE_BEFORE",
      help: "for NAME-UUID.db: report a file with the same NAME from before TIME instead of taking a snapshot",
    },
    lineage: {
      value: "ID,...",
      variable: "ETCDLIKE_LINEAGE",
      help: "for the operator: a cluster ID that is never reused, and those of the clusters that it was restored from",
    },
    "without-quorum": {
      help: "if no member has a leader, use the one with the highest commit index, which may lack acknowledged writes",
    },
    "snapshot-timeout": {
      value: "DURATION",
      help: "time limit for the download from etcd (default: 1m, and 1s for each MiB)",
    },
    ...verifyFlags,
  },
  run: withJsonResult(runUpload),
};

export const verifyCommand: Command = {
  synopsis: "LOCATION --scratch-dir DIR [flags]",
  summary: "Downloads a snapshot, restores it, and checks its checksum and content.",
  details: `With the flag --endpoints, the KV hash is also compared with the cluster's.\n${locationHelp}`,
  wordCount: [1, 1],
  flags: {
    // The manual of 0.6.0 shows this flag in a crontab. It asked for what is now the default.
    check: { help: "" },
    record: { variable: "ETCDLIKE_RECORD", help: "write the result to the manifest" },
    ...verifyFlags,
    ...selectionFlags,
    ...maxAgeFlag,
  },
  run: withJsonResult(async (context) => {
    const { given } = context;
    const chosen = await selectSnapshot(context);
    const { store, sha256, artifact } = chosen;
    // Compare only if --endpoints is passed: ETCDCTL_ENDPOINTS may point to a different cluster than the snapshot's.
    const isCompared = given.list("endpoints").some(Boolean) || given.has("discovery-srv");
    const cluster = isCompared ? connectionOf(given) : undefined;
    if (cluster !== undefined) await warnOfSeparateClusters(context, cluster);
    else if (given.value("endpoints") ?? given.value("discovery-srv"))
      context.write(
        2,
        "Warning: the snapshot is compared with a cluster only if --endpoints is on the command line\n",
      );
    const target = { store, sha256, cluster, mayBlockEtcd: true, identities: identitiesOf(context) };
    const verdict = await runVerify(context, target).catch(rethrowAsDamage(chosen));
    const isDamaged = await recordFailure(context, chosen, verdict);
    const backup = verdict.isSound ? await verifiedSummaryOf(chosen, verdict) : undefined;
    if (backup !== undefined) checkAge(given, backup);
    const digest = verdict.isSound ? verdict.digest : undefined;
    const findings = { digest, verdict, provenance: undefined, takenMs: undefined };
    const warning = given.isSet("record") ? await record(context, store, findings) : {};
    const replaced = digest && (await warningOfReplacedFile(context, chosen, digest));
    const damage = isDamaged ? damageOf(chosen) : chosen.skipped;
    const isUnrecorded = given.isSet("record") && replaced?.warning !== undefined;
    const isUncompared = isCompared && verdict.isSound && !verdict.isCompared;
    return {
      artifact,
      verification: resultOf(verdict),
      backup,
      ...damage,
      ...(isUncompared && { warning: uncomparedText }),
      ...replaced,
      ...warning,
      ...((isUnrecorded || isUncompared || chosen.skipsNewer) && { isPartial: true }),
    };
  }),
};

async function verifiedSummaryOf(
  chosen: ChosenSnapshot,
  { digest, content }: Verdict & { readonly isSound: true },
) {
  const manifest = chosen.manifest?.sha256 === digest.sha256 ? chosen.manifest : undefined;
  const { takenAt } = await backupSummaryOf({ ...chosen, manifest });
  return { takenAt, revision: content.revision, totalKeys: content.totalKeys };
}

/** Marks a damaged file in its manifest even without --record, so that --latest no longer chooses it. */
async function recordFailure({ log }: Context, chosen: ChosenSnapshot, verdict: Verdict): Promise<boolean> {
  if (verdict.isSound) return false;
  const isUnrestorable = verdict.reason === "NotRestorable" && chosen.sha256 !== undefined;
  return recordDamage(chosen.store, { digest: verdict.digest, isUnrestorable }, log);
}

async function runUpload(context: Context): Promise<Result> {
  const { given, words, log } = context;
  const connection = connectionOf(given);
  const declared = idListOf(given, "lineage");
  const { compression, recipients } = await packingOf(context);
  const scratchDir = given.value("scratch-dir");
  const isVerified = scratchDir !== undefined;
  const timeoutMs = given.has("snapshot-timeout") ? given.durationMs("snapshot-timeout", "1s") : undefined;
  const known = identitiesOf(context);
  // Without a private key, the file is also encrypted to an ephemeral key, so that this process can verify it.
  const own =
    isVerified && recipients.length > 0 && known.length === 0 ? [await newIdentity(recipients)] : [];
  const packing = { compression, recipients: [...recipients, ...own.map(({ recipient }) => recipient)] };
  const named = parseLocation(words[0] ?? "", serversOf(given));
  const earlier = await earlierFile(context, named);
  const location = earlier?.location ?? named;
  await rejectSeparateClusters(connection);
  const reports = earlier === undefined ? await askMembers(connection, log) : [];
  const folder = await UploadFolder.list(location, log);
  const stopping = new AbortController();
  const store = await openStore(location, stopping.signal);
  const options = {
    store,
    ...connection,
    packing,
    log,
    reusesExisting: given.isSet("reuse-existing") || earlier !== undefined,
    allowsNoLeader: given.isSet("without-quorum"),
    scratchDir,
    destinationDir: location.scheme === "file" ? dirname(location.key) : undefined,
    timeoutMs,
    signal: stopping.signal,
  };
  // A bucket keeps the parts of an upload that is not cancelled. A part of a file is removed at the exit.
  const { member, takenMs, etcdSize, ...digest } = await (location.scheme === "file"
    ? upload(options)
    : untilInterrupted(stopping, () => upload(options)));
  if (member === undefined && !isVerified) await checkReusedFile(context, store, digest);
  // The running cluster may have different data than a reused file, so their hashes are not compared.
  const cluster = earlier === undefined ? connection : undefined;
  const sha256 = earlier?.manifest?.sha256 ?? digest.sha256;
  const identities = [...known, ...own.map(({ identity }) => identity)];
  if (isVerified && etcdSize !== undefined)
    await checkSpaceToVerify(scratchDir, { ...etcdSize, storedBytes: digest.sizeBytes }, packing);
  const target = { store, sha256, cluster, mayBlockEtcd: false, identities };
  const verdict = isVerified ? await runVerify(context, target) : undefined;
  const provenance =
    member === undefined
      ? provenanceOfExistingFile(verdict, reports, declared)
      : folder.place(provenanceOf(member.clusterId, reports, declared), {
          state: { revision: member.revision, index: member.raftIndex },
          backup: backupOf(member.clusterId, reports),
        });
  const warning = await record(context, store, { digest, verdict, provenance, takenMs });
  if (verdict?.isSound === true && !("warning" in warning)) await folder.removeRestoreRecord();
  return {
    artifact: { uri: uriOf(location), ...digest },
    ...(earlier && { reused: { name: earlier.name, takenAt: new Date(takenMsOf(earlier)).toISOString() } }),
    ...(member && { endpoint: member.endpoint, clusterId: member.clusterId }),
    ...(member?.hasLeader === false && { hasQuorum: false }),
    ...(verdict && { verification: resultOf(verdict) }),
    ...(declared && (await folder.report(provenance))),
    ...warning,
  };
}

async function checkReusedFile({ log }: Context, store: ArtifactStore, digest: Digest): Promise<void> {
  const manifest = await manifestIfReadable(store, log);
  const fault = manifest && digestFault(digest, manifest.sha256);
  if (fault !== undefined) throw new Error(`the existing file does not match its manifest: ${fault.message}`);
}

/** The directory may be on etcd's disk. A verification keeps the stored file, each unpacked layer and the restored store. */
async function checkSpaceToVerify(
  dir: string,
  { storedBytes, snapshotBytes, inUseBytes }: EtcdSize & { readonly storedBytes: number },
  { compression, recipients }: Packing,
): Promise<void> {
  const layerBytes = (recipients.length > 0 ? storedBytes : 0) + (compression === "none" ? 0 : snapshotBytes);
  await checkSpaceIn(dir, storedBytes + layerBytes + inUseBytes).catch((cause: Error) => {
    const text = `the snapshot is stored, but cannot be verified in --scratch-dir ${dir}: ${cause.message}`;
    throw new Error(text, { cause });
  });
}

/** An attempt that was killed leaves a file without a manifest. If IDs are never reused, the file's members tell whose it is. */
function provenanceOfExistingFile(
  verdict: Verdict | undefined,
  reports: readonly MemberReport[],
  declared: Lineage | undefined,
): Provenance | undefined {
  const members = verdict?.isSound === true ? verdict.source.members : [];
  const own = reports.find(
    (one) => one.clusterId === declared?.[0] && one.members.some((id) => members.includes(id)),
  );
  return own && provenanceOf(own.clusterId, reports, declared);
}

/** Returns the file that --reuse-before finds. Returns undefined if listing is not permitted. */
async function earlierFile({ given, log }: Context, location: ArtifactLocation) {
  const beforeMs = given.timeMs("reuse-before");
  if (beforeMs === undefined) return undefined;
  const [dir, name] = splitLocation(location);
  const choice = { cluster: given.value("cluster"), beforeMs };
  const found = await findEarlierUpload(await openStore(dir), name, choice).catch((error: Error) => {
    if (!isUnlistable(error)) throw error;
    log.info("cannot list the folder; skipping the search for an earlier upload of this snapshot", {
      error: error.message,
    });
  });
  return found ? { ...found, location: locationIn(dir, found.name) } : undefined;
}

/** A snapshot without a manifest can still be restored, but --latest does not choose it, so the result is then partial. */
async function record({ given }: Context, store: ArtifactStore, findings: Omit<ManifestInput, "cluster">) {
  try {
    await updateManifest(store, { ...findings, cluster: given.value("cluster") });
    return {};
  } catch (error) {
    const warning = `the manifest was not written: ${(error as Error).message}`.slice(0, warningCharsMax);
    return { warning, isPartial: true };
  }
}

interface VerifyTarget {
  readonly store: ArtifactStore;
  readonly sha256: string | undefined;
  readonly identities: readonly string[];
  /** The cluster whose KV hash is compared with the snapshot's. */
  readonly cluster: ClusterAccess | undefined;
  /** etcd applies no writes while it hashes its store, so it is asked only if the user wants the comparison. */
  readonly mayBlockEtcd: boolean;
}

function runVerify(context: Context, target: VerifyTarget): Promise<Verdict> {
  const { store, sha256, identities, cluster, mayBlockEtcd } = target;
  const { given, log } = context;
  return verify({
    store,
    expected: { sha256, revision: given.integer("revision", 0), hash: given.integer("hash", 0) },
    identities,
    scratchDir: given.required("scratch-dir"),
    loginCheck: given.isSet("check-login") ? { login: loginOf(given) } : undefined,
    hashOfCluster: async (revision) => cluster && hashOfCluster(context, cluster, { revision, mayBlockEtcd }),
    log,
  });
}

function resultOf(verdict: Verdict): Result {
  if (!verdict.isSound) return { isSound: false, reason: verdict.reason, message: verdict.message };
  return { isSound: true, ...verdict.digest, ...verdict.content, loginProblem: verdict.loginProblem };
}

/** Returns the first KV hash that a member returns, or undefined, as when all members have compacted the revision. */
async function hashOfCluster(
  { log }: Context,
  { endpoints, access }: ClusterAccess,
  { revision, mayBlockEtcd }: { readonly revision: number; readonly mayBlockEtcd: boolean },
): Promise<KvHash | undefined> {
  for (const endpoint of await resolvableFirst(endpoints)) {
    const client = new MemberClient(endpoint, access);
    try {
      if (mayBlockEtcd || (await isEtcdlike(client))) return await client.hashKv(revision);
      log.info("not comparing the KV hash with a member that may be etcd, which would block its writes", {
        endpoint,
      });
    } catch (error) {
      const fields = { endpoint, revision, error: (error as Error).message };
      log.warn("failed to get the KV hash at the snapshot's revision from a member", fields);
    } finally {
      client.close();
    }
  }
  return undefined;
}
