// Tests that nothing in a Secret widens trust, and that the record of trusted CAs survives. The simulated cluster throws if a
// member or the operator trusts the CA of ../testing/overwriter.ts, or if the operator writes it into a Secret.
import assert from "node:assert/strict";
import { test } from "node:test";
import { createPki } from "../../../node/common/pki/issuer.ts";
import { annotations, labels } from "../../api/group.ts";
import { fingerprintsOf } from "../../model/trust.ts";
import { casOf } from "../../pki/read.ts";
import { mountCasFromSecrets, removeTrustRecord } from "../testing/before-trust-record.ts";
import { restoreSecret } from "../testing/certificates.ts";
import {
  foreignCa,
  foreignFingerprint,
  overwriteContents,
  overwriteMetadata,
  overwriteSecret,
} from "../testing/overwriter.ts";
import { Run } from "../testing/run.ts";
import { factOf, messageOf, phaseOf, secretOf, settle, start, until } from "../testing/tls-scenarios.ts";
import { backUpAndDelete } from "../testing/velero.ts";
import { encodeData, type Secret, textOf } from "../tls/secrets.ts";

const reasonOf = (run: Run) => run.condition("CertificatesReady")?.reason;
const podUidsOf = (run: Run) => run.sim.pods.all.map(({ metadata }) => metadata.uid);
const casOfSecret = (run: Run, name: string) => fingerprintsOf(factOf(run, name).cas);
const isRemoved = (run: Run) =>
  run.sim.api
    .all("secrets")
    .every(({ metadata }) => !casOfSecret(run, metadata.name).includes(foreignFingerprint));

for (const content of overwriteContents) {
  for (const metadata of overwriteMetadata) {
    test(`corrects every kind of Secret at once (content: ${content}, metadata: ${metadata})`, async () => {
      const run = await start();
      const member = run.sim.podNames()[0];
      const names = [
        "c-client-tls",
        "c-operator-tls",
        "app-user-tls",
        "c-binding",
        "app-user-binding",
        `${member}-client-tls`,
        `${member}-peer-tls`,
      ];
      const ownersOf = () => names.map((name) => secretOf(run, name).metadata.ownerReferences);
      const signersOf = () => names.map((name) => [factOf(run, name).signer, casOfSecret(run, name)]);
      const [owners, signers] = [ownersOf(), signersOf()];
      for (const name of names) {
        overwriteSecret(run.sim.api, name, content, metadata);
        await run.reconcileUntilIdle();
        assert.deepEqual([signersOf(), ownersOf()], [signers, owners], name);
        assert.equal(secretOf(run, name).metadata.labels?.[labels.cluster], "c");
      }
      await run.runFor(130);
      assert.ok(run.isReady());
      assert.deepEqual([phaseOf(run, "peer"), phaseOf(run, "client")], ["Steady", "Steady"]);
    });
  }
}

test("recognizes a Secret without any of its metadata after a restart of the operator", async () => {
  const run = await start();
  for (const name of [
    "c-client-tls",
    "c-operator-tls",
    "app-user-tls",
    `${run.sim.podNames()[0]}-peer-tls`,
  ]) {
    overwriteSecret(run.sim.api, name, "leaf", "removed");
    run.restartOperator();
    await run.reconcileUntilIdle();
    assert.ok(isRemoved(run), name);
  }
});

test("removes a CA from ca.crt whose PEM label only the members' parser accepts", async () => {
  const run = await start();
  const caPemOf = () => textOf(secretOf(run, "c-client-tls") as Secret, "ca.crt");
  const before = caPemOf();
  const appended = before + foreignCa.certPem.replaceAll(" CERTIFICATE", " X509 CERTIFICATE");
  run.sim.api.edit("secrets", "c-client-tls", { data: encodeData({ "ca.crt": appended }) });
  await run.reconcileUntilIdle();
  assert.equal(caPemOf(), before);
});

