// Runs one seed: fills a cluster, compacts it, writes several times its quota beside drawn faults, and checks its files.

import assert from "node:assert/strict";
import { statSync } from "node:fs";
import { setTimeout as delay } from "node:timers/promises";
import { MemberClient, type MethodOf, RequestError } from "../../node/common/etcd-client/member-client.ts";
import { utf8 } from "../../node/lib/bytes.ts";
import { leaseId, nodeId } from "../../node/lib/ids.ts";
import { eventually } from "../../node/lib/testing/eventually.ts";
import { nodeDisk } from "../../node/storage/disk.ts";
import { checkFile } from "../../node/storage/lmdb/pages/file-check.ts";
import { withTreeFile } from "../../node/storage/lmdb/pages/tree.ts";
import { assertPagesAccounted } from "../../node/storage/lmdb/testing/page-accounts.ts";
import { codecs } from "../../node/wire/codecs.ts";
import { AlarmAction, AlarmType } from "../../node/wire/rpc.ts";
import { services } from "../../node/wire/services.ts";
import { expectAgreement, TestCluster, type TestMember } from "../e2e/support/clusters.ts";
import { dataFileOf } from "../tools/data-file.ts";
import { everything, SlowReader } from "./slow-reader.ts";
import { mebibyte, Workload } from "./workload.ts";

