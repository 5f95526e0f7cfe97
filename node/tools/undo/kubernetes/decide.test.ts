import assert from "node:assert/strict";
import { test } from "node:test";
import { decide } from "./decide.ts";
import { nameOf, type Pair } from "./selection.ts";
import type { Summary } from "./summary.ts";
import { encrypted, noSurroundings, object } from "./testing/objects.ts";

interface Situation {
  readonly old?: readonly Summary[];
  readonly now?: readonly Summary[];
  readonly obstacles?: Readonly<Record<string, string>>;
  readonly isExplicit?: boolean;
}

/** Returns the actions for the old objects, and then for those that exist only now. */
function actionsOf({ old = [], now = [], obstacles = {}, isExplicit = false }: Situation): string {
  const pairs = new Map<string, Pair>();
  for (const { id } of [...old, ...now]) {
    const isSame = (one: Summary) => nameOf(one.id) === nameOf(id);
    pairs.set(nameOf(id), { id, old: old.find(isSame), now: now.find(isSame), position: 0 });
  }
  const surroundings = { ...noSurroundings, obstacles: new Map(Object.entries(obstacles)) };
  return [...decide(pairs, surroundings, { isExplicit }).values()].map(({ action }) => action).join(" ");
}

const terminating = { metadata: { deletionTimestamp: "2026-01-01T00:00:00Z" } };
const finalized = { metadata: { finalizers: ["example.com/cleanup"] } };
const newer = { metadata: { uid: "newer" } };
const replicaSet = object("replicasets/web", { owners: ["deployments/web"] });
const pod = object("pods/web", { owners: ["replicasets/web"] });
const statefulSet = (name: string, replicas: number, whenScaled: string) =>
  object(`statefulsets/${name}`, {
    spec: { replicas, persistentVolumeClaimRetentionPolicy: { whenScaled } },
  });