for (const plane of ["peer", "client"]) {
  const ca = `c-${plane}-ca`;

  test(`replaces the ${plane} CA if its Secret is overwritten with a leaf or another CA`, async () => {
    for (const [content, metadata] of [
      ["leaf", "taken over"],
      ["CA", "kept"],
      ["CA", "removed"],
    ] as const) {
      const run = await start();
      overwriteSecret(run.sim.api, ca, content, metadata);
      await settle(run, plane);
      assert.equal(
        run.warnings.join().includes(`${foreignFingerprint}, which is not trusted`),
        content === "CA",
      );
    }
  });

  test(`introduces a ${plane} CA that the user has named, by a rotation`, async () => {
    const run = await start();
    run.sim.certificates.isForeignCaAllowed = true;
    run.annotate({ [annotations.trustedCas]: foreignFingerprint.toUpperCase().replace(/..(?!$)/g, "$&:") });
    overwriteSecret(run.sim.api, ca, "CA", "removed");
    await settle(run, plane);
    assert.equal(factOf(run, `${run.sim.podNames()[0]}-${plane}-tls`).signer, foreignFingerprint);
  });
}

test("removes a CA that was appended to the CA Secret without a rotation, unless the user has named it", async () => {
  const run = await start();
  overwriteSecret(run.sim.api, "c-client-ca", "appended CA");
  await run.reconcileUntilIdle();
  assert.ok(isRemoved(run) && run.isReady());
  await run.runFor(15);
  run.sim.certificates.isForeignCaAllowed = true;
  run.annotate({ [annotations.trustedCas]: foreignFingerprint });
  overwriteSecret(run.sim.api, "c-client-ca", "appended CA");
  await run.runFor(15);
  assert.ok(casOfSecret(run, "c-binding").includes(foreignFingerprint) && run.isReady());
});

for (const [pattern, type] of [
  [/^c-client-tls/, "CertificatesReady"],
  [/^c-operator-tls/, "CertificatesReady"],
  [/^c-0-.*-peer-tls/, "CertificatesReady"],
  [/^c-peer-ca/, "CertificatesReady"],
  [/^c-client-ca/, "CertificatesReady"],
  [/^app-user-binding/, "BindingsReady"],
] as const) {
  test(`backs off, reports the writer and still replaces a member while ${pattern.source} is overwritten every second`, async () => {
    const run = await start();
    const name =
      run.sim.api.all("secrets").find(({ metadata }) => pattern.test(metadata.name))?.metadata.name ?? "";
    const fight = async (seconds: number, isDone = () => false) => {
      for (let second = 0; second < seconds && !isDone(); second++) {
        if (casOfSecret(run, name)[0] !== foreignFingerprint)
          overwriteSecret(run.sim.api, name, "CA", "taken over");
        await run.runFor(1);
      }
    };
    await fight(100);
    const [changes, warnings] = [run.changes, run.warnings.length];
    await fight(600);
    assert.ok(run.changes - changes < 150, `${run.changes - changes} writes`);
    assert.ok(run.warnings.length - warnings <= 3, run.warnings.join("\n"));
    assert.equal(run.condition(type)?.reason, "Overwritten");
    assert.match(
      run.condition(type)?.message ?? "",
      new RegExp(`cert-manager \\(Certificate shop\\) keeps overwriting Secret \\S*${name}`),
    );
    const victim = run.sim.podNames()[1] ?? "";
    const isReplaced = () => run.sim.api.get("etcdlikemembers", victim) === undefined;
    run.sim.wipe(victim);
    await fight(90, isReplaced);
    assert.ok(isReplaced(), run.condition("Progressing")?.message);
    await until(run, () => run.isReady() && run.condition(type)?.status === "True" && isRemoved(run));
  });
}

test("keeps no more than eight CAs while one after another is lost", async () => {
  const run = await start();
  for (let round = 0; round < 12; round++) {
    run.sim.api.erase("secrets", "c-client-ca");
    await run.runFor(2);
  }
  assert.equal(casOfSecret(run, "c-binding").length, 8);
  await settle(run, "client");
});

