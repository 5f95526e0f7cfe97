// For each row of the settings matrix, runs every operation on a cluster with real members. A key is written after each
// operation, and the keys are checked at the end.
import assert from "node:assert/strict";
import { after, before, type TestContext, test } from "node:test";
import { createPki } from "../../node/common/pki/issuer.ts";
import { isFull } from "../../node/lib/testing/mode.ts";
import { type Minio, startMinio } from "../tools/minio.ts";
import { gatewayOf, inUrl } from "./addresses.ts";
import { ClusterUnderTest } from "./cluster-under-test.ts";
import { hostPathOf } from "./first-cluster.ts";
import { installOperator, setValues } from "./install.ts";
import { type Row, rows, shortRows } from "./matrix-rows.ts";
import { run } from "./shell.ts";

/** Tests the rows of one address family, with an operator that watches only their namespaces or all namespaces. */
export function testMatrix(addressing: "ipv4" | "ipv6", scopes: readonly ("some" | "all")[]): void {
  const chosen = (isFull ? rows : shortRows).filter(
    ({ isIpv6, isScoped }) =>
      isIpv6 === (addressing === "ipv6") && scopes.includes(isScoped ? "some" : "all"),
  );
  const namespaceOf = (row: Row) => `row-${rows.indexOf(row)}`;
  let minio: Minio;
  before(async () => {
    await installOperator(chosen.map(namespaceOf));
    minio = await startMinio(inUrl(gatewayOf(addressing)));
  });
  after(() => minio?.stop());

  for (const scope of scopes) {
    test(`${addressing}, an operator for ${scope} namespaces`, { concurrency: 2 }, async (t) => {
      if (scope === "all") await setValues("--set-json=scope.namespaces=[]");
      const subtests = chosen
        .filter(({ isScoped }) => isScoped === (scope === "some"))
        .map((row) =>
          t.test(JSON.stringify(row), (each) =>
            runOperations(each, new ClusterUnderTest(namespaceOf(row), "c"), row, minio),
          ),
        );
      await Promise.all(subtests);
    });
  }
}

async function runOperations(
  t: TestContext,
  target: ClusterUnderTest,
  row: Row,
  minio: Minio,
): Promise<void> {
  const issue = await provideCertificates(target, row);
  const s3 = await target.useBucket(minio);
  const clusterRef = { name: "c" };
  const operations: Readonly<Record<string, () => Promise<unknown>>> = {
    bootstrap: () => target.apply("EtcdLikeCluster", "c", specOf(row)),
    scale: () => target.patch({ replicas: 3 }),
    rotate: () => rotate(target, row, issue),
    heal: () => heal(target),
    update: async () => {
      const before = await target.podUids();
      await target.patch({ options: { logLevel: "warn" } });
      await target.ready();
      assert.deepEqual(
        (await target.podUids()).filter((uid) => before.includes(uid)),
        [],
        "Ready came too early",
      );
    },
    defragment: async () => {
      await target.apply("EtcdLikeDefrag", "all", { clusterRef, rule: { all: true } });
      await target.waitFor("eld/all", "Complete");
      assert.equal(await target.kubectl("get", "eld/all", "-o", "jsonpath={.status.phase}"), "Succeeded");
    },
    snapshot: async () => {
      await target.apply("EtcdLikeSnapshot", "one", { clusterRef, destination: { s3 } });
      await target.waitFor("els/one", "Verified");
    },
    restore: async () => {
      const latest = { s3, cluster: `${target.namespace}/c` };
      await target.apply("EtcdLikeRestore", "back", { clusterRef, consent: "c", latest });
      await target.waitFor("elr/back", "Complete");
    },
  };
  const seconds: string[] = [];
  for (const [name, operate] of Object.entries(operations)) {
    const sinceMs = performance.now();
    await operate();
    await target.ready();
    await target.put(name);
    seconds.push(`${name} ${((performance.now() - sinceMs) / 1000).toFixed(0)} s`);
  }
  t.diagnostic(seconds.join(", "));
  // The key "snapshot" was written after the snapshot was taken.
  assert.deepEqual(
    await target.keys(),
    Object.keys(operations)
      .filter((name) => name !== "snapshot")
      .sort(),
  );
  assert.equal((await target.cluster()).status?.votingMembers, 3);
  assert.equal(await target.kubectl("get", "jobs", "-o", "name"), "", "finished Jobs are deleted");
  await target.kubectl("delete", "elc", "c");
  await target.until(
    "the members are gone",
    async () => (await target.kubectl("get", "elm", "-o", "name")) === "",
  );
}

