// Members and clients with slow, dead and changing host names. Needs root, for mount namespaces and port 53.

import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { readFile } from "node:fs/promises";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { connect } from "node:tls";
import { must } from "../../../node/lib/assert.ts";
import { eventually } from "../../../node/lib/testing/eventually.ts";
import { scratchDir } from "../../../node/lib/testing/scratch.ts";
import { lookupThreadsMax } from "../../../node/lib/thread-pool.ts";
import { TestCa } from "../../../node/network/tls/testing/test-ca.ts";
import { bundledProgram } from "../../tools/bundle.ts";
import { etcdctl } from "../../tools/etcdctl.ts";
import { type Member, type MemberOptions, startMember } from "../../tools/member.ts";
import { freePort, freePorts } from "../../tools/ports.ts";
import { untilArchived } from "../archive/support.ts";
import { binPath, checkout, Running } from "../support/command.ts";
import { clientOf, put } from "../support/kv.ts";
import { type PrivateDns, startPrivateDns } from "../support/private-dns.ts";

/** Shorter than the lookup of a dead name, which takes 150 s, and than the timeouts for all dead names in turn. */
const patienceMs = 60_000;
/** This many names may be slow without delaying a healthy one. */
const deadNames = Array.from({ length: 16 }, (_, i) => `dead${i}.test`);

/** Like a Pod, the processes use short names with a search domain. */
async function startDns(t: TestContext): Promise<PrivateDns> {
  const dns = await startPrivateDns(t);
  dns.write("resolv.conf", "search nothing.test test\noptions timeout:30 attempts:5");
  for (const name of deadNames) dns.server.faults.set(name, "silent");
  for (const name of ["m0", "m1", "m2"]) dns.server.addresses[`${name}.test`] = "127.0.0.1";
  return dns;
}

/** Starts m0, m1 and m2. With `hostsOf`, they use peer mTLS, and it gives the names in each certificate. */
async function startThree(t: TestContext, dns: PrivateDns, hostsOf?: (name: string) => readonly string[]) {
  const dir = scratchDir(t);
  const ca = await TestCa.create(dir);
  const scheme = hostsOf === undefined ? "http" : "https";
  const all = await Promise.all(
    ["m0", "m1", "m2"].map(async (name) => {
      const ports = await freePorts();
      return { name, ports, url: `${scheme}://${name}${hostsOf ? ".cluster.test" : ""}:${ports.peer}` };
    }),
  );
  for (const { name } of all) dns.server.addresses[`${name}.cluster.test`] = "127.0.0.1";
  const start = async (i: number, more: Partial<MemberOptions> = {}): Promise<Member> => {
    const { name, ports, url } = must(all[i], "the cluster has the member");
    const pair = hostsOf && (await ca.issue({ name, hosts: hostsOf(name) }));
    const flags = [
      ...["--name", name, "--initial-cluster", all.map((one) => `${one.name}=${one.url}`).join()],
      ...["--listen-peer-urls", `${scheme}://127.0.0.1:${ports.peer}`],
      ...["--initial-advertise-peer-urls", url],
      ...(pair ? ["--peer-cert-file", pair.certFile, "--peer-key-file", pair.keyFile] : []),
      ...(pair ? ["--peer-trusted-ca-file", ca.caFile, "--peer-client-cert-auth"] : []),
    ];
    const { prefix } = dns;
    return startMember(t, {
      kind: "etcdlike",
      ports,
      dataDir: join(dir, name),
      prefix,
      flags,
      readyTimeoutMs: patienceMs,
      ...more,
    });
  };
  return { ca, start, members: await Promise.all([start(0), start(1), start(2)]) };
}

function untilWritable(member: Member): Promise<unknown> {
  const write = () => etcdctl(member, "--command-timeout=3s", "put", "key", "value").catch(() => "");
  return eventually(`a write at ${member.endpoint}`, write, patienceMs);
}

/** The process is killed if it still runs after `patienceMs`. */
function run(
  t: TestContext,
  dns: PrivateDns,
  args: readonly string[],
  env: Record<string, string> = {},
): Running {
  const running = new Running([...dns.prefix, process.execPath, ...args], { env, timeoutMs: patienceMs });
  t.after(() => {
    running.child.kill("SIGKILL");
    return running.finished;
  });
  return running;
}

