// The checks that `etcdlike status` needs for "Healthy", in setups that can prevent or mislead them. The table of
// faults is in cluster/health.test.ts, and members with different data are in status-data.test.ts.
import assert from "node:assert/strict";
import { test } from "node:test";
import { eventually } from "../../node/lib/testing/eventually.ts";
import { runInProcess } from "../../node/tools/testing/run.ts";
import { etcdctlLines } from "../tools/etcdctl.ts";
import { type MemberOptions, startMember } from "../tools/member.ts";
import { freePort } from "../tools/ports.ts";
import { api, startConsole } from "./console/support.ts";
import { TestCluster } from "./support/clusters.ts";
import { clientOf, revisionOf, succeed } from "./support/kv.ts";
import { injectDiskFault } from "./support/traced-disk.ts";

const status = ({ endpoint }: { readonly endpoint: string }, ...flags: readonly string[]) =>
  runInProcess(["status", `--endpoints=${endpoint}`, "--dial-timeout=20s", ...flags]);

const servers: Readonly<Record<string, MemberOptions>> = {
  etcdlike: { kind: "etcdlike" },
  "etcd 3.5": { kind: "etcd", tool: "etcd-3.5" },
  "etcd 3.6": { kind: "etcd" },
  "etcd 3.7": { kind: "etcd", tool: "etcd-3.7" },
};

const accounts = [
  "user add root:r",
  "user add reader:p",
  "user add stranger:p",
  "role add reader",
  "role grant-permission reader read /app/ --prefix",
  "user grant-role reader reader",
  "auth enable",
];

for (const [name, options] of Object.entries(servers)) {
  test(`${name} without /metrics on its gRPC port is healthy, and gets one Raft entry and no key`, async (t) => {
    const flags = [`--listen-client-http-urls=http://127.0.0.1:${await freePort()}`];
    const member = await startMember(t, { ...options, flags });
    const client = clientOf(t, member);
    await eventually("the member adds no entries of its own, and status adds one", async () => {
      const before = await succeed(client, "Status", {});
      const { exitCode, stdout } = await status(member);
      const after = await succeed(client, "Status", {});
      assert.match(stdout, /^Hint: .*--listen-client-http-urls.*\nHealthy: /m);
      assert.deepEqual([exitCode, revisionOf(after)], [0, revisionOf(before)]);
      return Number(after["raftIndex"]) === Number(before["raftIndex"]) + 1;
    });
  });

  test(`with authentication, ${name} is healthy only for a user who may make every check`, async (t) => {
    const member = await startMember(t, options);
    await etcdctlLines(member, accounts);
    const cases: readonly (readonly [flags: string[], exitCode: number, pattern: RegExp])[] = [
      [["--user=root:r", "--compare-hashes"], 0, /same KV hash.*\nHealthy: /],
      [["--user=reader:p"], 0, /^Hint: .*root role only.*\nHealthy: /m],
      [["--user=reader:p", "--compare-hashes"], 3, /^Note: The KV hashes were not compared.*root role/m],
      [["--user=stranger:p"], 3, /^Note: Reads were not checked.*the user may read no key/m],
      [[], 3, /^Note: .* requires authentication\. Pass --user/m],
      [["--user=root:wrong"], 1, /invalid user ID or password/],
    ];
    for (const [flags, exitCode, pattern] of cases) {
      const result = await status(member, ...flags);
      assert.match(result.stdout, pattern);
      assert.equal(result.exitCode, exitCode, result.stdout);
    }
  });
}

for (const kind of ["etcdlike", "etcd"] as const) {
  test(`a learner of ${kind} must keep up, and is also checked with authentication`, async (t) => {
    const cluster = await TestCluster.start(t, { kinds: [kind] });
    const voter = cluster.member(0);
    const learner = await cluster.join(kind, voter, { isLearner: true });
    await eventually("the cluster is healthy", async () => (await status(voter)).exitCode === 0);
    assert.match((await status(voter)).stdout, /^m1 .* learner .*^Healthy: /ms);
    assert.equal((await status(learner)).exitCode, 3);
    const hashes = await status(voter, "--compare-hashes");
    assert.match(hashes.stdout, /^Note: .*m1 is a learner/m);
    assert.equal(hashes.exitCode, 3);

    await using faults = new AsyncDisposableStack();
    await injectDiskFault(faults, learner.process, { part: "wal", delayMs: 600_000 });
    const problem =
      kind === "etcd"
        ? /^Warning: The learner m1 has not applied/m
        : /^Critical: m1 reports: a write to the WAL has not finished/m;
    await eventually(`status shows ${problem}`, async () => problem.test((await status(voter)).stdout));
    await faults.disposeAsync();

    await etcdctlLines(voter, accounts);
    const { exitCode, stdout } = await status(voter, "--user=root:r");
    assert.equal(exitCode, 0, stdout);
    assert.equal((await status(learner, "--user=root:r")).exitCode, 3);
  });
}

test("with authentication, a hung disk is a problem although it already prevents the login", async (t) => {
  const member = await startMember(t, { kind: "etcdlike" });
  await etcdctlLines(member, accounts);
  await using faults = new AsyncDisposableStack();
  await injectDiskFault(faults, member, { part: "wal", delayMs: 600_000 });
  const { exitCode, stdout } = await status(
    member,
    "--user=root:r",
    "--dial-timeout=1s",
    "--command-timeout=1s",
  );
  assert.match(stdout, /\n\nCritical: No member responds: .* to a login, which needs a commit\n$/);
  assert.equal(exitCode, 1);
});

test("a hung store is a problem while writes still fit into the write buffer", async (t) => {
  const member = await startMember(t, { kind: "etcdlike" });
  await using faults = new AsyncDisposableStack();
  await injectDiskFault(faults, member, { part: "store", delayMs: 600_000 });
  await succeed(clientOf(t, member), "Put", { key: "a", value: "1" });
  const problem = /^Critical: .* reports: a backend commit has not finished/m;
  await eventually(`status shows ${problem}`, async () => problem.test((await status(member)).stdout));
});

test("the quota of etcd 3.4 is checked for a client with a name, although authentication is disabled", async (t) => {
  const member = await startMember(t, { kind: "etcd", tool: "etcd-3.4" });
  const { exitCode, stdout } = await status(member, "--user=healthcheck:unused");
  assert.match(stdout, / 0% of 2\.1 GB /);
  assert.equal(exitCode, 0);
});

test("the console reuses a test entry for several polls", async (t) => {
  const member = await startMember(t, { kind: "etcdlike" });
  const client = clientOf(t, member);
  const served = await startConsole(t, [`--endpoints=${member.endpoint}`]);
  const poll = async () => ({
    pollCount: (await api(served, "overview", {})).samples.length,
    index: (await succeed(client, "Status", {}))["raftIndex"],
  });
  let last = await poll();
  const seen = new Set<string>();
  await eventually("one poll has added an entry, and another has added none", async () => {
    const next = await poll();
    if (next.pollCount > last.pollCount) seen.add(next.index === last.index ? "reused" : "added");
    last = next;
    return seen.size === 2;
  });
});
