// Tests the certificate lifecycle in the simulated cluster. It throws if a member, the operator or a client ever distrusts
// another, or if a certificate in use has expired.
import assert from "node:assert/strict";
import { test } from "node:test";
import { createPki } from "../../../node/common/pki/issuer.ts";
import { isFull } from "../../../node/lib/testing/mode.ts";
import { observe } from "../observe.ts";
import { mountCasFromSecrets } from "../testing/before-trust-record.ts";
import { Run } from "../testing/run.ts";
import { actOnCertificates } from "../tls/act.ts";
import { type Secret, textOf } from "../tls/secrets.ts";

const mutual = {
  peer: { mode: "Mutual", source: "Auto" },
  client: { mode: "Mutual", source: "Auto" },
  rotation: { renewBeforeSeconds: 30 * 86_400, caOverlapSeconds: 600 },
};

function phases(run: Run): string[] {
  return (run.cluster().status?.certificates ?? []).map((one) => `${one.plane} ${one.authorityPhase}`);
}

async function isSteady(run: Run): Promise<void> {
  await run.until(() => run.isReady() && phases(run).every((phase) => phase.endsWith("Steady")), 6_000);
}

test("rotates the CAs without ever breaking trust between members and clients", async () => {
  for (let seed = 0; seed < (isFull ? 2 : 1); seed++) {
    let changes = 0;
    const run = new Run({
      spec: { tls: mutual },
      crash: () => {
        changes++;
        return changes % 7 === seed ? "before" : changes % 11 === seed ? "after" : "no";
      },
    });
    await run.until(() => run.isReady());
    const before = run.certificates();
    run.annotate({ "etcdlike.io/rotate-authorities": "1" });
    await run.until(() => phases(run).some((phase) => phase.endsWith("Introducing")));
    // A member that joins during the rotation is trusted too.
    run.set({ replicas: 5 });
    await run.until(() => phases(run).includes("Client Retiring"), 3_000);
    run.set({ replicas: 3 });
    await isSteady(run);
    const now = run.certificates();
    for (const [name, text] of now) assert.notEqual(before.get(name), text, name);
    assert.ok(run.crashes > 10);
  }
});

test("a CA rotation step that a stale cache repeats changes nothing", async () => {
  const run = new Run({ spec: { tls: mutual, replicas: 1 } });
  await run.until(() => run.isReady());
  const ports = { client: run.sim.api, pki: createPki(), memory: run.ports().memory };
  const observation = await observe(run.ports(), run.state());
  for (const to of ["Introducing", "Retiring", "Steady"] as const) {
    const resourceVersion = run.sim.api.get("secrets", "c-peer-ca")?.metadata.resourceVersion ?? "";
    const action = { kind: "RotateAuthority", plane: "peer", to, resourceVersion, why: "" } as const;
    assert.equal(await actOnCertificates(ports, observation, action), true, to);
    assert.equal(await actOnCertificates(ports, observation, action), false, to);
  }
});

test("a rotation changes the client CA to RSA, and the bundle always starts with the CA that signs", async () => {
  const run = new Run({ spec: { tls: mutual, replicas: 1 } });
  await run.until(() => run.isReady());
  run.set({ tls: { client: { caKeyAlgorithm: "RSA" } } });
  run.annotate({ "etcdlike.io/rotate-authorities": "1" });
  const file = (secret: string, key: string) =>
    textOf(run.sim.api.get("secrets", secret) as Secret, key) ?? "";
  for (const phase of ["Introducing", "Retiring", "Steady"]) {
    await run.until(() => phases(run).includes(`Client ${phase}`), 3_000);
    assert.ok(file("c-client-ca", "ca.crt").startsWith(file("c-client-ca", "tls.crt")), phase);
  }
  assert.match(file("c-client-ca", "tls.key"), /^-----BEGIN RSA PRIVATE KEY/);
  assert.match(file("c-peer-ca", "tls.key"), /^-----BEGIN PRIVATE KEY/);
  await isSteady(run);
});

test("renews every certificate before it expires, over more than a year", async () => {
  const run = new Run({ spec: { tls: mutual } });
  await run.until(() => run.isReady());
  const ca = run.certificates().get("c-peer-ca");
  const seen = new Set<string>();
  for (let day = 0; day < 400; day++) {
    await run.reconcileUntilIdle();
    run.sim.tick(86_400);
    for (const text of run.certificates().values()) seen.add(text);
  }
  await run.until(() => run.isReady());
  assert.equal(run.certificates().get("c-peer-ca"), ca);
  // There are 2 CAs. Every 60 days, the operator, clients and 3 members (peer and client TLS) get new certificates.
  assert.ok(seen.size >= 8 * 6 && seen.size <= 8 * 9, `${seen.size} certificates`);
});