for (const hasTls of [false, true]) {
  test(`a member restarts and restores the quorum while a third one's name is dead${hasTls ? ", with peer mTLS" : ""}`, async (t) => {
    const dns = await startDns(t);
    // The third member's name is the last of the dead ones.
    const hostsOf = (name: string) => [...deadNames.slice(1), `${name}.cluster.test`];
    const { members, start } = await startThree(t, dns, hasTls ? hostsOf : undefined);
    dns.server.faults.set("m2.test", "silent").set("m2.cluster.test", "silent");
    await members[2].kill();
    await untilWritable(members[0]);
    await members[1].kill();
    await untilWritable(await start(1));
  });
}

for (const [kind, hostsOf] of [
  ["without TLS", undefined],
  ["with host names in their certificates", (name: string) => [`${name}.cluster.test`]],
  ["with wildcard certificates", () => ["*.cluster.test"]],
] as const) {
  test(`members ${kind} reconnect without DNS if the hosts file lists them`, async (t) => {
    const dns = await startDns(t);
    dns.write(
      "hosts",
      `127.0.0.1 localhost ${["m0", "m1", "m2"].map((name) => `${name} ${name}.cluster.test`).join(" ")}`,
    );
    dns.server.faults.set("*", "silent");
    const { members } = await startThree(t, dns, hostsOf);
    for (const member of members) await untilWritable(member);
    await members[2].kill();
    // The others close their connections to a member that is silent for 5 s.
    process.kill(members[1].pid, "SIGSTOP");
    await sleep(8_000);
    process.kill(members[1].pid, "SIGCONT");
    await untilWritable(members[1]);
  });
}

test("a member rejoins although its queries over TCP got no response", async (t) => {
  const dns = await startDns(t);
  dns.write("resolv.conf", "search test\noptions use-vc timeout:1");
  const { members, start } = await startThree(t, dns);
  dns.server.faults.set("*", "silent");
  const before = dns.server.queried.length;
  await Promise.all([members[1].kill(), members[2].kill()]);
  const restarted = start(2);
  const isLost = (name: string) => dns.server.queried.includes(name, before);
  await eventually("lost queries in both directions", () => ["m0.test", "m2.test"].every(isLost), patienceMs);
  dns.server.faults.clear();
  await untilWritable(await restarted);
});

test("a client certificate with many dead names does not keep peers from reconnecting", async (t) => {
  const dns = await startDns(t);
  const { ca, members, start } = await startThree(t, dns, (name) => [`${name}.cluster.test`]);
  const hosts = Array.from({ length: 300 }, (_, i) => `flood${i}.a.test`);
  for (const name of hosts) dns.server.faults.set(name, "silent");
  const { certFile, keyFile } = await ca.issue({ name: "flood", hosts });
  const pair = { cert: readFileSync(certFile), key: readFileSync(keyFile), rejectUnauthorized: false };
  const socket = connect({ host: "127.0.0.1", port: members[0].ports.peer, ...pair }).on("error", () => {});
  t.after(() => socket.destroy());
  await eventually(() => dns.server.queried.includes("flood16.a.test"));
  await Promise.all([members[1].kill(), members[2].kill()]);
  await untilWritable(await start(1));
});

test("a cluster forms although every lookup takes longer than the dial timeout, and follows a changed address", async (t) => {
  const dns = await startDns(t);
  for (const name of ["m0", "m1", "m2"]) dns.server.faults.set(`${name}.test`, { delayMs: 2_500 });
  dns.server.addresses["m0.test"] = ["127.0.0.9", "127.0.0.1"];
  const { members } = await startThree(t, dns);
  const [, moved, stopped] = members;
  await Promise.all([moved.kill(), stopped.kill()]);
  dns.server.addresses["m1.test"] = "127.0.0.2";
  const { dataDir, ports } = moved;
  await untilWritable(
    await startMember(t, {
      kind: "etcdlike",
      host: "127.0.0.2",
      dataDir,
      ports,
      prefix: dns.prefix,
      flags: ["--name", "m1"],
    }),
  );
});

