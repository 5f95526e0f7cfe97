// Invalid bootstrap configurations. etcd and etcdlike are started with the same flags, and must exit with the same
// message.

import assert from "node:assert/strict";
import { lookup } from "node:dns/promises";
import { cp, rm } from "node:fs/promises";
import { hostname } from "node:os";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { scratchDir } from "../../../node/lib/testing/scratch.ts";
import { type Member, type MemberKind, start } from "../../tools/member.ts";
import { freePort, freePorts } from "../../tools/ports.ts";
import { toolPath } from "../../tools/toolchain.ts";
import { TestCluster, type TestMember } from "../support/clusters.ts";
import { binPath, type Finished, logLines, Running } from "../support/command.ts";
import { keyValue, put, succeed } from "../support/kv.ts";

const timeout = 180_000;
const processTimeoutMs = 60_000;
const mismatchExit = 66;

interface Addresses {
  readonly peerUrl: string;
  /** A URL on which nothing listens. */
  readonly deadUrl: string;
  readonly neighbour: Member;
}

interface InvalidConfig {
  readonly what: string;
  readonly flags: (addresses: Addresses) => readonly string[];
  /** Text that both error messages contain. Either message may add details. */
  readonly text: (addresses: Addresses) => string;
}

const noCluster =
  "cannot fetch cluster info from peer urls: could not retrieve cluster information from the given URLs";
const noName = `couldn't find local name "m" in the initial cluster configuration`;
const existing = "--initial-cluster-state=existing";

const invalidConfigs: readonly InvalidConfig[] = [
  {
    what: "whose name is not in a new cluster",
    flags: ({ peerUrl }) => [`--initial-cluster=a=${peerUrl}`],
    text: () => noName,
  },
  {
    what: "whose name is not in an existing cluster",
    flags: ({ neighbour }) => [`--initial-cluster=default=${neighbour.peerUrl}`, existing],
    text: () => noName,
  },
  {
    what: "that advertises a different URL than --initial-cluster lists for it",
    flags: ({ deadUrl }) => [`--initial-cluster=m=${deadUrl}`],
    text: ({ peerUrl, deadUrl }) =>
      `--initial-cluster has m=${deadUrl} but missing from --initial-advertise-peer-urls=${peerUrl} ` +
      `(resolved urls: "${peerUrl}" != "${deadUrl}")`,
  },
  {
    what: "that advertises 127.0.0.1 while --initial-cluster lists localhost",
    flags: ({ peerUrl }) => [`--initial-cluster=m=${peerUrl.replace("127.0.0.1", "localhost")}`],
    text: ({ peerUrl }) =>
      `--initial-cluster has m=${peerUrl.replace("127.0.0.1", "localhost")} but missing from ` +
      `--initial-advertise-peer-urls=${peerUrl} (resolved urls: "${peerUrl}" != "`,
  },
  {
    what: "that advertises one more URL than --initial-cluster lists for it",
    flags: ({ peerUrl, deadUrl }) => [
      `--initial-advertise-peer-urls=${peerUrl},${deadUrl}`,
      `--initial-cluster=m=${peerUrl}`,
    ],
    text: ({ deadUrl }) =>
      `--initial-advertise-peer-urls has ${deadUrl} but missing from --initial-cluster=m=http://`,
  },
  {
    what: "whose URL another member has too",
    flags: ({ peerUrl }) => [`--initial-cluster=m=${peerUrl},a=${peerUrl}`],
    text: ({ peerUrl }) => `initial cluster a=${peerUrl},m=${peerUrl} has duplicate url`,
  },
  {
    what: "that joins a cluster in which no member responds",
    flags: ({ peerUrl, deadUrl }) => [`--initial-cluster=m=${peerUrl},a=${deadUrl}`, existing],
    text: () => noCluster,
  },
  {
    what: "that joins an existing cluster that lists only itself",
    flags: ({ peerUrl }) => [`--initial-cluster=m=${peerUrl}`, existing],
    text: () => noCluster,
  },
  {
    what: "that joins a cluster to which it was not added",
    flags: ({ peerUrl, neighbour }) => [
      `--initial-cluster=m=${peerUrl},default=${neighbour.peerUrl}`,
      existing,
    ],
    text: () => "member count is unequal",
  },
];

function startAlone(kind: MemberKind, flags: readonly string[]): Promise<Member> {
  return start({ kind, flags, readyTimeoutMs: processTimeoutMs });
}

async function commandOf(kind: MemberKind): Promise<readonly [string, ...string[]]> {
  return kind === "etcd" ? [await toolPath("etcd")] : [process.execPath, binPath];
}

/** Runs a member that is expected to exit, with its own ports and data directory. */
async function runUntilExit(
  t: TestContext,
  kind: MemberKind,
  flagsAt: (peerUrl: string) => readonly string[],
): Promise<Finished> {
  const { client, peer } = await freePorts();
  const [clientUrl, peerUrl] = [`http://127.0.0.1:${client}`, `http://127.0.0.1:${peer}`];
  const command = await commandOf(kind);
  const flags = [
    ...["--name=m", `--data-dir=${scratchDir(t)}/data`],
    ...[`--listen-client-urls=${clientUrl}`, `--advertise-client-urls=${clientUrl}`],
    ...[`--listen-peer-urls=${peerUrl}`, `--initial-advertise-peer-urls=${peerUrl}`],
    ...flagsAt(peerUrl),
  ];
  return new Running([...command, ...flags], { timeoutMs: processTimeoutMs }).finished;
}

