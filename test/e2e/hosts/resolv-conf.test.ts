// Compares a member's three kinds of lookups with etcd's, under unusual resolver settings and faulty name servers. Needs
// root, for a network namespace, mount namespaces and port 53.

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { get } from "node:https";
import { before, type TestContext, test } from "node:test";
import { systemFunction } from "../../../node/lib/system-library.ts";
import { scratchDir } from "../../../node/lib/testing/scratch.ts";
import {
  type Fault,
  type Records,
  startNameServer,
} from "../../../node/network/discovery/testing/name-server.ts";
import { type IssuedPair, TestCa } from "../../../node/network/tls/testing/test-ca.ts";
import { type MemberKind, startMember } from "../../tools/member.ts";
import { freePorts } from "../../tools/ports.ts";
import { toolPath } from "../../tools/toolchain.ts";
import { privateEtc } from "../support/private-dns.ts";

/** Whether discovery finds the SRV record, and whether a peer is accepted by its name and by a wildcard. */
interface Outcome {
  readonly srv: boolean;
  readonly forward: boolean;
  readonly reverse: boolean;
}

interface Row {
  readonly name: string;
  /** The fault of each name server, in the order of resolv.conf. A "closed" server does not run. */
  readonly servers?: readonly (Fault | "closed" | "healthy")[];
  /** The address in the only `nameserver` line. */
  readonly address?: string;
  readonly options?: string;
  readonly env?: Readonly<Record<string, string>>;
  /** Faults of single queries, at all servers. */
  readonly faults?: Readonly<Record<string, Fault>>;
  /** Each answer has between 513 and 1,232 bytes. */
  readonly hasLongAnswers?: boolean;
  readonly servesTcp?: boolean;
  /** The default is that all lookups succeed. */
  readonly expected?: Outcome;
  /** Here glibc's getaddrinfo gives up and Go does not. docs/hosts/dns.md lists these cases. */
  readonly failsInGlibc?: boolean;
}

const rows: readonly Row[] = [
  { name: "a healthy server" },
  { name: "a first server that only refers", servers: ["referral", "healthy"] },
  { name: "a first server that is silent", servers: ["silent", "healthy"], options: "timeout:1" },
  { name: "a first server that does not run", servers: ["closed", "healthy"] },
  { name: "an empty RES_OPTIONS", env: { RES_OPTIONS: "" } },
  { name: "an empty LOCALDOMAIN", env: { LOCALDOMAIN: "" } },
  { name: "rotation among failing servers", servers: ["healthy", "SERVFAIL", "REFUSED"], options: "rotate" },
  { name: "FORMERR from the first server", servers: ["FORMERR", "healthy"], failsInGlibc: true },
  { name: "NOTAUTH from the first server", servers: ["NOTAUTH", "healthy"], failsInGlibc: true },
  { name: "one SERVFAIL from the only server", servers: ["flaky"] },
  { name: "long answers and no TCP", hasLongAnswers: true, failsInGlibc: true },
  { name: "long answers, no TCP and the option edns0", hasLongAnswers: true, options: "edns0" },
  { name: "long answers and TCP", hasLongAnswers: true, servesTcp: true },
  {
    name: "a fourth server that alone is healthy",
    servers: ["REFUSED", "REFUSED", "REFUSED", "healthy"],
    expected: { srv: false, forward: false, reverse: false },
  },
  { name: "the server 0.0.0.0", address: "0.0.0.0" },
  { name: "a server in fec0::/10", address: "fec0::53" },
  {
    name: "dropped AAAA queries and the option no-aaaa",
    faults: { AAAA: "silent" },
    options: "no-aaaa timeout:1",
  },
  {
    name: "SERVFAIL for the first search domain",
    faults: { "peer.other.test": "SERVFAIL", "_etcd-server-ssl._tcp.cluster.other.test": "SERVFAIL" },
  },
  {
    name: "REFUSED for the first search domain",
    faults: { "peer.other.test": "REFUSED", "_etcd-server-ssl._tcp.cluster.other.test": "REFUSED" },
    failsInGlibc: true,
  },
  {
    name: "no response for the first search domain",
    faults: { "peer.other.test": "silent", "_etcd-server-ssl._tcp.cluster.other.test": "silent" },
    options: "timeout:1 attempts:1",
    failsInGlibc: true,
  },
];

/** The address from which the test connects as a peer. It is not in the hosts file. */
const peerAddress = "127.0.0.7";

// The namespace applies to the main thread's sockets and child processes, so name servers can have any address.
before(async () => {
  await toolPath("etcd");
  const newNetworkNamespace = 0x4000_0000;
  assert.equal(systemFunction("int unshare(int)")?.(newNetworkNamespace), 0);
  execFileSync("ip", ["link", "set", "lo", "up"]);
  execFileSync("ip", ["address", "add", "fec0::53/128", "dev", "lo", "nodad"]);
});