const cases: readonly (readonly [string, Situation, string])[] = [
  [
    "reports a PVC that a deleted newer owner had adopted",
    {
      old: [object("statefulsets/db", { metadata: { uid: "older" } }), object("persistentvolumeclaims/data")],
      now: [object("persistentvolumeclaims/data", { owners: ["statefulsets/db"] })],
    },
    "create skip",
  ],
  [
    "reports the PVC of a Pod that a scale-down removes, but not a Pod's ephemeral one",
    {
      old: [object("persistentvolumeclaims/data")],
      now: [
        object("persistentvolumeclaims/data", { owners: ["pods/db"] }),
        object("persistentvolumeclaims/scratch", { owners: ["pods/db"] }),
        object("pods/db", { owners: ["statefulsets/db"], ...terminating }),
      ],
    },
    "skip keep keep",
  ],
  [
    "keeps a PVC whose owner comes back",
    {
      old: [object("statefulsets/db"), object("persistentvolumeclaims/data")],
      now: [object("persistentvolumeclaims/data", { owners: ["statefulsets/db"] })],
    },
    "create keep",
  ],
  [
    "does not overwrite an encrypted object while its likely owner is skipped",
    {
      old: [object("example.com/widgets/db"), encrypted("secrets/live"), encrypted("secrets/deleted")],
      now: [
        object("example.com/widgets/db", { metadata: { ...newer.metadata, ...finalized.metadata } }),
        encrypted("secrets/live", 2),
      ],
    },
    "skip skip create",
  ],
  [
    "leaves a controller's Pods, and what they own, to the controller",
    {
      old: [
        object("deployments/web"),
        replicaSet,
        pod,
        object("cilium.io/endpoints/web", { owners: ["pods/web"] }),
      ],
    },
    "create create regenerate regenerate",
  ],
  [
    "puts back a Pod without a controller, and an operator's Pod",
    {
      old: [
        object("pods/a"),
        object("example.com/dbs/a"),
        object("pods/b", { owners: ["example.com/dbs/a"] }),
      ],
    },
    "create create create",
  ],
  [
    "puts back Endpoints only for a Service without a selector",
    {
      old: [
        ...[object("services/specs/a", { spec: { selector: { app: "a" } } }), object("services/endpoints/a")],
        ...[object("services/specs/b"), object("services/endpoints/b")],
      ],
    },
    "create regenerate create create",
  ],
  ["does not delete a controller's new Pod", { now: [pod] }, "keep"],
  [
    "does not revive an object that was being deleted",
    { old: [object("configmaps/a", terminating)] },
    "keep",
  ],
  [
    "ignores a change of the status alone",
    { old: [object("deployments/a", { status: { replicas: 1 } })], now: [object("deployments/a")] },
    "keep",
  ],
  [
    "reverts the status of an object that the user has named",
    {
      old: [object("deployments/a", { status: { replicas: 1 } })],
      now: [object("deployments/a")],
      isExplicit: true,
    },
    "change",
  ],
  [
    "does not revert a lock, a running Job or a bound PVC",
    {
      old: ["leases/a", "jobs/a", "persistentvolumeclaims/a"].map((name) => object(name)),
      now: ["leases/a", "jobs/a", "persistentvolumeclaims/a"].map((name) => object(name, { spec: { a: 1 } })),
    },
    "keep keep keep",
  ],
  [
    "stops the deletion of a PVC, but of no other object",
    {
      old: [object("persistentvolumeclaims/a"), object("services/specs/a")],
      now: [object("persistentvolumeclaims/a", terminating), object("services/specs/a", terminating)],
    },
    "change skip",
  ],
  [
    "never removes a newer object that has finalizers, or an encrypted PVC",
    {
      old: [object("configmaps/a", newer), object("configmaps/b", newer)],
      now: [
        ...[object("configmaps/a"), object("configmaps/b", finalized)],
        ...[object("configmaps/c"), object("configmaps/d", finalized), encrypted("persistentvolumeclaims/a")],
      ],
    },
    "replace skip delete skip skip",
  ],
  [
    "does not remove a newer object that owns a PVC, directly or not",
    {
      old: [object("statefulsets/db", newer)],
      now: [
        object("statefulsets/db", { owners: ["example.com/dbs/db"] }),
        object("example.com/dbs/db"),
        object("persistentvolumeclaims/data", { owners: ["statefulsets/db"] }),
      ],
    },
    "skip skip skip",
  ],
  [
    "does not replace a newer object that has adopted an old one",
    {
      old: [object("deployments/web", newer), object("replicasets/web")],
      now: [object("deployments/web"), replicaSet],
    },
    "skip change",
  ],
  [
    "deletes a newer object only if what it has adopted is reverted first",
    {
      old: [object("configmaps/a"), object("jobs/b")],
      now: [
        ...[object("configmaps/a", { owners: ["secrets/a"] }), object("jobs/b", { owners: ["secrets/b"] })],
        ...[object("secrets/a"), object("secrets/b")],
      ],
    },
    "change keep delete skip",
  ],
  [
    "removes nothing that may own an encrypted PVC",
    {
      old: [encrypted("example.com/dbs/a")],
      now: [
        ...[encrypted("example.com/dbs/a", 2), encrypted("statefulsets/b")],
        ...[encrypted("configmaps/c"), encrypted("persistentvolumeclaims/d")],
      ],
    },
    "skip skip delete skip",
  ],
  [
    "does not replace a custom resource that may have adopted an encrypted Secret",
    {
      old: [object("example.com/dbs/a", newer), encrypted("secrets/a")],
      now: [
        object("example.com/dbs/a"),
        { ...encrypted("secrets/a"), valueHash: "adopted", intentHash: "adopted" },
      ],
    },
    "skip skip",
  ],
  [
    "keeps the newer Job of a CronJob",
    { now: [object("jobs/a", { owners: ["cronjobs/a"] }), object("jobs/b")] },
    "keep delete",
  ],
  [
    "keeps the ReplicaSet that its Deployment has created again",
    {
      old: [object("deployments/web"), replicaSet],
      now: [object("deployments/web"), object("replicasets/web", { owners: ["deployments/web"], ...newer })],
    },
    "keep keep",
  ],
  [
    "skips everything below an object that cannot be written",
    {
      old: [object("secrets/a", { owners: ["replicasets/web"] }), replicaSet, object("deployments/web")],
      obstacles: { "deployments/shop/web": "an obstacle" },
    },
    "skip skip skip",
  ],
  [
    "does not scale in a StatefulSet that would delete PVCs",
    {
      old: [statefulSet("a", 1, "Delete"), statefulSet("b", 1, "Retain"), statefulSet("c", 3, "Delete")],
      now: [statefulSet("a", 2, "Retain"), statefulSet("b", 2, "Delete"), statefulSet("c", 2, "Delete")],
    },
    "skip change change",
  ],
  [
    "puts back an object that has one of its owners",
    { old: [object("secrets/a", { owners: ["jobs/gone", "jobs/a"] }), encrypted("jobs/a")] },
    "create create",
  ],
];

for (const [name, situation, expected] of cases)
  test(`undo ${name}`, () => assert.equal(actionsOf(situation), expected));
