// Tests that a cluster keeps its defaults and its Pods when this operator takes over from a released one. The hashes, status
// fields and PVC records below are those that each released operator wrote for the cluster of `Run`.
import assert from "node:assert/strict";
import { test } from "node:test";
import { defaultVersion } from "../api/cluster-spec.ts";
import { annotations } from "../api/group.ts";
import { compactsNearQuota } from "../render/member-env.ts";
import { Run } from "./testing/run.ts";

const members = ["c-0-d5bs", "c-1-f4vh", "c-2-g2g8"];
const limited = { quotaBackendBytes: 348_127_232, accessFrom: "OwnNamespace" };
const record020 = '{"accounts":[],"isOpen":false,"quotaBackendBytes":348127232,"restored":[]}';
const record030 =
  '{"accounts":[],"isOpen":false,"isProtected":true,"quotaBackendBytes":348127232,"restored":[]}';

interface Released {
  readonly operator: string;
  readonly crdRevision: number;
  readonly status: object;
  readonly record?: string;
  /** The members' template hashes, by spec.version. */
  readonly hashes: Readonly<Record<string, readonly string[]>>;
}

const released: readonly Released[] = [
  {
    ...{ operator: "0.1.0-82b1ff0", crdRevision: 4, status: {} },
    hashes: {
      "0.1.0": ["b0f326721c5f65ee", "ab77ecb8bfaa38c6", "ad065139dbea2164"],
      "0.3.0": ["4b62bf139fb2557a", "2aa5b9a41e7edbb3", "c96ba918523165a1"],
    },
  },
  {
    ...{ operator: "0.1.0", crdRevision: 11, status: limited },
    hashes: {
      "0.1.0": ["6e1ee7bc1e83821b", "d1c63bdcaed6b706", "f101268178dd1bc6"],
      "0.3.0": ["e3a4aef684c860f2", "916269277093707c", "918bab10333b148b"],
    },
  },
  {
    ...{ operator: "0.2.0", crdRevision: 16, status: limited, record: record020 },
    hashes: {
      "0.2.0": ["dd1807784f37087b", "114203eb07767773", "e5c48933b474c5cd"],
      "0.3.0": ["e3a4aef684c860f2", "916269277093707c", "918bab10333b148b"],
    },
  },
  {
    ...{ operator: "0.3.0", crdRevision: 21, status: { ...limited, membershipProtection: true } },
    record: record030,
    hashes: { "0.3.0": ["75d8f463536c060e", "3c5a28d15a704129", "8da3b30e15cfe2d5"] },
  },
];

const storage = { size: "1Gi", reclaimPolicy: "Retain" };

/** Forms a cluster, and replaces what this operator has recorded with what the released one did. */
async function clusterOf({ status, record }: Released, version: string, hashes: readonly string[]) {
  const run = new Run({ spec: { version, storage } });
  // With the CRDs of 0.4.0, members join one by one, and get the names that they had in those releases.
  run.crdRevision = 22;
  await run.until(() => run.isReady());
  run.crdRevision = undefined;
  const { api } = run.sim;
  const unset = {
    quotaBackendBytes: null,
    accessFrom: null,
    membershipProtection: null,
    createdByRelease: null,
  };
  api.edit("etcdlikeclusters", "c", { status: { ...unset, ...status } });
  for (const [i, name] of members.entries()) {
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
  const expected = one.operator === "0.3.0" ? ["0.3.0", true] : [undefined, false];
  for (const [version, hashes] of Object.entries(one.hashes)) {
    const subject = `a cluster of operator ${one.operator} with members of ${version}`;
    test(`${subject} keeps its Pods and defaults with its own CRDs, with new CRDs and after a lost status`, async () => {
      const run = await clusterOf(one, version, hashes);
      run.crdRevision = one.crdRevision;
      assert.deepEqual(await withoutRestarts(run), [undefined, expected[1]]);
      run.crdRevision = undefined;
      assert.deepEqual(await withoutRestarts(run), expected);
      assert.deepEqual(await withoutRestarts(run, () => run.recreateWithOrphans()), expected);
    });
    if (one.record === undefined) continue;
    test(`${subject} keeps its Pods and defaults if it lost its status before the upgrade`, async () => {
      const run = await clusterOf(one, version, hashes);
      assert.deepEqual(await withoutRestarts(run, () => run.recreateWithOrphans()), expected);
    });
  }
}

test("a new cluster records this release, and recovers it after a lost status and after a rollback of the operator", async () => {
  const run = new Run({ spec: { version: "0.3.0", storage } });
  await run.until(() => run.isReady());
  const expected = [defaultVersion, true];
  assert.deepEqual(await withoutRestarts(run), expected);
  assert.equal(run.cluster().status?.membershipProtection, true, "operator 0.3.0 needs it after a rollback");
  assert.deepEqual(await withoutRestarts(run, () => run.recreateWithOrphans()), expected);
  run.sim.api.edit("etcdlikeclusters", "c", { status: { createdByRelease: null } });
  assert.deepEqual(await withoutRestarts(run), expected);
});

test("a cluster that is created with the CRDs of 0.3.0 keeps its Pods and defaults when they are upgraded", async () => {
  const run = new Run({ spec: { version: "0.3.0", storage } });
  run.crdRevision = 21;
  await run.until(() => run.isReady());
  assert.deepEqual(await withoutRestarts(run), [undefined, true]);
  run.crdRevision = undefined;
  assert.deepEqual(await withoutRestarts(run), ["0.3.0", true]);
});
