// The console, `undo` and `archive log` on values that a real kube-apiserver has compressed.

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { scratchDir } from "../../../node/lib/testing/scratch.ts";
import { startControlPlane } from "../../k8s/support/control-plane.ts";
import { etcdctl } from "../../tools/etcdctl.ts";
import { kubernetesTool } from "../../tools/kubectl-helm.ts";
import { type Member, startMember } from "../../tools/member.ts";
import { toolPath } from "../../tools/toolchain.ts";
import { connect, mustRun, put, startArchiver, untilArchived } from "../archive/support.ts";
import { api, startConsole } from "./support.ts";

const prefix = "/registry/secrets/default/";
const password = "correct horse ".repeat(300);
const compression = `
apiVersion: apiserver.config.k8s.io/v1alpha1
kind: StorageCompressionConfiguration
compressionResources: [{ resources: [secrets], algorithm: Deflate }]
`;

// The first build takes longer than the archiver may run.
await toolPath("kube-apiserver-newest");

async function startApiServer(t: TestContext, member: Member, flags: readonly string[]) {
  const storage = { flags: [`--etcd-servers=${member.clientUrl}`] };
  const plane = await startControlPlane({ release: "newest", storage, flags });
  t.after(() => plane.stop());
  const program = await kubernetesTool("kubectl");
  const kubectl = (args: readonly string[], input = "") =>
    String(execFileSync(program, ["--kubeconfig", plane.adminKubeconfig, ...args], { input, stdio: "pipe" }));
  return { plane, kubectl };
}

async function stored(member: Member, name: string): Promise<{ value: Buffer; revision: number }> {
  const [kv] = JSON.parse(await etcdctl(member, "get", prefix + name, "--write-out=json")).kvs;
  return { value: Buffer.from(kv.value, "base64"), revision: kv.mod_revision };
}

test("a Secret that kube-apiserver has compressed is masked, listed with both sizes, and brought back", async (t) => {
  const dir = scratchDir(t);
  const [archive, config] = [join(dir, "archive"), join(dir, "compression.yaml")];
  writeFileSync(config, compression);
  const member = await startMember(t, { kind: "etcdlike" });
  const client = connect(t, member.clientUrl);
  startArchiver(t, [archive, "--endpoints", member.endpoint]);
  await untilArchived([archive], await put(client, "start", ""));
  const before = await startApiServer(t, member, []);
  for (const name of ["kept", "deleted"])
    before.kubectl(["create", "secret", "generic", name, `--from-literal=password=${password}`]);
  await before.plane.killApiServer();
  const plain = await stored(member, "kept");

  const flags = [`--storage-compression-config=${config}`, "--min-compatibility-version=1.38"];
  const { kubectl } = await startApiServer(t, member, flags);
  const rewrite = (name: string) =>
    kubectl(["replace", "-f", "-"], kubectl(["get", "secret", name, "-o", "json"]));
  rewrite("deleted");
  const target = await stored(member, "deleted");
  kubectl(["delete", "secret", "deleted"]);
  rewrite("kept");
  const packed = await stored(member, "kept");
  for (const { value } of [target, packed]) assert.ok(value.length < plain.value.length / 4);

  const console = await startConsole(t, ["--endpoints", member.endpoint]);
  const key = `${prefix}kept`;
  for (const format of ["auto", "text", "json", "yaml", "hex"] as const) {
    const shown = await api(console, "value", { key, revision: 0, format, reveal: false });
    assert.equal(shown?.secret, "masked");
    assert.match(shown.text, /password"?: "?\(masked\)/);
    assert.equal(shown.description, "v1 Secret, compressed");
  }
  await assert.rejects(api(console, "download", { key, revision: 0, reveal: false }), /Reveal it first/);
  const revealed = await api(console, "value", { key, revision: 0, format: "json", reveal: true });
  assert.equal(atob(JSON.parse(revealed?.text ?? "").data.password), password);

  await untilArchived([archive], await put(client, "end", ""));
  const log = await mustRun(["archive", "log", archive, `--prefix=${key}`, "--write-out=json"]);
  const { valueBytes, uncompressedBytes } = JSON.parse(log.trim().split("\n").at(-1) ?? "");
  assert.deepEqual([valueBytes, uncompressedBytes], [packed.value.length, plain.value.length]);

  const undo = [
    "undo",
    `--prefix=${prefix}`,
    `--to-revision=${target.revision}`,
    "--yes",
    "--allow-kubernetes",
  ];
  const output = await mustRun([...undo, "--endpoints", member.endpoint]);
  assert.match(output, /^1 to create, 1 to change, 0 to delete, 0 to skip\.$/m);
  assert.deepEqual((await stored(member, "kept")).value, plain.value);
  assert.equal(atob(kubectl(["get", "secret", "deleted", "-o", "jsonpath={.data.password}"])), password);

  const again = ["undo", `--key=${key}`, `--to-revision=${packed.revision}`, "--dry-run"];
  assert.match(await mustRun([...again, "--endpoints", member.endpoint]), /^0 to create, 0 to change/m);
});