type Note = (what: string) => void;
const { kv, lease, maintenance } = services;
const unavailable = 14;
const stepCount = 11;
const relevantLines = /^(?:[^{].*|.*(?:"fatal"|replica\/maintenance\/|snapshot download).*)$/gm;
const loggedSteps = /compacted the oldest history|defragmenting because|moved a snapshot download/g;

/** The emptied members of seeds that have passed, by their command line. Starting one costs as much as running a seed. */
const reusable = new Map<string, TestCluster[]>();
/** How much of each log file has been evaluated. */
const logPositions = new Map<string, number>();

export async function stopMembers(): Promise<void> {
  for (const clusters of reusable.values()) for (const cluster of clusters.splice(0)) await cluster.stop();
}

/** Resolves to what went wrong, or to undefined. `note` counts what has happened. */
export async function runChurn(
  seed: number,
  program: string | undefined,
  note: Note,
): Promise<string | undefined> {
  const workload = new Workload(seed);
  const { settings } = workload;
  const flags = [
    `--quota-backend-bytes=${settings.quotaBytes}`,
    `--compact-near-quota=${settings.compactsNearQuota}`,
    `--quota-counts-padding=${settings.countsPadding}`,
    // A member that was down then catches up from a snapshot.
    ...(settings.memberCount > 1
      ? workload.pick([], ["--snapshot-count=20", "--snapshot-catchup-entries=10"])
      : []),
  ];
  const isUsual = settings.memberCount === 1 && settings.quotaBytes === 16 * mebibyte;
  const idle = reusable.get(`${program} ${flags}`) ?? [];
  reusable.set(`${program} ${flags}`, idle);
  const cluster =
    (isUsual ? idle.pop() : undefined) ??
    (await TestCluster.open({
      kinds: Array(settings.memberCount).fill("etcdlike"),
      flags,
      program,
    }));
  const run = new Run(cluster, workload, note);
  try {
    await run.compactFullFile();
    await run.churn();
    await run.check();
    if (isUsual) idle.push(cluster);
    return undefined;
  } catch (error) {
    const logs = await Promise.all(
      cluster.running.map(async (member) => (await member.log()).match(relevantLines)?.slice(-12).join("\n")),
    );
    return [error, JSON.stringify(settings), run.events.join(", "), ...logs].join("\n");
  } finally {
    run.close();
    if (!idle.includes(cluster)) await cluster.stop();
  }
}

class Run {
  readonly events: string[] = [];
  readonly #cluster: TestCluster;
  readonly #workload: Workload;
  readonly #note: Note;
  readonly #clients = new Map<TestMember, MemberClient>();
  readonly #readers = new Map<SlowReader, TestMember>();
  /** The times from start to end of the defragmentations that members have begun by themselves. */
  readonly #defragmentations: (readonly [string, string])[] = [];

  constructor(cluster: TestCluster, workload: Workload, note: Note) {
    this.#cluster = cluster;
    this.#workload = workload;
    this.#note = note;
  }

  /** A compaction of a file without free pages grows it by a tenth at most, and raises no alarm just below the quota. */
  async compactFullFile(): Promise<void> {
    const member = this.#cluster.member(0);
    const { compactsNearQuota, memberCount, liveShare } = this.#workload.settings;
    const revision = await this.#touch(member);
    await this.#write(0.5, liveShare);
    if (compactsNearQuota && this.#workload.pick(true, true, false)) return;
    await this.#deleteFolder();
    // This compaction removes next to nothing, but makes the member flush.
    await this.#call(kv.compact, { revision, physical: true }, member);
    await this.#defragment(member);
    const hasTightQuota =
      !compactsNearQuota && memberCount === 1 && this.#workload.pick(true, false, false, false);
    const { dbSize } = await this.#call(maintenance.status, {}, member);
    const tight = [`--quota-backend-bytes=${dbSize + 128 * 1024}`];
    if (hasTightQuota) await this.#restart(member, tight);
    const before = statSync(dataFileOf(member)).size;
    await this.#compact(true, member);
    const after = statSync(dataFileOf(member)).size;
    assert.ok(
      after <= 1.1 * before + mebibyte,
      `a compaction grew the file from ${before} to ${after} bytes`,
    );
    if (!hasTightQuota) return;
    await this.#restart(member, tight);
    await this.#compact(true, member);
    await this.#restart(member);
  }

  /** No write fails. Without `--compact-near-quota`, a client compacts, and keeps the live data small. */
  async churn(): Promise<void> {
    const workload = this.#workload;
    const { compactsNearQuota, quotaBytes } = workload.settings;
    if (this.#cluster.members.length > 1 && workload.pick(true, false))
      await this.#toggleOutage(this.#cluster.member(2));
    const liveShare = compactsNearQuota ? workload.settings.liveShare : 0.12;
    while (workload.liveBytes > liveShare * quotaBytes) await this.#deleteFolder();
    const faults: Readonly<Record<string, (member: TestMember) => unknown>> = {
      deletion: () => this.#deleteFolder(),
      lease: () => this.#replaceLease(),
      "other value sizes": () => workload.changeValueSizes(),
      snapshot: (member) => this.#startReader(member, "Maintenance/Snapshot"),
      "range stream": (member) => this.#startReader(member, "KV/RangeStream"),
      watcher: (member) => this.#startReader(member, "Watch/Watch"),
      restart: (member) => workload.settings.hasRestarts && this.#restart(member),
      outage: (member) => this.#toggleOutage(member),
      alarm: () => compactsNearQuota && this.#raiseAlarm(),
    };
    for (let step = 0; step < stepCount; step++) {
      if (!compactsNearQuota && step % 2 === 0) await this.#compact(false);
      const [name = "", fault] = Object.entries(faults)[workload.random.below(18)] ?? [];
      this.events.push(name);
      await fault?.(workload.pick(...this.#cluster.running));
      await this.#write(0.1, liveShare);
    }
    for (const reader of this.#readers.keys()) {
      this.#note(await reader.finish());
      reader.close();
    }
  }

  async check(): Promise<void> {
    const { members } = this.#cluster;
    for (const member of members) if (!member.isRunning) await member.start();
    assert.deepEqual(await this.#alarms(), []);
    if (members.length > 1) await expectAgreement(this.#cluster);
    for (const member of members) await this.#inspect(member);
    const { deleted } = await this.#call(kv.deleteRange, { ...everything, prevKv: false });
    assert.equal(deleted, this.#workload.live.size);
    const member = this.#cluster.member(0);
    await this.#compact(false, member);
    await this.#defragment(member);
    const { dbSize } = await this.#call(maintenance.status, {}, member);
    assert.ok(dbSize <= mebibyte, `an emptied store has ${dbSize} bytes after a defragmentation`);
    for (const [i, [start]] of this.#defragmentations.sort().entries())
      assert.ok(start >= (this.#defragmentations[i - 1]?.[1] ?? ""), `two members defragmented at ${start}`);
  }

  close(): void {
    for (const open of [...this.#clients.values(), ...this.#readers.keys()]) open.close();
  }

  /** Writes this share of the quota. */
  async #write(share: number, liveShare: number): Promise<void> {
    const workload = this.#workload;
    const end = workload.writtenBytes + share * workload.settings.quotaBytes;
    while (workload.writtenBytes < end)
      await this.#call(kv.txn, { compare: [], success: workload.nextPuts(liveShare), failure: [] });
  }

  /** Resolves to a new revision. */
  async #touch(member?: TestMember): Promise<number> {
    const { header } = await this.#call(kv.put, codecs.PutRequest.create({ key: utf8("touched") }), member);
    return header?.revision ?? 0;
  }

  async #compact(physical: boolean, member?: TestMember): Promise<void> {
    const revision = await this.#touch(member);
    await unless(/has been compacted/, this.#call(kv.compact, { revision, physical }, member));
  }

  async #defragment(member: TestMember): Promise<void> {
    await eventually("a defragmentation", () =>
      unless(/another defragmentation|was replaced/, this.#call(maintenance.defragment, {}, member)),
    );
  }

  async #deleteFolder(): Promise<void> {
    const folder = this.#workload.drawFolder();
    this.#workload.remove((key) => key.startsWith(folder));
    await this.#call(kv.deleteRange, { key: utf8(folder), rangeEnd: utf8(`${folder}~`), prevKv: false });
  }

  async #replaceLease(): Promise<void> {
    const ID = this.#workload.lease;
    this.#workload.lease = leaseId(BigInt(1 + this.#workload.random.bits32()));
    await unless(/already exists/, this.#call(lease.leaseGrant, { ID: this.#workload.lease, TTL: 3600 }));
    if (ID === 0n) return;
    this.#workload.remove((_, id) => id === ID);
    await unless(/not found/, this.#call(lease.leaseRevoke, { ID }));
  }

  async #startReader(member: TestMember, method: ConstructorParameters<typeof SlowReader>[1]): Promise<void> {
    // A fifth snapshot would wait for the others.
    if (this.#readers.size >= 4) return;
    const reader = new SlowReader(member.process.clientUrl, method, this.#workload.live.size);
    this.#readers.set(reader, member);
    await reader.started;
  }

  /** Raises NOSPACE in the name of a member, which may be down, or of none. */
  async #raiseAlarm(): Promise<void> {
    const { members } = await this.#call(services.cluster.memberList, { linearizable: true });
    const memberID = this.#workload.pick(nodeId(7n), ...members.map(({ ID }) => ID));
    await this.#call(maintenance.alarm, { action: AlarmAction.ACTIVATE, memberID, alarm: AlarmType.NOSPACE });
    await eventually("the alarm is disarmed", async () => (await this.#alarms()).length === 0, 20_000);
    this.#note("disarmed alarms");
  }

  async #alarms(): Promise<readonly unknown[]> {
    return (await this.#call(maintenance.alarm, codecs.AlarmRequest.create({}), this.#cluster.running[0]))
      .alarms;
  }

  async #toggleOutage(member: TestMember): Promise<void> {
    const down = this.#cluster.members.find(({ isRunning }) => !isRunning);
    if (down !== undefined) await down.start();
    else if (this.#cluster.members.length > 1) await this.#stop(member, "kill");
    await this.#cluster.leader();
  }

  async #restart(member: TestMember, flags: readonly string[] = []): Promise<void> {
    await this.#stop(member, this.#workload.pick("kill", "stop"));
    await member.start("new", { flags });
  }

  async #stop(member: TestMember, how: "kill" | "stop"): Promise<void> {
    for (const [reader, from] of this.#readers)
      if (from === member && this.#readers.delete(reader)) reader.close();
    this.#clients.get(member)?.close();
    this.#clients.delete(member);
    await this.#inspect(member);
    await member[how]();
  }

  /** Evaluates the member's log, and checks its pages while it is paused. */
  async #inspect(member: TestMember): Promise<void> {
    const { pid, logFile } = member.process;
    const start = logPositions.get(logFile) ?? 0;
    const log = (await member.log()).slice(start);
    logPositions.set(logFile, start + log.length);
    for (const [text] of log.matchAll(loggedSteps)) this.#note(`logged "${text}"`);
    const own =
      /"ts":"([^"]+)".*"defragmenting because(?:.*\n)+?.*"ts":"([^"]+)".*"(?:finished|failed to) defragment/g;
    for (const [, start = "", end = ""] of log.matchAll(own)) this.#defragmentations.push([start, end]);
    process.kill(pid, "SIGSTOP");
    assertPagesAccounted(dataFileOf(member));
    withTreeFile(nodeDisk, dataFileOf(member), (file) => Array.from(checkFile(file)));
    process.kill(pid, "SIGCONT");
    this.#note("files with all pages accounted for");
  }

  /** Retries after an election, as clients do. Every request of a workload may be applied twice. */
  async #call<Request, Response>(
    method: MethodOf<Request, Response>,
    request: Request,
    member = this.#workload.pick(...this.#cluster.running),
  ): Promise<Response> {
    const client =
      this.#clients.get(member) ??
      new MemberClient(member.process.clientUrl, { tls: undefined, login: undefined });
    this.#clients.set(member, client);
    for (let attempt = 1; ; attempt++) {
      try {
        return await client.call(method, request, 60_000);
      } catch (error) {
        if (attempt === 4 || !(error instanceof RequestError) || error.code !== unavailable) throw error;
        this.#note("retried requests");
        await delay(500);
      }
    }
  }
}

/** Resolves to false if the request fails with the expected error. */
function unless(expected: RegExp, request: Promise<unknown>): Promise<boolean> {
  return request.then(
    () => true,
    (error: unknown) => (expected.test(String(error)) ? false : Promise.reject(error)),
  );
}
