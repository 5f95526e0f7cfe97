import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { isFull } from "../../../node/lib/testing/mode.ts";
import { runSeeds } from "../seeded/runs.ts";
import { backupSeedStep } from "./backup-mutants.ts";
import { mutants, sourceDir } from "./mutants.ts";
import { tlsSeedStep } from "./tls-mutants.ts";

test("the operator keeps its four rules in two simulated runs", async () => {
  assert.deepEqual((await runSeeds({ simulator: "operator", first: 501, seeds: 2 })).failures, []);
});

test("the operator keeps its four rules in simulated runs that include replacements, remedies and snapshots [long]", async () => {
  const { failures, counts } = await runSeeds({ simulator: "operator", first: 1, seeds: isFull ? 500 : 50 });
  assert.deepEqual(failures, []);
  for (const what of [
    "Event: ReplaceFinished",
    "Event: VolumeDeleted",
    "Event: MembersUnreachable",
    "Event: CompleteStored",
    "Event: DataRestored",
    "a serving cluster is restored from a survivor",
    "remedy: correct the spec",
  ])
    assert.ok(counts.has(what), `no seed has reached "${what}"`);
});

test("no member trusts a foreign CA in simulated runs that overwrite Secrets [long]", async () => {
  const counted = new Set<string>();
  for (let seed = tlsSeedStep; seed <= tlsSeedStep * (isFull ? 100 : 12); seed += tlsSeedStep) {
    // These seeds are about backups, and have no client TLS.
    if (seed % backupSeedStep === 0) continue;
    const { failures, counts } = await runSeeds({ simulator: "operator", first: seed, seeds: 1 });
    assert.deepEqual(failures, []);
    for (const what of counts.keys()) counted.add(what);
  }
  for (const what of ["Event: Overwritten", "Event: AuthorityLost"])
    assert.ok(counted.has(what), `no seed has reached "${what}"`);
});

test("a voter gets the quota of a removed member and of a learner without a user (seed 36749434) [long]", async () => {
  const { failures, counts } = await runSeeds({ simulator: "operator", first: 36749434, seeds: 1 });
  assert.deepEqual([failures, counts.has("remedy: raise the quota")], [[], false]);
});

for (const [seed, what] of [
  [173, "a healthy member frees capacity"],
  [207, "Event: UpdateRejected"],
] as const) {
  test(`keeps the rules in a run that reaches "${what}" (seed ${seed}) [long]`, async () => {
    const { failures, counts } = await runSeeds({ simulator: "operator", first: seed, seeds: 1 });
    assert.deepEqual([failures, counts.has(what)], [[], true]);
  });
}

test("a seed produces the same trace on every run [long]", async () => {
  const task = { simulator: "operator", first: 7, seeds: 1, isTraced: true } as const;
  const { trace } = await runSeeds(task);
  assert.ok(trace.length > 50);
  assert.deepEqual((await runSeeds(task)).trace, trace);
});

test("every mutant still applies to the source", () => {
  const stale = mutants
    .flatMap((mutant) => [mutant, ...(mutant.more ?? [])])
    .filter(({ file, from }) => {
      const source = readFileSync(new URL(`../../../${sourceDir}/${file}`, import.meta.url), "utf8");
      return source.split(from).length !== 2;
    });
  assert.deepEqual(stale, []);
});

for (const [seed, what] of [
  [653932803, "a healthy member is replaced while another voter is missing"],
  [653932925, "a snapshot is due during a restore"],
  [653933076, "a cluster resumes with a learner, and two voters have no node"],
  [653933887, "one founder is damaged, and the operator cannot reach the others"],
  [5807369, "one founder's node is lost, and the operator cannot reach the others"],
  [5808142, "a restore is blocked, and a quota rejects the Pod of a learner"],
  [5809352, "a cluster resumes with a learner that has never had a Pod"],
  [5810238, "a bootstrap loses its quorum for longer than healing.replaceAfterSeconds"],
  [5810600, "three restores follow each other within seconds"],
  [653934398, "a restore begins just after a member was removed"],
  [318976848, "a restore is rolled back after its first member has run unseen"],
  [318977257, "only a learner has a lasting volume during a restore from a survivor"],
  [36749149, "the quorum is lost while a deleted PVC delays a hibernation"],
  [577363811, "one founder has no node, and the operator cannot reach the others"],
  [3403531, "the operator cannot reach a learner"],
  [800039744, "the spec is corrected during a restore, with the OnDelete strategy"],
  [671, "a new member's Secret is overwritten when it is promoted, while the client CA is lost"],
  [2904, "a new member's Secret is deleted before it is promoted, while the client CA is lost"],
  [5929, "the operator's Secret loses all its metadata after a Velero restore"],
  [12848, "the lost client CA is restored just before a new member is promoted"],
  [700000576, "a member is promoted after the client CA was lost for the second time"],
  [700000252, "a quota admits one Pod, and both a voter and a learner need it"],
  [700000603, "a Pod on a lost node holds a PVC that a quota counts"],
  [408964682, "the node of a survivor and of the member that is restored from it is deleted"],
  [408965253, "the cluster is scaled in while a successor waits for a node"],
  [902578041, "a webhook rejects all dry runs, and the first Pod of a restore"],
  [902578127, "a cluster resumes with deleted members, of which one starts late"],
  [947410948, "a node returns after the peer CA was lost twice"],
  [947411256, "another controller writes the same content to a Secret again during its correction"],
  [947411470, "a snapshot is found damaged just after the trial restore of it"],
  [947411747, "a damaged member's Pod keeps out the successor of a member on a lost node"],
  [617102374, "a node loses its label just before its member would free capacity in a quota"],
  [617102378, "the spec requests too many CPUs while a member waits for its cordoned node"],
  [617102854, "the members reject three successors in a full quota"],
  [1341, "the spec changes while a successor starts, and a quota rejects its update"],
  [331510968, "a LimitRange's default is lowered after an update was undone"],
  [17039, "a CA is rotated while authentication cannot be enabled"],
] as const) {
  test(`keeps the rules when ${what} (seed ${seed}) [long]`, async () => {
    assert.deepEqual((await runSeeds({ simulator: "operator", first: seed, seeds: 1 })).failures, []);
  });
}
