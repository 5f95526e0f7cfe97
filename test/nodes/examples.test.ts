// Runs the production example at its full size. The tests of the pages that link the other examples apply those.
import assert from "node:assert/strict";
import { test } from "node:test";
import { example } from "../docs/examples.ts";
import { startMinio } from "../tools/minio.ts";
import { gatewayOf } from "./addresses.ts";
import { ClusterUnderTest } from "./cluster-under-test.ts";
import { installOperator } from "./install.ts";
import { applyAndWait, parseManifests } from "./manual.ts";
import { namespace } from "./namespaces.ts";

test("the production example becomes Ready on three nodes, needs a login, and is backed up", async (t) => {
  const minio = await startMinio(gatewayOf("ipv4"));
  t.after(() => minio.stop());
  await installOperator();
  const target = new ClusterUnderTest(namespace, "production");
  await target.useBucket(minio);
  await applyAndWait(target, parseManifests(example("production.yaml"), namespace, minio));
  const members = await target.kubectl("get", "elc/production", "-o", "jsonpath={.status.members[*].name}");
  const hosts = await target.kubectl(
    "get",
    "pods",
    ...members.split(" "),
    "-o",
    "jsonpath={.items[*].spec.nodeName}",
  );
  assert.equal(new Set(hosts.split(" ")).size, 3);

  // The binding Secret has root's login.
  target.extraEntries = { username: "", password: "" };
  await assert.rejects(target.put("anonymous"), /user name is empty/);
  target.extraEntries = await target.entriesOf("production-root-login");
  await target.put("as root");

  const firstSnapshot = async () => (await target.kubectl("get", "els", "-o", "name")).split("\n")[0] ?? "";
  await target.until("the schedule has run", async () => (await firstSnapshot()) !== "");
  await target.waitFor(await firstSnapshot(), "Verified");
});
