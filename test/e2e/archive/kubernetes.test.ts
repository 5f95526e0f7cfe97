// How `undo` and `archive log` select Kubernetes objects, on keys in kube-apiserver's layout. test/k8s/undo.test.ts has the
// real API server and controllers.

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { join } from "node:path";
import { test } from "node:test";
import type { MemberClient } from "../../../node/common/etcd-client/member-client.ts";
import { silentLogger } from "../../../node/lib/log.ts";
import { scratchDir } from "../../../node/lib/testing/scratch.ts";
import { runTool } from "../../../node/tools/commands.ts";
import { runInProcess } from "../../../node/tools/testing/run.ts";
import { services } from "../../../node/wire/services.ts";
import { etcdctl } from "../../tools/etcdctl.ts";
import { type Member, startMember } from "../../tools/member.ts";
import { toolPath } from "../../tools/toolchain.ts";
import { startCommand } from "../support/command.ts";
import { connect, put, startArchiver, untilArchived, valuesOf } from "./support.ts";

const json = (kind: string, metadata: object, fields: object = {}) =>
  JSON.stringify({ apiVersion: "v1", kind, metadata, ...fields });
const crd = (kind: string, scope: string, version = "v1") =>
  json("CustomResourceDefinition", {}, { spec: { scope, names: { kind }, versions: [{ name: version }] } });
const crds = "/registry/apiextensions.k8s.io/customresourcedefinitions";
const deleting = { deletionTimestamp: "2026-01-01T00:00:00Z" };

/** Returns the last revision. */
async function putAll(client: MemberClient, values: Readonly<Record<string, string>>): Promise<number> {
  let revision = 0;
  for (const [key, value] of Object.entries(values)) revision = await put(client, key, value);
  return revision;
}

const undo = (member: Member, revision: number, ...flags: readonly string[]) =>
  runInProcess(["undo", "--yes", `--to-revision=${revision}`, `--endpoints=${member.endpoint}`, ...flags]);

for (const kind of ["etcdlike", "etcd"] as const) {
  test(`${kind}: undo of a namespace writes no key of another namespace, of the cluster scope or of another prefix`, async (t) => {
    const member = await startMember(t, { kind });
    const client = connect(t, member.clientUrl);
    // Each name is also a segment of some path.
    for (const name of ["specs", "widgets", "minions"]) {
      const inside = json("Any", { namespace: name });
      const own = {
        [`/registry/namespaces/${name}`]: json("Namespace", {}),
        [`/registry/services/specs/${name}/web`]: inside,
        [`/registry/services/endpoints/${name}/web`]: inside,
        [`/registry/controllers/${name}/web`]: inside,
        [`/registry/ingress/${name}/web`]: inside,
        [`/registry/secrets/${name}/login`]: "k8s:enc:aescbc:v1:key1:abc",
        [`/registry/example.com/things/${name}/one`]: inside,
        [`/registry/example.com/vaults/${name}/one`]: "k8s:enc:aescbc:v1:key1:abc",
        [`/registry/futurekinds/${name}/one`]: inside,
      };
      const foreignKeys = [
        ...[
          `/registry/namespaces/${name}2`,
          `/registry/configmaps/${name}2/a`,
          `/registry/configmaps/other/${name}`,
        ],
        ...[
          `/registry/minions/${name}`,
          `/registry/clusterroles/${name}`,
          `/registry/example.com/widgets/${name}`,
        ],
        ...["/registry/services/specs/other/web", "/registry/ranges/servicenodeports", "/registry/health"],
        ...["/registry/nested/minions/node", `/registry/nested/pods/${name}/a`, `/registry2/pods/${name}/a`],
        `/registry/events/${name}/started`,
      ];
      await putAll(client, Object.fromEntries(foreignKeys.map((key) => [key, json("Any", {})])));
      const revision = await putAll(client, own);
      await etcdctl(member, "del", "--prefix", "/");
      const added = {
        [`/registry/configmaps/${name}2/new`]: json("Any", {}),
        "/registry/example.com/widgets/new": "{}",
      };
      await putAll(client, added);

      const { exitCode, stdout, stderr } = await undo(member, revision, `--namespace=${name}`);
      assert.equal(exitCode, 0, stdout + stderr);
      assert.deepEqual(await valuesOf(client), { ...own, ...added });
      assert.match(stdout, /^Only objects come back: not the data in volumes/m);
      assert.match(stdout, /^Warning: some objects are encrypted with aescbc:v1:key1\./m);
      await etcdctl(member, "del", "--prefix", "/");
    }
  });
}