const recreations: Readonly<Record<string, (run: Run, meanwhile: () => void) => Promise<void>>> = {
  "an orphaning": async (run, meanwhile) => {
    await run.recreateWithOrphans();
    meanwhile();
  },
  "a Velero restore": async (run, meanwhile) => {
    const restore = backUpAndDelete(run.sim.api);
    run.sim.stopAll();
    await restore("secrets", "services", "etcdlikeclusters");
    meanwhile();
    await run.runFor(3);
    await restore("etcdlikemembers", "etcdlikeusers");
  },
};

for (const [what, recreate] of Object.entries(recreations)) {
  test(`the record survives ${what}`, async () => {
    const run = await start();
    await recreate(run, () => {
      run.restartOperator();
      overwriteSecret(run.sim.api, "c-client-ca", "CA");
      overwriteSecret(run.sim.api, "c-client-tls", "leaf");
    });
    await settle(run, "client");
    assert.ok(isRemoved(run));
  });
}

test("a stale copy on one PVC does not bring back a retired CA", async () => {
  const run = await start();
  run.annotate({ [annotations.rotateAuthorities]: "1" });
  await until(run, () => phaseOf(run, "client") === "Retiring");
  const [stale, backup] = [
    run.sim.api.all("persistentvolumeclaims")[0]?.metadata,
    secretOf(run, "c-client-tls"),
  ];
  await settle(run, "client");
  const trusted = casOfSecret(run, "c-binding");
  await run.recreateWithOrphans();
  run.sim.api.edit("persistentvolumeclaims", stale?.name ?? "", {
    metadata: { annotations: stale?.annotations },
  });
  run.sim.api.edit("secrets", "c-client-tls", { data: backup["data"] });
  await run.until(() => run.isReady());
  assert.deepEqual([casOfSecret(run, "c-binding"), casOfSecret(run, "c-client-tls")], [trusted, trusted]);
});

test("a new cluster does not trust the CA of a deleted one whose PVCs and users are left", async () => {
  const run = await start();
  run.set({ storage: { reclaimPolicy: "Retain" } });
  await run.runFor(2);
  const [old = ""] = casOfSecret(run, "c-client-ca");
  run.sim.certificates.skipTrustChecksUntilMs = Number.POSITIVE_INFINITY;
  await run.recreate();
  await run.runFor(5);
  assert.equal(phaseOf(run, "client"), "Steady");
  assert.ok(!casOfSecret(run, "c-client-ca").includes(old));
});

function upgradeFrom050(run: Run): void {
  mountCasFromSecrets(run);
  removeTrustRecord(run);
}

test("takes the record from the CA Secrets after an upgrade, and changes no Pod or Secret", async () => {
  const run = await start();
  upgradeFrom050(run);
  const versionsOf = () =>
    ["pods", "secrets"]
      .flatMap((plural) => run.sim.api.all(plural))
      .map(({ metadata }) => metadata.resourceVersion);
  const before = versionsOf();
  await run.runFor(20);
  assert.deepEqual([versionsOf(), run.warnings, run.isReady()], [before, [], true]);
  assert.deepEqual(run.cluster().status?.certificates?.[1]?.trust?.trusted, casOfSecret(run, "c-client-ca"));
});

