// `etcdlike status` and the console's Overview on members whose data differs, and on busy members whose data does not.
import assert from "node:assert/strict";
import { rmSync } from "node:fs";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { eventually } from "../../node/lib/testing/eventually.ts";
import { scratchDir } from "../../node/lib/testing/scratch.ts";
import { runInProcess } from "../../node/tools/testing/run.ts";
import { etcdctl, tool } from "../tools/etcdctl.ts";
import { type MemberKind, startMember } from "../tools/member.ts";
import { button, openPage, screenshot, shows, startConsole } from "./console/support.ts";
import { TestCluster } from "./support/clusters.ts";
import { clientOf, put, succeed } from "./support/kv.ts";

const writersPerMember = 4;

const status = (cluster: TestCluster, ...flags: readonly string[]) =>
  runInProcess([
    "status",
    `--endpoints=${cluster.member(0).endpoint}`,
    "--dial-timeout=20s",
    "--command-timeout=20s",
    ...flags,
  ]);

/** Returns the path of a snapshot in which one key has had these values. */
async function snapshotOf(t: TestContext, values: readonly string[]): Promise<string> {
  const member = await startMember(t, { kind: "etcd" });
  const client = clientOf(t, member);
  for (const value of values) await put(client, "key", value);
  const path = join(scratchDir(t), "snapshot.db");
  await etcdctl(member, "snapshot", "save", path);
  return path;
}

/** Restores each member from its snapshot with etcd's own tool. */
async function restoreAll(
  members: readonly { readonly name: string; readonly dataDir: string; readonly peerUrl: string }[],
  snapshotFor: (name: string) => string,
): Promise<void> {
  const initialCluster = members.map(({ name, peerUrl }) => `${name}=${peerUrl}`).join();
  for (const { name, dataDir, peerUrl } of members)
    await tool(
      "etcdutl",
      ...["snapshot", "restore", snapshotFor(name)],
      ...[`--name=${name}`, `--data-dir=${dataDir}`],
      ...[`--initial-cluster=${initialCluster}`, `--initial-advertise-peer-urls=${peerUrl}`],
    );
}

/** Starts a cluster in which m0 and m1 were restored from one snapshot, and m2 from another. */
async function restoredCluster(
  t: TestContext,
  kind: MemberKind,
  values: { readonly majority: readonly string[]; readonly minority: readonly string[] },
): Promise<TestCluster> {
  const [majority, minority] = [await snapshotOf(t, values.majority), await snapshotOf(t, values.minority)];
  const reserved: { readonly name: string; readonly dataDir: string; readonly peerUrl: string }[] = [];
  return TestCluster.start(t, {
    kinds: [kind, kind, kind],
    isVerified: false,
    async onReserved(member) {
      reserved.push(member);
      if (reserved.length === 3) await restoreAll(reserved, (name) => (name === "m2" ? minority : majority));
    },
  });
}

/** Writes through every member without a pause. Some of the entries create no revision, as in Kubernetes. */
function startWriters({ members }: TestCluster): AsyncDisposable {
  let isStopped = false;
  const writers = members.flatMap(({ client, name }) =>
    Array.from({ length: writersPerMember }, async (_, i) => {
      for (let count = 0; !isStopped; count++) {
        await client.call("Put", { key: `${name}/${i}`, value: String(count) });
        if (count % 10 === i) await client.call("DeleteRange", { key: "absent" });
      }
    }),
  );
  return {
    async [Symbol.asyncDispose]() {
      isStopped = true;
      await Promise.all(writers);
    },
  };
}