test("a corrupted TLS Secret is reported and left unchanged, and is recreated once it is deleted", async () => {
  const run = new Run({ spec: { tls: mutual } });
  await run.until(() => run.isReady());
  const name = `${run.sim.podNames()[0]}-peer-tls`;
  const corrupted = Buffer.from("spoilt").toString("base64");
  run.sim.api.edit("secrets", name, { data: { "tls.key": corrupted } });
  await run.until(() => {
    const found = run.cluster().status?.conditions?.find((one) => one.type === "CertificatesReady");
    return (
      found?.status === "False" &&
      found.message.includes(`Secret ${name}: tls.key contains no valid private key`)
    );
  });
  const { data } = run.sim.api.get("secrets", name) as unknown as { data: Record<string, string> };
  assert.equal(data["tls.key"], corrupted);
  run.sim.api.erase("secrets", name);
  await run.until(() => run.isReady());
});

test("creates new CAs if all TLS Secrets were deleted while a cluster of 0.5.0 was paused", async () => {
  const run = new Run({ spec: { tls: mutual } });
  await run.until(() => run.isReady());
  mountCasFromSecrets(run);
  const before = run.certificates();
  run.set({ paused: true });
  await run.reconcileUntilIdle();
  for (const name of [...before.keys(), "c-binding"]) run.sim.api.erase("secrets", name);
  // Kubelets need two minutes at most, and the client reads its Secret every ten.
  run.sim.certificates.skipTrustChecksUntilMs = run.sim.nowMs + 11 * 60_000;
  run.set({ paused: false });
  await run.until(() => run.isReady() && run.certificates().size === before.size);
  await run.until(() => run.sim.nowMs > run.sim.certificates.skipTrustChecksUntilMs + 60_000, 1_000);
  for (const [name, text] of run.certificates()) assert.notEqual(before.get(name), text, name);
  assert.ok(run.isReady());
});

test("reissues the members' certificates for added hosts, without a restart", async () => {
  const run = new Run({ spec: { tls: mutual } });
  await run.until(() => run.isReady());
  const [before, pods] = [run.certificates(), run.sim.api.all("pods").map((pod) => pod.metadata.uid)];
  run.set({ tls: { client: { hosts: ["etcd.example.com"] } } });
  await run.until(() => run.isReady() && run.certificates().size === before.size);
  const changed = [...run.certificates()].filter(([name, text]) => before.get(name) !== text);
  assert.deepEqual(
    changed.map(([name]) => name).sort(),
    run.sim.podNames().map((name) => `${name}-client-tls`),
  );
  assert.deepEqual(
    run.sim.api.all("pods").map((pod) => pod.metadata.uid),
    pods,
  );
});

const given = {
  ...mutual,
  client: { mode: "Mutual", source: "Secret", secretName: "given" },
};

/** Writes the Secret as cert-manager would: one certificate for everyone, and none of the operator's labels. */
async function writeGiven(run: Run): Promise<void> {
  const pki = createPki();
  const validity = { notBeforeMs: run.sim.nowMs, notAfterMs: run.sim.nowMs + 90 * 86_400_000 };
  const ca = await pki.createCa("theirs", validity);
  const pair = await pki.issue(ca, { commonName: "members", hosts: ["localhost"], ...validity });
  const data = { "tls.crt": pair.certPem, "tls.key": pair.keyPem, "ca.crt": ca.certPem };
  await run.sim.api.request({
    method: "POST",
    path: "/api/v1/namespaces/default/secrets",
    body: {
      kind: "Secret",
      metadata: { name: "given" },
      data: Object.fromEntries(
        Object.entries(data).map(([key, text]) => [key, Buffer.from(text).toString("base64")]),
      ),
    },
  });
}

test("members wait for a user-provided TLS Secret, and the operator connects with it", async () => {
  const run = new Run({ spec: { tls: given } });
  const problem = () =>
    run.cluster().status?.conditions?.find((one) => one.type === "CertificatesReady")?.message;
  await run.until(() => problem() === "Secret given does not exist");
  for (let i = 0; i < 10; i++) {
    await run.reconcileUntilIdle();
    run.sim.tick();
  }
  assert.deepEqual(run.sim.podNames(), []);
  await writeGiven(run);
  await run.until(() => run.isReady());
  assert.deepEqual(
    [...run.certificates().keys()].filter((name) => name.includes("client") || name.includes("operator")),
    [],
  );
  assert.equal(run.cluster().status?.certificates?.find((one) => one.plane === "Client")?.source, "Secret");
});

test("does not overwrite an unrelated Secret that has the name that the operator needs for the peer CA", async () => {
  const run = new Run({ spec: { tls: mutual } });
  await run.sim.api.request({
    method: "POST",
    path: "/api/v1/namespaces/default/secrets",
    body: { kind: "Secret", metadata: { name: "c-peer-ca" }, data: { mine: "" } },
  });
  for (let i = 0; i < 10; i++) {
    await run.reconcileUntilIdle();
    run.sim.tick();
  }
  assert.deepEqual(run.sim.api.get("secrets", "c-peer-ca")?.["data"], { mine: "" });
  assert.deepEqual(run.sim.podNames(), []);
  assert.ok(run.events.some((text) => /^CertificateFailed: .*c-peer-ca already exists/.test(text)));
  assert.match(run.condition("CertificatesReady")?.message ?? "", /c-peer-ca already exists/);
});