test("undo of a namespace does not make etcd send the objects of other namespaces", async (t) => {
  const member = await startMember(t, { kind: "etcd" });
  const client = connect(t, member.clientUrl);
  const large = json("Any", { namespace: "other" }, { data: "x".repeat(500_000) });
  for (const path of ["configmaps", "example.com/widgets", "futurekinds"])
    for (const namespace of ["other", "shop2"]) await put(client, `/registry/${path}/${namespace}/a`, large);
  const revision = await put(client, "/registry/namespaces/shop", json("Namespace", {}));
  const sentBytes = async () => {
    const metrics = await (await fetch(`${member.clientUrl}/metrics`)).text();
    return Number(/^etcd_network_client_grpc_sent_bytes_total (.*)$/m.exec(metrics)?.[1]);
  };
  const before = await sentBytes();
  assert.equal((await undo(member, revision, "--namespace=shop")).exitCode, 0);
  assert.ok((await sentBytes()) - before < 100_000);

  const byTime = await runInProcess([
    "undo",
    "-n",
    "shop",
    "--to-time=1s ago",
    `--endpoints=${member.endpoint}`,
  ]);
  assert.match(byTime.stderr, /^Error: etcd does not record the times of its revisions: pass --archive/);
});

test("undo rejects a selection that is ambiguous, matches nothing or cannot work", async (t) => {
  const member = await startMember(t, { kind: "etcdlike" });
  const client = connect(t, member.clientUrl);
  const widget = json("Widget", { namespace: "shop" });
  const revision = await putAll(client, {
    "/registry/namespaces/shop": json("Namespace", {}),
    "/registry/namespaces/gone": json("Namespace", {}),
    "/registry/configmaps/gone/a": json("ConfigMap", {}),
    [`${crds}/widgets.a.example`]: crd("Widget", "Namespaced"),
    [`${crds}/widgets.b.example`]: crd("Widget", "Namespaced"),
    "/registry/a.example/widgets/shop/one": widget,
    "/registry/b.example/widgets/shop/one": widget,
  });
  for (const prefix of ["/registry/a.", "/registry/b.", `${crds}/widgets.a`, "/registry/namespaces/gone"])
    await etcdctl(member, "del", "--prefix", prefix);
  await put(client, `${crds}/widgets.b.example`, crd("Widget", "Namespaced", "v2"));
  const before = await valuesOf(client);
  for (const [flags, exitCode, message] of [
    ["--object=widget/one -n shop", 1, /ambiguous: use one of widgets\.a\.example, widgets\.b\.example/],
    ["--object=widget.a.example/one -n shop", 1, /its CRD was deleted.* --object crd\/widgets\.a\.example/],
    ["--object=widget.b.example/one -n shop", 1, /stored as v1, which its CRD no longer has/],
    ["--object=gizmo/one -n shop", 1, /"gizmo" is not built in, and no CRD defined it/],
    ["--object=cm/typo -n shop", 1, /cm\/typo did not exist at revision/],
    ["--object=cm/a -n gone", 1, /the namespace gone does not exist/],
    ["--namespace=typo", 1, /the namespace typo did not exist at revision/],
    ["--namespace=shop --etcd-prefix=other", 1, /no key \/other\/namespaces\/shop/],
    ["--object=cm/a", 2, /namespaced: pass --namespace/],
    ["--object=node/a -n shop", 2, /cluster-scoped: remove --namespace/],
    ["--object=cm", 2, /must be KIND\/NAME/],
    ["--namespace=shop/a", 2, /must be the name of a namespace/],
    ["--namespace=shop --object=", 2, /--object is empty/],
    ["-n shop -n gone", 2, /only once/],
    ["--namespace=shop --prefix=/", 2, /exclude each other/],
    ["--prefix=/ --etcd-prefix=/a", 2, /--etcd-prefix needs/],
  ] as const) {
    const result = await undo(member, revision, ...flags.split(" "));
    assert.deepEqual(
      [result.exitCode, message.test(result.stderr)],
      [exitCode, true],
      `${flags}: ${result.stderr}`,
    );
  }
  assert.deepEqual(await valuesOf(client), before);
});

test("undo writes nothing if the namespace or an address changes after the preview", async (t) => {
  const member = await startMember(t, { kind: "etcdlike" });
  const client = connect(t, member.clientUrl);
  const service = json("Service", {}, { spec: { clusterIP: "10.96.0.7" } });
  const [namespaceKey, serviceKey] = ["/registry/namespaces/shop", "/registry/services/specs/shop/web"];
  const revision = await putAll(client, { [namespaceKey]: json("Namespace", {}), [serviceKey]: service });
  const previewed = async () => {
    await etcdctl(member, "del", "--prefix", "/");
    const command = startCommand([
      "undo",
      "-n",
      "shop",
      `--to-revision=${revision}`,
      `--endpoints=${member.endpoint}`,
    ]);
    await command.printed("[y/N]");
    return command;
  };
  for (const [key, value, message] of [
    [namespaceKey, json("Namespace", deleting), /the namespace shop was created since the preview/],
    [
      "/registry/services/specs/other/web",
      service,
      /since the preview \(its cluster IP \S+ now belongs to the Service other\/web\)/,
    ],
  ] as const) {
    const command = await previewed();
    await put(client, key, value);
    command.child.stdin.end("y\n");
    assert.match((await command.finished).stderr, message);
    assert.deepEqual(await valuesOf(client), { [key]: value });
  }
});

