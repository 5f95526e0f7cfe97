// `--membership-manager`, with real members, etcdctl, and the curl commands of docs/hosts/clustering.md.

import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { readFile } from "node:fs/promises";
import { join } from "node:path";
import { test } from "node:test";
import { promisify } from "node:util";
import { eventually } from "../../../node/lib/testing/eventually.ts";
import { scratchDir } from "../../../node/lib/testing/scratch.ts";
import type { Message } from "../../conformance/messages.ts";
import { etcdctl, etcdctlLines } from "../../tools/etcdctl.ts";
import { startMember } from "../../tools/member.ts";
import { freePort, freePorts } from "../../tools/ports.ts";
import { expectAgreement, membersOf, TestCluster } from "../support/clusters.ts";
import { clientOf, succeed } from "../support/kv.ts";

const manager = "EtcdLikeCluster shop/shop-etcd: change its spec.replicas";
const text = `etcdlike: membership is managed by ${manager} (to override, see --membership-manager)`;
const override = { "etcdlike-membership-override": "true" };
const unusedUrl = async () => `http://127.0.0.1:${await freePort()}`;
const otherUrl = await unusedUrl();
const learner = { peerURLs: [await unusedUrl()], isLearner: true };
const timeout = 300_000;

/** Runs the shell block with this index in the manual's section, and returns its output. */
async function runDocumented(index: number, env: Readonly<Record<string, string>>): Promise<string> {
  const page = await readFile(join(import.meta.dirname, "../../../docs/hosts/clustering.md"), "utf8");
  const section = page.split(/^## /m).find((part) => part.startsWith("Managed membership")) ?? "";
  const script = [...section.matchAll(/^```sh\n([^`]*)^```$/gm)][index]?.[1];
  assert.ok(script);
  return (await promisify(execFile)("sh", ["-ec", script], { env: { ...process.env, ...env } })).stdout;
}

test("a member with --membership-manager rejects membership changes unless the request has the override metadata", {
  timeout,
}, async (t) => {
  const member = await startMember(t, {
    kind: "etcdlike",
    env: { ETCD_MEMBERSHIP_MANAGER: manager },
    flags: ["--bcrypt-cost=4"],
  });
  const client = clientOf(t, member);
  // As in etcd, the same peer URL in the same second gives the same member ID, which a removed member must not get again.
  const addLearner = async () => {
    const added = await client.call("MemberAdd", { ...learner, peerURLs: [await unusedUrl()] }, override);
    if (!added.ok) assert.fail(added.text);
    return (added.response["member"] as Message)["ID"] as bigint;
  };
  const ID = await addLearner();
  const changes = [
    ["add", "other", "--learner", `--peer-urls=${otherUrl}`],
    ["remove", ID.toString(16)],
    ["promote", ID.toString(16)],
  ];
  const rejections = async () =>
    (await readFile(member.logFile, "utf8"))
      .split("\n")
      .filter((line) => line.includes("rejected a membership change"))
      .map((line) => JSON.parse(line) as Record<string, unknown>);

  await t.test("etcdctl prints the message and does not retry, and nothing is proposed", async () => {
    const { raftIndex } = await succeed(client, "Status", {});
    for (const args of changes) {
      await assert.rejects(etcdctl(member, "member", ...args), (error) => String(error).includes(text));
    }
    assert.equal((await succeed(client, "Status", {}))["raftIndex"], raftIndex);
    await eventually("the log has the last one", async () => (await rejections()).length >= 3);
    assert.deepEqual(
      (await rejections()).map(({ level, change, member, remote }) => [level, change, member, remote]),
      [
        ["warn", "add", otherUrl, "127.0.0.1"],
        ["warn", "remove", ID.toString(16), "127.0.0.1"],
        ["warn", "promote", ID.toString(16), "127.0.0.1"],
      ],
    );
  });

  await t.test("the gateway rejects a change, and only the value true overrides", async () => {
    const response = await fetch(`${member.clientUrl}/v3/cluster/member/remove`, {
      method: "POST",
      headers: { "etcdlike-membership-override": "false" },
      body: JSON.stringify({ ID: String(ID) }),
    });
    const { code, message } = (await response.json()) as Message;
    assert.deepEqual([response.status, code, message], [400, 9, text]);
  });

  await t.test("a peer URL can be updated", async () => {
    await succeed(client, "MemberUpdate", { ID, peerURLs: [await unusedUrl()] });
  });

  await t.test("the documented override removes a member", async () => {
    await runDocumented(0, { ENDPOINT: member.clientUrl, ID: ID.toString(16) });
    assert.equal((await membersOf(client)).length, 1);
  });

  await t.test("permissions are checked first, and root needs the override too", async () => {
    const id = (await addLearner()).toString(16);
    await etcdctlLines(member, [
      "user add root:pw",
      "user grant-role root root",
      "user add web:pw",
      "auth enable",
    ]);
    const { token } = await succeed(client, "Authenticate", { name: "web", password: "pw" });
    for (const metadata of [{}, override]) {
      const outcome = await client.call("MemberRemove", { ID }, { token: String(token), ...metadata });
      assert.deepEqual(outcome, { ok: false, code: 7, text: "etcdserver: permission denied" });
    }
    await assert.rejects(etcdctl(member, "--user=root:pw", "member", "remove", id), /is managed by/);
    await eventually("the log names root", async () => (await rejections()).at(-1)?.["user"] === "root");
    await runDocumented(1, { ENDPOINT: member.clientUrl, ID: id, PASSWORD: "pw" });
    assert.doesNotMatch(await etcdctl(member, "--user=root:pw", "member", "list"), new RegExp(id));
  });
});

test("a leader with --membership-manager accepts membership changes that an etcd member forwards", {
  timeout,
}, async (t) => {
  const cluster = await TestCluster.start(t, { kinds: ["etcd", "etcdlike"] });
  const [etcd, ours] = [cluster.member(0), cluster.member(1)];
  await ours.stop();
  await ours.start("existing", { flags: [`--membership-manager=${manager}`] });
  await cluster.moveLeader(ours);
  assert.deepEqual(await ours.client.call("MemberAdd", learner), { ok: false, code: 9, text });

  const joined = await cluster.join("etcd", etcd, { isLearner: true });
  await cluster.promote(joined, etcd);
  await expectAgreement(cluster);
  await cluster.remove(joined, etcd);
  assert.equal((await membersOf(ours.client)).length, 2);
});

test("a new member with --membership-manager waits a few seconds for its peers before it exits", {
  timeout,
}, async (t) => {
  const peer = await startMember(t, { kind: "etcd", dataDir: scratchDir(t) });
  const ports = await freePorts();
  const peerUrl = `http://127.0.0.1:${ports.peer}`;
  await etcdctl(peer, "member", "add", "new", "--learner", `--peer-urls=${peerUrl}`);
  await peer.kill();
  const flags = [
    ...["--name=new", `--initial-cluster=default=${peer.peerUrl},new=${peerUrl}`],
    ...["--initial-cluster-state=existing", `--membership-manager=${manager}`],
  ];
  const readyText = "failed to get cluster response";
  const joining = await startMember(t, { kind: "etcdlike", ports, flags, readyText });
  await startMember(t, { kind: "etcd", dataDir: peer.dataDir, ports: peer.ports });
  await eventually("it has joined", async () =>
    (await etcdctl(peer, "member", "list")).includes(joining.clientUrl),
  );
});