for (const phase of ["Introducing", "Retiring"]) {
  test(`reports a CA that operator 0.5.0 has adopted in phase ${phase}, and removes it at once when told to`, async () => {
    const run = await start();
    const { api } = run.sim;
    run.sim.certificates.isForeignCaAllowed = true;
    run.sim.certificates.skipTrustChecksUntilMs = Number.POSITIVE_INFINITY;
    upgradeFrom050(run);
    if (phase === "Introducing") overwriteSecret(api, "c-client-tls", "leaf");
    const own = textOf(secretOf(run, "c-client-ca") as Secret, "ca.crt");
    for (const { metadata } of api.all("secrets"))
      if (!metadata.name.includes("-peer-") && !metadata.name.endsWith("-login"))
        api.edit("secrets", metadata.name, { data: encodeData({ "ca.crt": own + foreignCa.certPem }) });
    api.edit("secrets", "c-client-ca", {
      metadata: { annotations: { [annotations.authorityPhase]: phase } },
    });
    const pods = podUidsOf(run);
    await run.runFor(5);
    assert.equal(reasonOf(run), "TrustUnknown");
    assert.ok(
      messageOf(run).includes(foreignFingerprint) &&
        !messageOf(run).includes(casOf(own)[0]?.fingerprint ?? ""),
    );
    run.annotate({ [annotations.distrustedCas]: foreignFingerprint });
    await run.reconcileUntilIdle();
    assert.deepEqual(
      [isRemoved(run), phaseOf(run, "client"), run.isReady(), podUidsOf(run)],
      [true, "Steady", true, pods],
    );
    assert.equal(factOf(run, "c-binding").signer, casOf(own)[0]?.fingerprint);
  });
}

test("asks which CAs to trust if there is neither a record nor a CA Secret, and then replaces the CA", async () => {
  const run = await start();
  const [own = ""] = casOfSecret(run, "c-client-ca");
  upgradeFrom050(run);
  run.sim.api.erase("secrets", "c-client-ca");
  overwriteSecret(run.sim.api, "c-client-tls", "leaf");
  await run.runFor(30);
  assert.equal(reasonOf(run), "TrustUnknown");
  assert.ok([own, foreignFingerprint].every((one) => messageOf(run).includes(one)));
  assert.equal(run.condition("Available")?.status, "True");
  run.annotate({ [annotations.trustedCas]: own, [annotations.distrustedCas]: foreignFingerprint });
  await settle(run, "client");
  assert.ok(isRemoved(run));
});

test("stops trusting the CA that signs at once if the user distrusts it", async () => {
  const run = await start();
  const [old = ""] = casOfSecret(run, "c-client-ca");
  run.sim.certificates.skipTrustChecksUntilMs = Number.POSITIVE_INFINITY;
  run.annotate({ [annotations.distrustedCas]: old });
  await run.reconcileUntilIdle();
  const inPods = run.sim.pods.all.flatMap(({ metadata }) =>
    fingerprintsOf(casOf(metadata.annotations?.[annotations.clientCaBundle])),
  );
  assert.deepEqual([...new Set(inPods)], casOfSecret(run, "c-binding"));
  assert.ok(!inPods.includes(old) && run.isReady());
});

const casOfPods = (run: Run) => [
  ...new Set(
    run.sim.pods.all.flatMap(({ metadata }) =>
      fingerprintsOf(casOf(metadata.annotations?.[annotations.clientCaBundle])),
    ),
  ),
];
const recordOf = (run: Run) => run.cluster().status?.certificates?.[1]?.trust;

/** Lets another controller overwrite NAME-client-tls again after each correction. */
async function contestClientSecret(run: Run, seconds: number, isDone = () => false): Promise<void> {
  for (let second = 0; second < seconds && !isDone(); second++) {
    if (casOfSecret(run, "c-client-tls")[0] !== foreignFingerprint)
      overwriteSecret(run.sim.api, "c-client-tls", "leaf", "taken over");
    await run.runFor(1);
  }
}

/** Creates a cluster a minute later, in a namespace that only has these Secrets of `before`. */
function startWithSecretsOf(before: Run, names: readonly string[]): Run {
  const run = new Run({ spec: { tls: before.cluster().spec.tls } });
  run.sim.tick((before.sim.nowMs - run.sim.nowMs) / 1_000 + 60);
  const creationTimestamp = new Date(run.sim.nowMs).toISOString();
  run.sim.api.edit("etcdlikeclusters", "c", { metadata: { creationTimestamp } });
  for (const name of names) restoreSecret(run.sim.api, secretOf(before, name));
  return run;
}