for (const row of rows) {
  for (const kind of ["etcd", "etcdlike"] as const) {
    test(`${kind} looks up names with ${row.name}`, async (t) => {
      const { expected = { srv: true, forward: true, reverse: true }, failsInGlibc } = row;
      const differences = kind === "etcdlike" && failsInGlibc ? { forward: false } : {};
      assert.deepEqual(await outcomeOf(t, kind, row), { ...expected, ...differences });
    });
  }
}

/** The SRV record and the peer's name are found only through the second search domain. */
async function outcomeOf(t: TestContext, kind: MemberKind, row: Row): Promise<Outcome> {
  const ports = await freePorts();
  const servers = await startServers(t, row, recordsOf(row, ports.peer));
  const { prefix, write } = privateEtc(t);
  const lines = servers.map((address) => `nameserver ${address}`);
  write(
    "resolv.conf",
    [...lines, "search other.test test", `options ndots:5 ${row.options ?? ""}`].join("\n"),
  );
  write("hosts", "127.0.0.1 localhost m0.test");
  const ca = await TestCa.create(scratchDir(t));
  const own = await ca.issue({ name: "m0", hosts: ["m0.test"] });
  const url = `https://m0.test:${ports.peer}`;
  const start = (...bootstrap: readonly string[]) => {
    const flags = [
      ...["--listen-peer-urls", `https://127.0.0.1:${ports.peer}`, "--initial-advertise-peer-urls", url],
      ...["--peer-cert-file", own.certFile, "--peer-key-file", own.keyFile],
      ...["--peer-trusted-ca-file", ca.caFile, "--peer-client-cert-auth"],
      ...["--heartbeat-interval=20", "--election-timeout=200", ...bootstrap],
    ];
    return startMember(t, { kind, ports, prefix, flags, env: row.env ?? {} });
  };
  const srv = await start("--initial-cluster=", "--discovery-srv=cluster").then(Boolean, (error) => {
    assert.match(error.message, /error querying DNS SRV records/);
    return false;
  });
  if (!srv) await start(`--initial-cluster=default=${url}`);
  const accepts = async (name: string, host: string) =>
    isAccepted(ports.peer, ca, await ca.issue({ name, hosts: [host] }));
  // The wildcard comes first, because we also do a reverse lookup for a name, which would use up a flaky server's fault.
  const reverse = await accepts("wildcard", "*.pods.test");
  return { srv, forward: await accepts("named", "peer"), reverse };
}

/** The records that matter come last. */
function recordsOf({ hasLongAnswers }: Row, port: number): Records {
  const padding = <T>(count: number, recordOf: (i: number) => T) =>
    Array.from({ length: hasLongAnswers ? count : 0 }, (_, i) => recordOf(i));
  const absent = padding(20, (i) => ({ target: `absent${i}.test`, port }));
  return {
    services: { "_etcd-server-ssl._tcp.cluster.test": [...absent, { target: "m0.test", port }] },
    addresses: { "peer.test": [...padding(40, (i) => `127.0.1.${i}`), peerAddress] },
    pointers: {
      "7.0.0.127.in-addr.arpa": ["service.test", ...padding(25, (i) => `alias${i}.test`), "a.pods.test"],
    },
  };
}

/** Returns the addresses for resolv.conf. */
async function startServers(t: TestContext, row: Row, records: Records): Promise<readonly string[]> {
  const { servers = ["healthy"], servesTcp = false } = row;
  return Promise.all(
    servers.map(async (fault, i) => {
      const address = row.address ?? `127.0.53.${i + 1}`;
      if (fault === "closed") return address;
      const host = address === "0.0.0.0" ? "127.0.0.1" : address;
      const server = await startNameServer(records, { host, port: 53, servesTcp });
      t.after(() => server.close());
      if (fault !== "healthy") server.faults.set("*", fault);
      for (const [key, value] of Object.entries(row.faults ?? {})) server.faults.set(key, value);
      return address;
    }),
  );
}

function isAccepted(port: number, ca: TestCa, { certFile, keyFile }: IssuedPair): Promise<boolean> {
  const tls = { ca: readFileSync(ca.caFile), cert: readFileSync(certFile), key: readFileSync(keyFile) };
  const target = {
    host: "127.0.0.1",
    port,
    path: "/version",
    servername: "m0.test",
    localAddress: peerAddress,
  };
  return new Promise((resolve) => {
    const request = get({ ...target, ...tls, agent: false }, (response) =>
      resolve(response.resume().statusCode === 200),
    );
    request.on("error", () => resolve(false));
  });
}
