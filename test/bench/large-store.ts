// The life cycle of a store that is far larger than its members' memory limit. Needs root.
//
//   npm run bench -- large-store [--gigabytes 2,20] [--limit MIB] [--member built]
//
// Prints the time of each step, also per GB. The limit includes the page cache. The disk needs free space for 2.5 times
// the largest size. The run fails if a member exits, a request fails, or a copy of the store has a different hash.

import { mkdtemp, rm, stat } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { must } from "../../node/lib/assert.ts";
import { exitProcess } from "../../node/lib/exit-process.ts";
import { encode, type Message } from "../conformance/messages.ts";
import { fill, keyOf } from "../scale/bulk.ts";
import type { Cluster } from "../tools/cluster.ts";
import { loopback, type Member } from "../tools/member.ts";
import { MemoryGroup } from "../tools/memory-group.ts";
import { loadThroughApiServer } from "./api-server.ts";
import { CallClient } from "./calls.ts";
import { type Contender, contendersOf, startCluster } from "./contenders.ts";
import { quantile } from "./load.ts";
import { maintain, mustCall, promote, restore } from "./maintenance.ts";
import { peakDuring } from "./process.ts";
import { Puts } from "./puts.ts";

const { values: args } = parseArgs({
  options: {
    gigabytes: { type: "string", default: "2,20" },
    limit: { type: "string", default: "1024" },
    member: { type: "string", default: "built" },
  },
});

const prefix = "/objects/";
const valueBytes = 3_900;
/** The size of one key in the store, and in a snapshot file. */
const recordBytes = 4_096;
const keysPerTxn = 128;
const readCount = 20_000;
const flags = ["--quota-backend-bytes=1000000000000"];
const readyTimeoutMs = 3_600_000;
/** A prime above any number of keys. Its multiples visit every key once, in a scattered order. */
const stride = 200_000_033;

interface Hashed {
  readonly revision: string;
  readonly hash: unknown;
}

class Run {
  readonly #contender: Contender;
  readonly #gigabytes: number;
  readonly #keyCount: number;
  readonly #groups: MemoryGroup[] = [];
  #cluster: Cluster | undefined;

  constructor(contender: Contender, gigabytes: number) {
    this.#contender = contender;
    this.#gigabytes = gigabytes;
    this.#keyCount = 10 * Math.round((gigabytes * 1e8) / recordBytes);
  }

  async run(): Promise<void> {
    const dir = await mkdtemp(join(tmpdir(), "large-store-test-"));
    try {
      this.#cluster = await startCluster(this.#contender, {
        size: 1,
        hosts: [this.#newHost()],
        flags,
        readyTimeoutMs,
      });
      await this.#load();
      await this.#maintain();
      const hashed = await this.#replaceMember(this.#cluster);
      await this.#backUpAndRestore(this.#cluster, dir, hashed);
    } finally {
      await this.#cluster?.stop();
      await rm(dir, { recursive: true, force: true });
      for (const group of this.#groups) group.remove();
    }
  }

  get #member(): Member {
    return must(this.#cluster?.member(0).process, "the member runs");
  }

