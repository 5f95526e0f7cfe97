import assert from "node:assert/strict";
import { test } from "node:test";
import { labels } from "../api/group.ts";
import { isLeftAlone } from "./left-alone.ts";
import type { Caches } from "./read.ts";

const namespace = "default";
const deletionTimestamp = "2026-01-01T00:00:00Z";

function backup(name: string, cluster: string, { metadata = {}, status = {} } = {}) {
  return { metadata: { namespace, name, ...metadata }, spec: { clusterRef: { name: cluster } }, status };
}

function pod(name: string, owner: string) {
  return { metadata: { namespace, name, labels: { [labels.snapshot]: owner } } };
}

const caches = {
  clusters: () => [
    { metadata: { namespace, name: "old" } },
    { metadata: { namespace, name: "new" } },
    {
      metadata: { namespace, name: "foreign" },
      status: { operator: "other/operator", lastProbeTime: deletionTimestamp },
    },
  ],
  snapshots: () => [
    backup("due", "old"),
    backup("stored", "old", { status: { completedAt: deletionTimestamp } }),
    backup("deleted", "old", { metadata: { deletionTimestamp } }),
    backup("current", "new"),
    backup("kept", "gone"),
    backup("elsewhere", "foreign"),
    backup("released", "gone", { metadata: { deletionTimestamp } }),
  ],
  schedules: () => [
    backup("nightly", "old", { status: { nextScheduleTime: deletionTimestamp } }),
    backup("paused", "old", {
      status: { conditions: [{ type: "Scheduled", status: "False", reason: "Suspended" }] },
    }),
  ],
  restores: () => [backup("back", "old")],
  pods: () => [
    pod("take", "due"),
    pod("verify", "back"),
    pod("archiver", "old.archive"),
    pod("other", "current"),
  ],
} as unknown as Caches;

/** Returns the objects that are left alone, and those that get an Event. */
async function leftAloneIf(isTooOld: (cluster: string) => boolean, written: unknown[] = []) {
  const [held, warned]: [string[], string[]] = [[], []];
  const ports: Parameters<typeof isLeftAlone>[0] = {
    caches,
    client: {
      request: async ({ path, body }) => void written.push([path, Object(body).status]) as never,
      watch: () => assert.fail(),
    },
    clock: { nowMs: () => 0, wallMs: () => Date.parse(deletionTimestamp), after: () => assert.fail() },
    settings: { operator: "system/operator", memberImageRepository: "etcdlike" },
    archives: new Map(),
    fetchPage: () => assert.fail(),
    recordEvent: (_, { metadata }) => void warned.push(metadata.name),
    tooOldOf: async ({ name }) =>
      isTooOld(name) ? { reason: "MemberTooOld", message: "upgrade" } : undefined,
  };
  for (const [plural, all] of Object.entries({
    etcdlikeclusters: caches.clusters,
    etcdlikesnapshots: caches.snapshots,
    etcdlikesnapshotschedules: caches.schedules,
    etcdlikerestores: caches.restores,
    pods: caches.pods,
  })) {
    for (const { metadata } of all())
      if (await isLeftAlone(ports, plural, { namespace, name: metadata.name })) held.push(metadata.name);
  }
  return { held, warned };
}

test("leaves the archive, snapshots, schedules, restores and agents of an old cluster alone, and no others", async () => {
  assert.deepEqual(await leftAloneIf((cluster) => cluster === "old"), {
    held: ["old", "due", "stored", "deleted", "nightly", "paused", "back", "take", "verify", "archiver"],
    warned: ["due", "deleted", "nightly", "paused", "back"],
  });
});

test("the only write says that a schedule takes no snapshots, unless it was already suspended", async () => {
  const written: unknown[] = [];
  await leftAloneIf((cluster) => cluster === "old", written);
  const condition = {
    type: "Scheduled",
    status: "False",
    reason: "MemberTooOld",
    message: "EtcdLikeCluster old: upgrade",
    observedGeneration: 0,
    lastTransitionTime: deletionTimestamp,
  };
  const path = "/apis/etcdlike.io/v1alpha1/namespaces/default/etcdlikesnapshotschedules/nightly/status";
  assert.deepEqual(written, [[path, { conditions: [condition] }]]);
});

test("with old CRDs, a deleted snapshot whose cluster is gone still loses its finalizer", async () => {
  const { held } = await leftAloneIf(() => true);
  assert.deepEqual([held.includes("kept"), held.includes("released")], [true, false]);
});

test("the backups of an old cluster get no Event while another operator manages it", async () => {
  assert.deepEqual(await leftAloneIf((cluster) => cluster === "foreign"), {
    held: ["foreign", "elsewhere"],
    warned: [],
  });
});
