// How `undo` and `archive log` select Kubernetes objects, on keys in kube-apiserver's layout. test/k8s/undo.test.ts has the
// real API server and controllers.

import assert from "node:assert/strict";
import { join } from "node:path";
import { test } from "node:test";
import type { MemberClient } from "../../../node/common/etcd-client/member-client.ts";
import { scratchDir } from "../../../node/lib/testing/scratch.ts";
import { runInProcess } from "../../../node/tools/testing/run.ts";
import { services } from "../../../node/wire/services.ts";
import { etcdctl } from "../../tools/etcdctl.ts";
import { type Member, startMember } from "../../tools/member.ts";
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

test("undo rejects flags that select nothing or too much", async (t) => {
  const member = await startMember(t, { kind: "etcd" });
  for (const [flags, message] of [
    ["--object=cm", /must be KIND\/NAME/],
    ["--namespace=shop/a", /must be the name of a namespace/],
    ["--namespace=shop --object=", /--object is empty/],
    ["--namespace=shop --helm-release=", /--helm-release is empty/],
    ["-n shop -n gone", /only once/],
    ["--namespace=shop --prefix=/", /exclude each other/],
    ["--prefix=/ --etcd-prefix=/a", /--etcd-prefix needs/],
    ["--prefix=/ --cancel-deletion", /--cancel-deletion needs --namespace or --object/],
    ["--namespace=shop --include-leased", /--include-leased needs --prefix or --key/],
  ] as const) {
    const { exitCode, stderr } = await undo(member, 1, ...flags.split(" "));
    assert.deepEqual([exitCode, message.test(stderr)], [2, true], `${flags}: ${stderr}`);
  }
  const byTime = await runInProcess([
    "undo",
    "--prefix=/",
    "--to-time=1s ago",
    `--endpoints=${member.endpoint}`,
  ]);
  assert.match(byTime.stderr, /^Error: etcd does not record the times of its revisions: pass --archive/);
});

test("undo writes the keys of Kubernetes objects only on request, and never an encrypted value", async (t) => {
  const member = await startMember(t, { kind: "etcdlike" });
  const client = connect(t, member.clientUrl);
  const plain = { "/registry/configmaps/shop/a": json("ConfigMap", { uid: "1" }) };
  const revision = await putAll(client, {
    ...plain,
    "/registry/secrets/shop/a": "k8s:enc:aescbc:v1:key1:abc",
  });
  await etcdctl(member, "del", "--prefix", "/");
  const refused = await undo(member, revision, "--prefix=/registry/");
  assert.deepEqual(
    [refused.exitCode, /--allow-kubernetes/.test(refused.stderr), await valuesOf(client)],
    [1, true, {}],
  );
  const allowed = await undo(member, revision, "--prefix=/registry/", "--allow-kubernetes");
  assert.deepEqual([allowed.exitCode, await valuesOf(client)], [3, plain]);
});

test("archive log shows a deleted object and the revision for undo", async (t) => {
  const dir = scratchDir(t);
  const location = join(dir, "archive");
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
  await put(client, "/registry/namespaces/shop", json("Namespace", deleting));
  await put(client, "/registry/namespaces/shop", json("Namespace", deleting, { status: {} }));
  await client.call(services.kv.compact, { revision: revision + 2, physical: true });
  for (const key of [widgetKey, "/registry/namespaces/shop"]) await etcdctl(member, "del", key);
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
});
