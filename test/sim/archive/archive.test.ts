import assert from "node:assert/strict";
import { test } from "node:test";
import { isFull } from "../../../node/lib/testing/mode.ts";
import { runSeeds } from "../seeded/runs.ts";
import { etcdFaultNames } from "./etcd/faults.ts";
import { etcdSeeds } from "./etcd/seeds.ts";

test("the archive keeps its invariants in the first simulated runs", async () => {
  assert.deepEqual((await runSeeds({ simulator: "archive", first: 1, seeds: 4 })).failures, []);
});

test("a standby notices an unmount, and a position is restored from the newest of two equal base snapshots [long]", async () => {
  for (const first of [399_651_233, 715_367_441])
    assert.deepEqual((await runSeeds({ simulator: "archive", first, seeds: 1 })).failures, []);
});

test("the archive keeps its invariants in simulated runs that include restores, rejected restores and pruning [long]", async () => {
  const missing = new Set([
    "restored: time",
    "rejected as ambiguous: latest",
    "retention of an ancestor",
    "range: gap",
    "consent",
    "drill",
    "marker",
  ]);
  // Any change of the archiver's requests changes what a seed draws, so the runs go on until they have reached everything.
  for (let count = 0; count < (missing.size > 0 ? 200 : isFull ? 100 : 0); count++) {
    const { failures, counts } = await runSeeds({ simulator: "archive", first: 69 + count, seeds: 1 });
    assert.deepEqual(failures, []);
    for (const what of counts.keys()) missing.delete(what);
  }
  assert.deepEqual([...missing], []);
});

test("the archive of etcd keeps its invariants in simulated runs that reach each fault of its members [long]", async () => {
  const { first, step } = etcdSeeds;
  const seeds = step * etcdFaultNames.length * (isFull ? 12 : 1);
  const { failures, counts } = await runSeeds({ simulator: "archive", first, seeds, seedStep: step });
  assert.deepEqual(failures, []);
  const common = [
    "etcd: received snapshot",
    "etcd: purged segment",
    "etcd: mark with a lower bound",
    "etcd: exit for a stale WAL",
    "etcd: range: restore",
    "etcd: last write of an idle cluster",
    "etcd: unknown entry",
  ];
  const rare = [
    "etcd: torn tail",
    "etcd: uncommitted entries overwritten",
    "etcd: uncommitted entries replaced by a snapshot",
    "etcd: crash between a snapshot record and its HardState",
    "etcd: forced cluster drops an archived entry",
    "etcd: split cluster",
    "etcd: restore with origin: directory",
    "etcd: restore with origin: store",
    "etcd: restore with origin: none",
    "etcd: failed snapshot",
    "etcd: range: gap",
  ];
  for (const what of [...etcdFaultNames, ...common, ...(isFull ? rare : [])])
    assert.ok(counts.has(what), `no seed has reached "${what}"`);
});

test("a seed produces the same trace on every run [long]", async () => {
  for (const first of isFull ? [7, etcdSeeds.first] : [7]) {
    const task = { simulator: "archive", first, seeds: 1, isTraced: true } as const;
    const { trace } = await runSeeds(task);
    assert.ok(trace.length > 50);
    assert.deepEqual((await runSeeds(task)).trace, trace);
  }
});

test("an archiver stops waiting for a parent that a site with a wrong clock keeps writing [long]", async () => {
  for (const first of [212_569_467, 212_569_554])
    assert.deepEqual((await runSeeds({ simulator: "archive", first, seeds: 1 })).failures, []);
});
