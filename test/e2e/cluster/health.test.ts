// A table of faults against probes, on a cluster of etcd and on one of etcdlike. Where a probe calls the member of etcd
// unhealthy and no put succeeds through ours, it must call ours unhealthy too. On both clusters, clients that write
// throughout are the judge of `etcdlike status` and of the console's Overview.

import assert from "node:assert/strict";
import { describe, type TestContext, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { Client, credentials } from "@grpc/grpc-js";
import { eventually } from "../../../node/lib/testing/eventually.ts";
import type { Overview } from "../../../node/tools/console/calls.ts";
import { runInProcess } from "../../../node/tools/testing/run.ts";
import { TestClient } from "../../conformance/client.ts";
import { tool } from "../../tools/etcdctl.ts";
import type { MemberKind } from "../../tools/member.ts";
import { freePort } from "../../tools/ports.ts";
import { api, type Console, startConsole } from "../console/support.ts";
import { TestCluster, type TestMember } from "../support/clusters.ts";
import { put, succeed } from "../support/kv.ts";
import { type DiskFault, injectDiskFault } from "../support/traced-disk.ts";

const timeout = 300_000;
/** Longer than the request timeout of 7 s, after which a member fails a request by itself. */
const probeTimeoutMs = 10_000;
const hangMs = 600_000;
const writePauseMs = 200;
/** The encoded HealthCheckResponse with the status SERVING. */
const servingResponse = Buffer.of(8, 1);

/** `members` has the leader first. */
type Fault = (faults: AsyncDisposableStack, members: readonly TestMember[]) => Promise<unknown>;

interface Row {
  readonly what: string;
  readonly size?: number;
  readonly fault: Fault;
  /** The members of ours through which a put must still succeed. They must pass every probe, unless `faulty` lists them. */
  readonly serving: readonly number[];
  readonly faulty?: readonly number[];
  /** The members that stay alive and responsive, by default all. The kubelet must not restart them. */
  readonly live?: readonly number[];
  /** What `status` and the Overview must report on etcdlike, although puts succeed. etcd does not expose it. */
  readonly problem?: RegExp;
}

function on(
  positions: readonly number[],
  fault: (faults: AsyncDisposableStack, member: TestMember) => unknown,
): Fault {
  return (faults, members) => Promise.all(positions.map((i) => fault(faults, members[i] ?? assert.fail())));
}

function disks(positions: readonly number[], fault: DiskFault): Fault {
  return on(positions, (faults, member) => injectDiskFault(faults, member.process, fault));
}

function alarm(name: string): Fault {
  return on([0], (_, { client }) =>
    succeed(client, "Alarm", { action: "ACTIVATE", memberID: 1n, alarm: name }),
  );
}

/** Puts large values until one times out, which takes more than a member's write buffer holds. */
async function fillWriteBuffers({ endpoint }: TestMember): Promise<void> {
  const client = new TestClient(endpoint, probeTimeoutMs);
  const request = { key: "large", value: "x".repeat(1_000_000) };
  let count = 0;
  while (count < 1_000 && (await client.call("Put", request)).ok) count++;
  client.close();
}

const all = [0, 1, 2];
const hung: DiskFault = { part: "wal", delayMs: hangMs };
const full: DiskFault = { part: "wal" };

const rows: readonly Row[] = [
  { what: "the disk of a sole member hangs", size: 1, fault: disks([0], hung), serving: [], live: [0] },
  { what: "the disk of a follower hangs", fault: disks([1], hung), serving: all, faulty: [1] },
  { what: "the disk of the leader hangs", fault: disks([0], hung), serving: [1, 2] },
  { what: "the disks of both followers hang", fault: disks([1, 2], hung), serving: [] },
  { what: "the disks of the leader and a follower hang", fault: disks([0, 1], hung), serving: [] },
  { what: "all disks hang", fault: disks(all, hung), serving: [] },
  {
    what: "all stores hang, but not the WALs",
    fault: disks(all, { ...hung, part: "store" }),
    serving: all,
    problem: /a backend commit has not finished/,
  },
  {
    what: "all stores hang until no put succeeds",
    async fault(faults, members) {
      await disks(all, { ...hung, part: "store" })(faults, members);
      await Promise.all(members.map(fillWriteBuffers));
    },
    serving: [],
    live: [],
  },
  {
    what: "the disk of a follower is slow",
    fault: disks([1], { part: "wal", delayMs: 3_000 }),
    serving: all,
    faulty: [1],
  },
  { what: "all disks are slow", fault: disks(all, { part: "wal", delayMs: 200 }), serving: all },
  {
    what: "the disks of both followers are too slow for any put",
    fault: disks([1, 2], { part: "wal", delayMs: 30_000 }),
    serving: [],
  },
  { what: "the disk of a follower is full", fault: disks([1], full), serving: [0, 2], live: [0, 2] },
  { what: "the disks of both followers are full", fault: disks([1, 2], full), serving: [], live: [0] },
  { what: "all disks are full", fault: disks(all, full), serving: [], live: [] },
  {
    what: "both followers are killed",
    fault: on([1, 2], (_, one) => one.process.kill()),
    serving: [],
    live: [0],
  },
  {
    what: "the leader and a follower are frozen",
    fault: on([0, 1], (_, one) => process.kill(one.process.pid, "SIGSTOP")),
    serving: [],
    live: [2],
  },
  { what: "NOSPACE is active", fault: alarm("NOSPACE"), serving: [] },
  { what: "CORRUPT is active", fault: alarm("CORRUPT"), serving: [] },
];

/** Resolves to undefined if etcdctl fails. */
function etcdctlOutput({ endpoint }: TestMember, ...args: string[]): Promise<string | undefined> {
  const flags = [`--endpoints=${endpoint}`, `--command-timeout=${probeTimeoutMs}ms`, "--dial-timeout=10s"];
  return tool("etcdctl", ...flags, ...args).catch(() => undefined);
}

async function isOk({ process }: TestMember, path: string): Promise<boolean> {
  const signal = AbortSignal.timeout(probeTimeoutMs);
  const response = await fetch(`${process.clientUrl}${path}`, { signal }).catch(() => undefined);
  await response?.body?.cancel();
  return response?.status === 200;
}

function isServing({ endpoint }: TestMember): Promise<boolean> {
  const client = new Client(endpoint, credentials.createInsecure());
  const pass = (bytes: Buffer) => bytes;
  const options = { deadline: Date.now() + probeTimeoutMs };
  return new Promise<boolean>((resolve) =>
    client.makeUnaryRequest(
      "/grpc.health.v1.Health/Check",
      pass,
      pass,
      Buffer.alloc(0),
      options,
      (_, bytes) => resolve(bytes?.equals(servingResponse) === true),
    ),
  ).finally(() => client.close());
}

const probes: Readonly<Record<string, (member: TestMember) => Promise<boolean>>> = {
  "endpoint health": async (member) => (await etcdctlOutput(member, "endpoint", "health")) !== undefined,
  "endpoint status": async (member) => {
    const output = await etcdctlOutput(member, "endpoint", "status", "-w", "json");
    return output !== undefined && JSON.parse(output)[0].Status.errors === undefined;
  },
  "/health": (member) => isOk(member, "/health"),
  "/readyz": (member) => isOk(member, "/readyz"),
  "/livez": (member) => isOk(member, "/livez"),
  "gRPC health": isServing,
};

async function failingProbes(member: TestMember): Promise<readonly string[]> {
  const results = await Promise.all(Object.values(probes).map((probe) => probe(member)));
  return Object.keys(probes).filter((_, i) => !results[i]);
}

async function serves({ endpoint, name }: TestMember): Promise<boolean> {
  const client = new TestClient(endpoint, probeTimeoutMs);
  return (await client.call("Put", { key: "key", value: name }).finally(() => client.close())).ok;
}

/** Resolves to the members, with the leader first. */
async function startMembers(t: TestContext, kind: MemberKind, size = 3): Promise<readonly TestMember[]> {
  const cluster = await TestCluster.start(t, { kinds: Array(size).fill(kind) });
  await eventually("the cluster version is set", async () => {
    const versions = await Promise.all(
      cluster.members.map(({ process }) => fetch(`${process.clientUrl}/version`)),
    );
    const texts = await Promise.all(versions.map((response) => response.text()));
    return texts.every((text) => text.includes('"etcdcluster":"3.6'));
  });
  const leader = await cluster.leader();
  await put(leader.client, "key", "before");
  return [leader, ...cluster.members.filter((member) => member !== leader)];
}

/** A client that puts a key through one member, again and again, until it is disposed of. */
class Writer {
  /** Whether each finished put has succeeded. */
  readonly results: boolean[] = [];
  #isStopped = false;

  constructor(member: TestMember) {
    void this.#run(member);
  }

  [Symbol.dispose](): void {
    this.#isStopped = true;
  }

  async #run(member: TestMember): Promise<void> {
    while (!this.#isStopped) {
      this.results.push(await serves(member));
      await sleep(writePauseMs);
    }
  }
}

