// Migrates real etcd 3.5, 3.6 and 3.7 clusters while an application writes, watches and holds a lease. Each migration
// is first aborted at different steps, and each uses a different kind of peer TLS.
import assert from "node:assert/strict";
import { join } from "node:path";
import { before, describe, type TestContext, test } from "node:test";
import { isFull } from "../../node/lib/testing/mode.ts";
import { scratchDir } from "../../node/lib/testing/scratch.ts";
import type { Cluster } from "../../operator/model/objects.ts";
import { start } from "../tools/member.ts";
import { toolPath } from "../tools/toolchain.ts";
import { ClusterUnderTest } from "./cluster-under-test.ts";
import { EtcdChart, rootPassword } from "./etcd-chart.ts";
import { applyObjects, kubectl } from "./first-cluster.ts";
import { clusterChart, importEtcdImage, installOperator } from "./install.ts";
import { namespace, operatorNamespace } from "./namespaces.ts";
import { run } from "./shell.ts";

before(async () => {
  await importEtcdImage();
  await installOperator();
  const spec = { accessModes: ["ReadWriteOnce"], resources: { requests: { storage: "1Gi" } } };
  await applyObjects({
    apiVersion: "v1",
    kind: "PersistentVolumeClaim",
    metadata: { name: "backups", namespace: namespace },
    spec,
  });
});

type StatusPredicate = (status: NonNullable<Cluster["status"]>) => boolean;

const inPhase =
  (phase: string): StatusPredicate =>
  ({ migration }) =>
    migration?.phase === phase;

class Migration {
  readonly target: ClusterUnderTest;
  readonly chart: EtcdChart;
  readonly #t: TestContext;
  /** The source's member list, and its objects. */
  #before = "";

  constructor(t: TestContext, options: EtcdChart["options"]) {
    this.#t = t;
    this.target = new ClusterUnderTest(namespace, `v${options.version.replace(".", "")}-etcd`);
    this.chart = new EtcdChart(this.target, options);
    const { name } = this.target;
    const objects = [`elc/${name}`, `statefulset/${name}`, `pod/${name}-application`];
    t.after(() => this.target.kubectl("delete", ...objects, "--ignore-not-found", "--wait=false"));
  }

  /** Installs the source cluster, and applies the EtcdLikeCluster that migrates from it. */
  async begin(migrateFrom: object, spec: object = {}): Promise<void> {
    const { name } = this.target;
    await this.chart.install(`--set=preUpgradeJob.enabled=false,auth.rbac.rootPassword=${rootPassword}`);
    this.#before = await this.#state();
    await this.target.apply("EtcdLikeCluster", name, {
      storage: { size: "1Gi" },
      auth: { jwt: { secretName: `${name}-jwt-token`, ttlSeconds: 3_600 } },
      services: { aliases: [{ name }, { name: `${name}-headless`, ordinals: { prefix: name } }] },
      bootstrap: {
        migrateFrom: {
          endpoints: [this.chart.serviceUrl],
          credentialsSecretRef: { name, passwordKey: "etcd-root-password" },
          snapshotTo: { pvc: { claimName: "backups" } },
          takeOver: { statefulSet: name, services: [name, `${name}-headless`] },
          ...migrateFrom,
        },
      },
      ...spec,
    });
  }

