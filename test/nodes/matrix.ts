// Takes a cluster with the settings of each row through every operation, with real members. A key is written after each
// operation, and all must be there at the end.
import assert from "node:assert/strict";
import { after, before, type TestContext, test } from "node:test";
import { isFull } from "../../node/lib/testing/mode.ts";
import { createPki } from "../../operator/pki/issuer.ts";
import { type Minio, startMinio } from "../tools/minio.ts";
import { gatewayOf, inUrl } from "./addresses.ts";
import { folderOf } from "./first-cluster.ts";
import { installOperator, setValues } from "./install.ts";
import { type Row, rows, shortRows } from "./matrix-rows.ts";
import { run } from "./shell.ts";
import { Subject } from "./subject.ts";

/** Tests the rows of one address family, under an operator for their namespaces alone or for all. */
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
      const lives = chosen
        .filter(({ isScoped }) => isScoped === (scope === "some"))
        .map((row) =>
          t.test(JSON.stringify(row), (each) => live(each, new Subject(namespaceOf(row), "c"), row, minio)),
        );
      await Promise.all(lives);
    });
  }
}

async function live(t: TestContext, subject: Subject, row: Row, minio: Minio): Promise<void> {
  const issue = await ownCertificates(subject, row);
  const s3 = await subject.useBucket(minio);
  const clusterRef = { name: "c" };
  const operations: Readonly<Record<string, () => Promise<unknown>>> = {
    bootstrap: () => subject.apply("EtcdLikeCluster", "c", specOf(row)),
    scale: () => subject.patch({ replicas: 3 }),
    rotate: () => rotate(subject, row, issue),
    heal: () => heal(subject),
    update: async () => {
      const before = await subject.podUids();
      await subject.patch({ options: { logLevel: "warn" } });
      await subject.ready();
      assert.deepEqual(
        (await subject.podUids()).filter((uid) => before.includes(uid)),
        [],
        "Ready came too early",
      );
    },
    defragment: async () => {
      await subject.apply("EtcdLikeDefrag", "all", { clusterRef, rule: { all: true } });
      await subject.waitFor("eld/all", "Complete");
      assert.equal(await subject.kubectl("get", "eld/all", "-o", "jsonpath={.status.phase}"), "Succeeded");
    },
    snapshot: async () => {
      await subject.apply("EtcdLikeSnapshot", "one", { clusterRef, destination: { s3 } });
      await subject.waitFor("els/one", "Verified");
    },
    restore: async () => {
      const latest = { s3, cluster: `${subject.namespace}/c` };
      await subject.apply("EtcdLikeRestore", "back", { clusterRef, consent: "c", latest });
      await subject.waitFor("elr/back", "Complete");
    },
  };
  const seconds: string[] = [];
  for (const [name, operate] of Object.entries(operations)) {
    const sinceMs = performance.now();
    await operate();
    await subject.ready();
    await subject.put(name);
    seconds.push(`${name} ${((performance.now() - sinceMs) / 1000).toFixed(0)} s`);
  }
  t.diagnostic(seconds.join(", "));
  // The key "snapshot" was written after the snapshot was taken.
  assert.deepEqual(
    await subject.keys(),
    Object.keys(operations)
      .filter((name) => name !== "snapshot")
      .sort(),
  );
  assert.equal((await subject.cluster()).status?.votingMembers, 3);
  assert.equal(await subject.kubectl("get", "jobs", "-o", "name"), "", "finished Jobs are deleted");
  await subject.kubectl("delete", "elc", "c");
  await subject.until(
    "the members are gone",
    async () => (await subject.kubectl("get", "elm", "-o", "name")) === "",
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
async function ownCertificates(subject: Subject, row: Row): Promise<() => Promise<void>> {
  const pki = createPki();
  const validity = { notBeforeMs: Date.now() - 3_600_000, notAfterMs: Date.now() + 30 * 86_400_000 };
  const authority = await pki.createCa("own", validity);
  const domain = `c-peer.${subject.namespace}.svc`;
  const issue = async () => {
    const hosts = [domain, `*.${domain}`];
    const { certPem, keyPem } = await pki.issue(authority, { commonName: "given", hosts, ...validity });
    const pair = { "tls.crt": certPem, "tls.key": keyPem };
    await subject.applySecret("given", { ...pair, "ca.crt": authority.certPem });
    if (row.client === "Mutual" && row.clientSource === "Secret") subject.ownEntries = pair;
  };
  await issue();
  return issue;
}

/** Renews every certificate and root's password, and waits until members and the binding have them. */
async function rotate(subject: Subject, row: Row, issue: () => Promise<void>): Promise<void> {
  const planes = [...(row.peer === "None" ? [] : ["peer"]), ...(row.client === "None" ? [] : ["client"])];
  const files = planes.map((plane) => `/etc/etcdlike/${plane}/tls.crt`);
  const names = files.length === 0 ? [] : (await subject.pods()).map(({ metadata }) => metadata.name);
  const sums = async (pod: string) =>
    (await subject.kubectl("exec", pod, "--", "sha256sum", ...files)).trim().split("\n");
  const before = await Promise.all(names.map(sums));
  await issue();
  await subject.kubectl("annotate", "elc", "c", "etcdlike.io/rotate-certificates=1");
  if (row.hasAuth) {
    const patch = JSON.stringify({ stringData: { password: "rotated" } });
    await subject.kubectl("patch", "secret", "c-root-login", "-p", patch);
    await subject.until(
      "a new password",
      async () => (await subject.entriesOf("c-binding"))["password"] === "rotated",
    );
  }
  for (const [i, name] of names.entries()) {
    await subject.until(`new certificates in ${name}`, async () => {
      // A change of the Pod makes its kubelet read the Secrets now, instead of within a minute.
      await subject.kubectl("annotate", "pod", name, "--overwrite", `look=${Date.now()}`);
      return (await sums(name)).every((sum) => !before[i]?.includes(sum));
    });
  }
}

/** Empties the leader's disk. */
async function heal(subject: Subject): Promise<void> {
  const victim = (await subject.cluster()).status?.leader ?? "";
  await run("find", await folderOf(`data-${victim}`, subject.namespace), "-mindepth", "1", "-delete");
  await subject.kubectl("delete", "pod", victim, "--wait=false", "--grace-period=1");
  await subject.until(`${victim} is replaced`, async () => {
    return (await subject.cluster()).status?.members?.every(({ name }) => name !== victim) === true;
  });
}