/** Runs `work`. Returns its result, and for each writer the results of the puts that have overlapped with it. */
async function whileWriting<T>(writers: readonly Writer[], work: () => Promise<T>) {
  const starts = writers.map(({ results }) => results.length);
  const result = await work();
  const ends = writers.map(({ results }) => results.length + 1);
  await eventually("the last puts have finished", () =>
    writers.every(({ results }, i) => results.length >= (ends[i] ?? 0)),
  );
  return { result, puts: writers.map(({ results }, i) => results.slice(starts[i], ends[i])) };
}

function endpointsFlag(members: readonly TestMember[]): string {
  return `--endpoints=${members.map(({ endpoint }) => endpoint).join()}`;
}

/** `status` gets one endpoint, and must find the other members. */
function runStatus(members: readonly TestMember[], position = 0) {
  return runInProcess(["status", endpointsFlag(members.slice(position, position + 1))]);
}

/** Returns an overview that the console has not cached from an earlier request. */
function freshOverview(served: Console): Promise<Overview> {
  const nowMs = Date.now();
  return eventually("the console has polled the members", async () => {
    const overview = await api(served, "overview", {});
    return (overview.samples.at(-1)?.timeMs ?? 0) > nowMs && overview;
  });
}

/** Injects the fault into a cluster that the console has found healthy, and lets puts run into it. */
async function observe(t: TestContext, faults: AsyncDisposableStack, kind: MemberKind, row: Row) {
  const { fault, size, live = all } = row;
  const members = await startMembers(t, kind, size);
  const served = await startConsole(t, [endpointsFlag(members)]);
  const writers = members.map((member) => faults.use(new Writer(member)));
  await eventually(`the Overview of ${kind} is green`, async () => {
    const { problems, notes } = await api(served, "overview", {});
    return problems.length + notes.length === 0;
  });
  await fault(faults, members);
  await Promise.all(members.map(serves));
  await Promise.all(members.map(serves));
  const { result, puts } = await whileWriting(writers, () =>
    Promise.all([
      Promise.all(members.map(failingProbes)),
      runStatus(members, live.at(-1)),
      freshOverview(served),
    ]),
  );
  const [failing, status, overview] = result;
  return { kind, members, served, failing, status, overview, puts };
}

