// The Usage service of one member: the commands, the JSON gateway and bad input.

import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { type TestContext, test } from "node:test";
import { RequestError } from "../../../node/common/etcd-client/member-client.ts";
import { emptyBytes, utf8 } from "../../../node/lib/bytes.ts";
import { codecs } from "../../../node/wire/codecs.ts";
import { ChildrenView } from "../../../node/wire/rpc.ts";
import { services } from "../../../node/wire/services.ts";
import { type MemberKind, startMember } from "../../tools/member.ts";
import { connect, mustRun, put } from "../archive/support.ts";
import { runCommand } from "../support/command.ts";
import { post, putRegistryKeys, scanned, topJson, usageJson } from "./support.ts";

async function started(t: TestContext, kind: MemberKind = "etcdlike") {
  const member = await startMember(t, { kind });
  return { member, client: connect(t, member.clientUrl), at: `--endpoints=${member.endpoint}` };
}

test("the usage command counts overwritten values as history until a compaction, and does not modify the store", async (t) => {
  const { client, at } = await started(t);
  assert.equal(await mustRun(["usage", at]), "No keys were found that the user may read.\n");
  await put(client, "app/a", "x".repeat(50_000));
  const first = await scanned(client, "app/");
  await put(client, "app/a", "small");
  await put(client, "app/b/c", "");
  const revision = await put(client, "flag", "on");
  const app = { key: "app/", isPrefix: true, ...(await scanned(client, "app/")) };
  const flag = { key: "flag", isPrefix: false, ...(await scanned(client, "flag")), historyBytes: 0 };
  const state = async () => {
    const sha = createHash("sha256");
    for await (const bytes of client.snapshot()) sha.update(bytes);
    return [await client.hashKv(0), (await client.status()).raftIndex, sha.digest("hex")];
  };
  const before = await state();
  assert.deepEqual((await usageJson([at])).children, [{ ...app, historyBytes: first.liveBytes }, flag]);
  assert.equal(
    await mustRun(["usage", at, "--limit=1"]),
    `KEYS  LIVE  HISTORY  SHARE   NAME
2     35 B  50 kB    100.0%  app/
1     16 B  0 B      0.0%    (others)
3     51 B  50 kB    100.0%  (total)

Largest keys:
LIVE  HISTORY  KEY
20 B  50 kB    app/a
16 B  0 B      flag
15 B  0 B      app/b/c
`,
  );
  assert.match(
    await mustRun(["top", at]),
    /Most rewritten keys:\nWRITES +LARGEST VALUE +KEY\n2 +50 kB +app\/a\n/,
  );
  assert.equal(await mustRun(["usage", at, "--search=/"]), "app/a\napp/b/c\n");
  assert.deepEqual(await state(), before);
  await client.call(services.kv.compact, { revision, physical: true });
  assert.deepEqual((await usageJson([at, "--sort=key"])).children, [{ ...app, historyBytes: 0 }, flag]);
});

test("the usage table skips prefix levels that have only one child, and the JSON output does not", async (t) => {
  const { client, at } = await started(t);
  for (const key of ["/registry/pods/a", "/registry/secrets/a"]) await put(client, key, "x");
  assert.match(
    await mustRun(["usage", at]),
    /% +\/registry\/secrets\/\n.*% +\/registry\/pods\/\n.*\(total\)/,
  );
  assert.match(await mustRun(["usage", at, "--limit=1"]), /% +\/registry\/secrets\/\n.*\(others\)/);
  assert.deepEqual(
    (await usageJson([at])).children.map(({ key }) => key),
    ["/"],
  );
});

test("the usage command fetches several pages, and warns when --limit truncates the list", async (t) => {
  const { client, at } = await started(t);
  await putRegistryKeys(client, { count: 5000, valueBytes: 1, isSorted: false });
  const all = await usageJson([at, "/registry/", "--sort=key", "--separator=:", "--limit=5000"]);
  assert.deepEqual([new Set(all.children.map(({ key }) => key)).size, all.more], [5000, false]);
  const found = await usageJson([at, "--glob=*/object-??[0]", "--limit=5"]);
  assert.deepEqual(found, { keys: [], more: false });
  const cut = await runCommand(["usage", at, "--glob=*s/ns-*-0?07", "--limit=49"]);
  assert.equal(cut.stdout.split("\n").length - 1, 49);
  assert.match(cut.stderr, /Raise --limit/);
});

test("usage and top escape control characters and invalid UTF-8 in keys, and usage accepts the escaped form as a prefix", async (t) => {
  const { client, at } = await started(t);
  const key = Buffer.concat([utf8("\x1b[2J\u009b\u202e\n\\"), Uint8Array.of(0xff), utf8("/é")]);
  for (const value of ["1", "2"]) await put(client, "", value, { key });
  const prefix = String.raw`\u001b[2J\u009b\u202e\u000a\\\xff/`;
  for (const args of [["usage"], ["usage", "--sort=key"], ["usage", "--search=\\xff"], ["top"]]) {
    const table = await mustRun([...args, at]);
    assert.ok(table.includes(prefix), table);
    const both = table + (await mustRun([...args, at, "-wjson"]));
    assert.match(both, /^[ -~é\n]+$/);
  }
  assert.equal((await usageJson([at, prefix])).children[0]?.key, `${prefix}é`);
});