function specOf({ hasAuth, client, clientSource, peer, access, isSmall }: Row): object {
  const given = { source: "Secret", secretName: "given" };
  return {
    replicas: 1,
    storage: { size: "1Gi", reclaimPolicy: "Delete" },
    ...(hasAuth ? { auth: { enabled: true } } : {}),
    tls: {
      client: { mode: client, ...(client !== "None" && clientSource === "Secret" ? given : {}) },
      peer: { Auto: {}, Secret: given, None: { mode: "None" } }[peer],
    },
    access: { from: access, ...(access === "Listed" ? { peers: [{ podSelector: {} }] } : {}) },
    template: isSmall ? { resources: { limits: { memory: "128Mi" } } } : {},
  };
}

/** Writes the Secret `given` as cert-manager would. Returns a function that renews it. */
async function provideCertificates(target: ClusterUnderTest, row: Row): Promise<() => Promise<void>> {
  const pki = createPki();
  const validity = { notBeforeMs: Date.now() - 3_600_000, notAfterMs: Date.now() + 30 * 86_400_000 };
  const ca = await pki.createCa("own", validity);
  const domain = `c-peer.${target.namespace}.svc`;
  const issue = async () => {
    const hosts = [domain, `*.${domain}`];
    const { certPem, keyPem } = await pki.issue(ca, { commonName: "given", hosts, ...validity });
    const pair = { "tls.crt": certPem, "tls.key": keyPem };
    await target.applySecret("given", { ...pair, "ca.crt": ca.certPem });
    if (row.client === "Mutual" && row.clientSource === "Secret") target.extraEntries = pair;
  };
  await issue();
  return issue;
}

/** Renews every certificate and root's password, and waits until members and the binding have them. */
async function rotate(target: ClusterUnderTest, row: Row, issue: () => Promise<void>): Promise<void> {
  const planes = [...(row.peer === "None" ? [] : ["peer"]), ...(row.client === "None" ? [] : ["client"])];
  const files = planes.map((plane) => `/etc/etcdlike/${plane}/tls.crt`);
  const names = files.length === 0 ? [] : (await target.pods()).map(({ metadata }) => metadata.name);
  const sums = async (pod: string) =>
    (await target.kubectl("exec", pod, "--", "sha256sum", ...files)).trim().split("\n");
  const before = await Promise.all(names.map(sums));
  await issue();
  await target.kubectl("annotate", "elc", "c", "etcdlike.io/rotate-certificates=1");
  if (row.hasAuth) {
    const patch = JSON.stringify({ stringData: { password: "rotated" } });
    await target.kubectl("patch", "secret", "c-root-login", "-p", patch);
    await target.until(
      "a new password",
      async () => (await target.entriesOf("c-binding"))["password"] === "rotated",
    );
  }
  for (const [i, name] of names.entries()) {
    await target.until(`new certificates in ${name}`, async () => {
      // A change of the Pod makes its kubelet read the Secrets now, instead of within a minute.
      await target.kubectl("annotate", "pod", name, "--overwrite", `look=${Date.now()}`);
      return (await sums(name)).every((sum) => !before[i]?.includes(sum));
    });
  }
}

/** Empties the leader's disk. */
async function heal(target: ClusterUnderTest): Promise<void> {
  const victim = (await target.cluster()).status?.leader ?? "";
  await run("find", await hostPathOf(`data-${victim}`, target.namespace), "-mindepth", "1", "-delete");
  await target.kubectl("delete", "pod", victim, "--wait=false", "--grace-period=1");
  await target.until(`${victim} is replaced`, async () => {
    return (await target.cluster()).status?.members?.every(({ name }) => name !== victim) === true;
  });
}
