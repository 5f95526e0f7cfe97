import { execFile } from "node:child_process";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { promisify } from "node:util";
import { must } from "../../node/lib/assert.ts";
import { mebibyte } from "../../node/lib/memory-limit.ts";
import { TestClient } from "../conformance/client.ts";
import type { Message } from "../conformance/messages.ts";
import type { Cluster } from "../tools/cluster.ts";
import { loopback, type Member } from "../tools/member.ts";
import { type Contender, startCluster } from "./contenders.ts";
import { benchmark } from "./load.ts";
import { maintain, mustCall, promote, restore } from "./maintenance.ts";
import { Puts } from "./puts.ts";
import { type Figure, figuresOf, median } from "./table.ts";
import { largeQuotaFlags, revisionOf } from "./workloads.ts";

const timeoutMs = 600_000;
const settleMs = 2_000;
const hashCount = 5;
/** In production a new member has its own CPUs. Here it gets only the CPU time that the leader and its clients leave. */
const lowPriority = { address: loopback, prefix: ["nice", "-n", "19"] };

/** One round on a new member. Rejects if a restored or added member has a different hash. */
export async function measureRecovery(contender: Contender, keys: number): Promise<Figure[]> {
  // A member may be added right after another one was removed.
  const flags = [...largeQuotaFlags, "--strict-reconfig-check=false"];
  const cluster = await startCluster(contender, { size: 1, flags });
  const leader = must(cluster.member(0).process, "the member runs");
  const client = new TestClient(leader.endpoint, timeoutMs);
  const dir = await mkdtemp(join(tmpdir(), "recovery-test-"));
  try {
    // The keys are random, so the key index is not in the order of the revisions.
    const put = ["put", `--total=${keys}`, "--key-size=16", "--key-space-size=2000000000", "--val-size=1024"];
    await benchmark(leader, put, keys, { connections: 10, streams: 50 });
    const revision = await revisionOf(client);
    const hashOf = async (member: Member): Promise<unknown> =>
      (await mustCall(member, "HashKV", { revision }))["hash"];
    // The first hash loads the file into the page cache.
    const hash = await hashOf(leader);
    // Hashing is fast, so a single measurement would mostly show noise from other processes.
    const hashTimesMs: number[] = [];
    for (let i = 0; i < hashCount; i++) hashTimesMs.push((await timed(() => hashOf(leader)))[1]);
    const expectHash = async (member: Member): Promise<void> => {
      if ((await hashOf(member)) !== hash) throw new Error("the new member has another hash");
    };
    const file = join(dir, "snapshot.db");
    const [, saveMs] = await timed(() => maintain(leader, "snapshot", "save", file));
    const [restored, restoreMs] = await timed(() =>
      restore(file, { ...contender, dataDir: join(dir, "restored"), flags: largeQuotaFlags }),
    );
    await expectHash(restored).finally(() => restored.stop());
    const name = `${keys.toLocaleString("en")} keys of 1 kB`;
    return [
      ...figuresOf(`${name}: HashKV`, { "took ms": median(hashTimesMs) }),
      ...figuresOf(`${name}: snapshot save`, { "took ms": saveMs }),
      ...figuresOf(`${name}: restore until it serves`, { "took ms": restoreMs }),
      ...figuresOf(`${name}: new member`, await addLearner(cluster, expectHash, false)),
      ...figuresOf(`${name}: new member under puts`, await addLearner(cluster, expectHash, true)),
      ...figuresOf(`${name}: dd`, await measureDd(leader, join(dir, "zeros"))),
    ];
  } finally {
    client.close();
    await cluster.stop();
    await rm(dir, { recursive: true, force: true });
  }
}

/** Times a learner from its start until it is promoted, and removes it again. */
async function addLearner(
  cluster: Cluster,
  check: (member: Member) => Promise<void>,
  isUnderPuts: boolean,
): Promise<Record<string, number>> {
  const leader = must(cluster.member(0).process, "the member runs");
  await delay(settleMs);
  const before = isUnderPuts ? await putsPerSecond(leader, () => delay(settleMs)) : undefined;
  const learner = await cluster.reserve(leader.kind, isUnderPuts ? lowPriority : undefined);
  const added = await mustCall(leader, "MemberAdd", { peerURLs: [learner.peerUrl], isLearner: true });
  const { ID } = added["member"] as Message;
  let tookMs = 0;
  let startedMs = 0;
  let started: Promise<Member> | undefined;
  const join = async (): Promise<void> => {
    startedMs = performance.now();
    // An etcd learner in an idle cluster may not serve clients before the promotion, which is the next entry.
    started = cluster.run(learner, "existing");
    await promote(leader, ID, started);
    tookMs = performance.now() - startedMs;
  };
  const during = isUnderPuts ? await putsPerSecond(leader, join) : await join();
  const member = await must(started, "the learner was started");
  const servesMs = performance.now() - startedMs;
  await check(member);
  await mustCall(leader, "MemberRemove", { ID });
  await cluster.kill(learner);
  cluster.forget(learner);
  if (before === undefined || during === undefined) return { "promoted ms": tookMs, "serves ms": servesMs };
  return {
    "promoted ms": tookMs,
    "puts during / before": during.rate / before.rate,
    "put p99 ms": during.p99Ms,
  };
}

/** Measures a lower bound for adding a member on this machine: `dd` writes and syncs as many bytes as the store has. */
async function measureDd(leader: Member, file: string): Promise<Record<string, number>> {
  const count = Math.ceil(Number((await mustCall(leader, "Status", {}))["dbSizeInUse"]) / mebibyte);
  const dd = async (output: string): Promise<void> => {
    const args = ["dd", "if=/dev/zero", `of=${output}`, "bs=1M", `count=${count}`, "conv=fsync"];
    await promisify(execFile)("nice", ["-n", "19", ...args]);
  };
  const [, tookMs] = await timed(() => dd(`${file}-idle`));
  const before = await putsPerSecond(leader, () => delay(settleMs));
  const during = await putsPerSecond(leader, () => dd(`${file}-busy`));
  return { "took ms": tookMs, "puts during / before": during.rate / before.rate };
}

async function putsPerSecond(
  member: Member,
  during: () => Promise<void>,
): Promise<{ rate: number; p99Ms: number }> {
  const puts = new Puts(member);
  await delay(settleMs);
  puts.restart();
  const startedMs = performance.now();
  try {
    await during();
    const rate = (puts.count * 1000) / (performance.now() - startedMs);
    return { rate, p99Ms: (await puts.stop())["put p99 ms"] };
  } finally {
    await puts.stop();
  }
}

/** Waits for the disk to finish the previous step's writes, and then times this step. */
async function timed<T>(step: () => Promise<T>): Promise<readonly [T, number]> {
  await delay(settleMs);
  const startedMs = performance.now();
  const result = await step();
  return [result, performance.now() - startedMs];
}
