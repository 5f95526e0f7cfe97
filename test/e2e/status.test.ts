// `etcdlike status` against etcdlike and etcd. The console's Overview has the same judgement.
import assert from "node:assert/strict";
import { join } from "node:path";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { must } from "../../node/lib/assert.ts";
import { eventually } from "../../node/lib/testing/eventually.ts";
import { scratchDir } from "../../node/lib/testing/scratch.ts";
import type { Overview } from "../../node/tools/console/calls.ts";
import { runInProcess } from "../../node/tools/testing/run.ts";
import { Cluster } from "../tools/cluster.ts";
import { etcdctl, etcdctlLines, tool } from "../tools/etcdctl.ts";
import { startMember } from "../tools/member.ts";

const status = (endpoints: string, ...flags: readonly string[]) =>
  runInProcess(["status", `--endpoints=${endpoints}`, "--dial-timeout=20s", ...flags]);

for (const kind of ["etcdlike", "etcd"] as const) {
  test(`the table and the exit code follow a cluster of ${kind} from healthy to a lost quorum`, async (t) => {
    const cluster = await Cluster.start({ kinds: [kind, kind, kind], isSecure: true });
    t.after(() => cluster.stop());
    const { clientUrl } = must(cluster.member(0).process, "the member runs");
    const run = (...flags: readonly string[]) => status(clientUrl, ...cluster.tls.clientFlags, ...flags);
    const until = (exitCode: number, pattern: RegExp) =>
      eventually(`status shows ${pattern}`, async () => {
        const result = await run();
        return result.exitCode === exitCode && pattern.test(result.stdout) && result.stdout;
      });
    const table = await until(0, /\nHealthy: /);
    assert.match(table, /^NAME +ID +CLIENT URL +ROLE +VERSION +TERM +LAG +DB SIZE +QUOTA +ALARMS\n/);
    assert.equal(
      table.match(
        /^m\d +\w+ +https:\S+ +(leader|follower) +3\.6\.\d+ +\d+ +\d+ +[\d.]+ kB +0% of 2\.1 GB +-$/gm,
      )?.length,
      3,
      table,
    );

    const { health, members }: Overview & { health: string } = JSON.parse((await run("-w", "json")).stdout);
    const fields = await tool(
      "etcdctl",
      `--endpoints=${clientUrl}`,
      ...cluster.tls.clientFlags,
      "endpoint",
      "status",
      "-w",
      "fields",
    );
    const field = (name: string) => BigInt(new RegExp(`"${name}" : (\\d+)`).exec(fields)?.[1] ?? 0);
    const leader = members.find(({ role }) => role === "leader");
    assert.deepEqual(
      [health, leader?.id, leader?.status?.term],
      ["healthy", field("Leader").toString(16), Number(field("RaftTerm"))],
    );

    const partial = await run("--cluster=false");
    assert.equal(partial.exitCode, 3);
    assert.match(
      partial.stdout,
      /^m1 .*\(not checked\).*^Note: The status, size and disk of m1 were not checked/ms,
    );
    await cluster.kill(cluster.member(1));
    await until(1, /^m1 .*not responding.*^Warning: m1 does not respond: connection refused/ms);
    await cluster.kill(cluster.member(2));
    await until(1, /^Critical: The cluster has no leader/m);
    await cluster.kill(cluster.member(0));
    await until(1, /^Critical: No member responds: connection refused/m);
  });

  test(`an alarm of ${kind} is a problem, and a user who may not see everything gets no clean result`, async (t) => {
    const member = await startMember(t, { kind, flags: ["--quota-backend-bytes=200000"] });
    await etcdctlLines(member, ["user add root:r", "user add app:p", "auth enable"]);
    assert.equal((await status(member.endpoint, "--user=root:r")).exitCode, 0);
    assert.equal((await status(member.endpoint, "--user=app:p")).exitCode, 3);
    assert.notEqual((await status(member.endpoint)).exitCode, 0);
    const put = () => etcdctl(member, "--user=root:r", "put", "k", "v".repeat(100_000));
    await eventually("the store is full", () =>
      put().then(
        () => false,
        (error) => /space exceeded/.test(String(error)),
      ),
    );
    const full = await status(member.endpoint, "--user=root:r");
    assert.equal(full.exitCode, 1);
    assert.match(full.stdout, / NOSPACE\n\nCritical: \S+ has raised the NOSPACE alarm/);
  });

  test(`two clusters of ${kind} that were restored with the same IDs are not healthy, even with the same URLs`, async (t) => {
    const dir = scratchDir(t);
    const source = await startMember(t, { kind });
    await etcdctl(source, "snapshot", "save", join(dir, "s.db"));
    const restored = async (name: string, flags: readonly string[]) => {
      await tool("etcdutl", "snapshot", "restore", join(dir, "s.db"), `--data-dir=${join(dir, name)}`);
      // The metric of a process's start time counts in seconds.
      await sleep(1_000);
      return (await startMember(t, { kind, dataDir: join(dir, name), flags })).endpoint;
    };
    const sameUrl = [`--advertise-client-urls=${source.clientUrl}`];
    const [a, b, c] = [await restored("a", sameUrl), await restored("b", sameUrl), await restored("c", [])];
    for (const other of [b, c]) {
      const { exitCode, stdout } = await status(`${a},${other}`);
      assert.match(
        stdout,
        /^Critical: Clients see different data, because the endpoints belong to separate clusters/m,
      );
      assert.equal(exitCode, 1);
    }
    assert.equal((await status(`${a},${a.replace("127.0.0.1", "localhost")}`)).exitCode, 0);
  });
}

test("a member that advertises the URL of another member does not count as checked", async (t) => {
  const cluster = await Cluster.start({ kinds: ["etcdlike", "etcdlike"] });
  t.after(() => cluster.stop());
  const { clientUrl } = must(cluster.member(0).process, "the member runs");
  await cluster.end(cluster.member(1));
  await cluster.run(cluster.member(1), "existing", [`--advertise-client-urls=${clientUrl}`]);
  const { stdout } = await eventually("the other member is connected", async () => {
    const result = await status(clientUrl);
    return result.exitCode !== 1 && result;
  });
  assert.match(stdout, /^Note: The status, size and disk of m1 were not checked/m);
});
