// TLS with real processes: etcdctl, clientv3, curl, and mixed clusters of etcd and etcdlike.

import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { type TestContext, test } from "node:test";
import { eventually } from "../../../node/lib/testing/eventually.ts";
import { scratchDir } from "../../../node/lib/testing/scratch.ts";
import { TestCa } from "../../../node/network/tls/testing/test-ca.ts";
import { type MemberKind, startMember } from "../../tools/member.ts";
import { freePorts } from "../../tools/ports.ts";
import { toolPath } from "../../tools/toolchain.ts";
import { Running } from "../support/command.ts";
import {
  createTlsFixture,
  curl,
  etcdctlAs,
  expectRejected,
  type Identity,
  secureFlags,
  startSecure,
} from "./support.ts";

const timeout = 240_000;
const campaign = "became pre-candidate";

test("etcdctl and curl share a TLS port that requires client certificates", { timeout }, async (t) => {
  const fixture = await createTlsFixture(t);
  const [member] = await startSecure(t, ["etcdlike"], () => secureFlags(fixture));
  assert.ok(member !== undefined);
  const url = `https://${member.endpoint}`;
  const known: Identity = { ca: fixture.ca.caFile, pair: fixture.client };
  assert.equal(await etcdctlAs(url, known, "put", "key", "value"), "OK\n");
  assert.equal(await etcdctlAs(url, known, "get", "key"), "key\nvalue\n");
  assert.match(await curl(known, `${url}/health`), /"health":"true"/);
  assert.match(await curl(known, `${url}/version`), /"etcdserver":"3\.6\./);
  await assert.rejects(curl({ ca: fixture.ca.caFile }, `${url}/health`));
  await expectRejected(url, { ca: fixture.ca.caFile });
});

test("the clientv3 checks pass over TLS", { timeout }, async (t) => {
  const fixture = await createTlsFixture(t);
  const [member] = await startSecure(t, ["etcdlike"], () => secureFlags(fixture));
  assert.ok(member !== undefined);
  const program = await toolPath("clientv3-checks");
  const files = [fixture.ca.caFile, fixture.client.certFile, fixture.client.keyFile];
  const run = new Running([program, `https://${member.endpoint}`, ...files], { timeoutMs: timeout });
  const { code, stdout, stderr } = await run.finished;
  assert.equal(code, 0, `${stdout}${stderr}`);
  assert.ok(stdout.trim().split("\n").length > 10, stdout);
});

test("etcd and etcdlike members form one cluster over TLS", { timeout }, async (t) => {
  const fixture = await createTlsFixture(t);
  const members = await startSecure(t, ["etcd", "etcdlike", "etcdlike"], () => secureFlags(fixture));
  await expectOneCluster(
    members.map(({ endpoint }) => `https://${endpoint}`),
    { ca: fixture.ca.caFile, pair: fixture.client },
  );
});

test("etcd and etcdlike members form one cluster with self-signed certificates (--auto-tls)", {
  timeout,
}, async (t) => {
  const flags = ["--auto-tls", "--peer-auto-tls"];
  const members = await startSecure(t, ["etcd", "etcdlike", "etcdlike"], () => flags);
  await expectOneCluster(
    members.map(({ endpoint }) => `https://${endpoint}`),
    {},
  );
});

test("a Unix socket serves TLS", { timeout }, async (t) => {
  const fixture = await createTlsFixture(t);
  const socket = `${scratchDir(t)}/client.sock`;
  await startMember(t, {
    kind: "etcdlike",
    readyTimeoutMs: timeout,
    flags: [
      ...["--listen-client-urls", `unixs://${socket}`, "--advertise-client-urls", "https://127.0.0.1:2379"],
      ...["--cert-file", fixture.server.certFile, "--key-file", fixture.server.keyFile],
      ...["--trusted-ca-file", fixture.ca.caFile, "--client-cert-auth"],
    ],
  });
  const known: Identity = { ca: fixture.ca.caFile, pair: fixture.client };
  const over = ["--unix-socket", socket, "https://127.0.0.1/health"];
  assert.match(await curl(known, ...over), /"health":"true"/);
  await assert.rejects(curl({ ca: fixture.ca.caFile }, ...over));
});

for (const kind of ["etcd", "etcdlike"] as const)
  test(`${kind} accepts only client certificates that are trusted, not revoked and have an allowed name`, {
    timeout,
  }, async (t) => {
    const fixture = await createTlsFixture(t);
    const stranger = await TestCa.create(scratchDir(t), "stranger");
    const crlFile = `${fixture.dir}/revoked.crl`;
    const good = await fixture.ca.issue({ name: "good", hosts: ["good.example"] });
    const revoked = await fixture.ca.issue({ name: "revoked", hosts: ["good.example"] });
    await fixture.ca.revoke(crlFile, [revoked.serial], "der");
    const { ca, server } = fixture;
    const [member] = await startSecure(t, [kind], () => [
      ...["--cert-file", server.certFile, "--key-file", server.keyFile],
      ...["--trusted-ca-file", ca.caFile, "--client-cert-auth", "--client-crl-file", crlFile],
      ...["--client-cert-allowed-hostname", "good.example"],
      ...["--peer-cert-file", server.certFile, "--peer-key-file", server.keyFile],
    ]);
    assert.ok(member !== undefined);
    const url = `https://${member.endpoint}`;
    const identityWith = (pair: Identity["pair"]): Identity =>
      pair === undefined ? { ca: ca.caFile } : { ca: ca.caFile, pair };
    await etcdctlAs(url, identityWith(good), "get", "key");
    const otherCa = await stranger.issue({ name: "good", hosts: ["good.example"] });
    const rejected: Readonly<Record<string, Identity>> = {
      "no certificate": identityWith(undefined),
      "a certificate of another CA": identityWith(otherCa),
      "a revoked certificate": identityWith(revoked),
      "a certificate of another name": identityWith(fixture.client),
      "a client that trusts another CA": { ca: stranger.caFile, pair: good },
    };
    await Promise.all(
      Object.entries(rejected).map(([what, identity]) => expectRejected(url, identity, what)),
    );
    await etcdctlAs(url, identityWith(good), "get", "key");
    await fixture.ca.revoke(crlFile, [revoked.serial, good.serial], "der");
    await expectRejected(url, identityWith(good), "revoked meanwhile");
  });

for (const kind of ["etcd", "etcdlike"] as const)
  test(`etcdlike rejects an ${kind} peer whose certificate has a common name that is not allowed`, {
    timeout,
  }, async (t) => {
    const fixture = await createTlsFixture(t);
    const peer = await fixture.ca.issue({ name: "peer", commonName: "member", hosts: ["127.0.0.1"] });
    const other = await fixture.ca.issue({ name: "other", commonName: "other", hosts: ["127.0.0.1"] });
    const flagsOf = (server: typeof peer): readonly string[] => [
      ...secureFlags({ ca: fixture.ca, server }),
      ...["--peer-cert-allowed-cn", "member"],
    ];
    const kinds: readonly MemberKind[] = ["etcdlike", kind];
    await startSecure(t, kinds, () => flagsOf(peer));
    await expectNoLeader(t, flagsOf(peer), kind, flagsOf(other));
  });

/** Checks that a write through any member can be read through every member. */
async function expectOneCluster(urls: readonly string[], identity: Identity): Promise<void> {
  for (const [i, url] of urls.entries()) await etcdctlAs(url, identity, "put", `from-${i}`, `${i}`);
  for (const url of urls) {
    const text = await etcdctlAs(url, identity, "get", "from-", "--prefix", "--print-value-only");
    const values = text.split("\n").filter((line) => line !== "");
    assert.deepEqual(
      values,
      urls.map((_, i) => String(i)),
    );
  }
}

/** Starts two members, of which the etcdlike member rejects the other's certificate. They must never elect a leader. */
async function expectNoLeader(
  t: TestContext,
  own: readonly string[],
  kind: MemberKind,
  theirs: readonly string[],
): Promise<void> {
  const ports = [await freePorts(), await freePorts()];
  const initial = ports.map(({ peer }, i) => `n${i}=https://127.0.0.1:${peer}`).join(",");
  const members = await Promise.all(
    [own, theirs].map(async (flags, i) => {
      const { client, peer } = ports[i] as (typeof ports)[number];
      const [clientUrl, peerUrl] = [`https://127.0.0.1:${client}`, `https://127.0.0.1:${peer}`];
      return startMember(t, {
        kind: i === 0 ? "etcdlike" : kind,
        ports: { client, peer },
        readyText: i === 0 ? "client certificate authentication failed" : campaign,
        flags: [
          ...["--name", `n${i}`, "--initial-cluster", initial],
          ...["--listen-client-urls", clientUrl, "--advertise-client-urls", clientUrl],
          ...["--listen-peer-urls", peerUrl, "--initial-advertise-peer-urls", peerUrl],
          ...flags,
        ],
      });
    }),
  );
  for (const { logFile } of members) {
    const log = () => readFileSync(logFile, "utf8");
    const campaigns = () => log().split(campaign).length;
    const before = campaigns();
    await eventually("two more elections fail", () => campaigns() >= before + 2);
    assert.doesNotMatch(log(), /elected leader/);
  }
}
