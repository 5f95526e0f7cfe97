// The rate of puts while a list or a compaction reads records that are not in the page cache. It needs root.
import { execFile, execFileSync } from "node:child_process";
import { globSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { promisify } from "node:util";
import { TestClient } from "../conformance/client.ts";
import { DiskGroup } from "../tools/disk-group.ts";
import { type Member, start } from "../tools/member.ts";
import { toolPath } from "../tools/toolchain.ts";
import type { Contender } from "./contenders.ts";
import { benchmark, h2loadLatencies } from "./load.ts";
import { Puts } from "./puts.ts";
import { type Figure, figuresOf } from "./table.ts";
import { revisionOf } from "./workloads.ts";

const keyCount = 3_000;
/** Each key is overwritten this often on average, in random order, so that neighbours are far apart in the file. */
const versionCount = 4;
const warmUpMs = 3_000;

/** `readsPerSecond` limits the member's disk reads; 0 means no limit. */
export async function measureColdReads(contender: Contender, readsPerSecond: number): Promise<Figure[]> {
  const dataDir = mkdtempSync(join(tmpdir(), "cold-test-"));
  const group = new DiskGroup();
  const disk = readsPerSecond === 0 ? "cold" : `${readsPerSecond} reads/s`;
  try {
    const revision = await fill(await start({ ...contender, dataDir }));
    const figures: Figure[] = [];
    for (const [name, work] of Object.entries({
      list,
      compaction: (one: Member) => compact(one, revision),
    })) {
      const member = await start({ ...contender, dataDir });
      try {
        group.limitReads(dataDir, readsPerSecond);
        group.add(member.pid);
        figures.push(...figuresOf(`${name} under puts, ${disk}`, await underPuts(member, work)));
      } finally {
        await member.stop();
      }
    }
    return figures;
  } finally {
    group.remove();
    rmSync(dataDir, { recursive: true });
  }
}

/** Loads and stops the member, and returns its revision. */
async function fill(member: Member): Promise<number> {
  const client = new TestClient(member.endpoint);
  try {
    const count = versionCount * keyCount;
    const put = [
      "put",
      "--key-size=8",
      `--key-space-size=${keyCount}`,
      "--val-size=15000",
      `--total=${count}`,
    ];
    await benchmark(member, put, count, { connections: 4, streams: 8 });
    return await revisionOf(client);
  } finally {
    client.close();
    await member.stop();
  }
}

async function list(member: Member): Promise<void> {
  const call = {
    path: "/etcdserverpb.KV/Range",
    type: "RangeRequest",
    request: { key: "\0", range_end: "\0" },
  };
  await h2loadLatencies(member, call, 1, { connections: 1, streams: 1 });
}

async function compact({ endpoint }: Member, revision: number): Promise<void> {
  const args = [`--endpoints=${endpoint}`, "--command-timeout=5m", "compact", "--physical", String(revision)];
  await promisify(execFile)(await toolPath("etcdctl"), args);
}

async function underPuts(member: Member, work: (member: Member) => Promise<void>) {
  const puts = new Puts(member);
  const rateDuring = async (running: Promise<unknown>) => {
    puts.restart();
    const startedMs = performance.now();
    await running;
    const tookMs = performance.now() - startedMs;
    return { tookMs, rate: puts.count / tookMs };
  };
  // The kernel keeps the pages that a process has mapped, which for etcd is the whole file.
  for (const file of globSync(join(member.dataDir, "member", "{store-*/data.mdb,snap/db}"))) {
    execFileSync("dd", [`if=${file}`, "iflag=nocache", "count=0", "status=none"]);
  }
  await delay(warmUpMs);
  const before = await rateDuring(delay(warmUpMs));
  const during = await rateDuring(work(member));
  return {
    "took ms": during.tookMs,
    "puts during / before": during.rate / before.rate,
    ...(await puts.stop()),
  };
}
