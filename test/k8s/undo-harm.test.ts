// An old object can make the controllers destroy what exists now. `etcdlike undo` must not write such an object.
import assert from "node:assert/strict";
import { describe, test } from "node:test";
import { eventually } from "../../node/lib/testing/eventually.ts";
import { etcdctl } from "../tools/etcdctl.ts";
import {
  application,
  crdOf,
  cronJob,
  deployment,
  statefulSet,
  volume,
} from "./support/sample-application.ts";
import { undoHarness } from "./support/undo-harness.ts";

type Harness = ReturnType<typeof undoHarness>;

/** Tests that share a controller manager pass this while it runs. It has no Lease, and the order of the writes suffices for it. */
const stopped = "--controller-manager-stopped";

const widget = (namespace: string, name: string, version = "v1") => ({
  apiVersion: `example.com/${version}`,
  kind: "Widget",
  metadata: { namespace, name },
});

/** Returns the UIDs of the PVCs, once there are `count`. With `isOwned`, each must have an owner. */
function untilPvcs({ itemsOf, uidsOf }: Harness, namespace: string, count: number, { isOwned = false } = {}) {
  return eventually(`${namespace} has ${count} PVCs`, async () => {
    const pvcs = await itemsOf(namespace, "pvc");
    const isReady =
      pvcs.length === count && pvcs.every(({ metadata }) => !isOwned || metadata.ownerReferences);
    return isReady && uidsOf(namespace, "pvc");
  });
}

async function expectRejection(finished: ReturnType<Harness["undo"]>, reason: RegExp): Promise<void> {
  const { code, stdout, stderr } = await finished;
  assert.equal(code, 1, stdout);
  assert.match(stderr, reason);
}

