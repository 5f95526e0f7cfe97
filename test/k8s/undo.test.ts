// `etcdlike undo` of namespaces and objects under a real kube-apiserver and controller manager. One control plane runs on a
// real etcd. The other runs on etcdlike, with another storage prefix and encrypted Secrets. kubectl is the judge.
import assert from "node:assert/strict";
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, test } from "node:test";
import { parse } from "yaml";
import { eventually } from "../../node/lib/testing/eventually.ts";
import { runInProcess } from "../../node/tools/testing/run.ts";
import { mustRun, startArchiver, untilArchived } from "../e2e/archive/support.ts";
import { runCommand } from "../e2e/support/command.ts";
import { helmFor } from "./support/kubectl.ts";
import { application, crdOf, deployment, objectOf, service, volume } from "./support/sample-application.ts";
import { undoHarness } from "./support/undo-harness.ts";

for (const kind of ["etcd", "etcdlike"] as const) {
  describe(kind, { concurrency: true }, () => {
    const prefixFlags = kind === "etcd" ? [] : ["--etcd-prefix=/clusters/a"];
    const harness = undoHarness({
      kind,
      prefixFlags,
      ...(kind === "etcdlike" && { encrypted: { secrets: "aescbc" } }),
    });
    const { get, kubectl, create, itemsOf, uidsOf, treeOf, field, patch, revision, connection } = harness;
    const { undo, mustUndo, untilPods, untilDefaults, ownedBy, untilCollected } = harness;

    test("a deleted namespace comes back with its owners and its volume, while the controllers run", async () => {
      await kubectl("create", "namespace", "shop");
      await create(volume("shop-data"), ...application("shop", { volumeName: "shop-data" }));
      // A chain of three owners, as an operator builds it, and an object that the Namespace owns.
      await create(deployment("shop", "operated", await ownedBy("shop", "Widget/one", "example.com/v1")));
      const ownerReferences = await ownedBy("shop", "Deployment/operated", "apps/v1");
      await create(
        objectOf(
          "Secret",
          { namespace: "shop", name: "generated", ownerReferences },
          { stringData: { password: "sesame" } },
        ),
        objectOf("ConfigMap", {
          namespace: "shop",
          name: "tenant",
          ownerReferences: await ownedBy("shop", "Namespace/shop", "v1"),
        }),
      );
      await untilPods("shop", 5);
      await patch("shop", "sa/default", { imagePullSecrets: [{ name: "registry" }] });
      await eventually(async () => (await field("shop", "pvc/data", ".status.phase")) === "Bound");
      const [tree, ip] = [await treeOf("shop"), await field("shop", "svc/web", ".spec.clusterIP")];
      const target = await revision();

      // Deleting the top owner first puts the UIDs of the chain into the garbage collector's cache of absent owners.
      await kubectl("delete", "widget/one", "-n", "shop");
      await eventually(async () => !("Secret/generated" in (await uidsOf("shop", "secrets"))));
      await kubectl("delete", "namespace", "shop");
      await eventually(async () => (await field("shop", "pv/shop-data", ".status.phase")) === "Released");
      const output = await mustUndo(target, "--namespace=shop");

      assert.match(output, /^Left to Kubernetes: .*pods \(5\)/m);
      assert.doesNotMatch(output, /Warning/);
      await untilPods("shop", 5);
      await eventually(async () => (await field("shop", "pvc/data", ".status.phase")) === "Bound");
      await eventually(async () => (await itemsOf("shop", "endpointslices")).length === 1);
      await untilCollected("shop");
      await untilDefaults("shop");
      assert.deepEqual(await treeOf("shop"), tree);
      assert.equal(await field("shop", "secret/generated", ".data.password"), btoa("sesame"));
      assert.equal(await field("shop", "svc/web", ".spec.clusterIP"), ip);
      assert.equal(await field("shop", "sa/default", ".imagePullSecrets[0].name"), "registry");
      assert.doesNotMatch(
        JSON.stringify(await itemsOf("shop", "all,cm,secrets,sa,pvc,widgets")),
        /etcdlike-undo/,
      );
      assert.match(
        await mustUndo(target, "--namespace=shop"),
        /written at .*\n0 to create, 0 to change, 0 to delete, 0 to skip/,
      );
    });

    test("--cancel-deletion saves a terminating namespace and what a finalizer holds in it", async () => {
      await kubectl("create", "namespace", "slow");
      await create(
        objectOf("Database", { namespace: "slow", name: "held", finalizers: ["example.com/hold"] }),
      );
      const ownerReferences = await ownedBy("slow", "Database/held", "example.com/v1");
      await create(objectOf("Secret", { namespace: "slow", name: "password", ownerReferences }));
      await untilDefaults("slow");
      const [tree, uid] = [await treeOf("slow"), await field("slow", "database/held", ".metadata.uid")];
      const target = await revision();
      await kubectl("delete", "namespace", "slow", "--wait=false");
      await eventually(() => field("slow", "database/held", ".metadata.deletionTimestamp"));
      const inside = await undo(await revision(), "--namespace=slow");
      assert.ok(
        Number(/already being deleted .* --to-revision (\d+)/.exec(inside.stderr)?.[1]) >= target,
        inside.stderr,
      );
      const early = await undo(target, "--namespace=slow");
      assert.deepEqual([early.code, /pass --cancel-deletion/.test(early.stderr)], [1, true], early.stderr);

      await mustUndo(target, "--namespace=slow", "--cancel-deletion");
      await untilCollected("slow");
      await untilDefaults("slow");
      assert.deepEqual(await treeOf("slow"), tree);
      assert.equal(
        await field("slow", "namespace/slow", ".status.phase} {.spec.finalizers[0]"),
        "Active kubernetes",
      );
      assert.equal(await field("slow", "database/held", ".metadata.uid}{.metadata.deletionTimestamp"), uid);
    });

    test("a Service gets new addresses for those that were given away, and a deleted volume is reported", async () => {
      await kubectl("create", "namespace", "late");
      await create(volume("late-data"), ...application("late", { volumeName: "late-data" }));
      await create(
        service("late", "public", {
          type: "NodePort",
          ports: ["a", "b"].map((name, i) => ({ name, port: 80 + i })),
        }),
      );
      await eventually(async () => (await field("late", "pvc/data", ".status.phase")) === "Bound");
      const clusterIP = await field("late", "svc/web", ".spec.clusterIP");
      const [kept, nodePort] = (await field("late", "svc/public", ".spec.ports[*].nodePort"))
        .split(" ")
        .map(Number);
      const target = await revision();
      await kubectl("delete", "namespace", "late");
      await kubectl("delete", "pv/late-data");
      await create(
        service("default", "has-ip", { clusterIP }),
        service("default", "has-port", { type: "NodePort", ports: [{ port: 80, nodePort }] }),
      );
      const { code, stdout, stderr } = await undo(target, "--namespace=late");
      assert.equal(code, 3, stdout + stderr);
      assert.match(
        stdout,
        /^Warning: the PVC data stays Pending, because its PersistentVolume late-data was deleted/m,
      );
      assert.match(stdout, /^note .*\/late\/web \(another Service has its cluster IP/m);
      assert.match(
        stdout,
        new RegExp(`^note .*/late/public \\(another Service has its node port ${nodePort}`, "m"),
      );
      assert.equal(await field("late", "svc/public", ".spec.ports[0].nodePort"), String(kept));
    });

    test("the list of deletions has the commands for a namespace, a Helm release, a CRD and an object", async (t) => {
      const [location, chart] = [join(get("dir"), "archive"), join(get("dir"), "chart")];
      const member = get("member");
      const source = kind === "etcd" ? [`--etcd-data-dir=${member.dataDir}`] : [];
      startArchiver(t, [location, `--endpoints=${member.clientUrl}`, ...source]);
      await untilArchived([location], 1);
      mkdirSync(join(chart, "templates"), { recursive: true });
      writeFileSync(join(chart, "Chart.yaml"), "{ apiVersion: v2, name: app, version: 1.0.0 }");
      const role = {
        apiVersion: "rbac.authorization.k8s.io/v1",
        kind: "ClusterRole",
        metadata: { name: "of-release" },
      };
      const settings = objectOf(
        "ConfigMap",
        { name: "settings" },
        { data: { color: "{{ .Values.color }}" } },
      );
      for (const [i, object] of [deployment("released", "web"), role, settings].entries())
        writeFileSync(join(chart, "templates", `${i}.yaml`), JSON.stringify(object));
      const helm = await helmFor(get("plane").adminKubeconfig, get("dir"));
      for (const color of ["red", "green"])
        await helm(
          "upgrade",
          "--install",
          "app",
          chart,
          "-n",
          "released",
          "--create-namespace",
          `--set=color=${color}`,
        );
      await kubectl("create", "namespace", "logged");
      await create(deployment("logged", "web"), crdOf("Gizmo", "Namespaced", { hasStatus: true }));
      await create(objectOf("ConfigMap", { namespace: "released", name: "single" }));
      await eventually(async () => (await get("kubectl").attempt("get", "gizmos")).code === 0);
      await create(
        ...["default", "released"].map((namespace) => ({
          ...objectOf("Widget", { namespace, name: "one" }),
          kind: "Gizmo",
        })),
      );
      await patch("default", "gizmo/one", { status: { isInitialized: true } }, "--subresource=status");
      for (const namespace of ["logged", "released"]) await untilPods(namespace, 2);
      await untilDefaults("logged");
      const trees = [await treeOf("logged"), await treeOf("released")];
      await kubectl("delete", "namespace", "logged");
      await helm("uninstall", "app", "-n", "released");
      await kubectl("delete", "crd/gizmos.example.com");
      await kubectl("delete", "cm/single", "-n", "released");
      await untilPods("released", 0);
      await untilArchived([location], await revision());

      const listed = await mustRun(["archive", "deletions", location, ...prefixFlags]);
      const rows = [
        ...listed.matchAll(/^\S+Z {2}(.*(?:logged|released|gizmos).*)\n {2}etcdlike (undo .*)/gm),
      ];
      assert.deepEqual(
        rows.map(([, text]) => text?.replace(/ \(.*/, "")),
        [
          "namespace logged",
          "Helm release app in released",
          "customresourcedefinitions/gizmos.example.com",
          "configmaps/single in released",
        ],
        listed,
      );
      assert.match(rows[2]?.[1] ?? "", /\(3 objects: customresourcedefinitions 1, gizmos 2\)$/);
      const log = [
        "archive",
        "log",
        location,
        "-n",
        "logged",
        "--object=deployment/web",
        "--deletions",
        "--values",
      ];
      assert.equal(
        parse((await mustRun([...log, ...prefixFlags])).match(/^ {4}.*\n/gm)?.join("") ?? "").spec.replicas,
        2,
      );
      const keys = kind === "etcd" ? [] : [`--encryption-config=${join(get("dir"), "encryption.json")}`];
      for (const [, , command = ""] of rows) {
        // With a timeline, undo reads the archive although the cluster still has the revision.
        const argv = [...command.split(" "), "--timeline=1", "--yes", ...connection().slice(0, 2), ...keys];
        const { code, stdout, stderr } = await runCommand(argv, { timeoutMs: 300_000 });
        assert.deepEqual([code, /from timeline 1 of the archive/.test(stdout)], [0, true], stdout + stderr);
      }
      for (const namespace of ["logged", "released"]) await untilPods(namespace, 2);
      await untilDefaults("logged");
      assert.deepEqual([await treeOf("logged"), await treeOf("released")], trees);
      assert.equal(await field("default", "gizmo/one", ".status.isInitialized"), "true");
      assert.match(await kubectl("get", "gizmo/one", "-n", "released"), /^NAME +SIZE/);
      await kubectl("get", "clusterrole/of-release");
      await helm("upgrade", "app", chart, "-n", "released", "--set=color=blue");
      assert.equal(await field("released", "cm/settings", ".data.color"), "blue");
    });

    test("every kind that the API server stores is known by the names that kubectl accepts", async () => {
      const lines = await kubectl("api-resources", "--verbs=watch", "--no-headers");
      const target = await revision();
      for (const line of lines.trim().split("\n")) {
        const [plural = "", ...cells] = line.split(/ +/);
        const [kindName = "", isNamespaced, apiVersion = "", shortNames] = cells.reverse();
        if (apiVersion.startsWith("events.k8s.io/")) continue;
        const group = apiVersion.includes("/") ? `.${apiVersion.split("/")[0]}` : "";
        for (const name of [kindName, `${plural}${group}`, ...(shortNames?.split(",") ?? [])]) {
          const { stderr } = await runInProcess([
            ...["undo", `--object=${name}/missing`, ...(isNamespaced === "true" ? ["-n", "default"] : [])],
            ...[`--to-revision=${target}`, ...connection()],
          ]);
          assert.match(stderr, /missing did not exist at revision/, name);
        }
      }
    });
  });
}
