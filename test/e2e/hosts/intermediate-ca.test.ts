// A CA file may hold an intermediate without its root, as cert-manager writes it. Go accepts that, and OpenSSL only
// with a flag. Each of our clients has to accept it, and still reject a certificate of the intermediate's sibling.

import assert from "node:assert/strict";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { createServer } from "node:https";
import type { AddressInfo } from "node:net";
import { test } from "node:test";
import { MemberClient } from "../../../node/common/etcd-client/member-client.ts";
import { createTransport } from "../../../node/common/kube/transport.ts";
import { scratchDir } from "../../../node/lib/testing/scratch.ts";
import { RegistryClient } from "../../../node/network/discovery/registry-client.ts";
import { TestCa } from "../../../node/network/tls/testing/test-ca.ts";
import { GrpcMembers } from "../../../operator/member/grpc-members.ts";
import { startMember } from "../../tools/member.ts";
import { freePorts } from "../../tools/ports.ts";
import { runCommand } from "../support/command.ts";

const read = (path: string): string => readFileSync(path, "utf8");

test("clients accept an intermediate CA as their trust anchor", async (t) => {
  const root = await TestCa.create(scratchDir(t));
  const { issuer: ca } = await root.intermediate("issuing");
  const { issuer: sibling } = await root.intermediate("sibling");
  const { certFile, keyFile } = await ca.issue({ name: "tls", hosts: ["127.0.0.1", "m.test"] });

  const ports = await freePorts();
  const address = `127.0.0.1:${ports.client}`;
  const url = `https://${address}`;
  await startMember(t, {
    kind: "etcdlike",
    ports,
    flags: [
      ...["--listen-client-urls", url, "--advertise-client-urls", url],
      ...["--cert-file", certFile, "--key-file", keyFile, "--trusted-ca-file", ca.caFile],
    ],
  });
  const web = createServer({ cert: read(certFile), key: read(keyFile) }, ({ method, url }, response) => {
    if (url === "/version") response.end("{}");
    else if (method === "DELETE") response.writeHead(204).end();
    else response.writeHead(404).end("<Error><Code>NoSuchKey</Code></Error>");
  });
  await once(web.listen(0, "127.0.0.1"), "listening");
  t.after(() => web.close().closeAllConnections());
  const server = `https://127.0.0.1:${(web.address() as AddressInfo).port}`;

  const clients: Readonly<Record<string, (caFile: string) => Promise<unknown>>> = {
    "the backup agent connecting to a member": (caFile) => {
      const client = new MemberClient(url, { tls: { caFile, certFile, keyFile }, login: undefined });
      return client.status().finally(() => client.close());
    },
    "the backup agent connecting to object storage": async (caFile) => {
      const env = { NODE_EXTRA_CA_CERTS: caFile, AWS_ACCESS_KEY_ID: "id", AWS_SECRET_ACCESS_KEY: "secret" };
      const args = [
        "snapshot",
        "delete",
        "s3://bucket/key",
        "--ignore-missing",
        `--s3-endpoint=${server}`,
        "--s3-path-style",
      ];
      const { code, stderr } = await runCommand(args, { env, timeoutMs: 120_000 });
      assert.equal(code, 0, stderr);
    },
    discovery: (caFile) => {
      const client = new RegistryClient({
        ...{ kind: "service", token: "t", endpoints: [url], login: undefined },
        ...{
          dialTimeoutMs: 60_000,
          requestTimeoutMs: 60_000,
          keepaliveTimeMs: 60_000,
          keepaliveTimeoutMs: 60_000,
        },
        ...{ usesTls: true, checksCertificate: true, caFile, certFile, keyFile },
      });
      return client.get("a").finally(() => client.close());
    },
    "the operator connecting to a member": async (caFile) => {
      const members = new GrpcMembers();
      const tls = {
        caPem: read(caFile),
        certPem: read(certFile),
        keyPem: read(keyFile),
        serverName: "m.test",
      };
      const { probe } = await members.probeMember({ address, tls }).finally(() => members.close());
      assert.ok(probe.hasResponded);
    },
    "the operator connecting to the API server": (caFile) => {
      const access = {
        getCurrentCluster: () => ({ server }),
        applyToHTTPSOptions: async (options: object) => void Object.assign(options, { ca: read(caFile) }),
      };
      return createTransport(access, { userAgent: "test" }).request({ method: "GET", path: "/version" });
    },
  };
  for (const [name, connectWith] of Object.entries(clients)) {
    await t.test(`for ${name}`, async () => {
      await connectWith(ca.caFile);
      await assert.rejects(connectWith(sibling.caFile));
    });
  }
});