  async #load(): Promise<void> {
    const member = this.#member;
    const count = this.#keyCount;
    const numberAt = (i: number): number => Number((BigInt(i) * BigInt(stride)) % BigInt(count));
    await this.#step(`load ${count} keys`, async () => {
      await fill(member, { prefix, count, valueBytes, keysPerTxn, numberAt });
      return sizeOf(member);
    });
    await this.#step(`get ${readCount} random keys, 16 in flight`, async () => {
      const client = await CallClient.open(member.endpoint, "/etcdserverpb.KV/Range");
      const request = (i: number) => encode("RangeRequest", { key: keyOf(prefix, numberAt(i * 7_919)) });
      const durationsMs = await client.run(readCount, 16, request).finally(() => client.close());
      return `p99 ${quantile(
        durationsMs.toSorted((a, b) => a - b),
        0.99,
      ).toFixed(0)} ms`;
    });
    await this.#step("kube-apiserver", async () => {
      const figures = await loadThroughApiServer([member], 8);
      const latencies = figures.filter(({ measure }) => measure === "p99 ms");
      return `p99 of its loads ${latencies.map(({ value }) => value.toFixed(0)).join(", ")} ms`;
    });
    await this.#step("overwrite a tenth of the keys", async () => {
      await fill(member, {
        prefix,
        count: count / 10,
        valueBytes,
        keysPerTxn,
        numberAt: (i) => numberAt(i * 10),
      });
      return sizeOf(member);
    });
  }

  async #maintain(): Promise<void> {
    const member = this.#member;
    // The first compaction visits every record. Later ones visit only the changes.
    for (const title of ["first compaction", "next compaction"]) {
      const revision = await revisionOf(member);
      await this.#step(title, () =>
        underPuts(member, () => maintain(member, "compact", "--physical", revision)),
      );
    }
    await this.#step("defragment", async () => {
      const puts = await underPuts(member, () => maintain(member, "defrag"));
      return `${puts}, ${await sizeOf(member)}`;
    });
  }

  /** Adds a member, promotes it, and removes the first one. */
  async #replaceMember(cluster: Cluster): Promise<Hashed> {
    const [old, leader] = [cluster.member(0), this.#member];
    const learner = await cluster.reserve(leader.kind, this.#newHost());
    const added = await mustCall(leader, "MemberAdd", { peerURLs: [learner.peerUrl], isLearner: true });
    const { ID } = added["member"] as Message;
    await this.#step("add a member and promote it", () =>
      underPuts(leader, () => {
        const started = cluster.run(learner, "existing");
        return Promise.all([started, promote(leader, ID, started)]);
      }),
    );
    const revision = await revisionOf(leader);
    const joined = must(learner.process, "the new member runs");
    let hash: unknown;
    await this.#step("HashKV on both members", async () => {
      await mustCall(joined, "Range", { key: "linearizable" });
      const [expected, found] = await Promise.all([hashOf(leader, revision), hashOf(joined, revision)]);
      hash = expected;
      return checkedHash(found, expected);
    });
    const { member_id } = (await mustCall(leader, "Status", {}))["header"] as Message;
    await mustCall(leader, "MoveLeader", { targetID: ID });
    await mustCall(joined, "MemberRemove", { ID: member_id });
    await cluster.kill(old);
    cluster.forget(old);
    await rm(old.dataDir, { recursive: true });
    return { revision, hash };
  }

  async #backUpAndRestore(cluster: Cluster, dir: string, hashed: Hashed): Promise<void> {
    const member = this.#member;
    const file = join(dir, "snapshot.db");
    await this.#step("save a snapshot", async () => {
      const puts = await underPuts(member, () => maintain(member, "snapshot", "save", file));
      return `${puts}, file of ${((await stat(file)).size / 1e9).toFixed(1)} GB`;
    });
    await cluster.kill(cluster.member(0));
    await rm(member.dataDir, { recursive: true });
    const options = {
      ...this.#contender,
      flags,
      prefix: this.#newHost().prefix,
      dataDir: join(dir, "restored"),
    };
    let restored: Member | undefined;
    try {
      await this.#step("restore it, until the member serves", async () => {
        restored = await restore(file, options);
        return sizeOf(restored);
      });
      await this.#step("HashKV", async () =>
        checkedHash(await hashOf(must(restored, "the member runs"), hashed.revision), hashed.hash),
      );
    } finally {
      await restored?.stop();
    }
  }

  /** Times one step and prints its line. `work` resolves with text to append to that line. */
  async #step(title: string, work: () => Promise<string>): Promise<void> {
    const startedMs = performance.now();
    const remarks = work();
    const peakMib = await peakDuring(must(this.#cluster, "the cluster runs"), remarks);
    const seconds = (performance.now() - startedMs) / 1000;
    const time = `${seconds.toFixed(0)} s (${(seconds / this.#gigabytes).toFixed(1)} per GB)`;
    const memory = peakMib === 0 ? "" : `, anonymous memory ${peakMib.toFixed(0)} MiB`;
    console.log(`${this.#gigabytes} GB, ${title}: ${time}${memory}, ${await remarks}`);
  }

  #newHost() {
    const group = new MemoryGroup(Number(args.limit) * 1024 * 1024);
    this.#groups.push(group);
    return { address: loopback, prefix: group.prefix };
  }
}

async function underPuts(member: Member, work: () => Promise<unknown>): Promise<string> {
  const puts = new Puts(member);
  await work().finally(() => puts.stop());
  const figures = await puts.stop();
  if (figures["puts refused"] > 0) throw new Error(`${figures["puts refused"]} puts failed`);
  return `put p99 ${figures["put p99 ms"].toFixed(0)} ms, longest pause ${figures["no put answered, ms"].toFixed(0)} ms`;
}

async function sizeOf(member: Member): Promise<string> {
  return `store of ${(Number((await mustCall(member, "Status", {}))["dbSize"]) / 1e9).toFixed(1)} GB`;
}

async function revisionOf(member: Member): Promise<string> {
  return String(((await mustCall(member, "Status", {}))["header"] as Message)["revision"]);
}

async function hashOf(member: Member, revision: string): Promise<unknown> {
  return (await mustCall(member, "HashKV", { revision }))["hash"];
}

function checkedHash(found: unknown, expected: unknown): string {
  if (found === undefined || found !== expected)
    throw new Error(`the copy has the hash ${found}, expected ${expected}`);
  return "equal hashes";
}

const [contender] = contendersOf(args.member);
for (const gigabytes of args.gigabytes.split(","))
  await new Run(must(contender, "a member was named"), Number(gigabytes)).run();
exitProcess(0);