  async #state(): Promise<string> {
    const { name } = this.target;
    const objects = [`statefulset/${name}`, `service/${name}`, `service/${name}-headless`];
    const specs = await this.target.kubectl("get", ...objects, "-o", "jsonpath={.items[*].spec}");
    return (await this.chart.etcdctl("member", "list")) + specs;
  }

  setGoal(goal: string): Promise<void> {
    return this.target.patch({ bootstrap: { migrateFrom: { goal } } });
  }

  async until(what: string, predicate: StatusPredicate): Promise<void> {
    const startedMs = performance.now();
    await this.target.until(what, async () => predicate((await this.target.cluster()).status ?? {}));
    this.#t.diagnostic(
      `${this.target.name}: ${what} after ${Math.round((performance.now() - startedMs) / 1_000)} s`,
    );
  }

  /**
   * Aborts the migration once the status matches, checks that the source cluster is unchanged, and restarts the
   * migration.
   */
  async abortAt(what: string, predicate: StatusPredicate): Promise<void> {
    await this.until(what, predicate);
    await this.setGoal("Abort");
    await this.until("aborted", inPhase("Aborted"));
    assert.equal(await this.#state(), this.#before);
    assert.deepEqual((await this.chart.report()).problems, []);
    await this.setGoal("Join");
  }

  async confirm(): Promise<void> {
    await this.until("paused", inPhase("Paused"));
    await this.#expectNoCrash();
    assert.equal((await this.chart.etcdctl("member", "list")).match(/-headless\.[a-z.]+:2380/g)?.length, 3);
    await this.setGoal("Complete");
  }

  async #expectNoCrash(): Promise<void> {
    const restarts = (await this.target.pods()).map(
      ({ status }) => status.containerStatuses?.[0]?.restartCount,
    );
    assert.deepEqual(restarts, [0, 0, 0]);
  }

  /** Waits until all members run etcdlike with the operator's peer TLS, and checks the application's report. */
  async verify(): Promise<void> {
    const { name } = this.target;
    await this.until("completed", inPhase("Completed"));
    await this.target.ready();
    const listed = (await this.chart.etcdctl("member", "list")).trim().split("\n");
    assert.equal(listed.length, 3);
    for (const line of listed)
      assert.match(
        line,
        new RegExp(`started, .* https://\\S+\\.${name}-peer\\.${namespace}\\.svc:2380, .*, false$`),
      );
    const ids = listed.map((line) => line.split(",")[0]).sort();
    const hasEveryName = async () =>
      (await this.chart.report()).memberIds.slice(1).toSorted().join() === ids.join();
    await this.target.until(
      "each old host name leads to a new member, which accepts the old token",
      hasEveryName,
    );
    const { problems, memberIds, acknowledged, longestWaitMs } = await this.chart.report();
    assert.deepEqual(problems, []);
    assert.ok(ids.includes(memberIds[0]), `the Service leads to ${memberIds[0]}`);
    assert.ok(acknowledged > 100);
    for (const i of [0, 1, 2]) await this.target.read(`pvc/data-${name}-${i}`);
    this.#t.diagnostic(`${name}: ${acknowledged} writes, none lost; the longest took ${longestWaitMs} ms`);
    const failedAttempts = await this.target.kubectl("logs", `${name}-application`, "--tail=40");
    for (const line of failedAttempts.split("\n").filter(Boolean)) this.#t.diagnostic(line);
  }

  /** Deletes the operator's Pod when the first old member has left. */
  async killOperator(): Promise<void> {
    await this.until(
      "a member has left",
      (status) => status.migration?.members?.some(({ leftAt }) => leftAt) === true,
    );
    await kubectl(
      "-n",
      operatorNamespace,
      "delete",
      "pods",
      "-l",
      "app.kubernetes.io/component=operator",
      "--grace-period=1",
    );
  }

  /** Waits until an old Pod has tried to add itself again. */
  async expectNoRejoin(): Promise<void> {
    const logOf = (i: number) =>
      this.target.kubectl("logs", `${this.target.name}-${i}`, "--tail=20").catch(() => "");
    // The first member to be removed may rejoin through an old member. After its second removal it just waits, so check
    // all logs.
    const log = async () => (await Promise.all([0, 1, 2].map(logOf))).join("\n");
    await this.target.until("an old Pod is rejected", async () =>
      (await log()).includes("--blocked-peer-urls lists it"),
    );
    await this.verify();
  }
}

