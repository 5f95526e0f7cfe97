import assert from "node:assert/strict";
import { test } from "node:test";
import { etcdReleasesFor } from "./etcd-releases.ts";

test("the cluster version decides which etcd releases can start, or the storage version until there is one", () => {
  for (const [clusterVersion, storageVersion, releases] of [
    ["3.5.0", "3.6.0", "3.5,3.6,3.7"],
    ["3.6.0", "3.6.0", "3.6,3.7"],
    ["3.7.0", undefined, "3.7"],
    ["3.0.0", "3.7.0", "3.7"],
    [undefined, "3.6.0", "3.6,3.7"],
    [undefined, undefined, "3.5,3.6,3.7"],
  ])
    assert.equal(etcdReleasesFor({ clusterVersion, storageVersion }).join(), releases);
  assert.deepEqual(etcdReleasesFor({ clusterVersion: "3.5.0" }, { clusterVersion: "3.7.0" }), ["3.7"]);
});