for (const kind of ["etcdlike", "etcd"] as const) {
  test(`a member of ${kind} that lacks one revision is found, in an idle and in a busy cluster`, async (t) => {
    const cluster = await restoredCluster(t, kind, { majority: ["a", "b"], minority: ["a"] });
    const idle = await status(cluster);
    assert.match(idle.stdout, /^Critical: The members have different data: m2 .* 1 revision behind m0, m1/m);
    assert.equal(idle.exitCode, 1);

    await using _ = startWriters(cluster);
    for (let run = 0; run < 5; run++) {
      const busy = await status(cluster);
      assert.match(busy.stdout, /^Critical: The members have different data: m2 /m);
      assert.equal(busy.exitCode, 1);
    }
  });

  test(`the manual's repair gives the members of ${kind} the same data`, async (t) => {
    const cluster = await restoredCluster(t, kind, { majority: ["a", "b"], minority: ["a"] });
    const snapshot = join(scratchDir(t), "right.db");
    await etcdctl(cluster.member(0).process, "snapshot", "save", snapshot);
    await Promise.all(cluster.members.map((member) => member.kill()));
    for (const { dataDir } of cluster.members) rmSync(dataDir, { recursive: true });
    await restoreAll(cluster.members, () => snapshot);
    await Promise.all(cluster.members.map((member) => member.start("existing")));
    await eventually("the cluster is healthy", async () => {
      return (await status(cluster, "--compare-hashes")).exitCode === 0;
    });
    assert.match(await etcdctl(cluster.member(2).process, "get", "key", "--print-value-only"), /^b$/m);
  });

  test(`only the hashes find a member of ${kind} that has another value at the same revision`, async (t) => {
    const cluster = await restoredCluster(t, kind, { majority: ["a"], minority: ["b"] });
    await eventually("the cluster looks healthy", async () => (await status(cluster)).exitCode === 0);
    const different =
      /The members have different data: at revision \d+, the KV hash is \d+ on m0, m1 and \d+ on m2/;
    const idle = await status(cluster, "--compare-hashes", "-w", "json");
    const { health, problems, hashes } = JSON.parse(idle.stdout);
    assert.deepEqual([idle.exitCode, health, hashes.outcome], [1, "unhealthy", "different"]);
    assert.match(problems[0].text, different);

    const served = await startConsole(t, [`--endpoints=${cluster.member(0).endpoint}`, "--cluster"]);
    const page = await openPage(t, served.url);
    await shows(page.locator(".notice.good"), /no problem was found/);
    await button(page, "Compare hashes").click();
    await shows(page.getByRole("alert"), different);
    await page.locator(".notice.good").waitFor({ state: "detached" });
    await page.reload();
    await shows(page.getByRole("alert"), different);
    await screenshot(page, `${kind} different hashes`);

    await using _ = startWriters(cluster);
    assert.match((await status(cluster, "--compare-hashes")).stdout, different);
  });

  test(`the hashes of an idle ${kind} are those of its data, and not those that its last compaction saw`, async (t) => {
    const cluster = await restoredCluster(t, kind, { majority: ["a"], minority: ["b"] });
    const { client } = cluster.member(0);
    await succeed(client, "Compact", { revision: await put(client, "key", "same"), physical: true });
    await eventually(
      "the hashes are equal",
      async () => (await status(cluster, "--compare-hashes")).exitCode === 0,
    );
  });
}

for (const kinds of [
  ["etcdlike", "etcdlike", "etcdlike"],
  ["etcd", "etcd", "etcd"],
  ["etcd", "etcdlike", "etcd"],
] as const)
  test(`writes, compactions and a restart cause no false alarm about the data of ${kinds.join(", ")}`, async (t) => {
    const cluster = await TestCluster.start(t, { kinds, isVerified: false });
    const { client } = cluster.member(0);
    const compact = async () =>
      succeed(client, "Compact", { revision: await put(client, "key", "value"), physical: true });
    const expectEqualHashes = () =>
      eventually("the hashes are equal", async () => {
        const { exitCode, stdout } = await status(cluster, "--compare-hashes");
        assert.doesNotMatch(stdout, /different data/);
        return exitCode === 0 && /same KV hash/.test(stdout);
      });
    {
      await using _ = startWriters(cluster);
      for (let run = 0; run < 10; run++) await Promise.all([compact(), expectEqualHashes()]);
    }
    // The other members remember the hash of this compaction, which has the previous compact revision.
    await compact();
    await cluster.member(2).stop();
    await cluster.member(2).start();
    await expectEqualHashes();
  });
