import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { type Records, startNameServer } from "../../network/discovery/testing/name-server.ts";
import { scratchDir } from "../testing/scratch.ts";
import { DnsRecords, reverseLookupsMax } from "./dns-records.ts";

async function setUp(t: TestContext, served: Partial<Records> = {}, resolvConf = "") {
  const server = await startNameServer(served);
  t.after(() => server.close());
  const dir = scratchDir(t);
  const write = (file: string, text: string) => writeFileSync(join(dir, file), text);
  write("resolv.conf", `search .\n${resolvConf}`);
  return { server, write, records: new DnsRecords({ etcDir: dir, port: server.port }) };
}

function setVariable(t: TestContext, name: string, value: string): void {
  const before = process.env[name];
  process.env[name] = value;
  t.after(() => {
    if (before === undefined) delete process.env[name];
    else process.env[name] = before;
  });
}

test("search domains and ndots follow resolv.conf and its variables", async (t) => {
  const { server, records, write } = await setUp(t);
  const tried = async (name: string, resolvConf: string) => {
    write("resolv.conf", resolvConf);
    const before = server.queried.length;
    await assert.rejects(records.servicesOf(name), { code: "ENOTFOUND", hostname: name });
    return server.queried.slice(before).join(" ");
  };
  assert.equal(await tried("a.b", "search x y.\noptions edns0 ndots:5"), "a.b.x a.b.y a.b");
  assert.equal(await tried("a.b.", "search x y\noptions ndots:5"), "a.b");
  assert.equal(await tried("a.b", "search x\ndomain y ; z\n#search w"), "a.b a.b.y");
  assert.equal(await tried("a", "search x"), "a.x a");
  assert.equal(await tried("a..b", "search xy"), "");
  setVariable(t, "LOCALDOMAIN", "v w");
  setVariable(t, "RES_OPTIONS", "ndots:0");
  assert.equal(await tried("a", "search x\noptions ndots:2"), "a a.v a.w");
});

test("the search continues after a domain that fails, and after a name without records", async (t) => {
  const services = { "a.y": [], "a.z": [{ priority: 3, port: 2380, target: "m.test" }] };
  const { server, records } = await setUp(t, { services }, "search x y z");
  server.faults.set("a.x", "SERVFAIL").set("b.x", "SERVFAIL");
  assert.deepEqual(await records.servicesOf("a"), [{ priority: 3, port: 2380, name: "m.test" }]);
  await assert.rejects(records.servicesOf("b"), { code: "EAI_AGAIN" });
});

test("a name has the addresses of both families, from the hosts file if that lists the name", async (t) => {
  const addresses = { "a.y": ["fd00::1", "10.0.0.1"] };
  const { server, records, write } = await setUp(t, { addresses }, "search x y");
  assert.deepEqual(await records.addressesOf("a"), ["10.0.0.1", "fd00::1"]);
  server.faults.set("AAAA", "SERVFAIL");
  assert.deepEqual(await records.addressesOf("a"), ["10.0.0.1"]);
  write("hosts", "10.0.0.2 b A\n10.0.0.3 c\n");
  assert.deepEqual(await records.addressesOf("a."), ["10.0.0.2"]);
});

test("a reverse lookup returns all names, from the hosts file if that lists the address", async (t) => {
  const pointers = {
    "1.0.0.10.in-addr.arpa": ["a.test", "b.test"],
    [`1.${"0.".repeat(29)}d.f.ip6.arpa`]: "six.test",
  };
  const { records, write } = await setUp(t, { pointers });
  assert.deepEqual(await records.namesOf("10.0.0.1"), ["a.test", "b.test"]);
  assert.deepEqual(await records.namesOf("fd00::1"), ["six.test"]);
  write("hosts", "# 10.0.0.1 x\n10.0.0.1\tC.test c # y\r\nbad z\n 10.0.0.1 d\nFD00:0:0:0:0:0:0:1 e.test.\n");
  assert.deepEqual(await records.namesOf("10.0.0.1"), ["c.test", "c", "d"]);
  assert.deepEqual(await records.namesOf("fd00::1"), ["e.test"]);
});

test("reverse lookups of an address are shared, and the oldest fails at the limit", async (t) => {
  const pointers = { "1.0.0.10.in-addr.arpa": "a.test" };
  const { server, records } = await setUp(t, { pointers }, "options timeout:30 attempts:5");
  await Promise.all([records.namesOf("10.0.0.1"), records.namesOf("10.0.0.1")]);
  assert.equal(server.queried.length, 1);
  server.faults.set("2.0.0.10.in-addr.arpa", "silent");
  const oldest = assert.rejects(records.namesOf("10.0.0.2"), { code: "EAI_AGAIN" });
  const others = Array.from({ length: reverseLookupsMax }, (_, i) =>
    assert.rejects(records.namesOf(`10.0.1.${i}`), { code: "ENOTFOUND" }),
  );
  await Promise.all([oldest, ...others]);
});
