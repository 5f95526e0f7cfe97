// `kubectl label --all` or a pruning tool removes labels from the operator's objects. It finds them by name and restores the labels.
import assert from "node:assert/strict";
import { test } from "node:test";
import type { StoredObject } from "../testing/memory-api.ts";
import { Run } from "../testing/run.ts";

/** Returns the key, UID and labels of every labeled object. */
function labelledOf({ sim: { api } }: Run): readonly (readonly [string, string, object])[] {
  return [...api.objects].flatMap(([key, { metadata }]) =>
    metadata.labels === undefined ? [] : [[key, metadata.uid, metadata.labels] as const],
  );
}

function unlabel({ sim: { api } }: Run, key: string): void {
  const [plural = "", name = ""] = key.split("/");
  const { metadata } = api.get(plural, name) as StoredObject;
  const labels = Object.fromEntries(Object.keys(metadata.labels ?? {}).map((label) => [label, null]));
  api.edit(plural, name, { metadata: { labels } });
}

/** Returns a cluster whose objects were written long enough ago for drift to be corrected at once. */
async function settled(): Promise<Run> {
  const spec = { auth: { enabled: true }, storage: { size: "1Gi", reclaimPolicy: "Delete" } };
  const run = new Run({ spec });
  await run.until(() => run.isReady());
  await run.runFor(60);
  return run;
}

test("restores the labels of every object that loses them, and changes nothing else", async () => {
  const run = await settled();
  const [before, certificates] = [labelledOf(run), run.certificates()];
  assert.ok(before.length > 15);
  const keys = before.map(([key]) => key);
  for (const lost of [keys, ...keys.map((key) => [key])]) {
    for (const key of lost) unlabel(run, key);
    await run.runFor(lost.length > 1 ? 70 : 3);
    assert.deepEqual(labelledOf(run), before, lost.join());
    assert.deepEqual(run.certificates(), certificates);
    assert.ok(run.isReady());
  }
});

test("hibernation also stops a member whose Pod lost its labels", async () => {
  const run = await settled();
  unlabel(run, `pods/${run.sim.podNames()[0]}`);
  run.set({ replicas: 0 });
  await run.until(() => run.sim.podNames().length === 0, 60);
});

test("does not relabel a root password Secret without an owner reference, because a user may have created it", async () => {
  const run = await settled();
  run.set({ storage: { size: "1Gi", reclaimPolicy: "Retain" } });
  await run.until(() => run.isReady());
  unlabel(run, "secrets/c-root-login");
  await run.runFor(3);
  assert.deepEqual(run.sim.api.get("secrets", "c-root-login")?.metadata.labels, {});
});
