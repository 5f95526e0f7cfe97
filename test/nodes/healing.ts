// A member of the cluster named first fails under a client that writes all the time.
import assert from "node:assert/strict";
import type { TestContext } from "node:test";
import {
  memberIds,
  memberNames,
  type Pod,
  pods,
  startLoad,
  untilReady,
  verifiedLoad,
} from "./first-cluster.ts";
import { Observer } from "./observer.ts";

/** Under a client that writes: something fails, and without anybody's help the cluster is whole again. */
export async function heals(
  t: TestContext,
  what: string,
  fail: (victim: Pod) => Promise<unknown>,
  isOver: (victim: Pod) => Promise<boolean>,
): Promise<Pod> {
  const [victim] = await pods();
  assert.ok(victim);
  const load = await startLoad(t);
  const sinceMs = performance.now();
  await fail(victim);
  await untilReady(t, what, sinceMs, () => isOver(victim));
  assert.equal(await verifiedLoad(t, load), 0);
  return victim;
}

/** Another member is there under an identity of its own, and had joined as a learner before the lost one left. */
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
    const victim = await heals(t, what, fail, isGone);
    const now = await memberIds();
    assert.deepEqual([now.length, now.filter((id) => before.includes(id)).length], [3, 2], "one is new");
    assert.ok(
      observer.besideLearners.has(victim.metadata.name),
      "the new member came before the old one left",
    );
    const others = (await pods()).filter(({ metadata }) => metadata.name !== victim.metadata.name);
    assert.equal(new Set(others.map(({ spec }) => spec.nodeName)).size, 3, "members use all nodes");
    return victim;
  } finally {
    await observer.stop();
  }
}
