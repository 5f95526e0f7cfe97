// Runs the commands of "`kubectl get` fails for one resource type" in docs/operations/rescuing-etcd.md, against a real
// kube-apiserver on a real etcd whose `db` has two damaged values.

import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { delimiter, dirname, join } from "node:path";
import { test } from "node:test";
import { promisify } from "node:util";
import { scratchDir } from "../../node/lib/testing/scratch.ts";
import { kubernetesTool } from "../tools/kubectl-helm.ts";
import { startMember } from "../tools/member.ts";
import { toolPath } from "../tools/toolchain.ts";
import { chosenRelease, startControlPlane } from "./support/control-plane.ts";
import { kubectlFor } from "./support/kubectl.ts";

const page = readFileSync(join(import.meta.dirname, "../../docs/operations/rescuing-etcd.md"), "utf8");
const section = /^## `kubectl get` fails.*?^## /ms.exec(page)?.[0] ?? "";
const [find = "", remove = "", recreate = ""] = [...section.matchAll(/```sh\n(.*?)```/gs)].map(
  ([, block]) => block,
);
/** The text that the page gives for the newest kube-apiserver, whose errors go on with the object's key. */
const beforeKey = /names the object after `(.+?)`/.exec(section)?.[1];

const textOf = (name: string) => `text of ${name}`.padEnd(6000, ".");

/** Zeroes the end of the ConfigMap `web` and the beginning of the ConfigMap `api`, in all copies of their pages. */
function damage(dbPath: string): void {
  const db = readFileSync(dbPath);
  const offsetsOf = (text: string) =>
    [...db.toString("latin1").matchAll(new RegExp(text, "g"))].map(({ index }) => index);
  // The value ends four bytes after its text, with two empty fields of Kubernetes' envelope.
  for (const at of offsetsOf("text of web")) db.fill(0, at + 3000, at + textOf("web").length + 4);
  for (const at of offsetsOf("/registry/configmaps/shop/api")) {
    const start = db.indexOf("k8s\0", at);
    db.fill(0, start, start + 100);
  }
  writeFileSync(dbPath, db);
}

test("the page's commands find, save, delete and recreate the objects that kube-apiserver cannot decode", async (t) => {
  const dir = scratchDir(t);
  const dataDir = join(dir, "etcd");
  const first = await startMember(t, { kind: "etcd", dataDir });
  const plane = await startControlPlane({ storage: { flags: [`--etcd-servers=${first.clientUrl}`] } });
  t.after(() => plane.stop());
  const kubectl = await kubectlFor(plane.adminKubeconfig);
  await kubectl("create", "namespace", "shop");
  for (const name of ["api", "intact", "web"]) {
    const manifest = {
      apiVersion: "v1",
      kind: "ConfigMap",
      metadata: { name, namespace: "shop" },
      data: { text: textOf(name) },
    };
    writeFileSync(join(dir, `${name}.yaml`), JSON.stringify(manifest));
    await kubectl("create", "--filename", join(dir, `${name}.yaml`));
  }
  await plane.killApiServer();
  await first.stop();
  damage(join(dataDir, "member/snap/db"));
  const etcd = await startMember(t, { kind: "etcd", dataDir, ports: first.ports });
  await plane.startApiServer();

  for (const [command, key] of [
    ["get configmaps", "/registry/configmaps/shop/api"],
    ["get configmap api", "/configmaps/shop/api"],
    ["get configmap web", "/configmaps/shop/web"],
    ["delete configmap web", "/configmaps/shop/web"],
  ] as const) {
    const { code, stderr } = await kubectl.attempt(...command.split(" "), "--namespace=shop");
    assert.equal(code, 1, command);
    const isOnPage =
      chosenRelease() === "newest" ? stderr.includes(`${beforeKey}${key},`) : section.includes(`\n${stderr}`);
    assert.ok(isOnPage, `the page lacks the error of ${command}: ${stderr}`);
  }

  const tools = [await toolPath("etcdctl"), await kubernetesTool("kubectl")].map((path) => dirname(path));
  const env = {
    ...process.env,
    PATH: [...tools, process.env["PATH"]].join(delimiter),
    KUBECONFIG: plane.adminKubeconfig,
    ETCDCTL_ENDPOINTS: etcd.clientUrl,
  };
  const run = async (script: string) =>
    (await promisify(execFile)("sh", ["-ec", script], { cwd: dir, env })).stdout;
  assert.equal(await run(find), "/registry/configmaps/shop/api\n/registry/configmaps/shop/web\n");
  for (const step of [remove, recreate])
    for (const name of ["api", "web"]) await run(step.replaceAll("web", name));

  assert.ok(readFileSync(join(dir, "web.damaged")).includes("text of web"));
  const { items } = JSON.parse(await kubectl("get", "configmaps", "--namespace=shop", "--output=json"));
  assert.deepEqual(
    items.map(({ data }: { data: { text: string } }) => data.text),
    ["api", "intact", "web"].map(textOf),
  );
  assert.equal(await run(find), "");
});