/** Both must report a problem if no put succeeds through some member, and neither may raise a false alarm. */
async function expectVerdictsToMatchPuts(
  t: TestContext,
  { kind, members, served, status, overview, puts }: Awaited<ReturnType<typeof observe>>,
  row: Row,
): Promise<void> {
  const summary = `${kind} has the puts ${JSON.stringify(puts.map((results) => [...new Set(results)]))}`;
  t.diagnostic(`${summary}, and status says:\n${status.stdout}`);
  if (puts.some((results) => !results.includes(true))) {
    assert.equal(status.exitCode, 1, `${summary}, but status says:\n${status.stdout}`);
    assert.notDeepEqual(overview.problems, [], `${summary}, but the Overview has no problem`);
  } else if (row.problem !== undefined && kind === "etcdlike") {
    const { problem } = row;
    await eventually(`status reports ${problem}`, async () => {
      const { exitCode, stdout } = await runStatus(members);
      return exitCode === 1 && problem.test(stdout);
    });
    await eventually(`the Overview reports ${problem}`, async () => {
      const { problems } = await api(served, "overview", {});
      return problems.some(({ text }) => problem.test(text));
    });
  } else if (row.faulty === undefined && row.serving.length === members.length) {
    await eventually(`status finds ${kind} healthy`, async () => (await runStatus(members)).exitCode === 0);
    // Unlike `status`, the Overview can warn of a slow disk.
    await eventually(`the Overview finds that ${kind} serves`, async () => {
      const { problems, notes } = await api(served, "overview", {});
      return notes.length === 0 && problems.every(({ runbook }) => runbook === "EtcdlikeSlowDisk");
    });
  }
}

describe("no probe is greener than on etcd, and status and the Overview agree with the writers", {
  concurrency: 3,
}, () => {
  for (const row of rows)
    test(`when ${row.what}`, { timeout }, async (t) => {
      await using faults = new AsyncDisposableStack();
      const [etcd, ours] = await Promise.all([
        observe(t, faults, "etcd", row),
        observe(t, faults, "etcdlike", row),
      ]);
      t.diagnostic(
        `failing on etcd: ${JSON.stringify(etcd.failing)}; on ours: ${JSON.stringify(ours.failing)}`,
      );
      for (const observed of [etcd, ours]) await expectVerdictsToMatchPuts(t, observed, row);
      for (const [i, member] of ours.members.entries()) {
        if (row.serving.includes(i)) {
          await eventually(`a put succeeds through member ${i}`, () => serves(member));
          if (row.faulty?.includes(i) !== true)
            await eventually(
              `member ${i} passes every probe`,
              async () => (await failingProbes(member)).length === 0,
            );
        } else {
          assert.notDeepEqual(etcd.failing[i], [], `the fault shows on member ${i} of etcd`);
          const greener = etcd.failing[i]?.filter((probe) => !ours.failing[i]?.includes(probe));
          assert.deepEqual(greener, [], `the probes that only member ${i} of etcd fails`);
        }
        if ((row.live ?? all).includes(i))
          for (const path of ["/livez", "/health?serializable=true&exclude=NOSPACE&exclude=CORRUPT"])
            assert.ok(await isOk(member, path), `${path} of member ${i}`);
      }
    });
});

