import assert from "node:assert/strict";
import { test } from "node:test";
import { wavesOf } from "./order.ts";
import type { Summary } from "./summary.ts";
import { encrypted, noSurroundings, object } from "./testing/objects.ts";

/** Returns the names in each transaction of each wave. */
function orderOf(objects: readonly Summary[]): readonly (readonly string[])[] {
  return wavesOf(objects, noSurroundings).map((wave) =>
    wave.map((batch) => batch.map(({ id }) => id.name).join(" ")),
  );
}

test("owners come first, the third level waits for a later wave, and the Namespace comes last", () => {
  const objects = [
    object("configmaps/tenant", { owners: ["namespaces/shop"] }),
    object("namespaces/shop"),
    object("replicasets/rs", { owners: ["deployments/deploy"] }),
    object("deployments/deploy", { owners: ["example.com/apps/app"] }),
    object("example.com/apps/app"),
    object("secrets/token"),
    object("serviceaccounts/account"),
  ];
  assert.deepEqual(orderOf(objects), [["account token app deploy"], ["rs"], ["shop tenant"]]);
});

test("encrypted objects follow the kinds that may own them", () => {
  const names = [
    "secrets/secret",
    "replicasets/rs",
    "deployments/deploy",
    "example.com/apps/app",
    "namespaces/shop",
  ];
  assert.deepEqual(orderOf(names.map(encrypted)), [["app"], ["deploy"], ["rs"], ["secret"], ["shop"]]);
});

test("an object with two owners follows both", () => {
  const objects = [
    object("jobs/a"),
    object("secrets/both", { owners: ["jobs/a", "jobs/b"] }),
    object("jobs/b"),
  ];
  assert.deepEqual(orderOf(objects), [["a b"], ["both"]]);
});

test("an owner shares a transaction with its dependents, unless they are too many", () => {
  const family = (name: string, count: number) => [
    ...Array.from({ length: count }, (_, i) =>
      object(`replicasets/${name}${i}`, { owners: [`deployments/${name}`] }),
    ),
    object(`deployments/${name}`),
  ];
  const batches = orderOf([...family("a", 20), ...family("b", 20), ...family("c", 40)]).flat();
  assert.deepEqual(
    batches.map((batch) => [batch.split(" ")[0], batch.split(" ").length]),
    [
      ["a", 21],
      ["b", 21],
      ["c", 32],
      ["c31", 9],
    ],
  );
});

test("each object in a cycle of owners is written once", () => {
  const objects = [object("jobs/a", { owners: ["jobs/b"] }), object("jobs/b", { owners: ["jobs/a"] })];
  assert.deepEqual(orderOf(objects).flat().sort(), ["a", "b"]);
});
