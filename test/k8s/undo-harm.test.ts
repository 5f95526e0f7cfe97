// The situations in which an undo of Kubernetes objects could do harm, under a real kube-apiserver and controller manager.
import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, test } from "node:test";
import { eventually } from "../../node/lib/testing/eventually.ts";
import { runCommand, startCommand } from "../e2e/support/command.ts";
import { etcdctl } from "../tools/etcdctl.ts";
import { crdOf, deployment, job, objectOf, statefulSet } from "./support/sample-application.ts";
import { undoHarness } from "./support/undo-harness.ts";

describe("without encryption", { concurrency: true }, () => {
  const harness = undoHarness({ kind: "etcd" });
  const { get, kubectl, create, uidsOf, treeOf, field, patch, revision, connection } = harness;
  const { undo, mustUndo, undoAfter, untilPods, untilDefaults, ownedBy, untilCollected } = harness;
  const createNamespace = async (name: string) => {
    await kubectl("create", "namespace", name);
    await untilDefaults(name);
  };
  const controlledBy = async (namespace: string, object: string) =>
    (await ownedBy(namespace, object, "example.com/v1")).map((owner) => ({ ...owner, controller: true }));
  /** Returns the first version that etcd has stored of a key since its creation. */
  const firstVersionOf = async (key: string) => {
    const stored = async (...flags: string[]) =>
      JSON.parse(await etcdctl(get("member"), "get", key, "-w", "json", ...flags)).kvs[0];
    return JSON.parse(atob((await stored(`--rev=${(await stored()).create_revision}`)).value));
  };

  test("objects that exist keep their Pods, status and content, and newer ones stay", async () => {
    const namespace = "live";
    await createNamespace(namespace);
    await create(
      objectOf("Database", { namespace, name: "db" }),
      ...["lost", "edited"].map((name) => objectOf("ConfigMap", { namespace, name })),
    );
    const ownerReferences = await controlledBy(namespace, "Database/db");
    const pod = objectOf("Pod", { namespace, name: "db-1", ownerReferences });
    await create(pod, job(namespace, "initialize", ownerReferences));
    await patch(namespace, "database/db", { status: { primary: "db-1" } }, "--subresource=status");
    const target = await revision();
    await kubectl("delete", "pod/db-1", "cm/lost", "job/initialize", "-n", namespace);
    await create(pod, objectOf("ConfigMap", { namespace, name: "newer" }));
    await patch(namespace, "database/db", { status: { primary: "db-2" } }, "--subresource=status");
    await patch(namespace, "cm/edited", { data: { a: "b" } });
    const podUid = await field(namespace, "pod/db-1", ".metadata.uid");

    const output = await mustUndo(target, "-n", namespace);
    assert.deepEqual(output.match(/^\w+ +\/.*/gm), [
      "keep    /registry/configmaps/live/edited (it has changed since)",
      "create  /registry/configmaps/live/lost",
    ]);
    assert.equal(await field(namespace, "pod/db-1", ".metadata.uid"), podUid);
    assert.equal(await field(namespace, "database/db", ".status.primary"), "db-2");
    await kubectl("get", "cm/newer", "cm/lost", "-n", namespace);
  });

  test("a custom resource, a StatefulSet and a finished Job are never stored without their status, and come after their dependents", async () => {
    const namespace = "stateful";
    await createNamespace(namespace);
    await create(
      objectOf("Database", { namespace, name: "db" }),
      job(namespace, "migrate"),
      deployment(namespace, "web"),
    );
    const ownerReferences = await controlledBy(namespace, "Database/db");
    await create(
      statefulSet(namespace, { policy: {}, ownerReferences }),
      objectOf("Secret", { namespace, name: "password", ownerReferences }),
    );
    await patch(
      namespace,
      "database/db",
      { status: { isInitialized: true, observedGeneration: 1, id: 2 ** 53 + 2 } },
      "--subresource=status",
    );
    const jobPod = await eventually(() =>
      kubectl("get", "pods", "-n", namespace, "-l", "job-name=migrate", "-o", "name"),
    );
    await patch(namespace, jobPod.trim(), { status: { phase: "Succeeded" } }, "--subresource=status");
    await kubectl("wait", "--for=condition=Complete", "job/migrate", "-n", namespace, "--timeout=2m");
    const currentRevision = await eventually(() => field(namespace, "sts/db", ".status.currentRevision"));
    const target = await revision();
    await kubectl("delete", "namespace", namespace);
    await mustUndo(target, "-n", namespace);

    const database = await firstVersionOf("/registry/example.com/databases/stateful/db");
    assert.deepEqual(
      [database.status, database.metadata.generation],
      [{ isInitialized: true, observedGeneration: 1, id: 2 ** 53 + 2 }, 2],
    );
    assert.equal(
      (await firstVersionOf("/registry/statefulsets/stateful/db")).status.currentRevision,
      currentRevision,
    );
    assert.equal((await firstVersionOf("/registry/jobs/stateful/migrate")).status.succeeded, 1);
    const created = await etcdctl(
      get("member"),
      "get",
      "--prefix",
      "/registry/",
      "--keys-only",
      "--sort-by=CREATE",
    );
    assert.deepEqual(
      created
        .match(/\w+(?=\/stateful\/(?:password|data-db-0|db)$)/gm)
        ?.map((name) => name.replace(/secrets|persistent.*/, "data")),
      ["data", "data", "statefulsets", "databases"],
    );
    await untilPods(namespace, 3);
    assert.equal(await field(namespace, "sts/db", ".status.updateRevision"), currentRevision);
    const rollout = await get("kubectl").attempt(
      "rollout",
      "status",
      "deploy/web",
      "-n",
      namespace,
      "--timeout=1s",
    );
    assert.notEqual(rollout.code, 0, "no Pod is ready");
  });

  test("--object reverts a changed object as an ordinary update, and says how to revert that", async () => {
    const namespace = "reverted";
    await createNamespace(namespace);
    await create(objectOf("Database", { namespace, name: "db" }, { spec: { size: 1 } }));
    const [uid, target] = [await field(namespace, "database/db", ".metadata.uid"), await revision()];
    await patch(namespace, "database/db", {
      metadata: { finalizers: ["example.com/hold"] },
      spec: { size: 2 },
    });
    await patch(namespace, "database/db", { status: { primary: "db-2" } }, "--subresource=status");
    const flags = ["--object=database/db", "-n", namespace];
    const state = () =>
      field(
        namespace,
        "database/db",
        ".metadata.uid} {.spec.size} {.status.primary} {.metadata.finalizers[0]",
      );
    const raced = await undoAfter(
      () => patch(namespace, "database/db", { spec: { size: 3 } }),
      target,
      ...flags,
    );
    assert.deepEqual(
      [raced.code, /^skip .*changed since the preview/m.test(raced.stdout)],
      [3, true],
      raced.stdout,
    );
    const [, back = ""] =
      /^To revert this undo, run: etcdlike (.*)/m.exec(await mustUndo(target, ...flags)) ?? [];
    assert.equal(await state(), `${uid} 1 db-2 example.com/hold`);
    assert.equal((await runCommand([...back.split(" "), "--yes", ...connection()])).code, 0);
    assert.equal(await state(), `${uid} 3 db-2 example.com/hold`);
  });

  test("a revert is refused if a StatefulSet or an operator would then delete a PVC", async () => {
    const namespace = "scaled";
    await createNamespace(namespace);
    await create(objectOf("Database", { namespace, name: "db" }, { spec: { size: 1 } }));
    await create(
      statefulSet(namespace, {
        policy: { whenScaled: "Delete" },
        ownerReferences: await controlledBy(namespace, "Database/db"),
      }),
    );
    await untilPods(namespace, 1);
    const target = await revision();
    await patch(namespace, "database/db", { spec: { size: 2 } });
    await kubectl("scale", "sts/db", "-n", namespace, "--replicas=2");
    await untilPods(namespace, 2);
    for (const object of ["sts/db", "database/db"]) {
      const { code, stderr } = await undo(target, `--object=${object}`, "-n", namespace);
      assert.deepEqual([code, /could then delete the PVC data-db-1/.test(stderr)], [1, true], stderr);
    }
  });

  test("an owner waits for a Secret that cannot be created, and the next run links the objects of the first", async () => {
    const namespace = "limited";
    await createNamespace(namespace);
    await create(objectOf("Database", { namespace, name: "db" }));
    const ownerReferences = await controlledBy(namespace, "Database/db");
    await create(
      ...(["Secret", "ConfigMap"] as const).map((kind) =>
        objectOf(kind, { namespace, name: "owned", ownerReferences }),
      ),
    );
    const [tree, target] = [await treeOf(namespace), await revision()];
    await kubectl("delete", "database/db", "-n", namespace);
    await eventually(async () => !(await treeOf(namespace)).join().includes("owned"));
    await kubectl("create", "quota", "none", "--hard=secrets=0", "-n", namespace);
    await eventually(() => field(namespace, "quota/none", ".status.used"));
    const flags = ["--object=database/db", "-n", namespace];
    const first = await undo(target, ...flags);
    assert.equal(first.code, 3, first.stdout + first.stderr);
    assert.match(
      first.stdout,
      /^skip .*\/db \(its controller would replace secrets\/limited\/owned, which is not back/m,
    );
    await kubectl("delete", "quota/none", "-n", namespace);
    await eventually(async () => (await undo(target, ...flags)).code === 0);
    await untilCollected(namespace);
    assert.deepEqual(await treeOf(namespace), tree);
  });

  test("an undo that is killed is finished by the next one", async () => {
    const namespace = "killed";
    await createNamespace(namespace);
    await create(objectOf("Database", { namespace, name: "db" }));
    const ownerReferences = await controlledBy(namespace, "Database/db");
    await create(
      ...Array.from({ length: 150 }, (_, i) =>
        objectOf("ConfigMap", { namespace, name: `c${i}`, ownerReferences }, { data: { i: `${i}` } }),
      ),
    );
    const [tree, target] = [await treeOf(namespace), await revision()];
    await kubectl("delete", "namespace", namespace);
    const command = startCommand([
      "undo",
      "-n",
      namespace,
      `--to-revision=${target}`,
      "--yes",
      ...connection(),
    ]);
    await eventually(() =>
      etcdctl(get("member"), "get", `/registry/configmaps/${namespace}/c0`, "--keys-only"),
    );
    command.child.kill("SIGKILL");
    await command.finished;
    await mustUndo(target, "-n", namespace);
    await untilDefaults(namespace);
    assert.deepEqual(await treeOf(namespace), tree);
  });

  test("--cancel-deletion saves a CRD and the resource that holds it, but not what the garbage collector is deleting", async () => {
    await create(crdOf("Vault", "Namespaced"));
    await eventually(async () => (await get("kubectl").attempt("get", "vaults")).code === 0);
    const finalizers = ["example.com/hold"];
    const vault = (metadata: object) => ({
      ...objectOf("Widget", { namespace: "default", ...metadata }),
      kind: "Vault",
    });
    await create(
      vault({ name: "held", finalizers }),
      vault({ name: "free" }),
      objectOf("Widget", { namespace: "default", name: "owner" }),
    );
    const ownerReferences = (await ownedBy("default", "Widget/owner", "example.com/v1")).map((one) => ({
      ...one,
      blockOwnerDeletion: true,
    }));
    await create(
      objectOf("ConfigMap", { namespace: "default", name: "blocking", finalizers, ownerReferences }),
    );
    const [uid, target] = [await field("default", "vault/held", ".metadata.uid"), await revision()];
    await kubectl("delete", "crd/vaults.example.com", "--wait=false");
    await kubectl("delete", "widget/owner", "--cascade=foreground", "--wait=false");
    await eventually(() => field("default", "vault/held", ".metadata.deletionTimestamp"));
    await mustUndo(target, "--object=crd/vaults.example.com", "--cancel-deletion");
    assert.equal(await field("default", "vault/held", ".metadata.uid}{.metadata.deletionTimestamp"), uid);
    await kubectl("get", "vault/free");
    const { code, stderr } = await undo(
      target,
      "--object=widget/owner",
      "-n",
      "default",
      "--cancel-deletion",
    );
    assert.deepEqual([code, /the garbage collector is deleting it/.test(stderr)], [1, true], stderr);
  });

  test("a kind that is stored in a version which is not served comes back", async (t) => {
    if (!(await kubectl("api-versions")).includes("resource.k8s.io/v1\n"))
      return t.diagnostic("this release has no such kind");
    await create({
      apiVersion: "resource.k8s.io/v1",
      kind: "DeviceClass",
      metadata: { name: "gpu" },
      spec: { selectors: [{ cel: { expression: "true" } }] },
    });
    const target = await revision();
    await kubectl("delete", "deviceclass/gpu");
    await mustUndo(target, "--object=deviceclass/gpu");
    assert.equal(await field("default", "deviceclass/gpu", ".spec.selectors[0].cel.expression"), "true");
  });

  test("a selection that is ambiguous, matches nothing or cannot work changes nothing", async () => {
    await createNamespace("gone");
    await create(
      objectOf("ConfigMap", { namespace: "gone", name: "a" }),
      { apiVersion: "v1", kind: "Node", metadata: { name: "old" } },
      crdOf("Lost", "Namespaced"),
    );
    await eventually(async () => (await get("kubectl").attempt("get", "losts")).code === 0);
    await create({ ...objectOf("Widget", { namespace: "default", name: "one" }), kind: "Lost" });
    const target = await revision();
    await kubectl("delete", "namespace/gone", "node/old", "crd/losts.example.com");
    const other = "/other/namespaces/kube-system";
    await etcdctl(
      get("member"),
      "put",
      other,
      JSON.stringify({ kind: "Namespace", metadata: { uid: "other" } }),
    );
    for (const [flags, code, message] of [
      ["--object=node/old", 1, /a kubelet must register its Node/],
      ["--object=lost/one -n default", 1, /its CRD is gone: first put back crd\/losts\.example\.com/],
      ["--object=gizmo/one -n default", 1, /"gizmo" is not built in, and no CRD defined it/],
      ["--object=cm/typo -n default", 1, /typo did not exist at revision/],
      ["--object=cm/a -n gone", 1, /namespace\/gone does not exist/],
      ["--namespace=typo", 1, /the namespace typo did not exist at revision/],
      ["--namespace=default --helm-release=typo", 1, /no object of the Helm release typo/],
      ["--namespace=gone --etcd-prefix=none", 1, /this etcd has no key \/none\/namespaces\/kube-system/],
      ["--namespace=gone --etcd-prefix=other", 1, /the kubeconfig belongs to another cluster/],
      ["--object=cm/a", 2, /namespaced: pass --namespace/],
      ["--object=node/a -n default", 2, /cluster-scoped: remove --namespace/],
    ] as const) {
      const result = await undo(target, ...flags.split(" "));
      assert.deepEqual(
        [result.code, message.test(result.stderr)],
        [code, true],
        `${flags}: ${result.stderr}`,
      );
    }
    const byKey = await runCommand([
      "undo",
      "--prefix=/registry/configmaps/gone/",
      `--to-revision=${target}`,
      "--yes",
      connection()[0] ?? "",
    ]);
    assert.deepEqual([byKey.code, /is a Kubernetes object/.test(byKey.stderr)], [1, true], byKey.stderr);
    assert.equal(await etcdctl(get("member"), "get", "--prefix", "/registry/configmaps/gone/"), "");
    assert.deepEqual(await uidsOf("default", "nodes"), {});
  });
});

describe("with encryption", () => {
  const encrypted = {
    secrets: "aesgcm",
    configmaps: "secretbox",
    "widgets.example.com": "aescbc",
    "databases.example.com": "kms",
    "statefulsets.apps": "aescbc",
  } as const;
  const { get, kubectl, create, field, revision, undo, mustUndo, untilPods } = undoHarness({
    kind: "etcd",
    encrypted,
  });

  test("objects come from kube-apiserver while it has the revision, and then need its keys", async () => {
    const metadata = { namespace: "vault", name: "one" };
    await kubectl("create", "namespace", "vault");
    const data = { a: btoa("sesame") };
    await create(
      objectOf("Secret", metadata, { data }),
      objectOf("ConfigMap", metadata, { data }),
      objectOf("Widget", metadata, { data }),
      objectOf("Database", metadata, { data }),
    );
    const [snapshot, keys, wrongKeys] = ["s.db", "encryption.json", "wrong.json"].map((name) =>
      join(get("dir"), name),
    ) as [string, string, string];
    writeFileSync(wrongKeys, readFileSync(keys, "utf8").replace(/"secret":"..../g, '"secret":"AAAA'));
    const target = await revision();
    await etcdctl(get("member"), "snapshot", "save", snapshot);
    const deleteAll = () =>
      kubectl("delete", "secret/one", "cm/one", "widget/one", "database/one", "-n", "vault");
    const values = () =>
      Promise.all(
        ["secret", "cm", "widget", "database"].map((kind) => field("vault", `${kind}/one`, ".data.a")),
      );
    await deleteAll();
    await mustUndo(target, "-n", "vault");
    assert.deepEqual(await values(), [data.a, data.a, data.a, data.a]);

    await deleteAll();
    await etcdctl(get("member"), "compact", String(await revision()));
    const flags = ["-n", "vault", `--snapshot=${snapshot}`];
    for (const more of [[], [`--encryption-config=${wrongKeys}`]]) {
      const { code, stderr } = await undo(target, ...flags, ...more);
      assert.deepEqual(
        [code, /cannot be read.* --encryption-config .*Nothing was changed/.test(stderr)],
        [1, true],
        stderr,
      );
    }
    assert.equal((await undo(target, ...flags, "--skip-unreadable")).code, 3);
    await mustUndo(target, ...flags, `--encryption-config=${keys}`);
    assert.deepEqual(await values(), [data.a, data.a, data.a, data.a]);
  });

  test("an object that needs its status is refused, because its plaintext would break the list of its kind", async () => {
    await create(statefulSet("default", { policy: {} }));
    await untilPods("default", 1);
    const target = await revision();
    await kubectl("delete", "sts/db");
    const { code, stderr } = await undo(target, "--object=sts/db", "-n", "default");
    assert.deepEqual([code, /cannot be stored for a kind that is encrypted/.test(stderr)], [1, true], stderr);
  });
});
