// Planned changes to a cluster on real nodes: scaling and rolling updates under continuous write load, without a failed
// write.
import assert from "node:assert/strict";
import { before, test } from "node:test";
import { isFull } from "../../node/lib/testing/mode.ts";
import {
  applyObjects,
  firstCluster,
  get,
  kubectl,
  patchSpec,
  pods,
  startLoad,
  status,
  untilReady,
  verifyLoad,
} from "./first-cluster.ts";
import { importImage, isNextMember, nodes } from "./harness.ts";
import { buildImages, images, memberVersions } from "./images.ts";
import { installOperator } from "./install.ts";
import { namespace } from "./namespaces.ts";

before(async () => {
  await installOperator();
  for (const archive of (await buildImages()).filter(isNextMember))
    for (const node of nodes) await importImage(node, archive);
});

test("a cluster of three members becomes Ready", async (t) => {
  const sinceMs = performance.now();
  await applyObjects(firstCluster());
  await untilReady(t, "three members", sinceMs);
});

test("scales from 3 members to 5, 3, 1 and 3 without a failed write", async (t) => {
  const load = await startLoad(t);
  for (const replicas of [5, 3, 1, 3]) {
    const sinceMs = performance.now();
    await kubectl("scale", "elc", "first", "-n", namespace, `--replicas=${replicas}`);
    await untilReady(t, `${replicas} members`, sinceMs, async () => {
      const [voters, count] = [await status("votingMembers"), await status("replicas")];
      return voters === String(replicas) && count === String(replicas);
    });
  }
  assert.equal(await verifyLoad(t, load), 0);
});

test("rolls out a change of resources, an upgrade and a downgrade without a failed write", async (t) => {
  const load = await startLoad(t);
  const versionOf = (image: string) => image.slice(image.lastIndexOf(":") + 1);
  const resources = (cpu: string) => ({ template: { resources: { requests: { cpu } } } });
  const changes = [
    ...(isFull
      ? [{ what: "changed resources", spec: resources("60m"), reportedVersion: memberVersions.member }]
      : []),
    {
      what: "the next version",
      spec: { version: versionOf(images.nextMember), ...resources("70m") },
      reportedVersion: memberVersions.nextMember,
    },
    {
      what: "the previous version",
      spec: { version: versionOf(images.member) },
      reportedVersion: memberVersions.member,
    },
  ];
  for (const { what, spec, reportedVersion } of changes) {
    const before = new Map((await pods()).map((pod) => [pod.metadata.name, pod.metadata.uid]));
    const sinceMs = performance.now();
    await patchSpec(spec);
    await untilReady(t, what, sinceMs, async () => {
      const now = await pods();
      return now.length === 3 && now.every((pod) => before.get(pod.metadata.name) !== pod.metadata.uid);
    });
    assert.equal(
      await status("members[*].version"),
      [reportedVersion, reportedVersion, reportedVersion].join(" "),
    );
  }
  assert.equal(await get("pods", ".items[*].spec.containers[*].resources.requests.cpu"), "70m 70m 70m");
  assert.equal(await verifyLoad(t, load), 0);
});
