// Rotates all certificates and CAs, loses the client CA and overwrites Secrets of a cluster with mutual TLS for peers and clients, on real
// nodes and under continuous write load.
import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { connect } from "node:tls";
import { createPki } from "../../node/common/pki/issuer.ts";
import {
  applyObjects,
  condition,
  endpoints,
  firstCluster,
  kubectl,
  pods,
  readTlsCredentials,
  status,
  untilReady,
  verifyLoad,
} from "./first-cluster.ts";
import { installOperator } from "./install.ts";
import { ClientLoad, type TlsCredentials } from "./load.ts";
import { namespace } from "./namespaces.ts";
import { minutes, poll } from "./poll.ts";

const fingerprint = /^[0-9A-F:]{95}$/;

let load: ClientLoad | undefined;

before(() => installOperator());
after(() => load?.stop());

/** Connects with these credentials. Returns the fingerprint of the member's certificate, or the error message. */
function servedFingerprint(
  host: string,
  port: number,
  { caPem, certPem, keyPem, serverName: name }: TlsCredentials,
): Promise<string> {
  return new Promise((resolve) => {
    const socket = connect(
      // In TLS 1.3, a client learns that its certificate was rejected only after the handshake.
      {
        ...{ host, port, servername: name, ca: caPem, cert: certPem, key: keyPem },
        maxVersion: "TLSv1.2",
        timeout: 10_000,
      },
      () => {
        resolve(socket.getPeerCertificate().fingerprint256);
        socket.destroy();
      },
    );
    socket.on("timeout", () => socket.destroy(new Error("no response")));
    socket.on("error", (error) => resolve(error.message));
  });
}

/** Returns the fingerprints of every member's certificates, on the client port and on the peer port. */
async function allServedFingerprints(): Promise<string[]> {
  const client = await readTlsCredentials();
  const found: string[] = [];
  for (const { metadata, status: podStatus } of await pods()) {
    const { name } = metadata;
    const peer = {
      ...(await readTlsCredentials(`${name}-peer-tls`)),
      serverName: `${name}.first-peer.${namespace}.svc`,
    };
    found.push(
      await servedFingerprint(podStatus.podIP ?? "", 2379, client),
      await servedFingerprint(podStatus.podIP ?? "", 2380, peer),
    );
  }
  return found;
}

async function podUids(): Promise<string[]> {
  return (await pods()).map((pod) => pod.metadata.uid);
}

test("a cluster with mutual TLS between members and for clients is Ready", async (t) => {
  const sinceMs = performance.now();
  await applyObjects(
    firstCluster({ tls: { client: { mode: "Mutual" }, rotation: { caOverlapSeconds: 300 } } }),
  );
  await untilReady(t, "three members", sinceMs);
  assert.equal(await condition("CertificatesReady"), "True");
  for (const text of await allServedFingerprints()) assert.match(text, fingerprint);
  load = await ClientLoad.start(endpoints, readTlsCredentials);
});

test("the client port rejects a peer certificate, and the peer port rejects a client certificate", async () => {
  const [pod] = await pods();
  assert.ok(pod);
  const [client, peer] = [
    await readTlsCredentials(),
    await readTlsCredentials(`${pod.metadata.name}-peer-tls`),
  ];
  const host = pod.status.podIP ?? "";
  assert.match(await servedFingerprint(host, 2379, client), fingerprint);
  assert.doesNotMatch(
    await servedFingerprint(host, 2379, { ...peer, caPem: client.caPem, serverName: client.serverName }),
    fingerprint,
  );
  const name = `${pod.metadata.name}.first-peer.${namespace}.svc`;
  const asPeer = { ...client, caPem: peer.caPem, serverName: name };
  assert.doesNotMatch(await servedFingerprint(host, 2380, asPeer), fingerprint);
});

test("members serve renewed certificates without a restart", async (t) => {
  const [before, uids] = [await allServedFingerprints(), await podUids()];
  const sinceMs = performance.now();
  await kubectl("annotate", "elc", "first", "-n", namespace, "etcdlike.io/rotate-certificates=1");
  await poll("every member serves a new certificate on both ports", async () =>
    (await allServedFingerprints()).every((now, i) => fingerprint.test(now) && now !== before[i]),
  );
  await untilReady(t, "renewed everywhere", sinceMs);
  assert.deepEqual(await podUids(), uids);
});

