import assert from "node:assert/strict";
import { test } from "node:test";
import { memberFinalizer, snapshotFinalizer } from "./api/group.ts";
import { MemoryApi } from "./clusters/testing/memory-api.ts";
import { silentLogger } from "./lib/testing/silent-logger.ts";
import { removeAll } from "./remove-all.ts";

const group = "/apis/etcdlike.io/v1alpha1/namespaces/default";

/** Runs remove-all on a cluster with a member and a snapshot. `onSecond` simulates the operator, if there is one. */
async function removed(
  onSecond: (api: MemoryApi) => void,
): Promise<{ api: MemoryApi; seconds: number; order: string[] }> {
  const api = new MemoryApi();
  const create = async (plural: string, metadata: object) =>
    (await api.request({ method: "POST", path: `${group}/${plural}`, body: { metadata } })) as {
      metadata: { uid: string };
    };
  const { metadata } = await create("etcdlikeclusters", { name: "c" });
  const ownerReferences = [
    { apiVersion: "etcdlike.io/v1alpha1", kind: "EtcdLikeCluster", name: "c", uid: metadata.uid },
  ];
  await create("etcdlikemembers", { name: "c-0", finalizers: [memberFinalizer], ownerReferences });
  await create("etcdlikesnapshots", { name: "s", finalizers: [snapshotFinalizer] });
  await create("etcdlikesnapshotschedules", { name: "daily" });
  const order: string[] = [];
  api.beforeChange = ({ method, path }) => {
    if (method === "DELETE") order.push(path.slice(group.length + 1));
  };
  let nowMs = 0;
  const clock = {
    nowMs: () => nowMs,
    wallMs: () => nowMs,
    after: (delayMs: number, callback: () => void) => {
      nowMs += delayMs;
      assert.ok(nowMs < 600_000, "it comes to an end");
      onSecond(api);
      setImmediate(callback);
      return () => {};
    },
  };
  await removeAll(
    { client: api, clock, log: silentLogger, namespaces: ["default"] },
    new AbortController().signal,
  );
  return { api, seconds: nowMs / 1_000, order };
}

/** Finalizes the objects that are being deleted, as an operator does. */
function finalizeAll(api: MemoryApi): void {
  for (const plural of ["etcdlikemembers", "etcdlikesnapshots"]) {
    for (const { metadata } of api.all(plural)) {
      if (metadata.deletionTimestamp !== undefined) api.erase(plural, metadata.name);
    }
  }
}

test("deletes all custom resources, clusters last, and waits for the operator", async () => {
  const { api, seconds, order } = await removed(finalizeAll);
  assert.deepEqual(order, ["etcdlikesnapshotschedules/daily", "etcdlikesnapshots/s", "etcdlikeclusters/c"]);
  assert.equal(api.objects.size, 0);
  assert.ok(seconds < 10);
});

test("leaves another controller's finalizer in place, and does not wait for it indefinitely", async () => {
  const finalizers = ["example.com/audit"];
  const { api, seconds } = await removed((there) => {
    finalizeAll(there);
    const cluster = there.get("etcdlikeclusters", "c");
    if (cluster !== undefined && cluster.metadata.finalizers === undefined) {
      there.edit("etcdlikeclusters", "c", { metadata: { finalizers } });
    }
  });
  assert.deepEqual(
    api.all("etcdlikeclusters").map(({ metadata }) => metadata.finalizers),
    [finalizers],
  );
  assert.ok(seconds < 100, `${seconds}`);
});

test("removes the finalizers after a few minutes if no operator runs", async () => {
  const { api, seconds } = await removed(() => {});
  assert.equal(api.objects.size, 0);
  assert.ok(seconds >= 240 && seconds < 250, `${seconds}`);
});
