// The soak test of a three-member cluster. docs/reliability.md describes it.
//
//   node test/soak/members.ts [--minutes N]
import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { setTimeout as sleep } from "node:timers/promises";
import { must } from "../../node/lib/assert.ts";
import { SeededRandom } from "../../node/lib/random.ts";
import { Running } from "../e2e/support/command.ts";
import { inspectorEnvironment, liveMemory } from "../e2e/support/live-memory.ts";
import { bundledProgram } from "../tools/bundle.ts";
import { toolPath } from "../tools/toolchain.ts";
import { inspectorPort, memoryLimitMib, password, SoakCluster, type SoakMember } from "./cluster.ts";
import { faults, partition } from "./faults.ts";
import { diskMibOf, metricsOf, resourcesOf } from "./process.ts";
import { runSoak, type Soak, type SoakOptions } from "./run.ts";
import { type Panel, processPanels, type Recording } from "./series.ts";

const panels = {
  ...processPanels,
  store: { title: "Store, MiB", tolerance: { share: 0.15, amount: 0 } },
  // The WAL size follows a sawtooth, so its peaks are compared.
  wal: { title: "WAL, MiB", tolerance: { share: 0.15, amount: 0 }, quantile: 0.95 },
  // The archive size peaks for less than a minute, from a new base snapshot until the oldest one is deleted.
  archive: { title: "Archive, MiB", tolerance: { share: 0.15, amount: 0 }, quantile: 0.99 },
  // Other work on the machine only adds latency, so a period is represented by its quieter intervals.
  latency: { title: "p99 between faults, ms", tolerance: { share: 0.5, amount: 0 }, quantile: 0.1 },
  rate: { title: "Requests per second" },
} satisfies Record<string, Panel>;

/** The statistics that the load generator prints for each interval. */
interface Report {
  readonly counts: Readonly<Record<string, number>>;
  readonly errors: Readonly<Record<string, number>>;
  readonly p99Ms: Readonly<Record<string, number>>;
}

const reportSeconds = 10;
const loadKinds = "read write put event round lease renewal revocation connection login compaction".split(
  " ",
);
const archiverUrl = "http://127.0.0.1:9090";
const heapSamples = 40;

const soak: Soak = {
  heading: `Three members with mTLS, authentication and ${memoryLimitMib} MiB each. m1 is not restarted in the first half.`,
  minutes: { short: 4, full: 120 },
  // By then, the number of keys, the history, the login tokens and the WAL have reached their steady sizes.
  warmUpMinutes: 15,
  tools: ["etcdctl", "soak-load"],
  async run(options) {
    const isShort = options.minutes < 30;
    const cluster = await SoakCluster.start({
      directory: options.directory,
      flags: [
        // The load's own compactions keep more history than fits into this quota.
        `--quota-backend-bytes=${(isShort ? 16 : 40) * 2 ** 20}`,
        // A replacement needs a snapshot only after the leader has compacted its Raft log.
        ...(isShort ? ["--snapshot-count=1000", "--snapshot-catchup-entries=500"] : []),
      ],
      onFailure: options.fail,
    });
    options.onEnd(() => cluster.stop());
    await verifyChecker(cluster);
    await new MemberSoak(cluster, options, isShort ? 0.25 : 1).run();
  },
  driftChecks(fromMinute, toMinute) {
    const [whole, firstHalf] = [
      { fromMinute, toMinute },
      { fromMinute, toMinute: toMinute / 2 },
    ];
    const { heap, buffers, rss, descriptors, threads, timers, store, wal, archive, latency } = panels;
    // The archiver's RSS alternates between two levels that are 9 MiB apart, from one base snapshot to the next.
    const archiverRss = { ...rss, tolerance: { share: 0, amount: 12 } };
    return [
      ...[heap, buffers, rss, descriptors, threads, timers].map((panel) => [panel, "m1", firstHalf] as const),
      ...[heap, archiverRss, descriptors, threads, archive].map(
        (panel) => [panel, "archiver", whole] as const,
      ),
      ...[store, wal].flatMap((panel) => ["m1", "m2", "m3"].map((name) => [panel, name, whole] as const)),
      ...["read", "write"].flatMap((name) =>
        [firstHalf, whole].map((period) => [latency, name, period] as const),
      ),
    ];
  },
};

/** Starts the load generator. It visualizes a non-linearizable history as history.html in the cluster's directory. */
async function startLoad(cluster: SoakCluster, timeoutMs: number, ...flags: string[]): Promise<Running> {
  const connection = [`-endpoints=${cluster.clientUrls}`, `-certificates=${cluster.certificates.directory}`];
  return new Running([await toolPath("soak-load"), ...connection, `-password=${password}`, ...flags], {
    timeoutMs,
    cwd: cluster.directory,
  });
}

