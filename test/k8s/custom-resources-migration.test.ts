// The validation rules of migrations and Service aliases, on a real API server.
import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { type ControlPlane, startControlPlane } from "./support/control-plane.ts";
import { apply, type Cli, installCrds, kubectlFor } from "./support/kubectl.ts";

const source = { endpoints: ["http://etcd:2379"], snapshotTo: { pvc: { claimName: "backups" } } };

let plane: ControlPlane;
let kubectl: Cli;

before(async () => {
  plane = await startControlPlane();
  kubectl = await kubectlFor(plane.adminKubeconfig);
  await installCrds(kubectl);
});
after(() => plane.stop());

const migrating = (fields: object) => ({ bootstrap: { migrateFrom: { ...source, ...fields } } });
const aliased = (alias: object) => ({ services: { aliases: [alias] } });

/** Returns the error, or "" if the cluster is accepted. */
async function errorOf(name: string, spec: object): Promise<string> {
  const cluster = { apiVersion: "etcdlike.io/v1alpha1", kind: "EtcdLikeCluster", metadata: { name }, spec };
  return (await apply(kubectl, cluster)).stderr;
}

test("an invalid migration or alias is rejected with an error that says what is wrong", async () => {
  for (const [spec, expected] of [
    [migrating({ endpoints: [] }), /endpoints must not be empty/],
    [migrating({ endpoints: ["etcd:2379"] }), /endpoints\[0\]/],
    [migrating({ peerTls: { source: "Secret" } }), /secretName must be set when source is Secret/],
    [
      migrating({ credentialsSecretRef: { name: "database", passwordKey: "postgres-password" } }),
      /passwordKey/,
    ],
    [
      {
        ...migrating({ credentialsSecretRef: { name: "a" } }),
        auth: { credentialsSecretRef: { name: "b" } },
      },
      /must not name different Secrets/,
    ],
    [
      { bootstrap: { migrateFrom: source, restoreFrom: { snapshotRef: { name: "a" } } } },
      /spec\.bootstrap: .*migrateFrom/,
    ],
    [{ auth: { jwt: { secretName: "web", key: "tls.key" } } }, /spec\.auth\.jwt\.key/],
    [aliased({ name: "wrong-peer" }), /must not have the name of the cluster's client or peer Service/],
    [aliased({ name: "a", port: 80, ordinals: { prefix: "a" } }), /a Service with ordinals is headless/],
  ] as const) {
    assert.match(await errorOf("wrong", spec), expected);
  }
});

test("an alias cannot change between headless and not headless", async () => {
  assert.equal(await errorOf("named", aliased({ name: "a" })), "");
  assert.match(
    await errorOf("named", aliased({ name: "a", ordinals: { prefix: "a" } })),
    /cannot change between headless and not/,
  );
});

test("a migration's goal can change, but not to Abort once source members are being removed", async () => {
  const enter = (phase: string) => {
    const status = { clusterId: "c1", migration: { phase, since: "2026-01-01T00:00:00Z" } };
    return kubectl(
      "patch",
      "elc",
      "moving",
      "--subresource=status",
      "--type=merge",
      "-p",
      JSON.stringify({ status }),
    );
  };
  assert.equal(await errorOf("moving", migrating({})), "");
  await enter("Paused");
  assert.match(
    await errorOf("moving", migrating({ peerTls: { source: "SelfSigned" } })),
    /cannot change once a member has been added/,
  );
  assert.match(await errorOf("moving", {}), /spec.bootstrap cannot change once the cluster is formed/);
  for (const goal of ["Abort", "Complete"]) assert.equal(await errorOf("moving", migrating({ goal })), "");
  await enter("Removing");
  assert.match(await errorOf("moving", migrating({ goal: "Abort" })), /cannot be aborted/);
});

test("a formed cluster can get and lose a bootstrap that may start empty, unless it is migrating", async () => {
  const latest = { pvc: { claimName: "backups" } };
  const recovering = (source: object) => ({
    bootstrap: { restoreFrom: { ifNoBackup: "StartEmpty", ...source } },
  });
  const form = (name: string) =>
    kubectl(
      "patch",
      "elc",
      name,
      "--subresource=status",
      "--type=merge",
      "-p",
      '{"status":{"clusterId":"c1"}}',
    );
  assert.match(await errorOf("kept", recovering({ snapshotRef: { name: "a" } })), /needs latest or archive/);
  assert.equal(await errorOf("kept", { bootstrap: { adoptFrom: { clusterId: "c1" } } }), "");
  await form("kept");
  for (const spec of [recovering({ latest }), recovering({ archive: latest }), {}, recovering({ latest })])
    assert.equal(await errorOf("kept", spec), "");
  assert.match(await errorOf("kept", { bootstrap: { restoreFrom: { latest } } }), /cannot change/);
  assert.match(await errorOf("kept", migrating({})), /cannot change/);

  assert.equal(await errorOf("unfinished", migrating({})), "");
  await form("unfinished");
  assert.match(await errorOf("unfinished", recovering({ latest })), /cannot change/);
});

test("a bootstrap that may start empty is rejected unless it restores the cluster's own newest backup", async () => {
  const folder = { pvc: { claimName: "backups" } };
  const recovering = (source: object) => ({
    bootstrap: { restoreFrom: { ifNoBackup: "StartEmpty", ...source } },
  });
  const time = "2026-01-01T00:00:00Z";
  for (const source of [
    { latest: { ...folder, cluster: "old/db" } },
    { latest: { ...folder, before: time } },
    { archive: { ...folder, cluster: "old/db" } },
    { archive: folder, toTime: time },
    { archive: folder, toRevision: 5 },
    { archive: folder, timeline: 1 },
  ])
    assert.match(await errorOf("stale", recovering(source)), /own newest backup/, JSON.stringify(source));
  const backup = { continuous: { destination: folder } };
  assert.match(
    await errorOf("stale", { ...recovering({ latest: folder }), backup }),
    /archive in place of latest/,
  );
  assert.equal(await errorOf("stale", recovering({ latest: { ...folder, history: "a1" } })), "");
  const chosen = { ...folder, timeline: "a1" };
  assert.equal(await errorOf("stale", recovering({ latest: chosen, maxAgeSeconds: 60 })), "");
  assert.match(
    await errorOf("stale", recovering({ latest: { ...chosen, history: "a1" } })),
    /exclude each other/,
  );
  assert.equal(await errorOf("stale", { ...recovering({ archive: folder }), backup }), "");
  assert.equal(await errorOf("stale", { bootstrap: { restoreFrom: { latest: folder } }, backup }), "");
});

test("migrateFrom can be removed only after the migration is completed and the source's password Secret is copied", async () => {
  const setStatus = (status: object) =>
    kubectl(
      "patch",
      "elc",
      "moved",
      "--subresource=status",
      "--type=merge",
      "-p",
      JSON.stringify({ status }),
    );
  const inPhase = (phase: string) => ({
    clusterId: "c1",
    migration: { phase, since: "2026-01-01T00:00:00Z" },
  });
  const secretCopies = [{ name: "moved-root-copy" }];
  assert.equal(await errorOf("moved", migrating({ credentialsSecretRef: { name: "old" } })), "");
  for (const status of [
    { ...inPhase("Securing"), secretCopies },
    { ...inPhase("Completed"), secretCopies: null },
  ]) {
    await setStatus(status);
    assert.match(await errorOf("moved", {}), /migrateFrom can be removed when the migration is completed/);
  }
  await setStatus({ secretCopies });
  assert.equal(await errorOf("moved", {}), "");
  assert.match(await errorOf("moved", migrating({})), /spec.bootstrap cannot change/);
});