describe("without encryption", { concurrency: true }, () => {
  const harness = undoHarness({ kind: "etcd" });
  const { kubectl, create, uidsOf, field, revision, undo, mustUndo, undoAfter } = harness;
  const { ownedBy, untilPods, untilCollected } = harness;
  const patch = (object: string, fields: object, ...flags: readonly string[]) =>
    kubectl("patch", object, "--type=merge", "-p", JSON.stringify(fields), ...flags);

  test("a PersistentVolume gets the policy Delete back only after its PVC", async () => {
    const setPolicy = (persistentVolumeReclaimPolicy: string) =>
      patch("pv/kept", { spec: { persistentVolumeReclaimPolicy } });
    const policy = () => field("volume", "pv/kept", ".spec.persistentVolumeReclaimPolicy");
    await kubectl("create", "namespace", "volume");
    await create(volume("kept"), ...application("volume", { volumeName: "kept" }));
    await eventually(async () => (await field("volume", "pvc/data", ".status.phase")) === "Bound");
    await setPolicy("Delete");
    const target = await revision();
    await setPolicy("Retain");
    await kubectl("delete", "pvc/data", "-n", "volume");

    await expectRejection(undo(target, "--object=pv/kept"), /its PVC volume\/data is gone/);
    assert.equal(await policy(), "Retain");
    await mustUndo(target, "--object=pvc/data", "--namespace=volume");
    await mustUndo(target, "--object=pv/kept");
    assert.equal(await policy(), "Delete");
    await eventually(async () => (await field("volume", "pv/kept", ".status.phase")) === "Bound");
  });

  test("a StatefulSet is not put back over more Pods than it had, if it would delete their PVCs", async () => {
    await kubectl("create", "namespace", "scaled");
    await create(statefulSet("scaled", { policy: { whenScaled: "Delete" } }));
    await untilPods("scaled", 1);
    const target = await revision();
    await kubectl("scale", "sts/db", "--replicas=3", "-n", "scaled");
    await untilPods("scaled", 3);
    const pvcs = await untilPvcs(harness, "scaled", 3);
    await kubectl("delete", "sts/db", "--cascade=orphan", "-n", "scaled");

    await expectRejection(
      undo(target, "--object=sts/db", "--namespace=scaled"),
      /would delete the PVC data-db-1/,
    );
    assert.equal((await undo(target, "--namespace=scaled")).code, 3);
    await untilCollected("scaled");
    assert.deepEqual(await uidsOf("scaled", "pvc"), pvcs);
  });

  test("a CRD is not put back without a version in which objects are stored", async () => {
    const name = "crd/sprockets.example.com";
    await create(crdOf("Sprocket", "Namespaced"));
    await kubectl("wait", "--for=condition=Established", name);
    const target = await revision();
    const [v1] = JSON.parse(await field("default", name, ".spec.versions"));
    await patch(name, {
      spec: {
        versions: [
          { ...v1, storage: false },
          { ...v1, name: "v2" },
        ],
      },
    });

    await expectRejection(undo(target, `--object=${name}`), /objects may be stored as v2/);
    assert.equal(await field("default", name, ".spec.versions[*].name"), "v1 v2");
  });

  test("an operator's StatefulSet gets its old PVC back in a namespace that exists", async () => {
    await kubectl("create", "namespace", "operated");
    await create(widget("operated", "db"));
    const ownerReferences = await ownedBy("operated", "Widget/db", "example.com/v1");
    await create(statefulSet("operated", { policy: { whenDeleted: "Delete" }, ownerReferences }));
    const pvcs = await untilPvcs(harness, "operated", 1, { isOwned: true });
    const target = await revision();
    await kubectl("delete", "widget/db", "-n", "operated");
    await untilPvcs(harness, "operated", 0);

    // The StatefulSet's controller can be first with its ControllerRevision, which the undo then reports as skipped.
    const { stdout } = await undo(target, "--namespace=operated", stopped);
    assert.deepEqual(await untilPvcs(harness, "operated", 1, { isOwned: true }), pvcs, stdout);
  });

  test("a newer owner is not replaced if that would delete the old objects that it has adopted", async () => {
    await kubectl("create", "namespace", "adopted");
    await create(deployment("adopted", "web"));
    await untilPods("adopted", 2);
    const target = await revision();
    await kubectl("delete", "deploy/web", "--cascade=orphan", "-n", "adopted");
    await create(deployment("adopted", "web"));
    await eventually(() => field("adopted", "rs", ".items[0].metadata.ownerReferences"));
    const uids = await uidsOf("adopted", "deploy,rs,pods");

    const { code, stdout } = await undo(target, "--namespace=adopted");
    assert.equal(code, 3);
    assert.match(
      stdout,
      /^skip .*deployments\/adopted\/web \(removing this newer object would also delete web-/m,
    );
    await untilCollected("adopted");
    assert.deepEqual(await uidsOf("adopted", "deploy,rs,pods"), uids);
  });

  test("a single StatefulSet is not replaced if the newer one has adopted its PVC", async () => {
    await kubectl("create", "namespace", "single");
    const manifest = statefulSet("single", { policy: { whenDeleted: "Delete" } });
    await create(manifest);
    await untilPvcs(harness, "single", 1, { isOwned: true });
    const target = await revision();
    await kubectl("delete", "sts/db", "--cascade=orphan", "-n", "single");
    await create(manifest);
    const pvcs = await untilPvcs(harness, "single", 1, { isOwned: true });

    await expectRejection(
      undo(target, "--object=sts/db", "--namespace=single"),
      /adopted: delete it with --cascade=orphan/,
    );
    await kubectl("delete", "sts/db", "--cascade=orphan", "-n", "single");
    await mustUndo(target, "--object=sts/db", "--namespace=single", stopped);
    assert.deepEqual(await untilPvcs(harness, "single", 1, { isOwned: true }), pvcs);
  });

  test("a running StatefulSet does not get its old owner if that cannot be written", async () => {
    await kubectl("create", "namespace", "paused");
    await create(widget("paused", "db"));
    const ownerReferences = await ownedBy("paused", "Widget/db", "example.com/v1");
    await create(statefulSet("paused", { policy: { whenDeleted: "Delete" }, ownerReferences }));
    await untilPvcs(harness, "paused", 1, { isOwned: true });
    const [uids, target] = [await uidsOf("paused", "sts,pvc"), await revision()];
    await kubectl("delete", "widget/db", "--cascade=orphan", "-n", "paused");

    // The first run would create the Widget, and the second one replace it.
    for (const meanwhile of [
      () => create(widget("paused", "db")),
      () => kubectl("annotate", "widget/db", "a=1", "-n", "paused"),
    ]) {
      const { code, stdout } = await undoAfter(meanwhile, target, "--namespace=paused", stopped);
      assert.equal(code, 3);
      assert.match(
        stdout,
        /^skip .*statefulsets\/paused\/db \(it may own, or belong to, an object that was skipped/m,
      );
    }
    await untilCollected("paused");
    assert.deepEqual(await uidsOf("paused", "sts,pvc"), uids);
  });

  test("the dependents of a newer owner are replaced only together with it, whose status may change", async () => {
    const deploy = async () => {
      await create(widget("busy", "app"));
      await create(deployment("busy", "web", await ownedBy("busy", "Widget/app", "example.com/v1")));
      await untilPods("busy", 2);
    };
    await kubectl("create", "namespace", "busy");
    await harness.untilDefaults("busy");
    await deploy();
    const [old, target] = [await uidsOf("busy", "widgets,deploy"), await revision()];
    await kubectl("delete", "widget/app", "-n", "busy");
    await untilPods("busy", 0);
    await deploy();
    const newer = await uidsOf("busy", "widgets,deploy,rs");
    const undoAround = (fields: object) =>
      undoAfter(() => patch("widget/app", fields, "-n", "busy"), target, "--namespace=busy");

    assert.equal((await undoAround({ spec: { changed: true } })).code, 3);
    assert.deepEqual(await uidsOf("busy", "widgets,deploy,rs"), newer);
    // The Deployment's controller can be first with its ReplicaSet, which the undo then reports as skipped.
    const { stdout } = await undoAround({ status: { changed: true } });
    assert.deepEqual(await uidsOf("busy", "widgets,deploy"), old, stdout);
    await untilPods("busy", 2);
  });

  test("the dependents of a newer object are not deleted before it, if its own owner stays", async () => {
    await kubectl("create", "namespace", "middle");
    await harness.untilDefaults("middle");
    await create(widget("middle", "app"));
    const deploy = async () => {
      await create(deployment("middle", "web", await ownedBy("middle", "Widget/app", "example.com/v1")));
      await untilPods("middle", 2);
      await eventually(async () => (await field("middle", "deploy/web", ".status.replicas")) === "2");
    };
    await deploy();
    const [old, target] = [await uidsOf("middle", "widgets,deploy"), await revision()];
    await kubectl("delete", "deploy/web", "-n", "middle");
    await untilPods("middle", 0);
    await deploy();

    const { stdout } = await undo(target, "--namespace=middle");
    assert.deepEqual(await uidsOf("middle", "widgets,deploy"), old, stdout);
    await untilPods("middle", 2);
  });

  /** A finalizer stands in for the grace period of a running Pod, and for the protection of its PVC. */
  const hold = (object: string, namespace: string) =>
    patch(object, { metadata: { finalizers: ["example.com/hold"] } }, "-n", namespace);
  const untilTerminating = (namespace: string, object: string) =>
    eventually(() => field(namespace, object, ".metadata.deletionTimestamp"));

  test("a PVC that a scale-down will delete is reported for its StatefulSet, and after the confirmation", async () => {
    await kubectl("create", "namespace", "doomed");
    await harness.untilDefaults("doomed");
    await create(statefulSet("doomed", { replicas: 2, policy: { whenScaled: "Delete" } }));
    await untilPods("doomed", 2);
    await hold("pod/db-1", "doomed");
    const target = await revision();
    await kubectl("create", "configmap", "newer", "-n", "doomed");
    const scaleDown = async () => {
      await kubectl("scale", "sts/db", "--replicas=1", "-n", "doomed");
      await untilTerminating("doomed", "pod/db-1");
    };

    await expectRejection(
      undoAfter(scaleDown, target, "--namespace=doomed"),
      /data-db-1 has changed since the preview \(its current owner is deleted/,
    );
    const { code, stdout } = await undo(target, "--object=sts/db", "--namespace=doomed");
    assert.match(stdout, /^skip .*doomed\/data-db-1 \(its current owner is deleted/m);
    assert.deepEqual([code, await field("doomed", "sts/db", ".spec.replicas")], [3, "2"]);
  });

  test("the undo of one StatefulSet says how to keep its PVC that is being deleted", async () => {
    await kubectl("create", "namespace", "ending");
    await create(statefulSet("ending", { policy: { whenDeleted: "Delete" } }));
    const pvcs = await untilPvcs(harness, "ending", 1, { isOwned: true });
    await hold("pvc/data-db-0", "ending");
    const target = await revision();
    await kubectl("delete", "sts/db", "-n", "ending");
    await untilTerminating("ending", "pvc/data-db-0");

    const { code, stdout } = await undo(target, "--object=sts/db", "--namespace=ending", stopped);
    assert.equal(code, 3, stdout);
    const object = /^skip .*data-db-0 \(it is being deleted: .* --object (\S+)/m.exec(stdout)?.[1];
    await mustUndo(target, `--object=${object}`, "--namespace=ending");
    assert.equal(await field("ending", "pvc/data-db-0", ".metadata.deletionTimestamp"), "");
    assert.deepEqual(await uidsOf("ending", "pvc"), pvcs);
  });

  test("one custom resource comes back from a revision at which its namespace was being deleted", async () => {
    await kubectl("create", "namespace", "inside");
    await create(widget("inside", "db"));
    const uids = await uidsOf("inside", "widgets");
    const deletion = await kubectl("delete", "--raw=/api/v1/namespaces/inside");
    const target = Number(JSON.parse(deletion).metadata.resourceVersion);
    await kubectl("wait", "--for=delete", "namespace/inside", "--timeout=2m");
    await kubectl("create", "namespace", "inside");

    await mustUndo(target, "--object=widget/db", "--namespace=inside");
    assert.deepEqual(await uidsOf("inside", "widgets"), uids);
  });

  test("a newer owner stays if it adopts an old object after the preview, or if that is not reverted", async () => {
    await kubectl("create", "namespace", "late");
    await harness.untilDefaults("late");
    await kubectl("create", "configmap", "old", "-n", "late");
    const [uids, target] = [await uidsOf("late", "cm"), await revision()];
    await create(widget("late", "newer"));
    const ownerReferences = await ownedBy("late", "Widget/newer", "example.com/v1");
    const undoAround = (fields: object) =>
      undoAfter(() => patch("cm/old", { metadata: fields }, "-n", "late"), target, "--namespace=late");

    await expectRejection(
      undoAround({ ownerReferences }),
      /late\/newer has become unsafe to change since the preview/,
    );
    const { code, stdout } = await undoAround({ labels: { changed: "yes" } });
    assert.equal(code, 3);
    assert.match(stdout, /^skip .*widgets\/late\/newer \(it may own/m);
    await untilCollected("late");
    assert.deepEqual(await uidsOf("late", "cm"), uids);
  });

  test("a Job that a CronJob has started since the target stays", async () => {
    await kubectl("create", "namespace", "cron");
    await create(cronJob("cron", "bill"));
    const target = await revision();
    await kubectl("annotate", "cronjob/bill", "changed=yes", "-n", "cron");
    await kubectl("create", "job", "bill-1", "--from=cronjob/bill", "-n", "cron");
    const jobs = await uidsOf("cron", "jobs");

    assert.match(await mustUndo(target, "--namespace=cron"), /^Warning: the CronJob bill /m);
    assert.equal(await field("cron", "cronjob/bill", ".metadata.annotations.changed"), "");
    assert.deepEqual(await uidsOf("cron", "jobs"), jobs);
  });

  test("the preview warns that the garbage collector remembers deleted owners", async () => {
    await kubectl("create", "namespace", "shared");
    const plain = { apiVersion: "v1", kind: "ConfigMap", metadata: { namespace: "shared", name: "plain" } };
    await create(widget("shared", "a"), plain);
    const target = await revision();
    await kubectl("delete", "widget/a", "cm/plain", "-n", "shared");

    const previewOf = (object: string) =>
      mustUndo(target, `--object=${object}`, "--namespace=shared", "--dry-run");
    assert.match(await previewOf("widget/a"), /^Warning: .*Restart kube-controller-manager/m);
    assert.doesNotMatch(await previewOf("cm/plain"), /Warning/);
  });
});

describe("with a control plane for one test at a time", () => {
  const harness = undoHarness({ kind: "etcd" });
  const { kubectl, create, uidsOf, field, revision, undo, mustUndo, ownedBy, untilPods, untilCollected } =
    harness;

  test("a PersistentVolume is checked again after the confirmation, even if the target has been compacted by then", async () => {
    const setPolicy = (persistentVolumeReclaimPolicy: string) =>
      kubectl("patch", "pv/asked", "-p", JSON.stringify({ spec: { persistentVolumeReclaimPolicy } }));
    const policy = () => field("asked", "pv/asked", ".spec.persistentVolumeReclaimPolicy");
    const undoPolicyAfter = async (meanwhile: () => Promise<unknown>) => {
      const target = await revision();
      await setPolicy("Retain");
      return harness.undoAfter(meanwhile, target, "--object=pv/asked");
    };
    await kubectl("create", "namespace", "asked");
    await create(volume("asked"), ...application("asked", { volumeName: "asked" }));
    await eventually(async () => (await field("asked", "pvc/data", ".status.phase")) === "Bound");
    await setPolicy("Delete");

    const { code, stderr } = await undoPolicyAfter(async () =>
      etcdctl(harness.get("member"), "compact", String(await revision())),
    );
    assert.equal(code, 0, stderr);
    assert.equal(await policy(), "Delete");
    await expectRejection(
      undoPolicyAfter(() => kubectl("delete", "pvc/data", "-n", "asked")),
      /persistentvolumes\/asked has become unsafe to change since the preview/,
    );
    assert.equal(await policy(), "Retain");
  });

  test("a namespace that was created again gets its old objects while the controller manager is stopped", async () => {
    const deploy = async () => {
      await kubectl("create", "namespace", "again");
      await create(widget("again", "db"), deployment("again", "web"));
      const ownerReferences = await ownedBy("again", "Widget/db", "example.com/v1");
      await create(statefulSet("again", { policy: {}, ownerReferences }));
      await untilPods("again", 3);
    };
    await deploy();
    const [uids, target] = [await uidsOf("again", "widgets,sts,deploy,rs"), await revision()];
    await kubectl("delete", "namespace", "again");
    await deploy();

    await harness.get("plane").stopControllers();
    const { stdout } = await undo(target, "--namespace=again", stopped);
    await harness.get("plane").startControllers();
    assert.deepEqual(stdout.match(/^skip +\S+/gm), [
      "skip    /registry/persistentvolumeclaims/again/data-db-0",
    ]);
    await untilCollected("again");
    await untilPods("again", 3);
    assert.deepEqual(await uidsOf("again", "widgets,sts,deploy,rs"), uids);
  });

  test("an owner of data comes back only while the controller manager is stopped, and then keeps its StatefulSet through a scale-down", async () => {
    await kubectl("create", "namespace", "operator");
    const gadget = { apiVersion: "example.com/v1", kind: "Gadget", metadata: { name: "db" } };
    await create(widget("operator", "db"), gadget);
    const ownerReferences = await ownedBy("operator", "Widget/db", "example.com/v1");
    const policy = { whenDeleted: "Delete", whenScaled: "Delete" } as const;
    /** Does what the Widget's operator would do. */
    const reconcile = async (replicas: number) => {
      await create(statefulSet("operator", { replicas, policy, ownerReferences }));
      await untilPods("operator", replicas);
      return untilPvcs(harness, "operator", replicas, { isOwned: true });
    };
    await reconcile(1);
    // A dependent that outlasts its owner makes even a restarted garbage collector cache the owner as absent.
    const held = { namespace: "operator", name: "held", ownerReferences, finalizers: ["example.com/hold"] };
    await create({ apiVersion: "v1", kind: "ConfigMap", metadata: held });
    const byGadget = await ownedBy("operator", "Gadget/db", "example.com/v1");
    await create({
      apiVersion: "v1",
      kind: "Namespace",
      metadata: { name: "tenant", ownerReferences: byGadget },
    });
    const target = await revision();
    await kubectl("delete", "widget/db", "gadget/db", "-n", "operator");
    await untilPvcs(harness, "operator", 0);

    const single = ["--object=widget/db", "--namespace=operator"];
    await expectRejection(undo(target, ...single), /statefulsets\/operator\/db with its data\. Stop kube-/);
    await expectRejection(undo(target, "--namespace=operator"), /--controller-manager-stopped/);
    await expectRejection(undo(target, "--object=gadget/db"), /namespaces\/tenant with its data/);
    assert.deepEqual(await uidsOf("operator", "widgets,gadgets,sts"), {});

    const plane = harness.get("plane");
    await plane.stopControllers();
    await plane.startControllers({ electsLeader: true });
    await untilCollected("operator");
    await expectRejection(undo(target, ...single, stopped), /kube-controller-manager is still running/);
    await plane.stopControllers();
    assert.doesNotMatch(await mustUndo(target, ...single, stopped), /garbage collector/);
    await plane.startControllers();
    const { "PersistentVolumeClaim/data-db-2": _, ...kept } = await reconcile(3);
    assert.deepEqual(await reconcile(2), kept);
    await untilCollected("operator");
    assert.deepEqual(await uidsOf("operator", "pvc"), kept);
  });
});

describe("with encrypted workloads", { concurrency: true }, () => {
  const encrypted = ["persistentvolumeclaims", "persistentvolumes", "statefulsets.apps"];
  const harness = undoHarness({ kind: "etcd", encrypted });
  const { kubectl, create, uidsOf, revision, undo, untilDefaults, untilPods, untilCollected } = harness;

  test("a newer StatefulSet is not deleted, because it may own a PVC", async () => {
    await kubectl("create", "namespace", "newer");
    await untilDefaults("newer");
    const target = await revision();
    await create(statefulSet("newer", { policy: { whenDeleted: "Delete" } }));
    await untilPvcs(harness, "newer", 1, { isOwned: true });
    const uids = await uidsOf("newer", "sts,pvc");

    assert.equal((await undo(target, "--namespace=newer")).code, 3);
    await untilCollected("newer");
    assert.deepEqual(await uidsOf("newer", "sts,pvc"), uids);
  });

  test("a custom resource may own a StatefulSet, so the controller manager must be stopped", async () => {
    await kubectl("create", "namespace", "likely");
    await create(widget("likely", "db"), statefulSet("likely", { policy: {} }));
    const target = await revision();
    await kubectl("delete", "widget/db", "-n", "likely");
    await expectRejection(undo(target, "--namespace=likely"), /--controller-manager-stopped/);
  });

  test("a StatefulSet with PVCs in use, and a PersistentVolume, are not reverted unread", async () => {
    await kubectl("create", "namespace", "unread");
    await create(statefulSet("unread", { policy: { whenScaled: "Delete" } }), volume("unread"));
    const target = await revision();
    await kubectl("scale", "sts/db", "--replicas=2", "-n", "unread");
    await kubectl("annotate", "pv/unread", "changed=yes");
    await untilPods("unread", 2);

    await expectRejection(undo(target, "--object=sts/db", "--namespace=unread"), /cannot be decoded/);
    await expectRejection(undo(target, "--object=pv/unread"), /cannot be decoded/);
  });
});

describe("with encrypted Secrets", () => {
  const harness = undoHarness({ kind: "etcd", encrypted: ["secrets"] });
  const { kubectl, create, revision, mustUndo } = harness;

  test("a Secret does not count as the owner of a PVC because it has the name of its StatefulSet", async () => {
    await kubectl("create", "namespace", "named");
    await kubectl("create", "secret", "generic", "db", "-n", "named");
    await create(statefulSet("named", { policy: { whenDeleted: "Delete" } }));
    await untilPvcs(harness, "named", 1, { isOwned: true });
    const target = await revision();
    await kubectl("delete", "secret/db", "-n", "named");
    await mustUndo(target, "--object=secret/db", "--namespace=named");
  });
});
