import assert from "node:assert/strict";
import { Resolver } from "node:dns/promises";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { type Records, startNameServer } from "../../network/discovery/testing/name-server.ts";
import { eventually } from "../testing/eventually.ts";
import { scratchDir } from "../testing/scratch.ts";
import { NameResolver } from "./resolver.ts";

const stale = { allowsStale: true };

/** By default a silent name outlasts the test, so a lookup that waits for one fails the test by its timeout. */
async function setUp(
  t: TestContext,
  records: Partial<Records> = {},
  resolvConf = "options timeout:30 attempts:5",
) {
  const server = await startNameServer(records);
  const dir = scratchDir(t);
  const write = (file: string, text: string) => writeFileSync(join(dir, file), text);
  write("resolv.conf", `search .\n${resolvConf}`);
  const resolver = new NameResolver({ etcDir: dir, servers: [`127.0.0.1:${server.port}`], reuseMs: 0 });
  // Queries that are still running would keep the process alive.
  const channels: Resolver[] = [];
  const { setServers } = Resolver.prototype;
  t.mock.method(Resolver.prototype, "setServers", function (this: Resolver, servers: readonly string[]) {
    channels.push(this);
    setServers.call(this, servers);
  });
  t.after(() => {
    server.close();
    for (const channel of channels) channel.cancel();
  });
  return { server, resolver, write, dir };
}

function setVariable(t: TestContext, name: string, value: string): void {
  const before = process.env[name];
  process.env[name] = value;
  t.after(() => {
    if (before === undefined) delete process.env[name];
    else process.env[name] = before;
  });
}

test("a healthy name resolves while more dead names than the limit of queries are pending", async (t) => {
  const { server, resolver } = await setUp(t, { addresses: { "a.test": "10.0.0.1" } });
  server.faults.set("*", "silent").set("a.test", { delayMs: 0 });
  const failed: string[] = [];
  for (let i = 0; i < 1_030; i++) {
    resolver.addressesOf(`dead${i}.test`).catch(({ hostname }) => failed.push(hostname));
    await new Promise(setImmediate);
  }
  assert.deepEqual(await resolver.addressesOf("a.test"), ["10.0.0.1"]);
  assert.deepEqual(
    failed,
    [0, 1, 2, 3, 4, 5, 6].map((i) => `dead${i}.test`),
  );
});

test("concurrent lookups of a name share their queries, and later ones see every change", async (t) => {
  const { server, resolver } = await setUp(t);
  await assert.rejects(resolver.addressesOf("a.test"), { code: "ENOTFOUND", hostname: "a.test" });
  server.addresses["a.test"] = ["10.0.0.2", "10.0.0.1"];
  const all = await Promise.all(["a.test", "A.Test", "a.test"].map((name) => resolver.addressesOf(name)));
  assert.deepEqual(all, Array(3).fill(["10.0.0.2", "10.0.0.1"]));
  assert.equal(server.queried.length, 4);
  server.addresses["a.test"] = "fd00::1";
  assert.deepEqual(await resolver.addressesOf("a.test"), ["fd00::1"]);
});

test("a slow name still resolves after many fast ones", async (t) => {
  const { server, resolver } = await setUp(
    t,
    { addresses: { "a.test": "10.0.0.1" } },
    "options timeout:30 attempts:1",
  );
  for (let i = 0; i < 5; i++) await resolver.addressesOf("a.test");
  server.faults.set("a.test", { delayMs: 2_100 });
  assert.deepEqual(await resolver.addressesOf("a.test"), ["10.0.0.1"]);
});

test("a family that fails does not lose the other's addresses", async (t) => {
  const addresses = { "a.test": "10.0.0.1", b: "fd00::2", "c.test": "10.0.0.3", "d.test": "10.0.0.4" };
  const { server, resolver } = await setUp(t, { addresses }, "search x test\noptions timeout:30 attempts:5");
  server.faults.set("a.test AAAA", "silent").set("b A", "silent").set("c.test AAAA", "SERVFAIL");
  server.faults.set("d.x AAAA", "silent");
  const found = await Promise.all(["a", "b.", "c", "d"].map((name) => resolver.addressesOf(name)));
  assert.deepEqual(found.flat(), Object.values(addresses));
});

