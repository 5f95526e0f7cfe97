// One cluster, set up as in production, meets the limits of LMDB, DNS, CRLs, file permissions and descriptors at once.
// Needs root, for mount namespaces and port 53.

import assert from "node:assert/strict";
import { chmodSync, readFileSync, renameSync, writeFileSync } from "node:fs";
import { type ClientHttp2Session, connect } from "node:http2";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { connect as connectTls } from "node:tls";
import { must } from "../../../node/lib/assert.ts";
import { eventually } from "../../../node/lib/testing/eventually.ts";
import { freePort, scratchDir } from "../../../node/lib/testing/scratch.ts";
import { type IssuedPair, pemOf, TestCa, unusedSerials } from "../../../node/network/tls/testing/test-ca.ts";
import { etcdctl } from "../../tools/etcdctl.ts";
import { startMember } from "../../tools/member.ts";
import { freePorts } from "../../tools/ports.ts";
import { scrape } from "../observe/exposition.ts";
import { etcdlike, startCommand } from "../support/command.ts";
import { startPrivateDns } from "../support/private-dns.ts";

const descriptorsMax = 300;
/** Root reads every file, so the members give up that right. */
const confined = [
  "setpriv",
  "--bounding-set=-dac_override,-dac_read_search",
  "prlimit",
  `--nofile=${descriptorsMax}`,
];

async function startCluster(t: TestContext) {
  const dir = scratchDir(t);
  const dns = await startPrivateDns(t);
  dns.write("resolv.conf", "options timeout:30 attempts:5");
  const ca = await TestCa.create(dir);
  const crlFile = join(dir, "revoked.crl");
  const longList = pemOf("X509 CRL", ca.crl(unusedSerials(50_000)));
  writeFileSync(crlFile, longList);
  const settingsOf = async (name: string) => {
    const [ports, metricsPort] = [await freePorts(), await freePort()];
    const hosts = [`${name}.test`, "localhost"];
    dns.server.addresses[`${name}.test`] = "127.0.0.1";
    return {
      name,
      ports,
      hosts,
      pair: await ca.issue({ name, hosts }),
      dataDir: join(dir, name),
      clientUrl: `https://localhost:${ports.client}`,
      peerUrl: `https://${name}.test:${ports.peer}`,
      metricsUrl: `http://127.0.0.1:${metricsPort}`,
    };
  };
  const all = [await settingsOf("m0"), await settingsOf("m1"), await settingsOf("m2")] as const;
  const start = ({ name, ports, pair, dataDir, clientUrl, peerUrl, metricsUrl }: (typeof all)[number]) => {
    const flags = [
      ...["--name", name, "--initial-cluster", all.map((one) => `${one.name}=${one.peerUrl}`).join()],
      ...["--listen-client-urls", `https://0.0.0.0:${ports.client},https://[::]:${ports.client}`],
      ...["--listen-peer-urls", `https://127.0.0.1:${ports.peer}`, "--listen-metrics-urls", metricsUrl],
      ...["--advertise-client-urls", clientUrl, "--initial-advertise-peer-urls", peerUrl],
      ...["--client-crl-file", crlFile, "--peer-crl-file", crlFile],
      ...["--", "--peer-"].flatMap((side) => [
        ...[`${side}cert-file`, pair.certFile, `${side}key-file`, pair.keyFile],
        ...[`${side}trusted-ca-file`, ca.caFile, `${side}client-cert-auth`],
      ]),
    ];
    return startMember(t, { kind: "etcdlike", ports, dataDir, flags, prefix: [...dns.prefix, ...confined] });
  };
  return { dns, ca, crlFile, longList, all, start, members: await Promise.all(all.map(start)) };
}

