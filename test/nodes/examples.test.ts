// Runs the production example at its full size, on its first day and after two disasters. The tests of the pages that link the
// other examples apply those.
import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import type { Snapshot } from "../../operator/model/snapshot-objects.ts";
import { example } from "../docs/examples.ts";
import { type Minio, startMinio } from "../tools/minio.ts";
import { gatewayOf } from "./addresses.ts";
import { ClusterUnderTest } from "./cluster-under-test.ts";
import { applyObjects, kubectl } from "./first-cluster.ts";
import { createNamespaces, grantAllNamespaces, installOperator } from "./install.ts";
import { parseManifests } from "./manual.ts";
import { namespace } from "./namespaces.ts";

const target = new ClusterUnderTest(namespace, "production");
let minio: Minio;
let s3: object;

before(async () => {
  minio = await startMinio(gatewayOf("ipv4"));
  await installOperator();
  await grantAllNamespaces();
});
after(() => minio?.stop());

/** Applies all files at once, as a GitOps tool does. Returns the schedule's first snapshot. */
async function sync(): Promise<Snapshot> {
  s3 = await target.useBucket(minio);
  await applyObjects(...parseManifests(example("production.yaml"), namespace, minio));
  await target.ready();
  const first = `els/${await target.kubectl("get", "els", "-o", "jsonpath={.items[0].metadata.name}")}`;
  await target.waitFor(first, "Verified");
  return target.read(first);
}

test("the production example starts empty on three nodes, needs a login, and is backed up", async () => {
  assert.equal((await sync()).status?.totalKeys, 0);
  const members = await target.kubectl("get", "elc/production", "-o", "jsonpath={.status.members[*].name}");
  const hosts = await target.kubectl(
    "get",
    "pods",
    ...members.split(" "),
    "-o",
    "jsonpath={.items[*].spec.nodeName}",
  );
  assert.equal(new Set(hosts.split(" ")).size, 3);

  // The binding Secret has root's login.
  target.extraEntries = { username: "", password: "" };
  await assert.rejects(target.put("anonymous"), /user name is empty/);
  target.extraEntries = {};
});

test("applying the same files after the namespace is lost brings back every key, twice, each time from the previous timeline", async () => {
  const root = (await target.cluster()).status?.clusterId;
  const keys: string[] = [];
  for (const round of ["first", "second"]) {
    for (const key of [`${round}-a`, `${round}-b`]) {
      await target.put(key);
      keys.push(key);
    }
    const spec = { clusterRef: { name: target.name }, destination: { s3 } };
    await target.apply("EtcdLikeSnapshot", round, spec);
    await target.waitFor(`els/${round}`, "Verified");
    await kubectl("delete", "namespace", namespace);
    await createNamespaces();

    const { status } = await sync();
    assert.deepEqual(await target.keys(), keys);
    assert.deepEqual(
      [status?.totalKeys, status?.lineage?.at(-1), status?.otherHistories],
      [keys.length, root, []],
    );
    await target.waitFor("elc/production", "SingleHistory");
  }
});