test("the hosts file comes first, and is read again when it changes", async (t) => {
  const { server, resolver, write } = await setUp(t, { addresses: { "a.test": "10.0.0.9" } });
  assert.ok((await resolver.addressesOf("localhost")).includes("127.0.0.1"));
  write(
    "hosts",
    "# 10.0.0.8 a.test\n10.0.0.1\tA.test a # b\r\nbad a\n 10.0.0.2 a\nFD00:0:0:0:0:0:0:1 six.test.\n",
  );
  assert.deepEqual(await resolver.addressesOf("a.TEST."), ["10.0.0.1"]);
  assert.deepEqual(await resolver.addressesOf("a"), ["10.0.0.1", "10.0.0.2"]);
  assert.deepEqual(await resolver.addressesOf("six.test"), ["fd00::1"]);
  assert.deepEqual(await resolver.addressesOf("127.1"), ["127.0.0.1"]);
  assert.deepEqual(await resolver.namesOf("10.0.0.1"), ["a.test", "a"]);
  assert.deepEqual(server.queried, []);
  await assert.rejects(resolver.addressesOf("b"), { code: "ENOTFOUND" });
  write("hosts", "10.0.0.3 a.test a\n");
  assert.deepEqual(await resolver.addressesOf("a.test"), ["10.0.0.3"]);
  write("nsswitch.conf", "passwd: files\nhosts: dns [NOTFOUND=continue] files\n");
  assert.deepEqual(await resolver.addressesOf("a.test"), ["10.0.0.9"]);
  assert.deepEqual(await resolver.addressesOf("a"), ["10.0.0.3"]);
});

test("search domains and ndots follow resolv.conf and its variables", async (t) => {
  const { server, resolver, write } = await setUp(t);
  const tried = async (name: string, resolvConf: string) => {
    write("resolv.conf", resolvConf);
    const before = server.queried.length;
    await assert.rejects(resolver.servicesOf(name), { code: "ENOTFOUND", hostname: name });
    return server.queried.slice(before).join(" ");
  };
  assert.equal(await tried("a.b", "search x y.\noptions edns0 ndots:5"), "a.b.x a.b.y a.b");
  assert.equal(await tried("a.b.", "search x y\noptions ndots:5"), "a.b");
  assert.equal(await tried("a.b", "search x\ndomain y ; z\n#search w"), "a.b a.b.y");
  assert.equal(await tried("a", "search x"), "a.x a");
  setVariable(t, "LOCALDOMAIN", "v w");
  setVariable(t, "RES_OPTIONS", "ndots:0");
  assert.equal(await tried("a", "search x\noptions ndots:2"), "a a.v a.w");
});

test("the search continues after a domain that fails, and after a name without addresses", async (t) => {
  const addresses = { "a.y": [], "a.z": "10.0.0.1" };
  const { server, resolver } = await setUp(t, { addresses }, "search x y z");
  server.faults.set("a.x", "SERVFAIL").set("b.x", "SERVFAIL");
  assert.deepEqual(await resolver.addressesOf("a"), ["10.0.0.1"]);
  await assert.rejects(resolver.addressesOf("b"), { code: "EAI_AGAIN" });
});

test("the next name server is asked when one fails in any way", async (t) => {
  const { server, dir } = await setUp(
    t,
    { addresses: { "a.test": "10.0.0.1" } },
    "options timeout:1 attempts:5",
  );
  const first = await startNameServer();
  t.after(() => first.close());
  const resolver = new NameResolver({
    etcDir: dir,
    servers: [first, server].map(({ port }) => `127.0.0.1:${port}`),
    reuseMs: 0,
  });
  for (const fault of ["SERVFAIL", "REFUSED", "silent", undefined] as const) {
    if (fault === undefined) first.close();
    else first.faults.set("*", fault);
    assert.deepEqual(await resolver.addressesOf("a.test"), ["10.0.0.1"], fault);
  }
});

