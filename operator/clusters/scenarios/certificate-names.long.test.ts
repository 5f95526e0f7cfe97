// Tests certificates that the cluster's own CA has signed for other names, as a cert-manager CA Issuer with its key does.
import assert from "node:assert/strict";
import { X509Certificate } from "node:crypto";
import { test } from "node:test";
import { createPki } from "../../../node/common/pki/issuer.ts";
import type { CertificateRequest } from "../../../node/common/pki/port.ts";
import { memberHostsOf } from "../../model/tls-names.ts";
import type { Run } from "../testing/run.ts";
import { secretOf, start } from "../testing/tls-scenarios.ts";
import { encodeData, filesOf, type Secret } from "../tls/secrets.ts";

type Names = Pick<CertificateRequest, "commonName" | "hosts">;

const filesIn = (run: Run, name: string) => filesOf(secretOf(run, name) as Secret);

function namesIn(run: Run, name: string) {
  const { subject, subjectAltName } = new X509Certificate(filesIn(run, name).certPem);
  return { subject, subjectAltName };
}

async function overwriteWithOwnCa(run: Run, name: string, names: Names): Promise<void> {
  const ca = filesIn(run, name.endsWith("-peer-tls") ? "c-peer-ca" : "c-client-ca");
  const validity = { notBeforeMs: run.sim.nowMs - 1_000, notAfterMs: run.sim.nowMs + 90 * 86_400_000 };
  const { certPem, keyPem } = await createPki().issue(ca, { ...names, ...validity });
  run.sim.api.edit("secrets", name, { data: encodeData({ "tls.crt": certPem, "tls.key": keyPem }) });
}

test("issues a certificate again if its common name or its hosts are not the requested ones", async () => {
  const run = await start();
  const [first = "", second = "", third = ""] = run.sim.podNames();
  const hostsOf = (member: string) => memberHostsOf(run.cluster(), "client", member);
  const overwrites: Readonly<Record<string, Names>> = {
    "c-client-tls": { commonName: "root", hosts: [] },
    "c-operator-tls": { commonName: "", hosts: [] },
    "app-user-tls": { commonName: "app", hosts: ["c-client"] },
    [`${first}-peer-tls`]: { commonName: first, hosts: ["shop.example.com"] },
    [`${first}-client-tls`]: { commonName: "root", hosts: hostsOf(first) },
    [`${second}-client-tls`]: { commonName: second, hosts: hostsOf(second).slice(1) },
    [`${third}-client-tls`]: { commonName: third, hosts: [...hostsOf(third), "10.0.0.1"] },
  };
  for (const [name, names] of Object.entries(overwrites)) {
    const before = namesIn(run, name);
    await overwriteWithOwnCa(run, name, names);
    run.restartOperator();
    await run.reconcileUntilIdle();
    assert.deepEqual(namesIn(run, name), before, name);
    assert.match(
      run.warnings.join("\n"),
      new RegExp(`^Overwritten: correcting Secret ${name}\\b.*other names`, "m"),
    );
  }
});

test("copies no certificate with another common name into a binding, and reports its writer", async () => {
  for (const [source, binding] of [
    ["app-user-tls", "app-user-binding"],
    ["c-client-tls", "c-binding"],
  ] as const) {
    const run = await start();
    const before = namesIn(run, binding);
    for (let count = 0; count < 2; count++) {
      await overwriteWithOwnCa(run, source, { commonName: "root", hosts: [] });
      await run.reconcileUntilIdle();
      assert.deepEqual(namesIn(run, binding), before);
    }
    assert.equal(run.condition("CertificatesReady")?.reason, "Overwritten");
    assert.equal(run.condition("BindingsReady")?.status, "False");
  }
});

test("keeps its own certificates, however their hosts and user names are written", async () => {
  const run = await start();
  const addresses = ["2001:DB8:0:0::0001", "::ffff:192.0.2.1", "::", "127.0.0.1", "192.0.2.7"];
  const hosts = [...addresses, "*.Example.com", "localhost", "010.1.1.1", "a:b"];
  run.set({ tls: { client: { hosts } } });
  const names = ["a,CN=root", "a+b", "#41", 'say "hi"', "back\\slash", " jürgen ", "system:node@example"];
  for (const [index, name] of names.entries()) {
    const spec = { name, authentication: "Certificate", roles: [], adopt: false };
    await run.declare("etcdlikeusers", `user${index}`, spec);
  }
  await run.runFor(5);
  assert.match(namesIn(run, `${run.sim.podNames()[0]}-client-tls`).subjectAltName ?? "", /192\.0\.2\.7/);
  for (const [index, name] of names.entries()) {
    const { subject } = new X509Certificate(
      filesIn(run, `user${index}-user-binding`).certPem,
    ).toLegacyObject();
    assert.deepEqual({ ...subject }, { CN: name });
  }
  const before = run.sim.api.all("secrets");
  run.restartOperator();
  await run.runFor(5);
  assert.deepEqual(run.sim.api.all("secrets"), before);
});
