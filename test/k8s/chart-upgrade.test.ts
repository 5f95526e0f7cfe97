// `helm upgrade` from the chart of the last release, and `helm rollback`, on a real API server. The released charts come
// from git history.
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { join } from "node:path";
import { after, before, type TestContext, test } from "node:test";
import { scratchDir } from "../../node/lib/testing/scratch.ts";
import { checkout, packageVersion, releases } from "../release/version.ts";
import { type ControlPlane, startControlPlane } from "./support/control-plane.ts";
import { apply, type Cli, helmFor, kubectlFor } from "./support/kubectl.ts";
import { exemptionFrom } from "./support/strictness.ts";

const chart = join("charts", "etcdlike");
const inNamespace = ["--namespace", "system"];
const values = ["--set", "image.repository=registry.example/operator,workers=8"];

let plane: ControlPlane;
let kubectl: Cli;
let helm: Cli;

before(async () => {
  plane = await startControlPlane();
  kubectl = await kubectlFor(plane.adminKubeconfig);
  helm = await helmFor(plane.adminKubeconfig, plane.dir);
  // The NetworkPolicy of the first chart has a named port.
  const metadata = { name: "system", labels: exemptionFrom("numeric-ports") };
  await apply(kubectl, { apiVersion: "v1", kind: "Namespace", metadata });
});
after(() => plane.stop());

function operatorImage(): Promise<string> {
  const path = "{.items[*].spec.template.spec.containers[*].image}";
  return kubectl("get", "deployments", ...inNamespace, "-o", `jsonpath=${path}`);
}

function chartOf(t: TestContext, { commit }: (typeof releases)[number]): string {
  const directory = scratchDir(t);
  const archive = execFileSync("git", ["archive", commit, chart], { cwd: checkout, maxBuffer: 1 << 26 });
  execFileSync("tar", ["-x", "-C", directory], { input: archive });
  return join(directory, chart);
}

const [oldest = assert.fail(), previous = assert.fail()] = [releases[0], releases.at(-1)];

// --reuse-values keeps the values of the first installation, without the defaults that later charts have added.
for (const installed of [previous, oldest]) {
  test(`the chart of ${previous.version} with the values of ${installed.version} is upgraded to the same objects with and without --reuse-values, and rolled back`, async (t) => {
    await helm("install", "one", chartOf(t, installed), ...inNamespace, ...values);
    await helm("upgrade", "one", chartOf(t, previous), ...inNamespace, "--reuse-values");
    const manifests: string[] = [];
    for (const flags of [["--reuse-values"], values]) {
      await helm("upgrade", "one", join(checkout, chart), ...inNamespace, ...flags);
      assert.equal(await operatorImage(), `registry.example/operator:${packageVersion()}`);
      manifests.push(await helm("get", "manifest", "one", ...inNamespace));
      await helm("rollback", "one", "2", ...inNamespace);
      assert.equal(await operatorImage(), `registry.example/operator:${previous.version}`);
    }
    assert.equal(manifests[0], manifests[1]);
    await helm("uninstall", "one", ...inNamespace);
  });
}