test("the last good answer is used while DNS fails, but only by callers that allow it", async (t) => {
  const addresses = { "a.test": "10.0.0.1", "b.test": "10.0.0.2" };
  const pointers = { "1.0.0.10.in-addr.arpa": "a.test", [`1.${"0.".repeat(29)}d.f.ip6.arpa`]: "six.test" };
  const { server, resolver } = await setUp(t, { addresses, pointers });
  const lookUp = () =>
    Promise.all([
      resolver.addressesOf("a.test", stale),
      resolver.namesOf("10.0.0.1"),
      resolver.namesOf("fd00::1"),
    ]);
  const expected = [["10.0.0.1"], ["a.test"], ["six.test"]];
  assert.deepEqual(await lookUp(), expected);
  for (const fault of ["SERVFAIL", "REFUSED"] as const) {
    server.faults.set("*", fault);
    assert.deepEqual(await lookUp(), expected);
    await assert.rejects(resolver.addressesOf("a.test"), { code: "EAI_AGAIN" });
    await assert.rejects(resolver.addressesOf("b.test", stale), { code: "EAI_AGAIN" });
  }
  server.faults.set("*", "silent");
  assert.deepEqual(await lookUp(), expected);
  assert.deepEqual(await lookUp(), expected);
});

test("a slow answer replaces the last good one, and NXDOMAIN erases it", async (t) => {
  const { server, resolver } = await setUp(t, { addresses: { "a.test": "10.0.0.1" } });
  await resolver.addressesOf("a.test");
  server.addresses["a.test"] = "10.0.0.2";
  server.faults.set("*", { delayMs: 700 });
  await eventually(async () => (await resolver.addressesOf("a.test", stale)).join() === "10.0.0.2");
  delete server.addresses["a.test"];
  await eventually(() => resolver.addressesOf("a.test", stale).then(() => false, Boolean));
  server.faults.set("*", "SERVFAIL");
  await assert.rejects(resolver.addressesOf("a.test", stale), { code: "EAI_AGAIN" });
});

test("an IPv6 address without a route comes after IPv4", async (t) => {
  // A link-local address has no route without its interface.
  const { resolver } = await setUp(t, { addresses: { "a.test": ["fe80::1", "127.0.0.1"] } });
  assert.deepEqual(await resolver.addressesOf("a.test"), ["127.0.0.1", "fe80::1"]);
});

test("other NSS sources are asked only about names that DNS lacks, and only about so many", async (t) => {
  const { server, resolver, write, dir } = await setUp(t, { addresses: { "a.test": "10.0.0.1" } });
  const script = `#!/bin/sh\necho "$2 $5" >>${dir}/asked\ncase $5 in *.local) echo "10.0.0.7   STREAM $5";; esac\n`;
  writeFileSync(join(dir, "getent"), script, { mode: 0o755 });
  setVariable(t, "PATH", dir);
  await assert.rejects(resolver.addressesOf("b.local"), { code: "ENOTFOUND" });
  write("nsswitch.conf", "hosts: files mdns4_minimal [NOTFOUND=return] dns myhostname\n");
  server.faults.set("c.local", "silent");
  assert.deepEqual(await resolver.addressesOf("b.local"), ["10.0.0.7"]);
  assert.deepEqual(await resolver.addressesOf("c.local"), ["10.0.0.7"]);
  const asked = () => readFileSync(join(dir, "asked"), "utf8");
  assert.match(asked(), /^hosts:mdns4_minimal myhostname b\.local$/m);
  assert.match(asked(), /^hosts:mdns4_minimal c\.local$/m);
  await Promise.allSettled(Array.from({ length: 40 }, (_, i) => resolver.addressesOf(`gone${i}.test`)));
  assert.ok((asked().match(/myhostname gone/g) ?? []).length <= 16, asked());
  assert.deepEqual(await resolver.addressesOf("a.test"), ["10.0.0.1"]);
  assert.doesNotMatch(asked(), /myhostname a\.test/);
});
