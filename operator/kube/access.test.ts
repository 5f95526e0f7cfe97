// Tests the transport with the in-cluster configuration of client-node, whose behaviour the operator relies on.
import assert from "node:assert/strict";
import { once } from "node:events";
import { mkdirSync, writeFileSync } from "node:fs";
import { createServer } from "node:https";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { KubeConfig } from "@kubernetes/client-node";
import { createPki } from "../../node/common/pki/issuer.ts";
import { scratchDir } from "../../node/lib/testing/scratch.ts";
import { createTransport } from "./transport.ts";

function setEnvironment(t: TestContext, values: Readonly<Record<string, string>>): void {
  const before = { ...process.env };
  Object.assign(process.env, values);
  t.after(() => {
    for (const name of Object.keys(values)) {
      if (before[name] === undefined) delete process.env[name];
      else process.env[name] = before[name];
    }
  });
}

test("finds the API server from KUBERNETES_SERVICE_HOST and KUBERNETES_SERVICE_PORT", (t) => {
  const config = new KubeConfig();
  const servers = [
    ["10.0.0.1", "443", "https://10.0.0.1:443"],
    ["fd00::1", "6443", "https://[fd00::1]:6443"],
    ["10.0.0.1", "8080", "http://10.0.0.1:8080"],
  ] as const;
  for (const [host, port, server] of servers) {
    setEnvironment(t, { KUBERNETES_SERVICE_HOST: host, KUBERNETES_SERVICE_PORT: port });
    config.loadFromCluster(scratchDir(t));
    assert.equal(config.getCurrentCluster()?.server, server);
  }
});

test("picks up a rotated token and CA within a minute, also with a newline after the token and a damaged CA first", async (t) => {
  const root = scratchDir(t);
  const dir = join(root, "var/run/secrets/kubernetes.io/serviceaccount");
  mkdirSync(dir, { recursive: true });
  const server = createServer((request, response) =>
    response.setHeader("connection", "close").end(JSON.stringify(request.headers.authorization)),
  );
  await once(server.listen(0, "127.0.0.1"), "listening");
  t.after(() => server.close());
  const rotate = async (token: string, { ending = "", damagedCa = "" } = {}) => {
    const pki = createPki();
    const validity = { notBeforeMs: Date.now() - 3_600_000, notAfterMs: Date.now() + 3_600_000 };
    const ca = await pki.createCa(token, validity);
    const leaf = await pki.issue(ca, { ...validity, commonName: "api", hosts: ["127.0.0.1"] });
    server.setSecureContext({ cert: leaf.certPem, key: leaf.keyPem });
    writeFileSync(join(dir, "token"), token + ending);
    writeFileSync(join(dir, "ca.crt"), damagedCa + ca.certPem);
  };
  const port = String((server.address() as AddressInfo).port);
  setEnvironment(t, { KUBERNETES_SERVICE_HOST: "127.0.0.1", KUBERNETES_SERVICE_PORT: port });
  await rotate("first");
  const config = new KubeConfig();
  config.loadFromCluster(root);
  const client = createTransport(config, { userAgent: "test" });
  assert.equal(await client.request({ method: "GET", path: "/" }), "Bearer first");
  await rotate("second", {
    ending: "\n",
    damagedCa: "-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n",
  });
  t.mock.timers.enable({ apis: ["Date"], now: Date.now() + 61_000 });
  assert.equal(await client.request({ method: "GET", path: "/" }), "Bearer second");
});
