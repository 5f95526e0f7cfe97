// Reconciles a simulated cluster while the operator crashes and restarts before and after changes. The full form crashes it at
// every single change, each in its own run. The simulation throws from any request that forms a second cluster, loses quorum,
// changes the membership without a recorded operation, or deletes needed data. Every run must converge.
// Scaling, healing, updates and hibernation are left to the seeds of test/sim/operator.

import assert from "node:assert/strict";
import { test } from "node:test";
import { isFull } from "../../../node/lib/testing/mode.ts";
import type { Defrag, Member } from "../../model/objects.ts";
import { crashPoints } from "../testing/crash-points.ts";
import { migrationScenarios } from "../testing/migration-scenarios.ts";
import { Run, type RunOptions, snapshotFile } from "../testing/run.ts";

/** A run with repeated crashes has one at every fifth change. A restarted operator needs a few changes to make progress. */
const crashInterval = 5;

interface Scenario {
  readonly name: string;
  /** The number of bootstrap changes that precede the scenario's own. */
  readonly from: number;
  /** Runs the scenario, usually from a Ready cluster of three members. */
  readonly play: (run: Run) => Promise<void>;
}

function names(run: Run): string[] {
  return run.sim.entries.map((entry) => entry.name).sort();
}

function memberCount(run: Run): number {
  return run.sim.api.all("etcdlikemembers").length;
}

async function ready(run: Run, count: number, formations = 1): Promise<void> {
  await run.until(() => run.isReady() && memberCount(run) === count && names(run).length === count);
  assert.ok(run.sim.entries.every((entry) => !entry.isLearner));
  assert.equal(run.cluster().status?.operation, undefined);
  assert.equal(run.sim.formations, formations);
}

/** Bootstraps from a damaged snapshot, and checks that the status reports it. */
async function rejected(run: Run): Promise<void> {
  const source = { pvc: { claimName: "backups", path: "damaged.db" } };
  run.sim.pods.damagedFiles.add(source.pvc.path);
  run.set({ bootstrap: { restoreFrom: { source, bumpRevision: 1_000 } } });
  const reports = (type: string) =>
    run
      .cluster()
      .status?.conditions?.some(
        (one) => one.type === type && one.status === "False" && one.message.includes("damaged.db is damaged"),
      );
  await run.until(() => reports("Ready") === true && reports("Progressing") === true);
  assert.equal(run.sim.formations, 0);
}

function quarantined(run: Run): string[] {
  return run.sim.api
    .all("persistentvolumeclaims")
    .filter(({ metadata }) => metadata.labels?.["etcdlike.io/quarantined"] === "true")
    .map(({ metadata }) => metadata.name)
    .sort();
}

function defrag(run: Run, name: string): Defrag | undefined {
  return run.sim.api.get("etcdlikedefrags", name) as unknown as Defrag | undefined;
}

const bootstrap: Scenario = { name: "bootstrap of three members", from: 0, play: (run) => ready(run, 3) };
// Crashes at the last eight changes of the bootstrap are played with every scenario.
const bootstrapChanges = (await play(bootstrap)).changes - 8;

