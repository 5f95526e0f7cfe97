// Tests the replacement of a lost CA in the simulated cluster. It throws if a member, the operator or a client ever distrusts
// another, including the clients of binding Secrets and of users' certificates.
import assert from "node:assert/strict";
import { test } from "node:test";
import { createPki } from "../../../node/common/pki/issuer.ts";
import { labels } from "../../api/group.ts";
import type * as k8s from "../../lib/manifests.ts";
import { mountCasFromSecrets } from "../testing/before-trust-record.ts";
import { restoreSecret } from "../testing/certificates.ts";
import type { Run } from "../testing/run.ts";
import { factOf, messageOf, phaseOf, secretOf, settle, start, until } from "../testing/tls-scenarios.ts";
import { encodeData, type Secret } from "../tls/secrets.ts";

const versionsOf = (run: Run, pattern: RegExp) =>
  run.sim.api
    .all("secrets")
    .flatMap(({ metadata }) => (pattern.test(metadata.name) ? metadata.resourceVersion : []));

for (const plane of ["peer", "client"]) {
  const ca = `c-${plane}-ca`;

  test(`replaces a deleted ${plane} CA, and then a member that has lost its data`, async () => {
    const run = await start();
    const otherCa = plane === "peer" ? /^c-client-|-user-/ : /^c-peer-ca/;
    const [victim = "", before] = [run.sim.podNames()[1], versionsOf(run, otherCa)];
    run.sim.api.erase("secrets", ca);
    run.sim.wipe(victim);
    await until(run, () => /CA was lost.*waiting until/.test(messageOf(run)));
    assert.equal(/lower spec.tls.rotation.caOverlapSeconds/.test(messageOf(run)), plane === "client");
    assert.equal(
      run.warnings.filter((text) => text.startsWith(`AuthorityLost: Secret ${ca} is missing`)).length,
      1,
    );
    await until(run, () => run.sim.api.get("etcdlikemembers", victim) === undefined);
    assert.notEqual(phaseOf(run, plane), "Steady", "the successor does not wait for the end of the rotation");
    await settle(run, plane);
    assert.deepEqual(versionsOf(run, otherCa), before);
  });

  for (const phase of ["Introducing", "Retiring"]) {
    test(`replaces a ${plane} CA that is deleted twice in phase ${phase}, with crashes and stale caches`, async () => {
      let count = 0;
      const run = await start({
        crash: () => (++count % 7 === 0 ? "before" : count % 11 === 0 ? "after" : "no"),
        staleness: () => count % 3,
      });
      run.annotate({ "etcdlike.io/rotate-authorities": "1" });
      for (let round = 0; round < 2; round++) {
        await until(run, () => phaseOf(run, plane) === phase);
        run.sim.api.erase("secrets", ca);
        await until(
          run,
          () => run.sim.api.get("secrets", ca) !== undefined && /was lost/.test(messageOf(run)),
        );
      }
      await settle(run, plane);
    });
  }

  test(`a ${plane} CA that is restored from a backup does no harm in any phase, and signs in the end`, async () => {
    for (const phase of ["Introducing", "Retiring", "Steady"]) {
      const run = await start();
      const [backup, { signer }] = [secretOf(run, ca), factOf(run, ca)];
      run.sim.api.erase("secrets", ca);
      await until(run, () => phaseOf(run, plane) === "Introducing");
      await until(run, () => phaseOf(run, plane) === phase);
      await run.runFor(130);
      restoreSecret(run.sim.api, backup);
      if (phase === "Introducing") await run.until(() => run.isReady(), 5);
      else await settle(run, plane);
      assert.equal(factOf(run, `${run.sim.podNames()[0]}-${plane}-tls`).signer, signer, phase);
    }
  });
}

for (const [ca, what, pattern] of [
  ["peer", "one member", /^c-1-.*-peer-tls/],
  ["peer", "all members but one", /^c-[12]-.*-peer-tls/],
  ["client", "all members", /^c-\d-.*-client-tls/],
  ["client", "the operator and all clients", /^c-(operator|client)-tls|-user-|-binding/],
  ["client", "all but one user", /^c-.*(operator|client)-tls/],
] as const) {
  for (const isOld of [false, true])
    test(`replaces a ${ca} CA that is deleted with the Secrets of ${what}, while a cluster${isOld ? " of 0.5.0" : ""} grows`, async () => {
      const run = await start();
      if (isOld) mountCasFromSecrets(run);
      for (const { metadata } of run.sim.api.all("secrets"))
        if (pattern.test(metadata.name)) run.sim.api.erase("secrets", metadata.name);
      run.sim.api.erase("secrets", `c-${ca}-ca`);
      run.set({ replicas: 5 });
      await settle(run, ca);
    });
}