/** Returns the error of the last fatal log line. */
function reasonOf({ stderr }: Finished): string {
  const fatal = logLines(stderr).findLast(({ level }) => level === "fatal");
  return String(fatal?.["error"] ?? fatal?.["msg"]);
}

test("an invalid bootstrap configuration is rejected with etcd's message", { timeout }, async (t) => {
  const neighbour = await startAlone("etcd", []);
  t.after(() => neighbour.stop());
  for (const { what, flags, text } of invalidConfigs)
    await t.test(`a member ${what}`, async (t) => {
      const deadUrl = `http://127.0.0.1:${await freePort()}`;
      await Promise.all(
        (["etcd", "etcdlike"] as const).map(async (kind) => {
          let wanted = "";
          const finished = await runUntilExit(t, kind, (peerUrl) => {
            const addresses = { peerUrl, deadUrl, neighbour };
            wanted = text(addresses);
            return flags(addresses);
          });
          assert.equal(finished.code, 1, `${kind}: ${finished.stderr}`);
          const reason = reasonOf(finished);
          assert.ok(reason.includes(wanted), `${kind} says "${reason}", not "${wanted}"`);
        }),
      );
    });
});

test("--initial-cluster may list a member under any name that resolves to its address", {
  timeout,
}, async (t) => {
  const name = hostname();
  const { address } = await lookup(name, { family: 4 });
  for (const kind of ["etcd", "etcdlike"] as const) {
    const port = await freePort();
    const member = await startAlone(kind, [
      `--initial-advertise-peer-urls=http://${name}:${port}`,
      `--initial-cluster=default=http://${address}:${port}`,
    ]);
    t.after(() => member.stop());
  }
});

test("with --exit-on-cluster-mismatch, a new member exits if its peer has a different cluster ID", {
  timeout,
}, async (t) => {
  for (const kind of ["etcd", "etcdlike"] as const) {
    const neighbour = await startAlone(kind, []);
    t.after(() => neighbour.stop());
    const { code, stderr } = await runUntilExit(t, "etcdlike", (peerUrl) => [
      `--initial-cluster=m=${peerUrl},default=${neighbour.peerUrl}`,
      "--initial-cluster-token=another",
      "--exit-on-cluster-mismatch",
    ]);
    assert.equal(code, mismatchExit, stderr);
    assert.match(stderr, /"reason":"CLUSTER_MISMATCH"/);
    assert.ok(stderr.includes(`${neighbour.peerUrl} belongs to the cluster`), stderr);
  }
});

test("with --exit-on-cluster-mismatch, a member exits if its data directory belongs to another cluster", {
  timeout,
}, async (t) => {
  const cluster = await TestCluster.start(t, { kinds: ["etcdlike", "etcdlike", "etcdlike"] });
  const [member] = await cluster.followers();
  assert.ok(member !== undefined);
  await put(member.client, "key", "kept");
  await member.stop();
  const own = join(scratchDir(t), "own");
  await cp(member.dataDir, own, { recursive: true });
  await rm(member.dataDir, { recursive: true });

  const { peerUrl, dataDir } = member;
  const [, port] = peerUrl.split("127.0.0.1:");
  const foreign = await start({
    kind: "etcdlike",
    dataDir,
    ports: { client: await freePort(), peer: Number(port) },
    flags: ["--initial-cluster-token=another"],
    readyTimeoutMs: processTimeoutMs,
  });
  await foreign.stop();
  const again = member.start("new", { flags: ["--exit-on-cluster-mismatch"] });
  await assert.rejects(again, /belongs to the cluster [0-9a-f]+, but .*"reason":"CLUSTER_MISMATCH"/);

  await rm(dataDir, { recursive: true });
  await cp(own, dataDir, { recursive: true });
  await member.start();
  assert.equal(await keyValue(member.client, "key"), "kept");
});

test("members that restart empty with a new cluster token form a new cluster, even while an old member still runs", {
  timeout,
}, async (t) => {
  const cluster = await TestCluster.start(t, { kinds: ["etcdlike", "etcdlike", "etcdlike"] });
  const [first, second, third] = [cluster.member(0), cluster.member(1), cluster.member(2)];
  await put(first.client, "key", "old");
  const replace = async (member: TestMember): Promise<void> => {
    await member.stop();
    await rm(member.dataDir, { recursive: true });
    await member.start("new", { flags: ["--initial-cluster-token=another"] });
  };
  await Promise.all([replace(first), replace(second)]);
  assert.equal(await keyValue(first.client, "key"), undefined);
  const { count } = await succeed(third.client, "Range", { key: "key", serializable: true });
  assert.equal(count, 1n);
  await replace(third);
  await put(third.client, "key", "new");
  assert.equal(await keyValue(second.client, "key"), "new");
});
