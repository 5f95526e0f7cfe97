// The Usage service on three members with TLS and authentication.

import assert from "node:assert/strict";
import { once } from "node:events";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { connect as connectHttp2 } from "node:http2";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, type TestContext, test } from "node:test";
import type { MemberClient, MemberTls } from "../../../node/common/etcd-client/member-client.ts";
import { emptyBytes, prefixEnd, utf8 } from "../../../node/lib/bytes.ts";
import { eventually } from "../../../node/lib/testing/eventually.ts";
import { TestCa } from "../../../node/network/tls/testing/test-ca.ts";
import { codecs } from "../../../node/wire/codecs.ts";
import { ChildrenView } from "../../../node/wire/rpc.ts";
import { services } from "../../../node/wire/services.ts";
import { etcdctlLines } from "../../tools/etcdctl.ts";
import { freePorts } from "../../tools/ports.ts";
import { connect, mustRun, put } from "../archive/support.ts";
import { TestCluster } from "../support/clusters.ts";
import { runCommand } from "../support/command.ts";
import { post, putRegistryKeys, scanned, topJson, usageJson } from "./support.ts";

const dir = mkdtempSync(join(tmpdir(), "usage-test-"));
let cluster: TestCluster;
let tls: MemberTls;
/** The advertised client URLs. The members also listen without TLS, for the test harness. */
const urls: string[] = [];

before(async () => {
  const ca = await TestCa.create(dir);
  const pair = await ca.issue({ name: "server", hosts: ["127.0.0.1"] });
  tls = { caFile: ca.caFile, certFile: undefined, keyFile: undefined };
  cluster = await TestCluster.open({
    kinds: ["etcdlike", "etcdlike", "etcdlike"],
    flags: ["--bcrypt-cost=4"],
  });
  for (const member of cluster.members) {
    const url = `https://127.0.0.1:${(await freePorts()).client}`;
    urls.push(url);
    await member.stop();
    await member.start("existing", {
      flags: [
        ...[`--listen-client-urls=http://${member.endpoint},${url}`, `--advertise-client-urls=${url}`],
        ...[`--cert-file=${pair.certFile}`, `--key-file=${pair.keyFile}`],
      ],
    });
  }
  const leader = await cluster.leader();
  await etcdctlLines(leader, [
    ...["user add root:secret", "user add team:secret", "user grant-role root root", "role add team"],
    ...["user grant-role team team", "role grant-permission team readwrite /m/team/ --prefix"],
    ...["role grant-permission team write /m/inbox/ --prefix", "auth enable"],
  ]);
});

after(async () => {
  await cluster?.stop();
  rmSync(dir, { recursive: true });
});

function clientsOf(t: TestContext, name: string): readonly [MemberClient, MemberClient, MemberClient] {
  const clientOf = (i: number) => connect(t, urls[i] as string, { tls, login: { name, password: "secret" } });
  return [clientOf(0), clientOf(1), clientOf(2)];
}

function as(name: string, endpoint = urls[0]): readonly string[] {
  return [`--endpoints=${endpoint}`, `--cacert=${tls.caFile}`, `--user=${name}:secret`];
}

/** A linearizable read makes each member catch up. */
async function settled(clients: readonly MemberClient[]): Promise<void> {
  for (const client of clients) await scanned(client, "/m/team/none");
}

test("usage responses for a user limited to one prefix do not depend on the keys outside that prefix", async (t) => {
  const [team, [root]] = [clientsOf(t, "team"), clientsOf(t, "root")];
  for (const name of ["a", "a", "b/1", "b/2", "c"]) await put(team[0], `/m/team/${name}`, "value");
  const responses = async () => {
    const all: object[] = [];
    for (const prefix of ["", "/m/", "/m/t", "/m/team/", "/m/inbox/", "/m/teams/", "/secret/"].map(utf8)) {
      for (const limit of [1, 100]) {
        for (const startKey of [emptyBytes, utf8("/m/team/c"), utf8("/m/team0")]) {
          for (const view of [ChildrenView.BY_KEY, ChildrenView.NAMES, ChildrenView.BY_SIZE]) {
            if (view === ChildrenView.BY_SIZE && startKey.length > 0) continue;
            const request = codecs.ChildrenRequest.create({ prefix, limit, startKey, view });
            all.push({ ...(await team[0].call(services.usage.children, request)), header: undefined });
          }
          const request = codecs.SearchRequest.create({ prefix, limit, startKey, pattern: utf8("/") });
          all.push({ ...(await team[0].call(services.usage.search, request)), header: undefined });
        }
      }
    }
    const { largestKeys, rewrittenKeys, prefixes } = await topJson([...as("team"), "--cluster"]);
    return { all, largestKeys, rewrittenKeys, prefixes };
  };
  const alone = await responses();
  await putRegistryKeys(root, { count: 2000, valueBytes: 100, isSorted: false });
  for (const key of ["/a", "/m/team", "/m/team0", "/m/teams/x", "/secret/x", "/secret/x"])
    await put(root, key, "x".repeat(10_000));
  for (const value of ["1", "2"]) await put(team[0], "/m/inbox/unreadable", value);
  await root.call(
    services.kv.range,
    codecs.RangeRequest.create({ key: utf8("/m/team/a"), rangeEnd: utf8("z") }),
  );
  assert.deepEqual(await responses(), alone);

  const { total } = await usageJson(as("team"));
  assert.deepEqual({ keyCount: total.keyCount, liveBytes: total.liveBytes }, await scanned(root, "/m/team/"));
  const { clients, rewrittenKeys } = await topJson([...as("team"), "--cluster"]);
  assert.deepEqual(
    [clients.map(({ user }) => user), rewrittenKeys.map(({ key }) => key)],
    [["team"], ["/m/team/a"]],
  );
  assert.match(await mustRun(["top", ...as("root")]), /\/secret\/x/);
});