test("replaces a CA whose Secret is damaged, and keeps its key if that is intact", async () => {
  for (const key of ["tls.key", "tls.crt", "ca.crt"]) {
    const run = await start();
    const { signer } = factOf(run, "c-peer-ca");
    run.sim.api.edit("secrets", "c-peer-ca", { data: encodeData({ [key]: "damaged" }) });
    // The certificate of an intact key is all that ca.crt needs.
    await (key === "ca.crt" ? run.reconcileUntilIdle() : settle(run, "peer"));
    assert.equal(factOf(run, "c-peer-ca").problem, undefined);
    assert.equal(factOf(run, "c-peer-ca").signer === signer, key === "ca.crt", key);
  }
});

test("a requested rotation still changes the CA if the next key is damaged", async () => {
  const run = await start();
  const { signer } = factOf(run, "c-peer-ca");
  run.annotate({ "etcdlike.io/rotate-authorities": "1" });
  await until(run, () => phaseOf(run, "peer") === "Introducing");
  run.sim.api.edit("secrets", "c-peer-ca", { data: { "next.key": "" } });
  await settle(run, "peer");
  assert.notEqual(factOf(run, "c-peer-ca").signer, signer);
});

test("an invalid certificate Secret holds up the replacement until it is deleted, as the condition says", async () => {
  const run = await start();
  const name = `${run.sim.podNames()[0]}-peer-tls`;
  run.sim.api.erase("secrets", "c-peer-ca");
  run.sim.api.edit("secrets", name, { data: { "tls.key": "" } });
  run.sim.certificates.skipTrustChecksUntilMs = Number.POSITIVE_INFINITY;
  const endMs = run.sim.nowMs + 900_000;
  await until(run, () => run.sim.nowMs > endMs);
  assert.match(messageOf(run), new RegExp(`delete the invalid Secret ${name} to continue`));
  run.sim.api.erase("secrets", name);
  await settle(run, "peer");
});

test("the binding Secret follows the replacement although root's password Secret was deleted too", async () => {
  const run = await start();
  for (const name of ["c-client-ca", "c-root-login"]) run.sim.api.erase("secrets", name);
  await until(run, () => phaseOf(run, "client") === "Retiring");
  await until(run, () => phaseOf(run, "client") === "Steady");
  assert.equal(factOf(run, "c-binding").signer, factOf(run, "c-client-ca").signer);
  assert.ok((secretOf(run, "c-binding") as Secret).data?.["password"]);
});

test("a cache that lacks the CA Secret does not get the CA replaced", async () => {
  const run = await start();
  const before = versionsOf(run, /./);
  run.frozen = { secrets: run.state().secrets.filter(({ metadata }) => !metadata.name.endsWith("-ca")) };
  await run.runFor(20);
  assert.deepEqual([versionsOf(run, /./), run.warnings], [before, []]);
});

test("takes no trust from a Secret that the cluster does not own", async () => {
  const run = await start();
  const name = `${run.sim.podNames()[0]}-peer-tls`;
  const validity = { notBeforeMs: run.sim.nowMs, notAfterMs: run.sim.nowMs + 86_400_000 };
  const { certPem, keyPem } = await createPki().createCa("another", validity);
  run.sim.certificates.skipTrustChecksUntilMs = Number.POSITIVE_INFINITY;
  run.sim.api.edit("secrets", name, {
    metadata: { ownerReferences: [{ apiVersion: "v1", kind: "ConfigMap", name: "other", uid: "other" }] },
    data: encodeData({ "tls.crt": certPem, "tls.key": keyPem, "ca.crt": certPem }),
  });
  run.sim.api.erase("secrets", "c-peer-ca");
  await until(run, () => phaseOf(run, "peer") === "Introducing");
  const { cas } = factOf(run, "c-peer-ca");
  assert.equal(cas.length, 2);
  assert.ok(!cas.some(({ subject }) => subject === "CN=another"));
});

