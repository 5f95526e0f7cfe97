// `etcdlike undo` of namespaces and objects under a real kube-apiserver and controller manager. One control plane runs on a
// real etcd. The other runs on etcdlike, with another storage prefix and encrypted Secrets. kubectl is the judge.
import assert from "node:assert/strict";
import { join } from "node:path";
import { describe, test } from "node:test";
import { parse } from "yaml";
import { eventually } from "../../node/lib/testing/eventually.ts";
import { runInProcess } from "../../node/tools/testing/run.ts";
import { mustRun, startArchiver, untilArchived } from "../e2e/archive/support.ts";
import { chosenRelease } from "./support/control-plane.ts";
import { application, deployment, service, volume } from "./support/sample-application.ts";
import { undoHarness } from "./support/undo-harness.ts";

for (const kind of ["etcd", "etcdlike"] as const) {
  describe(kind, { concurrency: true }, () => {
    const prefixFlags = kind === "etcd" ? [] : ["--etcd-prefix=/clusters/a"];
    const harness = undoHarness({ kind, prefixFlags, encrypted: kind === "etcd" ? [] : ["secrets"] });
    const { get, kubectl, create, itemsOf, uidsOf, field, revision, undo, mustUndo } = harness;
    const { untilPods, untilDefaults, ownedBy, untilCollected } = harness;

    test("a deleted namespace comes back with its UIDs and its volume, and its controllers create Pods again", async () => {
      await kubectl("create", "namespace", "shop");
      await create(volume("shop-data"), ...application("shop", { volumeName: "shop-data" }));
      // A chain of three owners, as an operator builds it, and an object that the Namespace owns.
      const widget = await ownedBy("shop", "Widget/one", "example.com/v1");
      await create(deployment("shop", "operated", widget));
      const secret = { apiVersion: "v1", kind: "Secret", stringData: { password: "sesame" } };
      const byDeployment = await ownedBy("shop", "Deployment/operated", "apps/v1");
      await create({
        ...secret,
        metadata: { namespace: "shop", name: "generated", ownerReferences: byDeployment },
      });
      const byNamespace = await ownedBy("shop", "Namespace/shop", "v1");
      await create({
        apiVersion: "v1",
        kind: "ConfigMap",
        metadata: { namespace: "shop", name: "tenant", ownerReferences: byNamespace },
      });
      await untilPods("shop", 5);
      await eventually(async () => (await field("shop", "pvc/data", ".status.phase")) === "Bound");
      const uids = await uidsOf("shop");
      const ip = await field("shop", "svc/web", ".spec.clusterIP");
      const target = await revision();

      // Deleting the top owner first puts the UIDs of the chain into the garbage collector's cache of absent owners.
      await kubectl("delete", "widget/one", "-n", "shop");
      await eventually(async () => !("Secret/generated" in (await uidsOf("shop", "secrets"))));
      await kubectl("delete", "namespace", "shop");
      await eventually(async () => (await field("shop", "pv/shop-data", ".status.phase")) === "Released");
      await create({ apiVersion: "example.com/v1", kind: "Gadget", metadata: { name: "shop" } });
      const preview = await mustUndo(target, "--namespace=shop");

      assert.match(preview, /^Their controllers create these again: .*pods \(5\)/m);
      assert.doesNotMatch(preview, /PersistentVolume/);
      await untilPods("shop", 5);
      await eventually(async () => (await field("shop", "pv/shop-data", ".status.phase")) === "Bound");
      await eventually(async () => (await itemsOf("shop", "endpointslices")).length === 1);
      await untilCollected("shop");
      assert.deepEqual(await uidsOf("shop"), uids);
      assert.equal(await field("shop", "secret/generated", ".data.password"), btoa("sesame"));
      await kubectl("get", "gadget/shop");
      if (chosenRelease() !== "oldest")
        await eventually(async () => (await get("kubectl").attempt("get", "ipaddress", ip)).code === 0);
      assert.match(
        await mustUndo(target, "--namespace=shop"),
        /^0 to create, 0 to change, 0 to delete, 0 to skip/m,
      );
    });

    test("a terminating namespace and a target inside the deletion are rejected, with the way out", async () => {
      await kubectl("create", "namespace", "slow");
      const metadata = { namespace: "slow", name: "held", finalizers: ["example.com/hold"] };
      await create({ apiVersion: "v1", kind: "ConfigMap", metadata });
      const target = await revision();
      await kubectl("delete", "namespace", "slow", "--wait=false");
      await eventually(() => field("slow", "cm/held", ".metadata.deletionTimestamp"));
      const inside = await revision();
      const early = await undo(target, "--namespace=slow");
      assert.deepEqual([early.code, /still terminating/.test(early.stderr)], [1, true], early.stderr);

      await kubectl(
        "patch",
        "cm/held",
        "-n",
        "slow",
        "--type=merge",
        "-p",
        '{"metadata":{"finalizers":null}}',
      );
      await kubectl("wait", "--for=delete", "namespace/slow", "--timeout=2m");
      const late = await undo(inside, "--namespace=slow");
      assert.equal(late.code, 1);
      await mustUndo(Number(/--to-revision (\d+)/.exec(late.stderr)?.[1]), "--namespace=slow");
      assert.equal(await field("slow", "namespace/slow", ".status.phase"), "Active");
      assert.equal(await field("slow", "cm/held", ".metadata.deletionTimestamp"), "");
    });

    test("the preview names a cluster IP and a node port that were given away, and a deleted volume", async () => {
      await kubectl("create", "namespace", "late");
      await create(volume("late-data"), ...application("late", { volumeName: "late-data" }));
      await create(service("late", "public", { type: "NodePort" }));
      await eventually(async () => (await field("late", "pvc/data", ".status.phase")) === "Bound");
      const clusterIP = await field("late", "svc/web", ".spec.clusterIP");
      const nodePort = Number(await field("late", "svc/public", ".spec.ports[0].nodePort"));
      const target = await revision();
      await kubectl("delete", "namespace", "late");
      await kubectl("delete", "pv/late-data");
      await create(
        service("default", "has-ip", { clusterIP }),
        service("default", "has-port", { type: "NodePort", ports: [{ port: 80, nodePort }] }),
      );

      const { code, stdout } = await undo(target, "--namespace=late");
      assert.equal(code, 3, stdout);
      assert.ok(
        stdout.includes(`late/web (its cluster IP ${clusterIP} now belongs to the Service default/has-ip)`),
      );
      assert.ok(
        stdout.includes(
          `late/public (its node port ${nodePort} now belongs to the Service default/has-port)`,
        ),
      );
      assert.match(stdout, /^Warning: the PersistentVolume late-data of the PVC data was deleted/m);
      assert.deepEqual(await uidsOf("late", "svc"), {});
      await eventually(async () => (await field("late", "pvc/data", ".status.phase")) === "Lost");
    });

    test("a namespace that was created again gets its old objects, and loses the Pods of the new ones", async () => {
      await kubectl("create", "namespace", "again");
      await create(deployment("again", "web"), service("again", "web"));
      await untilPods("again", 2);
      await untilDefaults("again");
      const [uids, target] = [await uidsOf("again"), await revision()];
      await kubectl("delete", "namespace", "again");
      await kubectl("create", "namespace", "again");
      await create(deployment("again", "web"), deployment("again", "extra"), service("again", "web"));
      await untilPods("again", 4);
      await untilDefaults("again");

      assert.match(
        await mustUndo(target, "--namespace=again"),
        /^Warning: the namespace again was created again/m,
      );
      await untilPods("again", 2);
      await untilCollected("again");
      assert.deepEqual(await uidsOf("again"), uids);
    });

    test("one object comes back by kind and name, unless its owner is gone", async () => {
      await kubectl("create", "namespace", "single");
      const gadget = { apiVersion: "example.com/v1", kind: "Gadget", metadata: { name: "single" } };
      await create(deployment("single", "web"), deployment("single", "api"), gadget);
      await untilPods("single", 4);
      const [uids, target] = [await uidsOf("single", "deploy,rs"), await revision()];
      const gadgetUid = await field("single", "gadget/single", ".metadata.uid");
      await kubectl("delete", "deploy/web", "deploy/api", "gadget/single", "-n", "single");
      await untilPods("single", 0);

      const replicaSet = Object.keys(uids).find((name) => name.startsWith("ReplicaSet/web"));
      const orphan = await undo(target, `--object=${replicaSet}`, "--namespace=single");
      assert.deepEqual([orphan.code, /its owner Deployment\/web is gone/.test(orphan.stderr)], [1, true]);
      await mustUndo(target, "--object=deploy/web", "--namespace=single");
      await mustUndo(target, "--object=Gadget/single");
      await untilPods("single", 2);
      await untilCollected("single");
      assert.deepEqual(await uidsOf("single", "deploy"), { "Deployment/web": uids["Deployment/web"] });
      assert.equal(await field("single", "gadget/single", ".metadata.uid"), gadgetUid);

      // In a namespace that exists, a Deployment and its ReplicaSet must appear together. The running one stays.
      const running = await uidsOf("single", "rs");
      await mustUndo(target, "--namespace=single");
      await untilPods("single", 4);
      await untilCollected("single");
      assert.deepEqual(await uidsOf("single", "deploy,rs"), { ...uids, ...running });
    });

    test("archive log shows a deleted Deployment, and the revision from which its namespace comes back", async (t) => {
      const location = join(get("dir"), "archive");
      const member = get("member");
      const source = kind === "etcd" ? [`--etcd-data-dir=${member.dataDir}`] : [];
      startArchiver(t, [location, `--endpoints=${member.clientUrl}`, ...source]);
      await untilArchived([location], 1);
      await kubectl("create", "namespace", "logged");
      await create(deployment("logged", "web"));
      await untilPods("logged", 2);
      await untilDefaults("logged");
      const uids = await uidsOf("logged");
      await kubectl("delete", "namespace", "logged");
      await untilArchived([location], await revision());

      const log = (...flags: readonly string[]) =>
        mustRun(["archive", "log", location, "--namespace=logged", "--deletions", ...prefixFlags, ...flags]);
      const shown = await log("--object=deployment/web", "--values");
      const { metadata, spec } = parse(shown.match(/^ {4}.*\n/gm)?.join("") ?? "");
      assert.deepEqual([metadata.uid, spec.replicas], [uids["Deployment/web"], 2]);
      const command = /^ {2}etcdlike (undo .*)/m.exec(await log())?.[1]?.split(" ") ?? [];
      // With a timeline, undo reads the archive although the cluster still has the revision.
      const preview = await mustRun([...command, "--timeline=1", "--yes", `--endpoints=${member.endpoint}`]);
      assert.match(preview, /from timeline 1 of the archive/);
      await untilPods("logged", 2);
      assert.deepEqual(await uidsOf("logged"), uids);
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
            ...[`--to-revision=${target}`, `--endpoints=${get("member").endpoint}`, ...prefixFlags],
          ]);
          assert.match(stderr, /missing did not exist at revision/, name);
        }
      }
    });
  });
}