test("a restarted member rejoins with the renewed certificates", async (t) => {
  const [victim] = await pods();
  assert.ok(victim);
  const sinceMs = performance.now();
  await kubectl("delete", "pod", victim.metadata.name, "-n", namespace, "--wait=false");
  await untilReady(t, "with another Pod", sinceMs, async () => {
    const now = (await pods()).find((pod) => pod.metadata.name === victim.metadata.name);
    return now !== undefined && now.metadata.uid !== victim.metadata.uid;
  });
});

test("rotates the CAs without a restart", async (t) => {
  const [before, uids] = [await readTlsCredentials(), await podUids()];
  const sinceMs = performance.now();
  await kubectl("annotate", "elc", "first", "-n", namespace, "etcdlike.io/rotate-authorities=1");
  const phases = () => status("certificates[*].authorityPhase");
  await poll("both CAs are being rotated", async () => (await phases()) === "Introducing Introducing");
  await poll("both CAs are rotated", async () => (await phases()) === "Steady Steady", 25 * minutes);
  await untilReady(t, "CAs rotated", sinceMs);
  await poll("members trust only the new CAs", async () => {
    const old = { ...before, caPem: (await readTlsCredentials()).caPem };
    const results = await Promise.all(
      (await pods()).map(({ status: podStatus }) => servedFingerprint(podStatus.podIP ?? "", 2379, old)),
    );
    return results.every((text) => !fingerprint.test(text));
  });
  assert.deepEqual(await podUids(), uids);
  for (const text of await allServedFingerprints()) assert.match(text, fingerprint);
});

test("replaces a deleted client CA, and a client that reloads its Secret never fails to connect", async (t) => {
  const [before, peerCa] = [await readTlsCredentials(), await readTlsCredentials("first-peer-ca")];
  const hosts = (await pods()).map((pod) => pod.status.podIP ?? "");
  const served = (client: TlsCredentials) =>
    Promise.all(hosts.map((host) => servedFingerprint(host, 2379, client)));
  const old = await served(before);
  const sinceMs = performance.now();
  await kubectl("delete", "secret", "first-client-ca", "-n", namespace);
  await poll("the loss is reported", async () => (await condition("CertificatesReady")) === "False");
  const failures: string[] = [];
  await poll(
    "every member serves a certificate of the new CA",
    async () => {
      const now = await served(await readTlsCredentials());
      failures.push(...now.filter((text) => !fingerprint.test(text)));
      return now.every((text, i) => text !== old[i]);
    },
    12 * minutes,
  );
  assert.deepEqual(failures, []);
  await untilReady(t, "client CA replaced", sinceMs);
  assert.notEqual((await readTlsCredentials()).certPem, before.certPem);
  assert.deepEqual(await readTlsCredentials("first-peer-ca"), peerCa);
});

test("another issuer's certificate in the clients' Secret is replaced, and its CA is never trusted", async () => {
  const pki = createPki();
  const validity = { notBeforeMs: Date.now() - 60 * minutes, notAfterMs: Date.now() + 60 * minutes };
  const ca = await pki.createCa("company", validity);
  const pair = await pki.issue(ca, { commonName: "root", hosts: [], ...validity });
  const hosts = (await pods()).map((pod) => pod.status.podIP ?? "");
  const [member] = await pods();
  const own = await readTlsCredentials();
  const write = (name: string, stringData: object) =>
    kubectl("patch", "secret", name, "-n", namespace, "-p", JSON.stringify({ stringData }));
  await write("first-client-tls", { "ca.crt": ca.certPem, "tls.crt": pair.certPem, "tls.key": pair.keyPem });
  await poll("the certificate is issued again", async () => (await readTlsCredentials()).caPem === own.caPem);
  // A kubelet needs up to two minutes to mount the overwritten Secret.
  const endMs = performance.now() + 2 * minutes;
  await poll("a member's Secret has been contested for two minutes", async () => {
    await write(`${member?.metadata.name}-client-tls`, { "ca.crt": own.caPem + ca.certPem });
    for (const host of hosts)
      assert.doesNotMatch(await servedFingerprint(host, 2379, { ...own, ...pair }), fingerprint);
    return performance.now() > endMs;
  });
  assert.equal(await condition("CertificatesReady", "reason"), "Overwritten");
});

test("no write failed, and none that was acknowledged is missing", async (t) => {
  assert.equal(await verifyLoad(t, load), 0);
});
