// Asserts that a corpus has the properties that make a salvage hard, so that the sweep cannot pass on easy directories.
import assert from "node:assert/strict";
import type { Backend } from "./backends.ts";
import { staleCommitsMax } from "./commit-recorder.ts";
import { type Moment, momentDirsIn, type Occasion, readMoment } from "./corpus.ts";
import { blockBytes } from "./files.ts";
import { hasIntactRecord } from "./records.ts";

const momentCountMin = 50;
const resourceTypes = ["secrets", "configmaps", "deployments", "leases"];
const occasions: readonly Occasion[] = [
  "under load",
  "idle",
  "after a compaction",
  "after the defragmentation",
];

/** Returns a sentence that describes the corpus. */
export function checkCorpus(backend: Backend, dir: string): string {
  const facts = momentDirsIn(dir).map((momentDir) => {
    const moment = readMoment(backend, momentDir);
    checkMoment(backend, moment, momentDir);
    if (moment.truth.occasion === "idle") checkRecords(backend, moment, momentDir);
    return factsOf(moment);
  });
  assert.ok(facts.length >= momentCountMin, `the corpus has only ${facts.length} moments`);
  for (const occasion of occasions)
    assert.ok(
      facts.some((one) => one.occasion === occasion),
      `no moment is ${occasion}`,
    );
  const compactionCount = new Set(facts.map((one) => one.compaction)).size;
  assert.ok(compactionCount >= 10, `the moments show only ${compactionCount} compactions`);
  for (const property of ["hasReusedPages", "hasLeasedKeys", "hasDeletions", "hasAllCommits"] as const)
    assert.ok(facts.filter((one) => one[property]).length > facts.length / 2, `most moments: ${property}`);
  const span = (values: number[]) => `${Math.min(...values)} to ${Math.max(...values)}`;
  return (
    `${facts.length} moments with ${span(facts.map((one) => one.keyCount))} keys ` +
    `in ${span(facts.map((one) => one.usedKib))} KiB, after ${compactionCount} different compactions`
  );
}

function checkMoment(backend: Backend, { files, layout, walFirstIndex, truth }: Moment, dir: string): void {
  assert.ok(layout.keyLevelCount >= backend.keyLevelCountMin, `${dir} has ${layout.keyLevelCount} levels`);
  assert.ok(layout.blocks.overflow.length > 0, `${dir} has no overflow pages`);
  assert.ok(layout.progress.finishedCompaction > 0, `${dir} was never compacted`);
  // The workload creates more than this many objects before the WAL is purged.
  assert.ok(walFirstIndex > 600, `the WAL of ${dir} begins at index ${walFirstIndex}`);
  const hasSnapshot = [...files.keys()].some((path) => path.endsWith(".snap"));
  assert.ok(hasSnapshot || backend.kind !== "etcd", `${dir} has no Raft snapshot`);
  for (const type of resourceTypes)
    assert.ok(
      [...truth.keys.keys()].some((key) => key.startsWith(`/registry/${type}/`)),
      `${dir} has no ${type}`,
    );
}

/** Rule (d) of the judge would check nothing if it could not find the records of an undamaged store. */
function checkRecords(backend: Backend, { store, truth }: Moment, dir: string): void {
  const sample = [...truth.keys].filter((_, i) => i % 20 === 0);
  const foundCount = sample.filter(([key, state]) => hasIntactRecord(store.bytes, key, state)).length;
  // kube-apiserver may just have written a key of its own. LMDB keeps a large value apart from its revision key.
  const shareMin = backend.kind === "etcd" ? 0.95 : 0.75;
  assert.ok(foundCount >= shareMin * sample.length, `${dir} shows ${foundCount} of ${sample.length} records`);
}

function factsOf({ layout, truth, earlier }: Moment) {
  const { keyLeaves } = layout;
  return {
    occasion: truth.occasion,
    compaction: layout.progress.finishedCompaction,
    keyCount: truth.keys.size,
    usedKib: (layout.blockCount * blockBytes) / 1024,
    // The newest revisions are in a page that was allocated before those of older revisions, and then freed.
    hasReusedPages: (keyLeaves.at(-1) ?? 0) < Math.max(...keyLeaves),
    hasLeasedKeys: [...truth.keys.values()].some(({ lease }) => lease !== "0"),
    hasDeletions: truth.deletions.size > 0,
    hasAllCommits: earlier.length === staleCommitsMax,
  };
}