test("undo reports an object that is deleted again right after it was put back", async (t) => {
  const member = await startMember(t, { kind: "etcdlike" });
  const [first, second] = ["/registry/configmaps/shop/a", "/registry/configmaps/shop/b"];
  const values = { [first]: json("ConfigMap", {}), [second]: json("ConfigMap", {}) };
  const revision = await putAll(connect(t, member.clientUrl), {
    "/registry/namespaces/shop": json("Namespace", {}),
    ...values,
  });
  await etcdctl(member, "del", "--prefix", "/registry/configmaps/");
  const [program, endpoints] = [await toolPath("etcdctl"), `--endpoints=${member.endpoint}`];
  let output = "";
  // The command waits while it prints. The first write makes it print a line between its own writes and its check.
  const write = (_: 1 | 2, data: string | Uint8Array) => {
    output += data;
    if (data === `create  ${second}\n`) execFileSync(program, [endpoints, "put", second, "meanwhile"]);
    if (String(data).startsWith("skip")) execFileSync(program, [endpoints, "del", first]);
    return true;
  };
  const argv = ["undo", "--namespace=shop", "--yes", `--to-revision=${revision}`, endpoints];
  assert.equal((await runTool(argv, { log: silentLogger, environment: {}, write }))?.exitCode, 3);
  assert.deepEqual(output.match(/^gone.*/gm), [`gone    ${first} (it was put back, and deleted again)`]);
});

test("archive log shows a deleted object and the revision for undo, which reads it from the archive or a snapshot", async (t) => {
  const dir = scratchDir(t);
  const [location, snapshot] = [join(dir, "archive"), join(dir, "s.db")];
  const member = await startMember(t, { kind: "etcdlike" });
  const client = connect(t, member.clientUrl);
  startArchiver(t, [location, "--endpoints", member.clientUrl]);
  await untilArchived([location], 1);
  const widgetKey = "/registry/example.com/widgets/shop/one";
  const good = {
    [`${crds}/widgets.example.com`]: crd("Widget", "Namespaced"),
    "/registry/namespaces/shop": json("Namespace", {}),
    "/registry/configmaps/shop2/one": json("ConfigMap", {}),
    [widgetKey]: json("Widget", { namespace: "shop" }, { spec: { size: 7 } }),
  };
  const revision = await putAll(client, good);
  await etcdctl(member, "snapshot", "save", snapshot);
  await put(client, "/registry/namespaces/shop", json("Namespace", deleting));
  await put(client, "/registry/namespaces/shop", json("Namespace", deleting, { status: {} }));
  await client.call(services.kv.compact, { revision: revision + 2, physical: true });
  const deleteNamespace = async () => {
    for (const key of [widgetKey, "/registry/namespaces/shop"]) await etcdctl(member, "del", key);
  };
  await deleteNamespace();
  await untilArchived([location], revision + 4);

  const log = (...flags: readonly string[]) => runInProcess(["archive", "log", location, ...flags]);
  const { stdout } = await log("-n", "shop", "--deletions");
  assert.deepEqual(stdout.match(/(put|delete) +\/.*/g), [
    "put     /registry/namespaces/shop",
    `delete  ${widgetKey}`,
    "delete  /registry/namespaces/shop",
  ]);
  assert.ok(
    stdout.endsWith(`  etcdlike undo --namespace shop --to-revision ${revision} --archive ${location}\n`),
    stdout,
  );
  const { stdout: byObject } = await log(
    "--object=ns/shop",
    "--s3-path-style",
    "--scratch-dir",
    `${dir}/a b`,
  );
  assert.equal(
    byObject.trim().split("\n").at(-1),
    `  etcdlike undo --namespace shop --to-revision ${revision} --archive ${location} --s3-path-style=true '--scratch-dir=${dir}/a b'`,
  );
  const shown = await log("--object=Widget/one", "-n", "shop", "--deletions", "--values");
  assert.match(
    shown.stdout,
    /delete {2}\S+\n {4}apiVersion: v1\n {4}kind: Widget\n[\s\S]* {4}spec:\n {6}size: 7\n/,
  );
  const lines = (await log("--object=widgets/one", "-n", "shop", "--values", "-w", "json")).stdout
    .trim()
    .split("\n");
  assert.deepEqual(
    lines
      .map((line) => JSON.parse(line))
      .map(({ type, undoRevision, object }) => [type, undoRevision, object.spec]),
    [
      ["put", undefined, { size: 7 }],
      ["delete", revision + 2, { size: 7 }],
    ],
  );
  for (const flags of [["--namespace=typo"], ["--object=cm/one", "-n", "shop"]]) {
    const { exitCode, stderr } = await log(...flags);
    assert.deepEqual([exitCode, /the archive has no change for/.test(stderr)], [1, true], stderr);
  }

  const inside = await undo(member, revision + 1, "-n", "shop", `--archive=${location}`);
  assert.match(inside.stderr, new RegExp(`already being deleted .* --to-revision ${revision}\n`));
  for (const source of [`--archive=${location}`, `--snapshot=${snapshot}`]) {
    assert.equal((await undo(member, revision, "-n", "shop", source)).exitCode, 0);
    assert.deepEqual(await valuesOf(client), good);
    await deleteNamespace();
  }
});
