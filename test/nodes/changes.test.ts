// What people do to a cluster on purpose, on real nodes: it changes its size and its Pods under a client
// that writes all the time, and no write fails.
import assert from "node:assert/strict";
import { before, test } from "node:test";
import { isFull } from "../../node/lib/testing/mode.ts";
import { importImage, isNextMember, nodes } from "./bed.ts";
import {
  firstCluster,
  get,
  kubectl,
  make,
  patchSpec,
  pods,
  startLoad,
  status,
  untilReady,
  verifiedLoad,
} from "./first-cluster.ts";
import { buildImages, images, memberVersions } from "./images.ts";
import { installOperator } from "./install.ts";
import { namespace } from "./namespaces.ts";

before(async () => {
  await installOperator();
  for (const archive of (await buildImages()).filter(isNextMember))
    for (const node of nodes) await importImage(node, archive);
});

test("three members", async (t) => {
  const sinceMs = performance.now();
  await make(firstCluster());
  await untilReady(t, "three members", sinceMs);
});

test("from three members to five, three, one and three, and no write fails", async (t) => {
  const load = await startLoad(t);
  for (const replicas of [5, 3, 1, 3]) {
    const sinceMs = performance.now();
    await kubectl("scale", "elc", "first", "-n", namespace, `--replicas=${replicas}`);
    await untilReady(t, `${replicas} members`, sinceMs, async () => {
      const [voters, count] = [await status("votingMembers"), await status("replicas")];
      return voters === String(replicas) && count === String(replicas);
    });
  }
  assert.equal(await verifiedLoad(t, load), 0);
});

test("other resources, the next version and the one before reach every member, and no write fails", async (t) => {
  const load = await startLoad(t);
  const versionOf = (image: string) => image.slice(image.lastIndexOf(":") + 1);
  const resources = (cpu: string) => ({ template: { resources: { requests: { cpu } } } });
  const changes = [
    ...(isFull ? [{ what: "other resources", spec: resources("60m"), tells: memberVersions.member }] : []),
    {
      what: "the next version",
      spec: { version: versionOf(images.nextMember), ...resources("70m") },
      tells: memberVersions.nextMember,
    },
    { what: "the version before", spec: { version: versionOf(images.member) }, tells: memberVersions.member },
  ];
  for (const { what, spec, tells } of changes) {
    const before = new Map((await pods()).map((pod) => [pod.metadata.name, pod.metadata.uid]));
    const sinceMs = performance.now();
    await patchSpec(spec);
    await untilReady(t, what, sinceMs, async () => {
      const now = await pods();
      return now.length === 3 && now.every((pod) => before.get(pod.metadata.name) !== pod.metadata.uid);
    });
    assert.equal(await status("members[*].version"), [tells, tells, tells].join(" "));
  }
  assert.equal(await get("pods", ".items[*].spec.containers[*].resources.requests.cpu"), "70m 70m 70m");
  assert.equal(await verifiedLoad(t, load), 0);
});