/**
 * Verifies that the checker detects injected faults. The stale reads are serializable reads from a partitioned member,
 * recorded as linearizable.
 */
async function verifyChecker(cluster: SoakCluster): Promise<void> {
  const planted = { "stale-read": /linearization: Failure/, "watch-gap": /watch: Failure: broke Reliable/ };
  for (const [fault, verdict] of Object.entries(planted)) {
    const load = await startLoad(cluster, 120_000, `-plant=${fault}`);
    await load.printed("counts");
    if (fault === "stale-read") await partition(cluster, must(cluster.members[2], "there are three members"));
    assert.match((await load.finished).stderr, verdict, `the check missed a planted ${fault}`);
    console.log(`ok   the check finds a planted ${fault}`);
    await cluster.healthy();
  }
}

class MemberSoak {
  readonly #cluster: SoakCluster;
  readonly #options: SoakOptions;
  readonly #recording: Recording;
  readonly #minutesPerFault: number;
  readonly #archive: string;
  /** The numbers of successful requests, checked events and rounds, and faults. */
  readonly #counts = new Map<string, number>();
  /** The minute at which the last fault was over, or infinity during a fault. */
  #faultFreeSince = 0;

  constructor(cluster: SoakCluster, options: SoakOptions, minutesPerFault: number) {
    this.#cluster = cluster;
    this.#options = options;
    this.#recording = options.startRecording();
    this.#minutesPerFault = minutesPerFault;
    this.#archive = join(options.directory, "data", "archive");
  }

  async run(): Promise<void> {
    const { minutes, directory, fail } = this.#options;
    const timeoutMs = (minutes + 30) * 60_000;
    const settings = ["--window=10m", "--base-interval=10m", `--listen=${new URL(archiverUrl).host}`];
    const archiver = new Running(this.#archiveCommand("run", ...settings), {
      timeoutMs,
      env: inspectorEnvironment(inspectorPort),
    });
    const load = await startLoad(this.#cluster, timeoutMs);
    for (const [name, running] of Object.entries({ archiver, load })) {
      this.#options.onEnd(() =>
        writeFileSync(join(directory, `${name}.log`), running.stdout + running.stderr),
      );
      void running.finished.then(({ code, stderr }) => {
        if (code !== 0) fail(new Error(`the ${name} exited with ${code}: ${stderr.slice(-2_000)}`));
      });
    }
    createInterface(load.child.stdout).on("line", (line) => {
      this.#recordLoad(JSON.parse(line) as Report);
      this.#recordProcesses(must(archiver.child.pid, "the archiver runs")).catch(fail);
    });