test("a member keeps running when a peer's name leads to another member, which is etcd", async (t) => {
  const [dns, etcdDns] = [await startDns(t), await startPrivateDns(t)];
  const [ports, etcdPorts] = [await freePorts(), await freePorts()];
  const cluster = `m0=http://127.0.0.1:${ports.peer},m1=http://127.0.0.1:${etcdPorts.peer},m2=http://m2:${etcdPorts.peer}`;
  const flagsOf = (name: string) => ["--name", name, "--initial-cluster", cluster];
  const neverLeads = ["--election-timeout=50000", "--initial-election-tick-advance=false"];
  const [member, etcd] = await Promise.all([
    startMember(t, { kind: "etcdlike", ports, prefix: dns.prefix, flags: flagsOf("m0") }),
    startMember(t, {
      kind: "etcd",
      ports: etcdPorts,
      prefix: etcdDns.prefix,
      flags: [...flagsOf("m1"), ...neverLeads],
    }),
  ]);
  // The rejections have status 403, which also tells a member that it was removed.
  const rejections = async () =>
    (await readFile(etcd.logFile, "utf8")).split("to mismatch member").length - 1;
  await eventually("etcd rejects 10 messages", async () => (await rejections()) >= 10, patienceMs);
  await untilWritable(member);
});

test("a member joins under another spelling of its URL while a learner's name is dead", async (t) => {
  const dns = await startDns(t);
  const { prefix } = dns;
  const first = await startMember(t, { kind: "etcdlike", prefix, flags: ["--max-learners=2"] });
  const ports = await freePorts();
  for (const url of ["http://dead0.test:1", `http://127.0.0.1:${ports.peer}`])
    await etcdctl(first, "member", "add", "learner", "--learner", "--peer-urls", url);
  const cluster = `dead=http://dead0.test:1,default=${first.peerUrl},m1=http://m1:${ports.peer}`;
  const flags = [
    "--name",
    "m1",
    "--initial-cluster",
    cluster,
    "--initial-cluster-state=existing",
    "--max-learners=2",
  ];
  await startMember(t, { kind: "etcdlike", ports, prefix, flags, readyTimeoutMs: patienceMs });
});

test("discovery finds its service after dead endpoints, and its SRV record after dead targets", async (t) => {
  const dns = await startDns(t);
  const options = { kind: "etcdlike", prefix: dns.prefix, readyTimeoutMs: patienceMs } as const;
  const service = await startMember(t, options);
  await put(clientOf(t, service), "/_etcd/registry/one/_config/size", "1");
  const endpoints = [...deadNames, "m0"].map((name) => `${name}:${service.ports.client}`).join();
  const byService = ["--discovery-token", "one", "--discovery-endpoints", endpoints];
  await startMember(t, { ...options, flags: ["--initial-cluster", "", ...byService] });

  dns.write("resolv.conf", "search .\noptions timeout:2 attempts:1");
  const ports = await freePorts();
  dns.server.services["_etcd-server._tcp.test"] = [...deadNames, "m1.test"].map((target) => ({
    target,
    port: ports.peer,
  }));
  await startMember(t, { ...options, ports, flags: ["--initial-cluster", "", "--discovery-srv", "test"] });
});

test("the archiver and a command reach a member that is listed after dead names, also after it restarts", async (t) => {
  const dns = await startDns(t);
  const [dataDir, location] = [scratchDir(t), scratchDir(t)];
  const member = await startMember(t, { kind: "etcdlike", dataDir });
  const { ports } = member;
  const endpoints = `--endpoints=${[...deadNames, "m0"].map((name) => `http://${name}:${ports.client}`).join()}`;
  run(t, dns, [binPath, "archive", "run", "--segment-interval=200ms", location, endpoints]);
  const { code, stderr } = await run(t, dns, [binPath, "put", "key", "value", endpoints]).finished;
  assert.equal(code, 0, stderr);
  await untilArchived([location], 2);
  await member.kill();
  const restarted = await startMember(t, { kind: "etcdlike", dataDir, ports });
  await untilArchived([location], await put(clientOf(t, restarted), "key", "later"));
});

