// The copies of a source's password and JWT key, and what happens when the originals change or are deleted.
import assert from "node:assert/strict";
import { generateKeyPairSync } from "node:crypto";
import { test } from "node:test";
import { completed } from "../testing/migration-scenarios.ts";
import { Run } from "../testing/run.ts";
import { OldCluster } from "../testing/source.ts";
import { textOf } from "../tls/secrets.ts";

const jwt = { secretName: "key", key: "jwt.pem", signMethod: "EdDSA", ttlSeconds: 600 };

async function createSecret(run: Run, name: string, entries: Record<string, string>): Promise<void> {
  const data = Object.fromEntries(Object.entries(entries).map(([key, text]) => [key, btoa(text)]));
  const body = { metadata: { name }, data };
  await run.sim.api.request({ method: "POST", path: "/api/v1/namespaces/default/secrets", body });
}

function createKey(run: Run): Promise<void> {
  const pem = generateKeyPairSync("ed25519").privateKey.export({ type: "pkcs8", format: "pem" });
  return createSecret(run, "key", { "jwt.pem": String(pem) });
}

async function takenOver(prepare: (run: Run) => void = () => {}): Promise<Run> {
  const run = new Run({ spec: {} });
  const old = new OldCluster(run);
  prepare(run);
  old.setGoal("Complete");
  await completed(run, old);
  await createKey(run);
  run.set({ auth: { jwt } });
  await run.until(() => run.isReady());
  return run;
}

const podUids = (run: Run) => run.sim.api.all("pods").map(({ metadata }) => metadata.uid);
const mountedKeys = (run: Run) =>
  JSON.stringify(run.sim.api.all("pods")).match(/"(key|c-jwt-copy)"(?=,"def)/g);

function copiedPassword(run: Run): string | undefined {
  const copy = run.sim.api.get("secrets", "c-root-copy");
  return copy && textOf(copy, "password");
}

test("a migration's dry run copies the password Secret of the source cluster", async () => {
  const run = new Run({ spec: {} });
  const old = new OldCluster(run);
  old.setGoal("Check");
  await old.reach("Checked");
  assert.equal(copiedPassword(run), "secret");
});

test("a migrated cluster stays Ready after the source cluster's Secrets, spec.bootstrap and the status are removed", async () => {
  const run = await takenOver();
  const before = podUids(run);
  run.warnings.length = 0;
  for (const name of ["old", "key"]) run.sim.api.erase("secrets", name);
  await run.runFor(60);
  assert.ok(run.isReady());
  assert.deepEqual(run.warnings.map((one) => one.split(" was ")[0]).sort(), [
    "OriginalSecretDeleted: Secret key",
    "OriginalSecretDeleted: Secret old",
  ]);
  run.set({ bootstrap: null, auth: { enabled: true } });
  await run.recreateWithOrphans();
  await run.until(() => run.isReady());
  assert.equal(run.sim.accounts.users.get("root")?.password, "secret");
  assert.deepEqual([podUids(run), mountedKeys(run)], [before, Array(3).fill('"c-jwt-copy"')]);
});

test("updates its copy of the source's password Secret only when the members reject the copied password", async () => {
  const run = await takenOver();
  run.sim.api.edit("secrets", "old", { data: { "etcd-root-password": btoa("generated") } });
  await run.runFor(60);
  assert.deepEqual([copiedPassword(run), run.isReady()], ["secret", true]);
  run.sim.accounts.users.set("root", { password: "generated", roles: ["root"] });
  await run.until(() => copiedPassword(run) === "generated" && run.isReady());
});

test("pointing credentialsSecretRef at a wrong password does not overwrite the copy of the source's password Secret", async () => {
  const run = await takenOver();
  await createSecret(run, "other", { username: "root", password: "wrong" });
  run.set({ bootstrap: null, auth: { credentialsSecretRef: { name: "other" } } });
  await run.runFor(60);
  assert.deepEqual([copiedPassword(run), run.condition("Available")?.reason], ["secret", "LoginRefused"]);
});

test("with spec.auth.enabled, root's password changes with the source's Secret, and is kept if the Secret's copy is deleted", async () => {
  const run = await takenOver();
  const password = () => run.sim.accounts.users.get("root")?.password;
  run.set({ auth: { enabled: true } });
  run.sim.api.edit("secrets", "old", { data: { "etcd-root-password": btoa("rotated") } });
  await run.until(() => password() === "rotated");
  run.set({ bootstrap: null });
  run.sim.api.erase("secrets", "c-root-copy");
  await run.runFor(60);
  assert.deepEqual([password(), run.condition("AuthReady")?.reason], ["rotated", "SecretMissing"]);
});

test("the copied password Secret outlives a cluster whose PVCs are retained", async () => {
  const run = await takenOver((one) => one.set({ storage: { reclaimPolicy: "Retain" } }));
  run.sim.api.erase("etcdlikeclusters", "c");
  assert.deepEqual([copiedPassword(run), run.sim.api.get("secrets", "c-jwt-copy")], ["secret", undefined]);
});

test("reports a deleted JWT key Secret, and postpones rolling updates until the Secret exists again", async () => {
  const run = new Run({ spec: { auth: { jwt } } });
  await createKey(run);
  await run.until(() => run.isReady());
  const before = podUids(run);
  run.sim.api.erase("secrets", "key");
  await run.until(() => run.condition("Degraded")?.reason === "SecretMissing", 35);
  assert.match(run.warnings.join(), /SecretMissing: Secret key does not exist, and no member can start/);
  run.set({ restartedAt: "now" });
  await run.runFor(30);
  assert.deepEqual(podUids(run), before);
  await createKey(run);
  await run.until(() => run.isReady());
});