test("three members with mTLS, host names and a long CRL serve etcdctl through all faults at once", {
  timeout: 600_000,
}, async (t) => {
  const { dns, ca, crlFile, longList, all, start, members } = await startCluster(t);
  const [crowded, restarted, absent] = all;
  const root = await ca.issue({ name: "root", commonName: "root" });
  const stolen = await ca.issue({ name: "stolen", commonName: "root" });
  const run = (urls: string, { certFile, keyFile }: IssuedPair, ...args: readonly string[]) =>
    etcdctl(urls, "--cacert", ca.caFile, "--cert", certFile, "--key", keyFile, ...args);
  const everyUrl = all.map(({ clientUrl }) => clientUrl).join();
  const quick = ["--dial-timeout=5s", "--command-timeout=5s"];
  const acknowledged = new Set<string>();
  const write = async (key: string) => {
    await eventually(`a write of ${key.slice(0, 9)}`, () =>
      run(everyUrl, root, ...quick, "put", key, "v").catch(() => ""),
    );
    acknowledged.add(key);
  };
  for (const line of ["user add root --no-password", "user grant-role root root", "auth enable"])
    await run(everyUrl, root, ...line.split(" "));
  // These keys fill one page of the key index.
  for (let i = 10; i < 26; i++) for (const key of [`a${i}`, `b${i}`.padEnd(464, "x")]) await write(key);
  await run(everyUrl, stolen, "get", "key");

  // A member is gone, and lookups of its name time out.
  dns.server.faults.set(`${absent.name}.test`, "silent");
  await members[2]?.kill();

  // A client leaks connections until the member takes no more.
  const tls = {
    ca: readFileSync(ca.caFile),
    cert: readFileSync(root.certFile),
    key: readFileSync(root.keyFile),
  };
  const leaked: ClientHttp2Session[] = [];
  const closeLeaked = () => {
    for (const session of leaked.splice(0)) session.destroy();
  };
  t.after(closeLeaked);
  const crowdedLog = () => readFileSync(must(members[0], "m0 runs").logFile, "utf8");
  await eventually("the connection limit", () => {
    for (let i = 0; i < 10 && leaked.length < 10 * descriptorsMax; i++) {
      const session = connect(crowded.clientUrl, tls).on("error", () => {});
      const headers = {
        ":method": "POST",
        ":path": "/etcdserverpb.Watch/Watch",
        "content-type": "application/grpc",
      };
      session.request(headers).on("error", () => {});
      leaked.push(session);
    }
    return crowdedLog().includes("rejecting connections");
  });

  // The second member restarts, and must reach the first one, which is at its limit.
  await sleep(10_000);
  await members[1]?.stop();
  members[1] = await start(restarted);
  await write("a10");

  // A renewal and a second CRL become readable only after a client has connected.
  const renewed = await ca.issue({ name: "renewed", hosts: restarted.hosts });
  writeFileSync(`${crlFile}.new`, longList + pemOf("X509 CRL", ca.crl([stolen.serial])));
  const renewals = [
    [renewed.certFile, restarted.pair.certFile],
    [renewed.keyFile, restarted.pair.keyFile],
    [`${crlFile}.new`, crlFile],
  ] as const;
  for (const [from, to] of renewals) {
    chmodSync(from, 0o000);
    renameSync(from, to);
  }
  await assert.rejects(run(restarted.clientUrl, stolen, ...quick, "get", "key"));
  for (const [, file] of renewals) chmodSync(file, 0o600);

  // An administrator interrupts `inspect`, while a key arrives for which LMDB cannot split its page.
  const inspect = startCommand(["inspect", crowded.dataDir]);
  await write("b20y".padEnd(464, "x"));
  inspect.child.kill("SIGINT");
  await inspect.finished;
  await eventually("a flush that LMDB could not write", async () => {
    const metrics = await scrape(crowded.metricsUrl);
    return metrics.get("etcdlike_store_direct_commits_total")?.series[0]?.value === 1;
  });
  await write("during all faults");
  for (const path of ["livez", "readyz"])
    assert.equal((await fetch(`${crowded.metricsUrl}/${path}`)).status, 200, path);
  await assert.rejects(run(restarted.clientUrl, stolen, ...quick, "get", "key"));
  const servedSerial = await new Promise<string>((resolve, reject) => {
    const socket = connectTls({ ...tls, host: "localhost", port: restarted.ports.client }, () => {
      resolve(socket.getPeerCertificate().serialNumber);
      socket.destroy();
    }).on("error", reject);
  });
  assert.equal(BigInt(`0x${servedSerial}`), BigInt(`0x${renewed.serial}`));

  // The faults end, and every member has every write.
  closeLeaked();
  dns.server.faults.clear();
  await start(absent);
  for (const { clientUrl, dataDir } of all) {
    const keys = await run(clientUrl, root, "get", "", "--prefix", "--keys-only");
    assert.deepEqual(keys.split("\n").filter(Boolean), [...acknowledged].sort());
    assert.equal((await etcdlike("inspect", dataDir)).code, 0);
  }
  const hashes = await run(everyUrl, root, "endpoint", "hashkv");
  assert.equal(
    new Set(
      hashes
        .trim()
        .split("\n")
        .map((line) => line.split(", ")[1]),
    ).size,
    1,
    hashes,
  );
});
