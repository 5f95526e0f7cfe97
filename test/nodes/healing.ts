// Helpers that make a member of the cluster named "first" fail while a client writes continuously.
import assert from "node:assert/strict";
import type { TestContext } from "node:test";
import {
  memberIds,
  memberNames,
  type Pod,
  pods,
  startLoad,
  untilReady,
  verifyLoad,
} from "./first-cluster.ts";
import { Observer } from "./observer.ts";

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
  const observer = new Observer();
  observer.start();
  try {
    const isGone = async ({ metadata }: Pod) => !(await memberNames()).includes(metadata.name);
    const victim = await assertHeals(t, what, fail, isGone);
    const now = await memberIds();
    assert.deepEqual(
      [now.length, now.filter((id) => before.includes(id)).length],
      [3, 2],
      "one member is new",
    );
    assert.ok(
      observer.votersSeenWithLearner.has(victim.metadata.name),
      "the new member came before the old one left",
    );
    const others = (await pods()).filter(({ metadata }) => metadata.name !== victim.metadata.name);
    assert.equal(new Set(others.map(({ spec }) => spec.nodeName)).size, 3, "members use all nodes");
    return victim;
  } finally {
    await observer.stop();
  }
}