test("the operator probes a member and resolves a name while other names are dead", async (t) => {
  const dns = await startDns(t);
  const { ports } = await startMember(t, { kind: "etcdlike" });
  const script = `
    import { exitProcess, installLookup, memberPoolThreads, startThreadPool } from ${JSON.stringify(join(checkout, "node/common/lib.ts"))};
    import { GrpcMembers } from ${JSON.stringify(join(checkout, "operator/member/grpc-members.ts"))};
    startThreadPool(memberPoolThreads);
    installLookup();
    const members = new GrpcMembers();
    for (const name of ${JSON.stringify(deadNames)}) members.probeMember({ address: name + ":1" });
    await new Promise((resolve) => setTimeout(resolve, 100));
    const { probe } = await members.probeMember({ address: "m0:${ports.client}" });
    if (probe.hasResponded) console.log((await members.resolve("m1")).join());
    exitProcess(0);`;
  const { stdout, stderr } = await run(t, dns, ["--input-type=module", "--eval", script]).finished;
  assert.equal(stdout, "127.0.0.1\n", stderr);
});

test("a member exits cleanly on SIGTERM while a lookup hangs, although it may not run a shell", async (t) => {
  const dns = await startDns(t);
  const hideShell = [
    "unshare",
    "--mount",
    "bash",
    "-c",
    'mount --bind /dev/null /bin/sh && exec "$@"',
    "bash",
  ];
  const member = await startMember(t, { kind: "etcdlike", prefix: [...dns.prefix, ...hideShell] });
  await etcdctl(member, "member", "add", "learner", "--learner", "--peer-urls", "http://dead0.test:1");
  await eventually(() => dns.server.queried.includes("dead0.test"));
  process.kill(member.pid, "SIGTERM");
  assert.equal(await member.exited, 0);
});

test("the exported run reaches a member that is listed after dead names, and exits", async (t) => {
  const dns = await startDns(t);
  const { ports } = await startMember(t, { kind: "etcdlike" });
  const endpoints = [...deadNames, "m0"].map((name) => `http://${name}:${ports.client}`).join();
  const file = join(scratchDir(t), "program.mjs");
  writeFileSync(
    file,
    `import { run } from ${JSON.stringify(join(binPath, "..", "index.js"))};
    await run(["put", "key", "value", "--endpoints=${endpoints}"]);`,
  );
  const { code, stdout, stderr } = await run(t, dns, [file]).finished;
  assert.deepEqual([code, stdout, stderr], [0, "OK\n", ""]);
});

function kubeconfigFor(t: TestContext, server: string): Record<string, string> {
  const file = join(scratchDir(t), "kubeconfig");
  const config = {
    clusters: [{ name: "c", cluster: { server, "insecure-skip-tls-verify": true } }],
    users: [{ name: "u", user: {} }],
    contexts: [{ name: "c", context: { cluster: "c", user: "u" } }],
    "current-context": "c",
  };
  writeFileSync(file, JSON.stringify(config));
  return { KUBECONFIG: file };
}

test("the operator has the threads for dead names, and exits while a lookup hangs", async (t) => {
  const dns = await startDns(t);
  const args = [bundledProgram("operator/main.js"), `--listen=127.0.0.1:${await freePort()}`];
  const { child, finished } = run(t, dns, args, kubeconfigFor(t, "https://dead0.test:1"));
  await eventually(() => dns.server.queried.includes("dead0.test"));
  const threadCount = Number(
    /^Threads:\s+(\d+)/m.exec(readFileSync(`/proc/${child.pid}/status`, "latin1"))?.[1],
  );
  assert.ok(threadCount > 2 * lookupThreadsMax, `${threadCount} threads`);
  child.kill("SIGTERM");
  assert.notEqual((await finished).code, null);
});

test("the kubectl plugin exits after its request timeout while a lookup hangs", async (t) => {
  const dns = await startDns(t);
  const args = [join(checkout, "node/kubectl-bin.mjs"), "status", "--request-timeout=1s"];
  const { code, stderr } = await run(t, dns, args, kubeconfigFor(t, "https://dead0.test:1")).finished;
  assert.equal(code, 1, stderr);
  assert.ok(dns.server.queried.includes("dead0.test"));
});