// The tests run sequentially: on two cores, concurrent runs starve the source cluster until the application's leases
// expire.
describe("migrations", () => {
  test("migrates from etcd 3.5 with self-signed peers whose Pods keep running, switches to the cluster chart, and downgrades to etcd 3.5", async (t) => {
    const migration = new Migration(t, { version: "3.5", tls: "SelfSignedPeers", isLogCompacted: true });
    const { target, chart } = migration;
    const takeOver = { services: [target.name, `${target.name}-headless`] };
    await migration.begin({ peerTls: { source: "SelfSigned" }, clusterDomain: "cluster.local", takeOver });
    const values = "--set=replicaCount=3,persistence.size=1Gi,auth.token.ttl=1h";
    const replaceChart = () => chart.helm("upgrade", clusterChart, values);
    await assert.rejects(replaceChart(), /the migration of EtcdLikeCluster v35-etcd is in phase/);
    await migration.abortAt("a new member votes", ({ votingMembers = 0 }) => votingMembers > 3);
    await migration.confirm();
    await migration.expectNoRejoin();

    const instructions = await replaceChart().catch((error: Error) => error.message);
    for (const [, patch] of instructions.matchAll(/^kubectl patch .* --patch '(.*)'$/gm))
      await target.kubectl("patch", `elc/${target.name}`, "--type=merge", `--patch=${patch}`);
    await replaceChart();
    await assert.rejects(target.read(`statefulset/${target.name}`), /NotFound/);
    await target.until("the chart's spec is applied", async () => {
      const { metadata, spec, status } = await target.cluster();
      return spec.auth?.enabled === true && status?.observedGeneration === metadata.generation;
    });
    await target.ready();
    assert.deepEqual((await chart.report()).problems, []);

    await chart.etcdctl("downgrade", "enable", "3.5");
    const isDowngraded = async () =>
      (await chart.etcdctl("endpoint", "status", "--cluster", "-w", "json")).match(
        /"storageVersion":"3.5.0"/g,
      )?.length === 3;
    await target.until("the storage version is 3.5", isDowngraded);
    const [file, dataDir] = ["snapshot.db", "data"].map((name) => join(scratchDir(t), name)) as [
      string,
      string,
    ];
    const { acknowledged } = await chart.report();
    const [pod] = await target.pods();
    const [etcdctl, user] = [await toolPath("etcdctl"), `--user=root:${rootPassword}`];
    await run(etcdctl, `--endpoints=${pod?.status.podIP}:2379`, user, "snapshot", "save", file);
    await run(await toolPath("etcdutl"), "snapshot", "restore", file, `--data-dir=${dataDir}`);
    const etcd = await start({ kind: "etcd", tool: "etcd-3.5", dataDir });
    t.after(() => etcd.stop());
    const keys = await run(
      etcdctl,
      `--endpoints=${etcd.endpoint}`,
      user,
      "get",
      "--prefix",
      "",
      "--keys-only",
    );
    assert.ok((keys.match(/^(service|members)\//gm)?.length ?? 0) >= acknowledged);
    assert.match(await run(etcdctl, `--endpoints=${etcd.endpoint}`, user, "lease", "list"), /found 2 leases/);
  });

  test("migrates from etcd 3.6 with a custom CA and client TLS despite a killed operator, after a dry run, and then replaces a member", async (t) => {
    const migration = new Migration(t, { version: "3.6", tls: "OwnCa", isLogCompacted: true });
    const { target } = migration;
    const secretName = `${target.name}-tls`;
    const source = { goal: "Check", tls: { secretName }, peerTls: { source: "SelfSigned" } };
    await migration.begin(source, { tls: { client: { mode: "Server", source: "Secret", secretName } } });
    const isRejected: StatusPredicate = (status) =>
      status.migration?.checks?.some(({ name, passed }) => name === "Peers" && !passed) === true;
    await migration.until("a wrong kind of peer TLS is reported", isRejected);
    await target.patch({ bootstrap: { migrateFrom: { peerTls: { source: "Secret", secretName } } } });
    await migration.abortAt("checked", inPhase("Checked"));
    await migration.abortAt("a learner is listed", ({ learners }) => learners === 1);
    await migration.confirm();
    await migration.killOperator();
    await migration.verify();
    const [replaced = ""] = (await target.pods()).map(({ metadata }) => metadata.name);
    await target.kubectl("delete", `elm/${replaced}`, "--timeout=10m");
    await migration.verify();
    await target.patch({ services: { aliases: null } });
    const aliases = [target.name, `${target.name}-headless`];
    await target.until(
      "the aliases' Services are deleted",
      async () => (await target.kubectl("get", "services", ...aliases, "--ignore-not-found")) === "",
    );
  });

  if (isFull)
    test("migrates from etcd 3.7 without peer TLS, after aborts in the Snapshotting and Paused phases", async (t) => {
      const migration = new Migration(t, { version: "3.7", tls: "None", isLogCompacted: false });
      await migration.begin({});
      await migration.abortAt("snapshotting", inPhase("Snapshotting"));
      await migration.abortAt("paused", inPhase("Paused"));
      await migration.confirm();
      await migration.verify();
      await migration.target.kubectl("scale", `statefulset/${migration.target.name}`, "--replicas=1");
      await migration.expectNoRejoin();
      assert.equal((await migration.target.cluster()).status?.currentVersion, "3.7.5");
    });
});