const scenarios: readonly Scenario[] = [
  bootstrap,
  ...migrationScenarios,
  {
    name: "bootstrap with client TLS, then a rotation of all certificates",
    from: 0,
    play: async (run) => {
      run.set({ tls: { client: { mode: "Mutual" } } });
      await ready(run, 3);
      const before = run.certificates();
      assert.deepEqual([...before.keys()].filter((name) => !/-[0-9]-/.test(name)).sort(), [
        "c-client-ca",
        "c-client-tls",
        "c-operator-tls",
        "c-peer-ca",
      ]);
      run.annotate({ "etcdlike.io/rotate-certificates": "now" });
      await run.until(() =>
        [...run.certificates()].every(([name, text]) => name.endsWith("-ca") === (before.get(name) === text)),
      );
      await ready(run, 3);
    },
  },
  {
    name: "the leader's disk is wiped",
    from: bootstrapChanges,
    play: async (run) => {
      await ready(run, 3);
      const name = run.sim.leaderName() ?? "";
      run.sim.wipe(name);
      await run.until(() => run.cluster().status?.operation?.type === "Replace");
      assert.equal(run.cluster().status?.operation?.reason, "it exited with DATA_LOST");
      await run.until(() => !names(run).includes(name));
      await ready(run, 3);
      assert.ok(!names(run).includes(name), "the new member has another name");
      const kept = run.sim.api.get("persistentvolumeclaims", `data-${name}`);
      assert.equal(kept?.metadata.labels?.["etcdlike.io/quarantined"], "true");
    },
  },
  {
    name: "the leader's data is corrupt",
    from: bootstrapChanges,
    play: async (run) => {
      await ready(run, 3);
      const { sim } = run;
      const leader = sim.entries.find((entry) => entry.name === sim.leaderName());
      assert.ok(leader);
      sim.corruptMembers.add(leader.id);
      await run.until(() => !names(run).includes(leader.name));
      await ready(run, 3);
      assert.equal(sim.corruptMembers.size, 0, "the alarm was taken back");
    },
  },
  {
    name: "a defragmentation of every member that disarms NOSPACE",
    from: bootstrapChanges,
    play: async (run) => {
      // Members that compact near the quota disarm their alarms themselves.
      run.set({ options: { compactNearQuota: false } });
      await ready(run, 3);
      for (const { id } of run.sim.entries) run.sim.fullMembers.add(id);
      await run.defragment("run");
      await run.until(() => defrag(run, "run")?.status?.completedAt !== undefined);
      const status = defrag(run, "run")?.status;
      assert.deepEqual([status?.phase, status?.reclaimedBytes], ["Succeeded", 1_500_000]);
      const order = run.sim.history.filter((what) => what.startsWith("defragment "));
      assert.equal(new Set(order).size, 3);
      assert.equal(order.at(-1), `defragment ${run.sim.leaderName()}`);
      assert.equal(run.sim.fullMembers.size, 0);
      await ready(run, 3);
    },
  },
  {
    name: "an automatic defragmentation that is created once and deleted after its TTL",
    from: bootstrapChanges,
    play: async (run) => {
      await ready(run, 3);
      run.set({
        maintenance: { defrag: { quotaUsageAbove: "80%", minReclaim: 1_000, minIntervalSeconds: 600 } },
      });
      const runs = () => run.sim.api.all("etcdlikedefrags") as unknown as Defrag[];
      await run.until(() => runs().some(({ status }) => status?.phase === "Succeeded"));
      await run.until(() => run.isReady());
      assert.equal(runs().length, 1);
      run.sim.nowMs += 86_400_000;
      await run.until(() => runs().length === 0);
    },
  },
  {
    name: "volume expansion",
    from: bootstrapChanges,
    play: async (run) => {
      await ready(run, 3);
      run.set({ storage: { size: "2Gi" } });
      const capacities = () =>
        run.sim.api
          .all("persistentvolumeclaims")
          .map((pvc) => (pvc["status"] as { capacity: { storage: string } }).capacity.storage);
      await run.until(() => run.isReady() && capacities().every((capacity) => capacity === "2Gi"));
      await ready(run, 3);
      const sizes = run.sim.api.all("etcdlikemembers") as unknown as Member[];
      assert.ok(sizes.every(({ spec }) => spec.storage.size === "2Gi"));
    },
  },
  {
    name: "the cluster is recreated and adopts its retained PVCs",
    from: bootstrapChanges,
    play: async (run) => {
      run.set({ storage: { reclaimPolicy: "Retain" } });
      await ready(run, 3);
      const before = names(run);
      const clusterId = run.cluster().status?.clusterId ?? "";
      await run.recreate();
      const progress = () =>
        run.cluster().status?.conditions?.find(({ type }) => type === "Progressing")?.reason;
      await run.until(() => progress() === "Blocked");
      assert.equal(memberCount(run), 0);
      run.set({ bootstrap: { adoptFrom: { clusterId } } });
      await ready(run, 3);
      assert.deepEqual(names(run), before);
      assert.equal(run.cluster().status?.clusterId, clusterId);
    },
  },
  {
    name: "bootstrap from a snapshot",
    from: 0,
    play: async (run) => {
      run.set({ bootstrap: { restoreFrom: { source: snapshotFile, bumpRevision: 1_000 } } });
      await ready(run, 3);
      assert.equal(run.sim.restorations, 1);
    },
  },
  {
    name: "bootstrap from a damaged snapshot, and then from another",
    from: 0,
    play: async (run) => {
      await rejected(run);
      run.set({ bootstrap: { restoreFrom: { source: snapshotFile, bumpRevision: 1_000 } } });
      await ready(run, 3);
      assert.equal(run.sim.restorations, 1);
    },
  },
  {
    name: "bootstrap from a damaged snapshot, then recreation as an empty cluster",
    from: 0,
    play: async (run) => {
      run.set({ storage: { reclaimPolicy: "Retain" } });
      await rejected(run);
      run.set({ bootstrap: null });
      await run.recreate();
      await ready(run, 3);
      assert.equal(run.sim.restorations, 0);
    },
  },
  {
    name: "an in-place restore",
    from: bootstrapChanges,
    play: async (run) => {
      await ready(run, 3);
      const before = names(run);
      await run.restore("back");
      await run.until(() => run.cluster().status?.lastRestore?.name === "back");
      await ready(run, 3, 2);
      assert.equal(run.sim.restorations, 1);
      assert.ok(names(run).every((name) => !before.includes(name)));
      assert.deepEqual(
        quarantined(run),
        before.map((name) => `data-${name}`),
      );
    },
  },
  {
    name: "a restore after quorum and a node were lost during a replacement",
    from: bootstrapChanges,
    play: async (run) => {
      await ready(run, 3);
      const [one = "", two = "", three = ""] = names(run);
      run.sim.damage(one);
      await run.until(() => run.cluster().status?.operation?.type === "Replace");
      run.sim.wipe(two);
      run.sim.loseNodeOf(three);
      await run.restore("back");
      await run.until(
        () => run.cluster().status?.operation?.message?.includes(`waiting for Pod ${three}`) === true,
      );
      assert.equal(run.sim.formations, 1, "what may still run is waited for");
      run.sim.recoverNodeOf(three);
      await run.until(() => run.cluster().status?.lastRestore?.name === "back");
      await ready(run, 3, 2);
      assert.ok(quarantined(run).includes(`data-${three}`));
    },
  },
  {
    name: "a restore from the survivor after two of three disks are lost",
    from: bootstrapChanges,
    play: async (run) => {
      await ready(run, 3);
      const [one = "", two = "", left = ""] = names(run);
      run.sim.wipe(one);
      run.sim.damage(two);
      await run.restore("rescue", { survivor: { member: left } });
      await run.until(() => run.cluster().status?.lastRestore?.name === "rescue");
      await ready(run, 3, 2);
      assert.ok(quarantined(run).includes(`data-${left}`), "what it was made from is kept");
    },
  },
  {
    name: "a restore that is deleted before anything was restored",
    from: bootstrapChanges,
    play: async (run) => {
      await ready(run, 3);
      const before = names(run);
      const [stuck = ""] = before;
      run.sim.loseNodeOf(stuck);
      await run.restore("back");
      await run.until(
        () => run.cluster().status?.operation?.message?.includes(`waiting for Pod ${stuck}`) === true,
      );
      run.sim.api.erase("etcdlikerestores", "back");
      run.sim.recoverNodeOf(stuck);
      await ready(run, 3);
      assert.deepEqual(names(run), before);
      assert.equal(run.cluster().status?.lastRestore, undefined);
    },
  },
];

