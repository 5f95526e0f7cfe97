// Helpers that make a member of the cluster named "first" fail while a client writes continuously.
import assert from "node:assert/strict";
import type { TestContext } from "node:test";
import type { Cluster } from "../../operator/model/objects.ts";
import { read } from "./api.ts";
import {
  kubectl,
  memberIds,
  memberNames,
  type Pod,
  pods,
  startLoad,
  untilReady,
  verifyLoad,
} from "./first-cluster.ts";
import { namespace } from "./namespaces.ts";

/** Injects a failure under write load, and asserts that the cluster recovers without intervention or a failed write. */
export async function assertHeals(
  t: TestContext,
  what: string,
  fail: (victim: Pod) => Promise<unknown>,
  isDone: (victim: Pod) => Promise<boolean>,
): Promise<Pod> {
  const [victim] = await pods();
  assert.ok(victim);
  const load = await startLoad(t);
  const sinceMs = performance.now();
  await fail(victim);
  await untilReady(t, what, sinceMs, () => isDone(victim));
  assert.equal(await verifyLoad(t, load), 0);
  return victim;
}

/** Asserts that a member with a new ID replaces the failed one, and joins as a learner before the failed one is removed. */
export async function assertReplaced(
  t: TestContext,
  what: string,
  fail: (victim: Pod) => Promise<unknown>,
): Promise<Pod> {
  const before = await memberIds();
  const isGone = async ({ metadata }: Pod) => !(await memberNames()).includes(metadata.name);
  const victim = await assertHeals(t, what, fail, isGone);
  await assertJoinedBeforeRemoval("first", before);
  const others = (await pods()).filter(({ metadata }) => metadata.name !== victim.metadata.name);
  assert.equal(new Set(others.map(({ spec }) => spec.nodeName)).size, 3, "members use all nodes");
  return victim;
}

/**
 * Asserts that one of the three members in `idsBefore` was replaced, and that its successor was added as a learner before
 * it was removed. The order comes from the log of a remaining member, because polling can miss a short learner phase.
 */
export async function assertJoinedBeforeRemoval(
  cluster: string,
  idsBefore: readonly string[],
): Promise<void> {
  const members = (await read<Cluster>(namespace, `elc/${cluster}`)).status?.members ?? [];
  const remaining = members.filter(({ id = "" }) => idsBefore.includes(id));
  assert.deepEqual([members.length, remaining.length], [3, 2], "one member is new");
  const newId = members.find((member) => !remaining.includes(member))?.id;
  const oldId = idsBefore.find((id) => remaining.every((member) => member.id !== id));
  const log = await kubectl("logs", "-n", namespace, `pod/${remaining[0]?.name}`);
  const changes = log
    .split("\n")
    .filter((line) => /"msg":"(added|removed) member"/.test(line))
    .map((line) => JSON.parse(line))
    .flatMap((entry) => {
      if (entry["removed-remote-peer-id"] === oldId) return ["old member removed"];
      if (entry["added-peer-id"] !== newId) return [];
      return [entry["added-peer-is-learner"] === true ? "learner added" : "voter added"];
    });
  assert.deepEqual(changes, ["learner added", "old member removed"]);
}
