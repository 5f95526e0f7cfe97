// The backup agent of a Job's Pod, which works on the simulated storage.

import { Violation } from "../../../operator/clusters/testing/violation.ts";
import type { PodSpec } from "../../../operator/lib/manifests.ts";
import { conditionOf } from "../../../operator/model/conditions.ts";
import { hasEnded } from "../../../operator/model/snapshot-objects.ts";
import { knowsTimelines } from "./backup-timelines.ts";
import { type BackupState, isDeleted, isFileOf, type StoredFile, wrongEndpoint } from "./backup-world.ts";

/** The agent's termination message. The agent exits with 1 if it has an error. */
export type AgentOutput = { readonly error?: string; readonly [field: string]: unknown };

const sha256 = "a".repeat(64);
const content = { isSound: true, hash: 9, totalKeys: 3, storageVersion: "3.6.0" };

export function runAgent(state: BackupState, pod: PodSpec): AgentOutput {
  const args = pod.containers[0]?.args ?? [];
  const [group, command, location = ""] = args;
  if (group === "inspect") {
    const log = state.world.logOn?.(pod.volumes?.[0]?.persistentVolumeClaim?.claimName ?? "");
    return log === undefined ? { error: "the volume cannot be read" } : { log };
  }
  if (args.includes(`--s3-endpoint=${wrongEndpoint}`)) return { error: "ENOTFOUND wrong.example" };
  if (state.has("storage is down")) return { error: "storage responded with 503" };
  switch (command) {
    case "upload":
      return upload(state, location, pod.containers[0]);
    case "verify": {
      const file = state.files.get(location);
      if (file === undefined) return { error: `${location} does not exist` };
      if (!args.includes(`--sha256=${sha256}`))
        throw new Violation("truth: a verification does not compare the recorded checksum");
      return verify(state, file);
    }
    case "delete":
      checkDeletion(state, location);
      state.files.delete(location);
      return {};
    default:
      throw new Violation(`the simulated agent has no command ${group} ${command}`);
  }
}

function upload(
  state: BackupState,
  location: string,
  container: PodSpec["containers"][number] | undefined,
): AgentOutput {
  const [timeline, takenMs] = [state.world.clusterId(), state.world.nowMs()];
  const taken = { timeline, takenMs, revision: takenMs / 1_000 };
  const file = state.files.get(location) ?? { isDamaged: false, wasVerified: false, ...taken };
  if (!state.files.has(location) && (!state.world.isServing() || state.has("the members are unreachable")))
    return { error: "no member can give a snapshot" };
  state.files.set(location, file);
  const recorded = state.timelines.add(location, file);
  const verified = { ...(knowsTimelines(container) && recorded), ...verify(state, file) };
  return verified.error === undefined ? { artifact: { sizeBytes: 5, sha256 }, ...verified } : verified;
}

function verify(state: BackupState, file: StoredFile): AgentOutput {
  if (state.has("downloads fail")) return { error: "the download was reset" };
  if (file.isDamaged)
    return { verification: { isSound: false, reason: "DigestDiffers", message: "other bytes" } };
  file.wasVerified = true;
  return { verification: { ...content, revision: file.revision } };
}

function checkDeletion(state: BackupState, location: string): void {
  const owner = state.snapshots().find((snapshot) => isFileOf(location, snapshot));
  if (owner === undefined || !state.files.has(location)) return;
  const { name } = owner.metadata;
  if (!isDeleted(owner) || owner.spec.deletionPolicy !== "Delete")
    throw new Violation(`safety: the file of ${name} is deleted although nobody asked for that`);
  const user = state
    .restores()
    .find(
      (restore) =>
        restore.spec.snapshotRef?.name === name &&
        !hasEnded(restore.status) &&
        conditionOf(restore, "Verified")?.status === "True",
    );
  if (user !== undefined)
    throw new Violation(`safety: the file of ${name} is deleted while ${user.metadata.name} restores it`);
}