for (const decision of ["trustedCas", "distrustedCas"] as const) {
  test(`a new cluster leaves a CA Secret that it finds unchanged until its CA is in ${annotations[decision]}`, async () => {
    const before = await start();
    overwriteSecret(before.sim.api, "c-client-ca", "CA");
    const run = startWithSecretsOf(before, ["c-client-ca"]);
    await run.runFor(30);
    assert.deepEqual([reasonOf(run), recordOf(run), run.sim.podNames()], ["TrustUnknown", undefined, []]);
    assert.ok(messageOf(run).includes(foreignFingerprint));
    assert.deepEqual(secretOf(run, "c-client-ca")["data"], secretOf(before, "c-client-ca")["data"]);
    const isNamed = decision === "trustedCas";
    run.sim.certificates.isForeignCaAllowed = isNamed;
    run.annotate({ [annotations[decision]]: foreignFingerprint });
    await run.until(() => run.isReady());
    assert.equal(factOf(run, "c-binding").signer === foreignFingerprint, isNamed);
  });
}

test("a new cluster does not trust a CA that operator 0.5.0 has added to a restored CA Secret", async () => {
  const before = await start();
  const [own = ""] = casOfSecret(before, "c-client-ca");
  overwriteSecret(before.sim.api, "c-client-ca", "appended CA");
  before.sim.api.edit("secrets", "c-client-ca", {
    metadata: { annotations: { [annotations.authorityPhase]: "Introducing" } },
  });
  const run = startWithSecretsOf(before, ["c-client-ca"]);
  run.annotate({ [annotations.trustedCas]: own });
  await run.until(() => run.isReady());
  assert.deepEqual([recordOf(run)?.trusted, casOfPods(run), isRemoved(run)], [[own], [own], true]);
});

test("replaces its first CAs without asking if it has stopped before it recorded them", async () => {
  const run = new Run({ spec: { tls: (await start()).cluster().spec.tls, replicas: 0 } });
  await run.reconcileUntilIdle();
  for (const name of ["c-operator-tls", "c-client-tls"]) run.sim.api.erase("secrets", name);
  removeTrustRecord(run);
  run.set({ replicas: 3 });
  await run.until(() => run.isReady());
});

test("takes the record from PVCs that are restored after an overwritten CA Secret and the cluster object", async () => {
  const run = await start();
  const { api } = run.sim;
  const [own = ""] = casOfSecret(run, "c-client-ca");
  overwriteSecret(api, "c-client-ca", "CA");
  const restore = backUpAndDelete(api);
  const pvcs = api.all("persistentvolumeclaims");
  for (const { metadata } of pvcs) api.drop("persistentvolumeclaims", metadata.name);
  run.sim.stopAll();
  run.restartOperator();
  await restore("secrets", "services", "etcdlikeclusters");
  await run.runFor(4);
  assert.deepEqual([reasonOf(run), recordOf(run)], ["TrustUnknown", undefined]);
  for (const body of pvcs) {
    await api.request({ method: "POST", path: "/api/v1/namespaces/default/persistentvolumeclaims", body });
    // The simulated disks are found by the UID of their PVC.
    api.edit("persistentvolumeclaims", body.metadata.name, { metadata: { uid: body.metadata.uid } });
  }
  await restore("etcdlikemembers", "etcdlikeusers");
  await until(run, () => run.condition("Available")?.status === "True" && isRemoved(run));
  assert.ok(casOfPods(run).includes(own));
  assert.equal(run.sim.podNames().length, 3);
});

test("a newer record on the members' PVCs overrules the status", async () => {
  const run = await start();
  const { certificates } = run.cluster().status ?? {};
  run.annotate({ [annotations.rotateAuthorities]: "1" });
  await settle(run, "client");
  const record = recordOf(run);
  run.sim.api.edit("etcdlikeclusters", "c", { status: { certificates } });
  run.restartOperator();
  await run.runFor(5);
  assert.deepEqual([recordOf(run), run.isReady()], [record, true]);
});

