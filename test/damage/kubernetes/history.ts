// Lets a real kube-apiserver fill a member, and copies the member's directory at many moments.

import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import type { Random } from "../../../node/lib/random.ts";
import { eventually } from "../../../node/lib/testing/eventually.ts";
import type { Member } from "../../tools/member.ts";
import { type Backend, segmentsIn, snapshotCount } from "./backends.ts";
import { type Commit, CommitRecorder, staleCommitsMax } from "./commit-recorder.ts";
import { type EarlierCommit, type Occasion, writeEarlierCommits } from "./corpus.ts";
import { blockBytes, blockOf, range, readDataDir, writeDataDir } from "./files.ts";
import { post } from "./served-state.ts";
import type { Workload } from "./workload.ts";

export interface HistoryOptions {
  readonly backend: Backend;
  readonly member: Member;
  readonly workload: Workload;
  readonly random: Random;
  /** The directory that gets a subdirectory for each moment. */
  readonly dir: string;
}

interface Stage extends HistoryOptions {
  readonly recorder: CommitRecorder;
}

export interface Copy {
  readonly dir: string;
  readonly occasion: Occasion;
}

const round: readonly Occasion[] = ["under load", "idle", "under load", "after a compaction", "under load"];
const rounds = (count: number) => range(0, count).flatMap(() => round);
/** The WAL is purged before each part. */
const parts: readonly (readonly Occasion[])[] = [
  [...rounds(5), "after the defragmentation", "after the defragmentation", ...rounds(1)],
  rounds(4),
];
/** After this pause, the member has committed every write. */
const idleMs = 400;
/** etcd purges its WAL every 30 s. */
/** The polls are frequent, because a copy must follow its event within a few commits. */
const waitLimits = { timeoutMs: 90_000, pauseMsMax: 5 };

export async function recordHistory(options: HistoryOptions): Promise<Copy[]> {
  await options.workload.fill();
  const stage = { ...options, recorder: new CommitRecorder(options.backend, options.member.dataDir) };
  const copies: Copy[] = [];
  try {
    for (const part of parts) {
      await purgeWal(stage);
      for (const occasion of part) {
        const dir = join(options.dir, String(copies.length).padStart(2, "0"));
        await at(stage, occasion, () => copyMember(stage, dir));
        copies.push({ dir, occasion });
      }
    }
  } finally {
    stage.recorder.stop();
  }
  return copies;
}

/** Brings the occasion about, and then calls `copy`. */
async function at(stage: Stage, occasion: Occasion, copy: () => void): Promise<void> {
  const { workload, recorder, random, member } = stage;
  await workload.during(async () => {
    await untilCommits(recorder, staleCommitsMax);
    if (occasion === "idle") return;
    if (occasion === "under load") await sleep(random.below(100));
    if (occasion === "after a compaction") {
      const before = recorder.finishedCompaction;
      await eventually("a compaction", () => recorder.finishedCompaction > before, waitLimits);
      await untilCommits(recorder, random.below(3));
    }
    if (occasion === "after the defragmentation") {
      await post(member, "maintenance/defragment", {});
      await untilCommits(recorder, random.below(4));
    }
    copy();
  });
  if (occasion !== "idle") return;
  await sleep(idleMs);
  copy();
}

/** Makes the member begin a WAL segment, and waits until it has purged all earlier ones. */
async function purgeWal({ member, workload }: Stage): Promise<void> {
  const last = segmentsIn(member.dataDir).at(-1) as string;
  // The comparison fails, so the value fills the WAL and never reaches the store.
  const key = btoa("filler");
  const filler = {
    compare: [{ key, target: "VERSION", result: "EQUAL", version: 1 }],
    success: [{ request_put: { key, value: btoa("x".repeat(1_000_000)) } }],
  };
  while (segmentsIn(member.dataDir).at(-1) === last) await post(member, "kv/txn", filler);
  // A segment is released only after the next Raft snapshot.
  for (let i = 0; i < 1.5 * snapshotCount; i++) await workload.write();
  await eventually("the purge of the WAL", () => !segmentsIn(member.dataDir).includes(last), waitLimits);
}

function copyMember({ backend, member, recorder }: Stage, dir: string): void {
  whileStopped(member.pid, () => {
    recorder.poll();
    writeDataDir(dir, readDataDir(member.dataDir));
  });
  const store = readDataDir(dir).get(backend.storePathIn(dir))?.bytes as Buffer;
  const transaction = backend.transactionOf(store);
  const earlier = recorder.commits
    .map((commit) => differenceOf(commit, store, transaction))
    .filter(({ age }) => age >= 1 && age <= staleCommitsMax);
  writeEarlierCommits(dir, earlier);
}

function differenceOf(commit: Commit, store: Buffer, transaction: number): EarlierCommit {
  const blocks = range(0, Math.ceil(store.length / blockBytes))
    .map((block) => [block, blockOf(commit.bytes, block)] as const)
    .filter(([block, content]) => !content.equals(blockOf(store, block)));
  return { age: transaction - commit.transaction, blocks: new Map(blocks), progress: commit.progress };
}

/** The files of a stopped process are those that a kill would leave. */
function whileStopped(pid: number, action: () => void): void {
  const isStopped = (thread: string) =>
    /\) T /.test(readFileSync(`/proc/${pid}/task/${thread}/stat`, "utf8"));
  process.kill(pid, "SIGSTOP");
  try {
    // A thread stops only after its current system call.
    while (!readdirSync(`/proc/${pid}/task`).every(isStopped));
    action();
  } finally {
    process.kill(pid, "SIGCONT");
  }
}

async function untilCommits(recorder: CommitRecorder, count: number): Promise<void> {
  const target = recorder.seenCount + count;
  await eventually("a commit", () => recorder.seenCount >= target, waitLimits);
}
