import assert from "node:assert/strict";
import { test } from "node:test";
import { must } from "../../lib/assert.ts";
import { utf8 } from "../../lib/bytes.ts";
import { Accidents } from "./accidents.ts";
import { idOfKey } from "./keys.ts";

/** "hold" sets the deletionTimestamp, and "end" removes such an object. The UID is the name. Without metadata, it is encrypted. */
type Change = readonly [type: "put" | "delete" | "hold" | "end", key: string, metadata?: object | undefined];

/** Returns each accident as "PLACE SUBJECT DELETED/HELD". */
function accidentsOf(...changes: readonly Change[]): readonly string[] {
  const accidents = new Accidents<number>();
  for (const [place, [type, key, metadata]] of changes.entries()) {
    const id = must(idOfKey("/", utf8(`/${key}`)), "the key is an object's");
    const object = metadata && { metadata: { uid: id.name, ...metadata } };
    if (type === "put") accidents.onWrite(id, place, () => object);
    else if (type === "end") accidents.onRemoval(id);
    else accidents.onDeletion(id, place, { object, isHeld: type === "hold" });
  }
  return accidents.all.map(
    ({ place, subject, counts, heldCount }) =>
      `${place} ${typeof subject === "string" ? subject : subject.name} ${counts.values().reduce((a, b) => a + b, 0)}/${heldCount}`,
  );
}

const ownedBy = (uid: string) => ({ ownerReferences: [{ uid, controller: true }] });
const ofRelease = {
  annotations: { "meta.helm.sh/release-name": "app", "meta.helm.sh/release-namespace": "shop" },
};
const record = (version: number) => `secrets/shop/sh.helm.release.v1.app.v${version}`;

test("a namespace's objects count for it until it is gone", () => {
  const deletion: readonly Change[] = [
    ["hold", "namespaces/shop", {}],
    ["delete", "secrets/shop/a"],
    ["hold", "example.com/dbs/shop/b", {}],
  ];
  assert.deepEqual(accidentsOf(...deletion), ["0 shop 3/2"]);
  const later: readonly Change[] = [
    ["end", "example.com/dbs/shop/b"],
    ["end", "namespaces/shop"],
    ["delete", "secrets/shop/c", {}],
  ];
  assert.deepEqual(accidentsOf(...deletion, ...later), ["0 shop 3/0", "5 c 1/0"]);
});

test("dependents count for their owner, and a controller's own deletions of Pods are left out", () => {
  const changes: readonly Change[] = [
    ["delete", "pods/shop/rolled", ownedBy("other")],
    ["delete", "deployments/shop/web", {}],
    ["delete", "replicasets/shop/web-1", ownedBy("web")],
    ["delete", "pods/shop/web-1-a", ownedBy("web-1")],
    ["delete", "secrets/shop/password", ownedBy("db")],
  ];
  assert.deepEqual(accidentsOf(...changes), ["1 web 3/0", "4 password 1/0"]);
});

test("an uninstallation begins with the last write of Helm's record, also if that is encrypted", () => {
  for (const metadata of [{ labels: { status: "uninstalling" } }, undefined]) {
    const changes: readonly Change[] = [
      ["put", record(2), metadata],
      ["delete", "deployments/shop/web", ofRelease],
      ["delete", record(2), metadata],
      ["delete", record(1), metadata],
      ["delete", "replicasets/shop/web-1", ownedBy("web")],
    ];
    assert.deepEqual(accidentsOf(...changes), ["0 shop/app 4/0"]);
  }
});

test("an object that an upgrade or a user deletes is no uninstallation", () => {
  assert.deepEqual(
    accidentsOf(["put", record(11)], ["delete", record(1)], ["delete", "configmaps/shop/old", ofRelease]),
    ["2 old 1/0"],
  );
});