test("starts no member whose Secret has only CAs that the record lacks", async () => {
  const run = await start();
  run.set({ replicas: 0 });
  await run.until(() => run.sim.podNames().length === 0);
  for (const { metadata } of run.sim.api.all("secrets"))
    if (!metadata.name.includes("-peer-") && !metadata.name.endsWith("-login"))
      overwriteSecret(run.sim.api, metadata.name, "leaf");
  run.set({ replicas: 3 });
  await run.runFor(20);
  assert.deepEqual([reasonOf(run), run.sim.podNames()], ["TrustUnknown", []]);
});

test("stops trusting a distrusted CA and replaces a member while another Secret is being overwritten", async () => {
  const run = await start();
  const [old = ""] = casOfSecret(run, "c-client-ca");
  run.sim.certificates.skipTrustChecksUntilMs = Number.POSITIVE_INFINITY;
  await contestClientSecret(run, 20);
  run.annotate({ [annotations.distrustedCas]: old });
  await contestClientSecret(run, 2);
  assert.deepEqual(casOfPods(run), casOfSecret(run, "c-client-ca"));
  assert.ok(!casOfPods(run).includes(old));
  assert.equal(reasonOf(run), "Overwritten");
  await contestClientSecret(run, 130);
  const victim = run.sim.podNames()[1] ?? "";
  const isReplaced = () => run.sim.api.get("etcdlikemembers", victim) === undefined;
  run.sim.wipe(victim);
  await contestClientSecret(run, 90, isReplaced);
  assert.ok(isReplaced());
});

for (const [what, phase] of [
  ["no phase", null],
  ["the phase Steady", "Steady"],
] as const) {
  test(`keeps the old CA for a whole period if the CA Secret is applied again with ${what} while it retires`, async () => {
    const run = await start();
    const [old = ""] = casOfSecret(run, "c-client-ca");
    run.annotate({ [annotations.rotateAuthorities]: "1" });
    await until(run, () => phaseOf(run, "client") === "Retiring");
    await run.runFor(2);
    const { signer } = factOf(run, "c-client-ca");
    const certPem = textOf(secretOf(run, "c-client-ca") as Secret, "tls.crt") ?? "";
    run.sim.api.edit("secrets", "c-client-ca", {
      data: encodeData({ "ca.crt": certPem }),
      metadata: { annotations: { [annotations.authorityPhase]: phase } },
    });
    await run.runFor(200);
    assert.deepEqual([phaseOf(run, "client"), casOfPods(run).includes(old)], ["Retiring", true]);
    await settle(run, "client");
    assert.deepEqual(casOfPods(run), [signer]);
  });
}

test("renews the certificates before they expire although an overwritten Secret holds up the replacement of a lost CA", async () => {
  const run = await start();
  const expiryMsOf = () => factOf(run, `${run.sim.podNames()[0]}-client-tls`).certificate?.notAfterMs ?? 0;
  const expiryMs = expiryMsOf();
  run.sim.certificates.skipTrustChecksUntilMs = Number.POSITIVE_INFINITY;
  await contestClientSecret(run, 20);
  run.sim.api.erase("secrets", "c-client-ca");
  await contestClientSecret(run, 30);
  run.sim.tick((expiryMs - run.sim.nowMs) / 1_000 - 3_700);
  await contestClientSecret(run, 30);
  assert.equal(phaseOf(run, "client"), "Introducing");
  await contestClientSecret(run, 100);
  assert.equal(phaseOf(run, "client"), "Retiring");
  assert.ok(expiryMsOf() > expiryMs);
});

test("says why it replaces a named CA that expires within 90 days", async () => {
  const run = await start();
  const validity = { notBeforeMs: run.sim.nowMs, notAfterMs: run.sim.nowMs + 30 * 86_400_000 };
  const { certPem, keyPem } = await createPki().createCa("own", validity);
  run.annotate({ [annotations.trustedCas]: fingerprintsOf(casOf(certPem)).join() });
  run.sim.api.edit("secrets", "c-client-ca", { data: encodeData({ "tls.crt": certPem, "tls.key": keyPem }) });
  await run.runFor(2);
  assert.match(run.warnings.join(), /holds a CA that expires within 90 days/);
});
