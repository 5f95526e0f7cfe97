// Tests the cluster chart's defaults with an application that is configured for the Service and Secret names of
// Bitnami's chart.
import assert from "node:assert/strict";
import { before, test } from "node:test";
import { ClusterUnderTest } from "./cluster-under-test.ts";
import { EtcdChart, rootPassword } from "./etcd-chart.ts";
import { clusterChart, importEtcdImage, installOperator } from "./install.ts";
import { namespace } from "./namespaces.ts";

before(async () => {
  await importEtcdImage();
  await installOperator();
});

test("an application logs in at the Service and at each host name, also during an upgrade", async () => {
  const target = new ClusterUnderTest(namespace, "shop-etcd");
  const chart = new EtcdChart(target, { version: "3.6", tls: "None", isLogCompacted: false });
  const values = "--set=replicaCount=3,persistence.size=1Gi";
  await chart.helm("install", clusterChart, values, `--set=auth.rbac.rootPassword=${rootPassword}`);
  await target.ready();
  await chart.startApplication();
  const before = await target.podUids();
  await chart.helm("upgrade", clusterChart, values, "--set=autoCompactionRetention=1h");
  await target.until(
    "all Pods are new",
    async () => !(await target.podUids()).some((uid) => before.includes(uid)),
  );
  await target.ready();
  const ids = (await target.cluster()).status?.members
    ?.map(({ id }) => id)
    .sort()
    .join();
  await target.until(
    "each host name leads to a member that accepts the first token",
    async () => (await chart.report()).memberIds.slice(1).toSorted().join() === ids,
  );
  assert.deepEqual((await chart.report()).problems, []);
  await assert.rejects(
    target.kubectl(
      "exec",
      "shop-etcd-application",
      "--",
      "etcdctl",
      "--endpoints=shop-etcd:2379",
      "get",
      "a",
    ),
    /user name is empty/,
  );
});