test("the gateway serves the children, search and top RPCs as JSON, and attributes requests to the client's address", async (t) => {
  const { member, at } = await started(t);
  const url = (path: string) => `${member.clientUrl}/v3/${path}`;
  for (const key of ["a/1", "a/2", "b"]) await post(url("kv/put"), { key: btoa(key) }, { from: "127.0.0.7" });
  const children = await post(url("etcdlike/usage/children"), { view: "BY_SIZE", limit: 1 });
  assert.deepEqual(children.json["children"], [
    { key: btoa("a/"), is_prefix: true, key_count: "2", live_bytes: "22" },
  ]);
  const search = await post(url("etcdlike/usage/search"), {
    pattern: btoa("a/?"),
    is_glob: true,
    limit: 1,
  });
  assert.deepEqual([search.json["keys"], search.json["next_key"]], [[btoa("a/1")], btoa("a/2")]);
  const top = await post(url("etcdlike/usage/top"), { limit: 1 });
  assert.match(
    JSON.stringify(top.json["clients"]),
    /^\[\{"address":"127.0.0.7","traffic":\{"write_count":"3",/,
  );
  assert.equal((await topJson([at])).prefixes[0]?.prefix, "a/");
});

test("an invalid request gets an error with the actual and the expected value, and the member keeps serving", async (t) => {
  const { member, client, at } = await started(t);
  const longKey = "k".repeat(1_000_000);
  await put(client, `${longKey}/1`, "v");
  const rejected: readonly (readonly [string, object | string, RegExp])[] = [
    ["children", { limit: -1 }, /invalid limit -1: expected 0 to 1000/],
    ["children", { limit: "9223372036854775807" }, /invalid limit \d+: expected 0 to 1000/],
    ["children", { view: 7 }, /invalid view 7: expected BY_KEY/],
    ["children", { separator: btoa("ab") }, /2 bytes: expected one byte/],
    ["children", { view: "BY_SIZE", start_key: btoa("a") }, /single page/],
    ["children", "{", /./],
    ["search", { pattern: btoa("a".repeat(257)) }, /257 bytes: expected at most 256/],
    ["search", { pattern: btoa("a\\"), is_glob: true }, /ends with a backslash/],
    ["top", { limit: 101 }, /invalid limit 101: expected 0 to 100/],
  ];
  for (const [method, body, message] of rejected) {
    const { status, json } = await post(`${member.clientUrl}/v3/etcdlike/usage/${method}`, body);
    assert.equal(status, 400);
    assert.match(String(json["message"]), message);
  }
  const edges = [emptyBytes, Uint8Array.of(0), Uint8Array.of(0xff, 0xff), utf8(longKey.slice(500_000))];
  for (const [i, prefix] of edges.entries()) {
    for (const [j, startKey] of edges.entries()) {
      const expected = (i === 0 || i === 3) && j !== 2 ? 1 : 0;
      for (const view of [ChildrenView.BY_KEY, ChildrenView.NAMES]) {
        const request = codecs.ChildrenRequest.create({ prefix, startKey, view });
        assert.equal((await client.call(services.usage.children, request)).children.length, expected);
      }
      const request = codecs.SearchRequest.create({ prefix, startKey });
      assert.equal((await client.call(services.usage.search, request)).keys.length, expected);
    }
  }
  // Traffic accounting also inspects requests that the member rejects.
  const empty = { compare: [], success: [codecs.RequestOp.create({})], failure: [] };
  await assert.rejects(client.call(services.kv.txn, empty), RequestError);
  assert.equal((await topJson([at])).largestKeys[0]?.key, "k".repeat(512));
});

test("the usage and top commands exit with 2 on invalid arguments, and with 1 when the member is unreachable", async (t) => {
  const { member, at } = await started(t);
  const wrong: readonly (readonly [string, RegExp])[] = [
    ["usage a b", /at most one argument/],
    ["usage --limit=0", /--limit must be a whole number from 1 to 1000, not "0"/],
    ["usage --sort=age", /--sort must be size or key, not "age"/],
    ["usage --separator=é", /--separator must be one byte/],
    ["usage --search=a --glob=b", /--search and --glob exclude each other/],
    ["top -w yaml", /table or json, not "yaml"/],
    ["top --limit=101", /from 1 to 100, not "101"/],
    ["top --command-timeout=soon", /--command-timeout must be a duration/],
  ];
  for (const [line, message] of wrong) {
    const { code, stdout, stderr } = await runCommand([...line.split(" "), at]);
    assert.deepEqual([code, stdout], [2, ""]);
    assert.match(stderr, message);
  }
  await member.kill();
  for (const command of ["usage", "top"]) {
    const { code, stderr } = await runCommand([command, at]);
    assert.equal(code, 1);
    assert.ok(stderr.includes(`to ${member.clientUrl} failed`), stderr);
  }
});

test("the usage and top commands fail against etcd with an error that says that they need etcdlike", async (t) => {
  const [etcd, ours] = await Promise.all([started(t, "etcd"), started(t)]);
  for (const command of ["usage", "top"]) {
    const { code, stdout, stderr } = await runCommand([command, etcd.at]);
    assert.deepEqual([code, stdout], [1, ""]);
    assert.match(stderr, /^Error: .* is etcd, and.*\n$/);
  }
  await put(ours.client, "key", "value");
  assert.equal((await usageJson([etcd.at, ours.at])).total.keyCount, 1);
});