test("etcdctl finds the hung disks of an idle cluster, and the members log the stall and its end", {
  timeout,
}, async (t) => {
  const members = await startMembers(t, "etcdlike");
  const [leader, ...followers] = members as [TestMember, ...TestMember[]];
  await using faults = new AsyncDisposableStack();
  await Promise.all(followers.map(({ process }) => injectDiskFault(faults, process, hung)));
  assert.equal(await etcdctlOutput(leader, "endpoint", "health"), undefined);
  const logs = (member: TestMember, pattern: RegExp) =>
    eventually(`${member.name} logs ${pattern}`, async () => pattern.test(await member.log()));
  await logs(leader, /"warn".*entries are not being committed.*"lagging-member-ids":\["\w+","\w+"\]/);
  for (const follower of followers) await logs(follower, /"warn".*a write to the WAL has not finished/);
  const metrics = async () => (await fetch(`${leader.process.clientUrl}/metrics`)).text();
  assert.match(await metrics(), /^etcdlike_write_stall_seconds\{stage="commit"\} [1-9]/m);
  assert.match(await metrics(), /^etcdlike_write_stall_seconds\{stage="wal"\} 0$/m);

  await faults.disposeAsync();
  await logs(leader, /entries are being committed again/);
  for (const follower of followers) await logs(follower, /the stalled write to the WAL has finished/);
  for (const member of members)
    await eventually(
      `${member.name} passes every probe`,
      async () => (await failingProbes(member)).length === 0,
    );
});

for (const kind of ["etcd", "etcdlike"] as const)
  for (const positions of [[1], [1, 2]])
    test(`status finds the hung disks of ${positions.length} of 3 idle members of ${kind}, and their recovery`, {
      timeout,
    }, async (t) => {
      const members = await startMembers(t, kind);
      await using faults = new AsyncDisposableStack();
      await disks(positions, hung)(faults, members);
      const { exitCode, stdout } = await runStatus(members);
      assert.match(
        stdout,
        new RegExp(`^Critical: A test entry was not committed through .*${members[1]?.name}`, "m"),
      );
      assert.equal(exitCode, 1);
      await faults.disposeAsync();
      await eventually("the cluster is healthy", async () => (await runStatus(members)).exitCode === 0);
    });

test("a hung store is logged, and so is its recovery", { timeout }, async (t) => {
  const [member] = (await startMembers(t, "etcdlike", 1)) as [TestMember];
  await using faults = new AsyncDisposableStack();
  await injectDiskFault(faults, member.process, { ...hung, part: "store" });
  await put(member.client, "key", "value");
  await eventually(async () => (await member.log()).includes("a backend commit has not finished"));
  await faults.disposeAsync();
  await eventually(async () => (await member.log()).includes("the stalled backend commit has finished"));
});

for (const kind of ["etcd", "etcdlike"] as const)
  test(`${kind} is live but not ready on its metrics port while it starts without a quorum`, {
    timeout,
  }, async (t) => {
    const members = await startMembers(t, kind);
    const [first, second] = members as [TestMember, TestMember];
    await Promise.all(members.map((member) => member.kill()));
    const url = `http://127.0.0.1:${await freePort()}`;
    const statusOf = (path: string) =>
      fetch(`${url}${path}`).then(
        ({ status }) => status,
        () => 0,
      );
    const started = first.start("existing", { flags: ["--listen-metrics-urls", url] });
    try {
      await eventually("the member is live", async () => (await statusOf("/livez")) === 200);
      const paths = ["/health?serializable=true", "/metrics", "/health", "/readyz"];
      assert.deepEqual(await Promise.all(paths.map(statusOf)), [200, 200, 503, 503]);
    } finally {
      await Promise.all([started, second.start("existing")]);
    }
    await eventually("the member is ready", async () => (await statusOf("/readyz")) === 200);
  });
