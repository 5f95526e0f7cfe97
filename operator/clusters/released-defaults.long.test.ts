// Tests that a cluster keeps its defaults and its Pods when this operator takes over from 0.6.0, whichever release has created it. The
// hashes and status fields below are those that operator 0.6.0 wrote for the cluster of `Run`, with members of 0.6.0.
import assert from "node:assert/strict";
import { test } from "node:test";
import { defaultVersion } from "../api/cluster-spec.ts";
import { annotations } from "../api/group.ts";
import { compactsNearQuota } from "../render/member-env.ts";
import { Run } from "./testing/run.ts";

const limited = { quotaBackendBytes: 348_127_232, accessFrom: "OwnNamespace" };
const createdBy = (createdByRelease: string) => ({
  ...limited,
  membershipProtection: true,
  createdByRelease,
});
const protectedHashes = ["8731d70a33aa5107", "19665c7f9d9b5b34", "a5659412fe540e0d"];

interface Released {
  readonly operator: string;
  readonly status: Readonly<Record<string, unknown>>;
  /** The record that this release wrote on the PVCs. Retained PVCs still have it. */
  readonly record?: string;
  /** The members' template hashes. */
  readonly hashes: readonly string[];
}

const released: readonly Released[] = [
  { operator: "0.1.0", status: {}, hashes: ["afa61e56f2cf7678", "10f8041d4849d935", "41c21f02c2f9088b"] },
  {
    operator: "0.2.0",
    status: limited,
    record: '{"accounts":[],"isOpen":false,"quotaBackendBytes":348127232,"restored":[]}',
    hashes: ["98a828065d0a2c27", "77245801b1ca021e", "0070a6a887c5acf1"],
  },
  {
    operator: "0.3.0",
    status: createdBy("0.3.0"),
    record: '{"accounts":[],"isOpen":false,"isProtected":true,"quotaBackendBytes":348127232,"restored":[]}',
    hashes: protectedHashes,
  },
  { operator: "0.5.0", status: createdBy("0.5.0"), hashes: protectedHashes },
  { operator: "0.6.0", status: createdBy("0.6.0"), hashes: protectedHashes },
];

const spec = { version: "0.6.0", storage: { size: "1Gi", reclaimPolicy: "Retain" } };

/** Forms a cluster, and replaces what this operator has recorded with what the released ones did. */
async function clusterOf({ status, record, hashes }: Released) {
  const run = new Run({ spec });
  await run.until(() => run.isReady());
  const { api } = run.sim;
  const unset = {
    quotaBackendBytes: null,
    accessFrom: null,
    membershipProtection: null,
    createdByRelease: null,
  };
  api.edit("etcdlikeclusters", "c", { status: { ...unset, ...status } });
  for (const [i, name] of run.sim.podNames().toSorted().entries()) {
    api.edit("pods", name, { metadata: { annotations: { [annotations.templateHash]: hashes[i] } } });
    const recorded = { [annotations.record]: record ?? null };
    api.edit("persistentvolumeclaims", `data-${name}`, { metadata: { annotations: recorded } });
  }
  return run;
}

/** Runs the operator for a while, and returns the recorded release and whether the members delete history. */
async function withoutRestarts(run: Run, change?: () => Promise<void>) {
  const uids = () => run.sim.api.all("pods").map(({ metadata }) => metadata.uid);
  const before = uids();
  await change?.();
  await run.runFor(20);
  assert.deepEqual([uids(), run.cluster().status?.updatedReplicas, run.isReady()], [before, 3, true]);
  return [run.cluster().status?.createdByRelease, compactsNearQuota(run.cluster())];
}

for (const one of released) {
  const { createdByRelease } = one.status;
  const expected = [createdByRelease, createdByRelease !== undefined];
  const subject = `a cluster that operator ${one.operator} has created`;
  test(`${subject} keeps its Pods and defaults, also after a lost status`, async () => {
    const run = await clusterOf(one);
    assert.deepEqual(await withoutRestarts(run), expected);
    assert.deepEqual(await withoutRestarts(run, () => run.recreateWithOrphans()), expected);
  });
  if (one.record === undefined) continue;
  test(`${subject} recovers its defaults from the record that this release wrote on the PVCs`, async () => {
    const run = await clusterOf(one);
    assert.deepEqual(await withoutRestarts(run, () => run.recreateWithOrphans()), expected);
  });
}

test("a new cluster records this release, and recovers it after a lost status", async () => {
  const run = new Run({ spec });
  await run.until(() => run.isReady());
  const expected = [defaultVersion, true];
  assert.deepEqual(await withoutRestarts(run), expected);
  assert.deepEqual(await withoutRestarts(run, () => run.recreateWithOrphans()), expected);
  run.sim.api.edit("etcdlikeclusters", "c", { status: { createdByRelease: null } });
  assert.deepEqual(await withoutRestarts(run), expected);
});
