// The member features that a migration needs, against a real etcd with each kind of peer TLS: check-peers, the
// secondary peer listener, and blocking retired peer URLs.

import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { eventually } from "../../../node/lib/testing/eventually.ts";
import { scratchDir } from "../../../node/lib/testing/scratch.ts";
import { TestCa } from "../../../node/network/tls/testing/test-ca.ts";
import { etcdctl } from "../../tools/etcdctl.ts";
import { type Member, type MemberOptions, startMember } from "../../tools/member.ts";
import { freePorts } from "../../tools/ports.ts";
import { runCommand } from "../support/command.ts";

/** Creates a CA and a certificate, and returns their flags without a prefix. */
async function ownCa(t: TestContext): Promise<readonly string[]> {
  const ca = await TestCa.create(scratchDir(t));
  const { certFile, keyFile } = await ca.issue({ name: "peer", hosts: ["127.0.0.1"] });
  return [`cert-file=${certFile}`, `key-file=${keyFile}`, `trusted-ca-file=${ca.caFile}`];
}

const prefixed = (prefix: string, flags: readonly string[]) => flags.map((flag) => `--${prefix}${flag}`);

async function raftStateOf(member: Member): Promise<string | undefined> {
  return /"raftIndex":\d+,"raftTerm":\d+/.exec(
    await etcdctl(member, "endpoint", "status", "-w", "json"),
  )?.[0];
}

const sources: readonly (readonly [string, MemberOptions, (t: TestContext) => Promise<readonly string[]>])[] =
  [
    ["etcd 3.5 without peer TLS", { kind: "etcd", tool: "etcd-3.5" }, async () => []],
    ["etcd 3.6 with its own CA", { kind: "etcd" }, ownCa],
    ["etcd 3.7 with self-signed certificates", { kind: "etcd", tool: "etcd-3.7" }, async () => ["auto-tls"]],
    ["etcdlike without peer TLS", { kind: "etcdlike" }, async () => []],
  ];

for (const [name, options, flagsOf] of sources) {
  test(`an etcdlike member with its own peer CA joins and then replaces ${name}`, {
    timeout: 300_000,
  }, async (t) => {
    const tls = await flagsOf(t);
    const urlOf = (port: number, scheme = tls.length === 0 ? "http" : "https") =>
      `${scheme}://127.0.0.1:${port}`;
    const [ports, own, spare] = [await freePorts(), await freePorts(), await freePorts()];
    const [oldUrl, secondUrl, ownUrl] = [urlOf(ports.peer), urlOf(spare.peer), urlOf(own.peer, "https")];
    const urlFlags = [
      `--listen-peer-urls=${oldUrl}`,
      `--initial-advertise-peer-urls=${oldUrl}`,
      `--initial-cluster=default=${oldUrl}`,
    ];
    const old = await startMember(t, { ...options, ports, flags: [...urlFlags, ...prefixed("peer-", tls)] });
    await etcdctl(old, "put", "a", "1");

    const check = (peerUrl: string, advertised: string, seconds: number) =>
      runCommand([
        ...["check-peers", peerUrl, `--listen-url=${secondUrl}`, `--advertise-url=${advertised}`],
        ...[`--timeout-seconds=${seconds}`, ...prefixed("", tls)],
      ]);
    const before = await raftStateOf(old);
    assert.ok(before);
    const passed = await check(oldUrl, secondUrl, 30);
    assert.equal(passed.code, 0, passed.stderr);
    assert.match(
      (await check(oldUrl, urlOf(spare.client), 1)).stderr,
      /Error: the member at \S+ did not connect to/,
    );
    assert.match(
      (await check(urlOf(spare.client), secondUrl, 1)).stderr,
      /Error: cannot connect to \S+ .*ECONNREFUSED/,
    );
    assert.equal(await raftStateOf(old), before);

    const added = await etcdctl(old, "member", "add", "new", "--learner", `--peer-urls=${secondUrl}`);
    const id = /Member +(\w+) added/.exec(added)?.[1] ?? "";
    const flags = [
      ...[
        "--name=new",
        "--initial-cluster-state=existing",
        `--initial-cluster=default=${oldUrl},new=${secondUrl}`,
      ],
      ...[
        `--listen-peer-urls=${ownUrl}`,
        ...prefixed("peer-", await ownCa(t)),
        `--blocked-peer-urls=${oldUrl}`,
      ],
      ...[
        `--secondary-listen-peer-urls=${secondUrl}`,
        `--secondary-peer-urls=${oldUrl}`,
        ...prefixed("secondary-peer-", tls),
      ],
    ];
    const joined = await startMember(t, { kind: "etcdlike", ports: own, flags });
    const succeeds = (member: Member, ...args: string[]) =>
      eventually(args.join(" "), () =>
        etcdctl(member, "--command-timeout=5s", ...args).then(Boolean, () => false),
      );
    await succeeds(old, "member", "promote", id);
    await succeeds(old, "move-leader", id);
    // etcd forwards this request to the leader's peer URL.
    assert.match(await etcdctl(old, "lease", "timetolive", "1"), /already expired/);
    const oldId = /^(\w+), started, default/m.exec(await etcdctl(old, "member", "list"))?.[1] ?? "";
    await succeeds(joined, "member", "remove", oldId);
    await etcdctl(joined, "member", "update", id, `--peer-urls=${ownUrl}`);
    await assert.rejects(
      etcdctl(joined, "member", "add", "default", `--peer-urls=${oldUrl}`),
      /--blocked-peer-urls lists it/,
    );
    await etcdctl(joined, "put", "b", "2");
    assert.equal(await etcdctl(joined, "get", "a", "c", "--print-value-only"), "1\n2\n");
  });
}