async function play(scenario: Scenario, options: Partial<RunOptions> = {}): Promise<Run> {
  const run = new Run({ spec: {}, ...options });
  try {
    await scenario.play(run);
  } catch (error) {
    throw new Error(`${scenario.name}, ${JSON.stringify(options)}`, { cause: error });
  }
  return run;
}

for (const scenario of scenarios) {
  test(`${scenario.name}: survives repeated crashes before and after changes`, async () => {
    // The first changes of a scenario are those of the bootstrap, which has a scenario of its own.
    for (const offset of isFull ? [0, 1, 2, 3, 4] : [2]) {
      let change = 0;
      let count = 0;
      const crash = () => {
        if (change++ < scenario.from || change % crashInterval !== offset) return "no";
        return count++ % 2 === 0 ? "after" : "before";
      };
      const { crashes } = await play(scenario, { crash });
      assert.ok(crashes > 1, `${crashes} crashes`);
    }
  });

  if (!isFull) continue;
  test(`${scenario.name}: survives a crash before or after any single change`, async () => {
    const whole = await play(scenario);
    assert.ok(whole.changes > scenario.from);
    for (const crashAt of crashPoints({ start: scenario.from, end: whole.changes, stride: 1 })) {
      const run = await play(scenario, { crashAt });
      assert.equal(run.crashes, 1, `crash at ${crashAt.change} of ${whole.changes}`);
    }
  });
}