test("the usage and top commands require credentials, and the JSON gateway applies the user's permissions", async () => {
  for (const command of ["usage", "top"]) {
    const { code, stderr } = await runCommand([command, ...as("").slice(0, 2)]);
    assert.equal(code, 1);
    assert.match(stderr, /user name is empty/);
  }
  const url = `http://${cluster.member(0).endpoint}/v3`;
  const { json } = await post(`${url}/auth/authenticate`, { name: "team", password: "secret" });
  const request = { prefix: btoa("/m/"), view: "NAMES" };
  const listed = await post(`${url}/etcdlike/usage/children`, request, { token: String(json["token"]) });
  assert.deepEqual(listed.json["children"], [{ key: btoa("/m/team/"), is_prefix: true }]);
  assert.equal((await post(`${url}/etcdlike/usage/children`, request, { token: "old.1" })).status, 401);
});

test("the usage command gives the same sizes on all members, and the top command counts a replicated write only once", async (t) => {
  const clients = clientsOf(t, "root");
  for (const client of clients) for (let i = 0; i < 20; i++) await put(client, "/hot/key/1", "v");
  await settled(clients);
  const [first, ...others] = await Promise.all(urls.map((url) => usageJson([...as("root", url), "/"])));
  assert.deepEqual(others, [first, first]);
  const environment = { ETCDCTL_ENDPOINTS: `${urls},${urls[0]}`, ETCDCTL_CACERT: tls.caFile ?? "" };
  const table = await mustRun(["top", "--user=root:secret"], environment);
  assert.match(table, /^0 +60 .* \/hot\/key\/$/m);
  assert.match(table, /^60 +1 B +\/hot\/key\/1$/m);
});

test("the top command shows a slow watcher to root, but not to an unrelated user", async (t) => {
  const [root] = clientsOf(t, "root");
  const { token } = await root.call(services.auth.authenticate, { name: "root", password: "secret" });
  const session = connectHttp2(urls[0] as string, { ca: readFileSync(tls.caFile ?? "") });
  t.after(() => session.destroy());
  const { path, request } = services.watch.watch;
  const stream = session.request({
    ":method": "POST",
    ":path": path,
    "content-type": "application/grpc",
    token,
  });
  const key = utf8("/m/team/big/");
  const value = codecs.WatchCreateRequest.create({ key, rangeEnd: prefixEnd(key) ?? emptyBytes });
  const message = request.encode({ requestUnion: { case: "createRequest", value } });
  stream.write(Buffer.concat([Uint8Array.of(0, 0, 0, 0, message.length), message]));
  await once(stream, "readable");
  for (let i = 0; i < 50; i++) await put(root, "/m/team/big/1", "x".repeat(100_000));
  const [slow] = (await topJson(as("root"))).slowWatchers;
  assert.deepEqual([slow?.user, slow?.key], ["root", "/m/team/big/"]);
  assert.ok(slow !== undefined && slow.lagRevisions > 25 && slow.lagRevisions <= 50, `${slow?.lagRevisions}`);
  assert.deepEqual((await topJson(as("team"))).slowWatchers, []);
});

test("when members are down, top reports the missing member, and usage fails over and works without a quorum", async (t) => {
  const [, , last] = clientsOf(t, "root");
  await cluster.member(0).kill();
  await eventually(() => put(last, "/after", "v").catch(() => false as const));
  const { code, stdout, stderr } = await runCommand(["top", ...as("root", urls[1]), "--cluster", "-wjson"]);
  assert.deepEqual([code, JSON.parse(stdout).failures[0].endpoint], [3, urls[0]]);
  assert.match(stderr, /^Warning: a member's requests are missing/);
  assert.equal((await usageJson([...as("root", urls.join()), "/hot/"])).total.keyCount, 1);
  await cluster.member(1).kill();
  const request = codecs.ChildrenRequest.create({ prefix: utf8("/after") });
  assert.equal((await last.call(services.usage.children, request)).children[0]?.keyCount, 1);
});