test("if every peer Secret is deleted and no Pod has the CA, creates new ones at once, warns, and leaves the client Secrets alone", async () => {
  const run = await start();
  mountCasFromSecrets(run);
  const before = versionsOf(run, /client|operator/);
  for (const { metadata } of run.sim.api.all("secrets"))
    if (metadata.name.includes("-peer-")) run.sim.api.erase("secrets", metadata.name);
  await run.until(() => run.isReady(), 5);
  assert.match(run.warnings.join(), /AuthorityLost: Secret c-peer-ca is missing, and no certificate is left/);
  assert.deepEqual(versionsOf(run, /client|operator/), before);
});

test("if every TLS Secret is deleted, takes the old CAs from the Pods, and nobody is cut off", async () => {
  const run = await start();
  for (const { metadata } of run.sim.api.all("secrets"))
    if (!metadata.name.endsWith("-login")) run.sim.api.erase("secrets", metadata.name);
  await settle(run, "client");
});

const rolesOf = (run: Run) =>
  run.sim.pods.all.map(({ metadata }) => metadata.labels?.[labels.role]).toSorted();

/** Wipes a member, and returns the seconds until its successor votes and it is gone. */
async function secondsToReplace(run: Run, victim: string): Promise<number> {
  const sinceMs = run.sim.nowMs;
  run.sim.wipe(victim);
  await run.until(
    () => !run.sim.podNames().includes(victim) && run.cluster().status?.operation === undefined,
  );
  return (run.sim.nowMs - sinceMs) / 1_000;
}

for (const plane of ["peer", "client"]) {
  for (const isOld of [false, true]) {
    test(`replaces a failed member${isOld ? " of 0.5.0" : ""} in the usual time just after the ${plane} CA was lost`, async () => {
      const run = await start();
      const [first = "", second = ""] = run.sim.podNames();
      const usual = await secondsToReplace(run, first);
      if (isOld) mountCasFromSecrets(run);
      run.sim.api.erase("secrets", `c-${plane}-ca`);
      assert.ok((await secondsToReplace(run, second)) <= usual + (plane === "peer" ? 30 : 1));
      assert.equal(phaseOf(run, plane), "Introducing");
      assert.deepEqual(rolesOf(run), [plane === "client" ? "standby" : "voter", "voter", "voter"]);
      await settle(run, plane);
      assert.deepEqual(rolesOf(run), ["voter", "voter", "voter"]);
    });
  }
}

test("a standby voter counts for the PodDisruptionBudget, and enters the client Service when the last other member fails", async () => {
  const run = await start();
  const { api, pods } = run.sim;
  const [first = "", second = "", third = ""] = run.sim.podNames();
  run.set({ services: { aliases: [{ name: "old", port: 2379, ordinals: { prefix: "old", count: 3 } }] } });
  await run.runFor(2);
  api.erase("secrets", "c-client-ca");
  for (const victim of [first, second]) await secondsToReplace(run, victim);
  await run.runFor(5);
  assert.deepEqual(rolesOf(run), ["standby", "standby", "voter"]);
  assert.equal(new Set([0, 1, 2].flatMap((ordinal) => run.resolve(`old-${ordinal}.old`))).size, 1);
  const budget = api.all("poddisruptionbudgets")[0]?.["spec"] as k8s.PodDisruptionBudget["spec"];
  assert.equal(budget.selector?.matchLabels?.[labels.role], undefined);
  const standby = pods.all.filter(({ metadata }) => metadata.name !== third);
  assert.deepEqual(
    standby.map((pod) => pods.evict(pod)),
    [true, false],
  );
  await run.runFor(20);
  assert.deepEqual(rolesOf(run), ["standby", "standby", "voter"]);
  await secondsToReplace(run, third);
  assert.deepEqual(rolesOf(run), ["voter", "voter", "voter"]);
  await settle(run, "client");
});

test("the members of a restore serve clients while a lost client CA is replaced", async () => {
  const run = await start();
  run.sim.api.erase("secrets", "c-client-ca");
  await run.restore("back");
  await run.until(
    () => run.cluster().status?.lastRestore !== undefined && rolesOf(run).join() === "voter,voter,voter",
  );
  assert.equal(phaseOf(run, "client"), "Introducing");
  await settle(run, "client");
});
