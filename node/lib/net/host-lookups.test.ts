import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate as settled } from "node:timers/promises";
import { HostLookups, lookupDeadlineMs, lookupLimits, type Purpose } from "./host-lookups.ts";

/**
 * getaddrinfo hangs for a name that starts with "dead", until the test fails it, and a direct lookup for one that ends with
 * "silent". All other names resolve at once.
 */
function setUp() {
  const asked: string[] = [];
  const failures = new Map<string, (error: Error) => void>();
  const lookups = new HostLookups({
    async getaddrinfo(name) {
      asked.push(name);
      return name.startsWith("dead") ? new Promise((_, fail) => failures.set(name, fail)) : ["10.0.0.1"];
    },
    direct: async (name) => (name.endsWith("silent") ? new Promise(() => {}) : ["10.0.0.2"]),
  });
  const hang = async (count: number, purpose: Purpose) => {
    for (let i = 0; i < count; i++) lookups.addressesOf(`dead-${purpose}${i}`, purpose).catch(() => {});
    await settled();
  };
  const fail = async (name: string) => {
    failures.get(name)?.(new Error("timed out"));
    await settled();
  };
  return { lookups, asked, hang, fail };
}

test("concurrent lookups of a name share one call, and a later one makes another", async (t) => {
  t.mock.timers.enable({ apis: ["setTimeout"] });
  const { lookups, asked } = setUp();
  await Promise.all([lookups.addressesOf("a.test"), lookups.addressesOf("A.Test", "certificate")]);
  await lookups.addressesOf("a.test");
  assert.deepEqual(asked, ["a.test"]);
  t.mock.timers.tick(250);
  await lookups.addressesOf("a.test");
  assert.deepEqual(asked, ["a.test", "a.test"]);
});

test("an IP address needs no lookup", async () => {
  const { lookups, asked } = setUp();
  assert.deepEqual(await lookups.addressesOf("127.1"), ["127.0.0.1"]);
  assert.deepEqual(await lookups.addressesOf("::1"), ["::1"]);
  assert.deepEqual(asked, []);
});

test("a healthy name resolves while 16 names are slow, however often those are looked up", async () => {
  for (const slow of ["dial", "certificate"] as const) {
    const { lookups, hang } = setUp();
    for (let i = 0; i < 3; i++) await hang(16, slow);
    assert.deepEqual(await lookups.addressesOf("a.test", "certificate"), ["10.0.0.1"]);
    assert.deepEqual(await lookups.addressesOf("b.test", "dial"), ["10.0.0.1"]);
  }
});

test("lookups beyond the limit start in order, and those beyond the queue's bound are rejected", async () => {
  const { lookups, asked, hang, fail } = setUp();
  const { running, waiting } = lookupLimits.dial;
  await hang(running + waiting, "dial");
  assert.equal(asked.length, running);
  await assert.rejects(lookups.addressesOf("a.test"), { code: "EAI_AGAIN", hostname: "a.test" });
  await fail("dead-dial3");
  assert.deepEqual(asked.slice(running), [`dead-dial${running}`]);
});

test("names in certificates delay neither the dialing of a peer nor the check of a dialed name", async (t) => {
  t.mock.timers.enable({ apis: ["setTimeout"] });
  const { lookups, asked, hang } = setUp();
  await hang(20, "certificate");
  const waiting = lookups.addressesOf("a.test", "certificate");
  await hang(2_000, "certificate");
  assert.equal(asked.length, lookupLimits.certificate.running);
  await assert.rejects(lookups.addressesOf("b.test", "certificate"), { code: "EAI_AGAIN" });
  await Promise.all([lookups.addressesOf("a.test"), lookups.addressesOf("b.test"), waiting]);
  t.mock.timers.tick(250);
  assert.deepEqual(await lookups.addressesOf("b.test", "certificate"), ["10.0.0.1"]);
});

test("a name whose call hangs is looked up directly after the deadline, until that call returns", async (t) => {
  t.mock.timers.enable({ apis: ["setTimeout"] });
  const { lookups, asked, fail } = setUp();
  const first = lookups.addressesOf("dead");
  t.mock.timers.tick(lookupDeadlineMs);
  assert.deepEqual(await first, ["10.0.0.2"]);
  t.mock.timers.tick(250);
  assert.deepEqual(await lookups.addressesOf("dead"), ["10.0.0.2"]);
  assert.deepEqual(asked, ["dead"]);
  await fail("dead");
  t.mock.timers.tick(250);
  void lookups.addressesOf("dead");
  assert.deepEqual(asked, ["dead", "dead"]);
});

test("names resolve although all threads hang for ever", async (t) => {
  t.mock.timers.enable({ apis: ["setTimeout"] });
  const { lookups, hang } = setUp();
  await hang(lookupLimits.dial.running, "dial");
  const waiting = lookups.addressesOf("a.test");
  t.mock.timers.tick(lookupDeadlineMs);
  assert.deepEqual(await waiting, ["10.0.0.2"]);
  assert.deepEqual(await lookups.addressesOf("b.test"), ["10.0.0.2"]);
});

test("a slow call still gives the result after the deadline, and direct lookups are bounded", async (t) => {
  t.mock.timers.enable({ apis: ["setTimeout"] });
  const { lookups, fail } = setUp();
  const lookUp = (i: number) => lookups.addressesOf(`dead${i}-silent`);
  const [first] = Array.from({ length: lookupLimits.dial.direct }, (_, i) => lookUp(i).catch(String));
  t.mock.timers.tick(lookupDeadlineMs);
  await assert.rejects(lookups.addressesOf("a.test"), { code: "EAI_AGAIN" });
  await fail("dead0-silent");
  assert.equal(await first, "Error: timed out");
});
