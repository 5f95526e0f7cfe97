import assert from "node:assert/strict";
import { test } from "node:test";
import { silentLogger } from "../../lib/log.ts";
import { lookupError } from "../../lib/net/dns-records.ts";
import { findSrvMembers } from "./srv-members.ts";
import type { Records } from "./testing/name-server.ts";

const three = [
  { port: 2380, target: "a.example.test" },
  { port: 2380, target: "b.example.test" },
  { port: 2480, target: "c.example.test" },
];
const addresses: Readonly<Record<string, string>> = {
  "a.example.test": "10.0.0.1",
  "b.example.test": "10.0.0.2",
  "c.example.test": "10.0.0.3",
};
const localMember = { name: "b", peerUrls: ["http://b.example.test:2380"] };
const domain = { kind: "srv", domain: "example.test", serviceName: "" } as const;

async function find(
  services: Records["services"],
  { own = localMember, discovery = domain as Parameters<typeof findSrvMembers>[0] } = {},
): Promise<string> {
  const notFound = (name: string) => Promise.reject(lookupError(name, "ENOTFOUND", "not found"));
  return findSrvMembers(discovery, own, silentLogger, {
    servicesOf: async (name) =>
      services[name]?.map(({ priority = 0, port, target }) => ({ priority, port, name: target })) ??
      notFound(name),
    addressesOf: async (host) => [addresses[host] ?? (await notFound(host))],
  });
}

test("a member identifies its own SRV record by address, and names the other members 0, 1 and so on", async () => {
  const found = await find({ "_etcd-server._tcp.example.test": three });
  assert.equal(
    found,
    "0=http://a.example.test:2380,b=http://b.example.test:2380,1=http://c.example.test:2480",
  );
});

test("a member with TLS looks up the etcd-server-ssl SRV records, with the configured service name as a suffix", async () => {
  const found = await find(
    { "_etcd-server-ssl-blue._tcp.example.test": three.slice(1) },
    {
      own: { name: "b", peerUrls: ["https://b.example.test:2380"] },
      discovery: { ...domain, serviceName: "blue" },
    },
  );
  assert.equal(found, "b=https://b.example.test:2380,0=https://c.example.test:2480");
});

test("an SRV target that does not resolve to an address is left out of the cluster", async () => {
  const gone = { port: 2380, target: "gone.example.test" };
  const found = await find({ "_etcd-server._tcp.example.test": [gone, ...three.slice(0, 2)] });
  assert.equal(found, "0=http://a.example.test:2380,b=http://b.example.test:2380");
});

test("discovery fails when no SRV record matches the local member", async () => {
  await assert.rejects(
    find({}),
    /error setting up initial cluster: error querying DNS SRV records for _etcd-server-ssl lookup _etcd-server-ssl\._tcp\.example\.test: no such host\nerror querying .* _etcd-server lookup/,
  );
  const others = { "_etcd-server._tcp.example.test": [three[0], three[2]] as typeof three };
  await assert.rejects(find(others), /cannot find local etcd member "b" in SRV records/);
  const own = { name: "b", peerUrls: ["https://b.example.test:2380"] };
  await assert.rejects(
    find({ "_etcd-server._tcp.example.test": three }, { own }),
    /member "b" in SRV records/,
  );
});
