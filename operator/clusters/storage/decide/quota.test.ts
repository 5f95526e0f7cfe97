// Tests quotas and volume sizes: the derived quota, quotas that do not fit, and what older clusters keep.
import assert from "node:assert/strict";
import { test } from "node:test";
import { amountOf } from "../../../lib/quantity.ts";
import { quotaBytesFor, quotaFitOf } from "../../../model/disk-space.ts";
import type { VolumeFact } from "../../../model/observation.ts";
import { podOf } from "../../../render/pod.ts";
import { decide } from "../../decide/decide.ts";
import { nowMs, observationOf, type Situation } from "../../decide/testing/situation.ts";

const gibibyte = 2 ** 30;
const sized = (size: string, more: object = {}): object => ({
  storage: { size, accessMode: "ReadWriteOnce", reclaimPolicy: "Retain" },
  ...more,
});

test("the derived quota leaves space for a copy of the database and the WAL at every volume size", () => {
  for (const size of ["100Mi", "512Mi", "1Gi", "2Gi", "8Gi", "20Gi", "1Ti"]) {
    assert.equal(quotaFitOf(quotaBytesFor(amountOf(size)), amountOf(size)), "Fits", size);
  }
  assert.ok(quotaBytesFor(8 * gibibyte) > 2 * gibibyte);
  assert.equal(quotaBytesFor(100 * gibibyte), 45_952 * 2 ** 20);
});

const unformed: Situation = { members: [], hasQuorum: false, status: { clusterId: undefined } };

test("blocks a new cluster whose backend quota exceeds what its volumes can hold, and derives an unset quota from their size", () => {
  const options = { quotaBackendBytes: 8 * gibibyte };
  const { step } = decide(observationOf({ ...unformed, spec: sized("1Gi", { options }) }));
  assert.ok(step.kind === "Wait" && step.reason === "QuotaTooLarge", JSON.stringify(step));
  const { status } = decide(observationOf({ ...unformed, spec: sized("1Gi") }));
  assert.equal(status.quotaBackendBytes, quotaBytesFor(gibibyte));
});

function quotaFlag(situation: Situation): string | undefined {
  const pod = podOf(observationOf(situation), "c-0", "existing");
  const { containers } = pod.spec;
  return containers[0]?.args?.find((arg) => arg.startsWith("--quota-backend-bytes="));
}

test("an existing cluster keeps its backend quota, and reports QuotaTooLarge if its volumes are too small for it", () => {
  assert.equal(quotaFlag({}), undefined);
  assert.equal(quotaFlag({ status: { quotaBackendBytes: 7 } }), "--quota-backend-bytes=7");
  const { status, step } = decide(observationOf({}));
  assert.deepEqual([step.kind, status.quotaBackendBytes], ["Idle", undefined]);
  const reported = status.conditions?.find(({ type }) => type === "QuotaFits");
  assert.deepEqual([reported?.status, reported?.reason], ["False", "QuotaTooLarge"]);
});

test("does not roll out a backend quota that is too large for the volumes, unless the members already run with it", () => {
  const options = { quotaBackendBytes: 8 * gibibyte };
  const stepWith = (running: number) =>
    decide(observationOf({ spec: sized("1Gi", { options }), outdated: ["c-1"], sizes: [1, 1, running] }))
      .step;
  const rejected = stepWith(gibibyte / 4);
  assert.ok(rejected.kind === "Wait" && rejected.reason === "QuotaTooLarge", JSON.stringify(rejected));
  assert.equal(stepWith(8 * gibibyte).kind, "Begin");
});

test("the quota grows once all volumes have grown", () => {
  const before = quotaBytesFor(gibibyte);
  const quotaOf = (size: string) =>
    decide(observationOf({ spec: sized(size), status: { quotaBackendBytes: before } })).status
      .quotaBackendBytes;
  assert.equal(quotaOf("4Gi"), before, "the volumes have 1 GiB");
  const grown = observationOf({ spec: sized("4Gi"), status: { quotaBackendBytes: before } });
  const bound = { requestedBytes: 4 * gibibyte, capacityBytes: 4 * gibibyte, isFileSystemPending: false };
  const volumes = grown.volumes.map((volume) => ({ ...volume, bound }));
  assert.equal(decide({ ...grown, volumes }).status.quotaBackendBytes, quotaBytesFor(4 * gibibyte));
});

test("a cluster that adopts PVCs gets a larger backend quota if their database is already large", () => {
  const startedAt = new Date(nowMs).toISOString();
  const adopt = { type: "Adopt", member: "c-0", clusterId: "c1", reason: "", holder: "", startedAt } as const;
  const found: Situation = { spec: sized("1Gi"), hasQuorum: false, unreachable: ["c-0", "c-1", "c-2"] };
  const adopting = observationOf({ ...found, status: { clusterId: undefined, operation: adopt } });
  const { step, status } = decide({ ...adopting, volumes: adopting.volumes.map(claimed) });
  assert.equal(step.kind, "RecordClusterId", JSON.stringify(step));
  const quotaBackendBytes = status.quotaBackendBytes ?? 0;
  assert.equal(quotaBackendBytes, 0.75 * gibibyte);
  const quotaOf = (storeBytes: number) => {
    const sizes = [storeBytes, storeBytes, quotaBackendBytes] as const;
    return decide(
      observationOf({ spec: sized("1Gi"), status: { operation: adopt, quotaBackendBytes }, sizes }),
    ).status.quotaBackendBytes;
  };
  assert.equal(quotaOf(gibibyte / 2), quotaBackendBytes);
  assert.equal(quotaOf(gibibyte / 8), quotaBytesFor(gibibyte));
});

const claimed = (volume: VolumeFact, slot: number): VolumeFact => ({
  ...volume,
  clusterToken: "token",
  clusterUid: "uid",
  member: `c-${slot}`,
  slot,
});

test("a cluster keeps a backend quota of 8 GiB, the former maximum, even if its volumes allow more", () => {
  const large = observationOf({ spec: sized("100Gi"), status: { quotaBackendBytes: 8 * gibibyte } });
  const bound = { requestedBytes: 100 * gibibyte, capacityBytes: 100 * gibibyte, isFileSystemPending: false };
  const volumes = large.volumes.map((volume) => ({ ...volume, bound }));
  assert.equal(decide({ ...large, volumes }).status.quotaBackendBytes, 8 * gibibyte);
});