    await this.#injectFaults();
    // The last report covers more than one interval.
    this.#faultFreeSince = Number.POSITIVE_INFINITY;
    load.child.stdin.end();
    await load.finished;
    console.log([...this.#counts].map(([name, count]) => `${name} ${count}`).join(", "));
    for (const name of [...loadKinds, ...faults.map((fault) => fault.name)]) {
      assert.ok(this.#counts.has(name), `the run had no successful ${name}`);
    }
    console.log("ok   every round is linearizable, and no watch has a gap");
    await this.#checkArchive();
    archiver.child.kill("SIGTERM");
    await archiver.finished;
    await this.#checkMembers();
  }

  async #injectFaults(): Promise<void> {
    const { minutes } = this.#options;
    const random = new SeededRandom(1);
    const { members } = this.#cluster;
    let heapSampledAt = Number.NEGATIVE_INFINITY;
    for (let i = 0; ; i++) {
      const dueMinute = Math.min((i + 1) * this.#minutesPerFault, minutes);
      await sleep(Math.max(dueMinute - this.#recording.minute, 0) * 60_000);
      if (Math.max(dueMinute, this.#recording.minute) >= minutes) return;
      this.#faultFreeSince = Number.POSITIVE_INFINITY;
      if (dueMinute >= heapSampledAt + minutes / heapSamples) {
        heapSampledAt = dueMinute;
        await this.#recordHeaps();
      }
      const fault = must(faults[i % faults.length], "the index is in range");
      const candidates = fault.restarts && dueMinute <= minutes / 2 ? members.slice(1) : members;
      const statuses = await Promise.all(candidates.map((member) => this.#cluster.statusOf(member)));
      const leader = candidates[statuses.findIndex(({ isLeader }) => isLeader)];
      const drawn = must(candidates[random.below(candidates.length)], "the index is in range");
      const member = random.below(3) === 0 ? (leader ?? drawn) : drawn;
      const target = fault.isForAll ? "" : ` of ${member.name}, ${member === leader ? "leader" : "follower"}`;
      console.log(`     minute ${dueMinute}: ${fault.name}${target}`);
      await fault.run(this.#cluster, member);
      await this.#cluster.healthy();
      this.#count(fault.name, 1);
      this.#faultFreeSince = this.#recording.minute;
    }
  }

  /** Measuring the live heap forces a full GC, so it is done rarely. */
  async #recordHeaps(): Promise<void> {
    for (const { name, link } of this.#cluster.members) {
      this.#recording.addLiveMemory(name, await liveMemory(inspectorPort, link.address));
    }
    this.#recording.addLiveMemory("archiver", await liveMemory(inspectorPort));
  }

  #recordLoad({ counts, errors, p99Ms }: Report): void {
    for (const [name, count] of Object.entries(counts)) this.#count(name, count);
    // Requests that were sent during a fault can time out in the next interval.
    const isFaultFree = this.#recording.minute - this.#faultFreeSince > (2 * reportSeconds) / 60;
    const errorCount = Object.values(errors).reduce((sum, count) => sum + count, 0);
    this.#count(isFaultFree ? "errors between faults" : "errors during faults", errorCount);
    if (isFaultFree && errorCount > 0) console.log(`     errors between faults: ${JSON.stringify(errors)}`);
    for (const name of ["read", "write"]) {
      if (isFaultFree) this.#recording.add(panels.latency, name, p99Ms[name]);
      this.#recording.add(panels.rate, name, (counts[name] ?? 0) / reportSeconds);
    }
  }

  async #recordProcesses(archiverPid: number): Promise<void> {
    const recording = this.#recording;
    const recordMember = async ({ name, process: running, metricsUrl, dataDir }: SoakMember) => {
      if (running === undefined) return;
      recording.addResources(name, await resourcesOf(running.pid));
      recording.add(panels.store, name, await diskMibOf(dataDir, (path) => !path.includes("/wal")));
      recording.add(panels.wal, name, await diskMibOf(dataDir, (path) => path.includes("/wal")));
      recording.add(
        panels.timers,
        name,
        (await metricsOf(metricsUrl))?.('nodejs_active_resources{type="Timeout"'),
      );
    };
    await Promise.all(this.#cluster.members.map(recordMember));
    recording.addResources("archiver", await resourcesOf(archiverPid));
    recording.add(panels.archive, "archiver", await diskMibOf(this.#archive));
  }

  async #checkArchive(): Promise<void> {
    const lastGap = (await metricsOf(archiverUrl))?.("etcdlike_archive_last_gap_timestamp_seconds");
    assert.equal(lastGap, 0, "the archive has a gap");
    const rehearsal = new Running(this.#archiveCommand("rehearse", "--check"), { timeoutMs: 900_000 });
    const { code, stdout, stderr } = await rehearsal.finished;
    assert.equal(code, 0, stdout + stderr);
    const { isCompared, isSound } = JSON.parse(stdout).verification;
    assert.deepEqual({ isCompared, isSound }, { isCompared: true, isSound: true }, stdout);
    console.log("ok   the archive has no gap, and restores to the cluster's hash");
  }

  async #checkMembers(): Promise<void> {
    const { members } = this.#cluster;
    const runEtcdctl = (...args: string[]) => this.#cluster.etcdctl(members, args);
    const { revision } = JSON.parse(await runEtcdctl("get", "/registry/fence", "-w", "json")).header;
    await this.#cluster.healthy();
    const hashes: { HashKV: { hash: number } }[] = JSON.parse(
      await runEtcdctl("endpoint", "hashkv", `--rev=${revision}`, "-w", "json"),
    );
    assert.deepEqual([hashes.length, new Set(hashes.map(({ HashKV }) => HashKV.hash)).size], [3, 1]);
    assert.equal(await runEtcdctl("alarm", "list"), "");
    let compactionCount = 0;
    for (const member of members) {
      await this.#cluster.kill(member);
      const log = readFileSync(join(this.#options.directory, `${member.name}.log`), "utf8");
      assert.deepEqual(log.match(/^.*(?:"level":"(?:error|fatal|panic)"|\(node:\d+\) ).*$/gm) ?? [], []);
      assert.deepEqual(log.match(/^.*NOSPACE.*$/gm) ?? [], []);
      compactionCount += log.match(/because the store is near its quota/g)?.length ?? 0;
    }
    assert.ok(compactionCount > 0, "the store never came near its quota");
    console.log(
      `ok   the members compacted ${compactionCount} times near the quota, and never raised NOSPACE`,
    );
    console.log("ok   the members have equal hashes, no alarm, and no error in their logs");
  }

  #archiveCommand(command: string, ...flags: string[]): [string, ...string[]] {
    const connection = [
      `--endpoints=${this.#cluster.clientUrls}`,
      ...this.#cluster.certificates.clientFlags("root"),
    ];
    return [process.execPath, bundledProgram(), "archive", command, this.#archive, ...connection, ...flags];
  }

  #count(name: string, count: number): void {
    if (count > 0) this.#counts.set(name, (this.#counts.get(name) ?? 0) + count);
  }
}

await runSoak(soak);
