// The cluster chart with its defaults, under an application that knows only the names of Bitnami's chart.
import assert from "node:assert/strict";
import { before, test } from "node:test";
import { EtcdChart, rootPassword } from "./etcd-chart.ts";
import { clusterChart, importEtcdImage, installOperator } from "./install.ts";
import { namespace } from "./namespaces.ts";
import { Subject } from "./subject.ts";

before(async () => {
  await importEtcdImage();
  await installOperator();
});

test("an application logs in at the Service and at each host name, also during an upgrade", async () => {
  const subject = new Subject(namespace, "shop-etcd");
  const chart = new EtcdChart(subject, { version: "3.6", tls: "None", isLogCompacted: false });
  const values = "--set=replicaCount=3,persistence.size=1Gi";
  await chart.helm("install", clusterChart, values, `--set=auth.rbac.rootPassword=${rootPassword}`);
  await subject.ready();
  await chart.startApplication();
  const before = await subject.podUids();
  await chart.helm("upgrade", clusterChart, values, "--set=autoCompactionRetention=1h");
  await subject.until(
    "all Pods are new",
    async () => !(await subject.podUids()).some((uid) => before.includes(uid)),
  );
  await subject.ready();
  const ids = (await subject.cluster()).status?.members
    ?.map(({ id }) => id)
    .sort()
    .join();
  await subject.until(
    "each host name leads to a member that accepts the first token",
    async () => (await chart.report()).memberIds.slice(1).toSorted().join() === ids,
  );
  assert.deepEqual((await chart.report()).problems, []);
  await assert.rejects(
    subject.kubectl(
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
