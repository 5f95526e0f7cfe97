// The harness of a chaos scenario: three real etcdlike processes in a private network, under client traffic.
import { execFileSync } from "node:child_process";
import { mkdirSync } from "node:fs";
import { must } from "../../node/lib/assert.ts";
import { SeededRandom } from "../../node/lib/random.ts";
import { eventually } from "../../node/lib/testing/eventually.ts";
import type { Message } from "../conformance/messages.ts";
import { TestCluster, type TestMember } from "../e2e/support/clusters.ts";
import { succeed } from "../e2e/support/kv.ts";
import { Link, Network } from "../tools/network.ts";
import { Traffic } from "./traffic.ts";

const memberCount = 3;
const waitTimeoutMs = 60_000;
/** Shorter than etcd's defaults, so that elections finish within a scenario, but long enough for a busy machine. */
const timing = ["--heartbeat-interval=50", "--election-timeout=500"];

export interface HarnessOptions {
  readonly seed: number;
  readonly flags: readonly string[];
  /** Puts each member's data on a tmpfs of this size. By default the machine's file system is used. */
  readonly diskMib?: number | undefined;
  readonly valueBytes: number;
}

export class Harness {
  readonly cluster: TestCluster;
  readonly traffic: Traffic;
  readonly #network: Network;
  readonly #mounts: readonly string[];
  /** The member IDs, recorded while all members are reachable. */
  readonly #ids = new Map<TestMember, bigint>();

  static async open({ seed, flags, diskMib, valueBytes }: HarnessOptions): Promise<Harness> {
    const network = new Network();
    const mounts: string[] = [];
    try {
      for (let i = 0; i < memberCount; i++) await network.addLink();
      const cluster = await TestCluster.open({
        kinds: network.links.map(() => "etcdlike"),
        hosts: network.links,
        flags: [...timing, ...flags],
        async onReserved({ dataDir }) {
          if (diskMib === undefined) return;
          mkdirSync(dataDir, { recursive: true });
          execFileSync("mount", ["-t", "tmpfs", "-o", `size=${diskMib}m,mode=0700`, "tmpfs", dataDir]);
          mounts.push(dataDir);
        },
      });
      return new Harness(cluster, new Traffic(new SeededRandom(seed), valueBytes), network, mounts);
    } catch (error) {
      network.stop();
      throw error;
    }
  }

  private constructor(cluster: TestCluster, traffic: Traffic, network: Network, mounts: readonly string[]) {
    this.cluster = cluster;
    this.traffic = traffic;
    this.#network = network;
    this.#mounts = mounts;
  }

  async close(): Promise<void> {
    // A process paused with SIGSTOP cannot exit.
    for (const { process: child } of this.cluster.running) process.kill(child.pid, "SIGCONT");
    await this.traffic.stop();
    for (const mount of this.#mounts) execFileSync("umount", ["--lazy", mount]);
    await this.cluster.stop();
    this.#network.stop();
  }

  /** Resizes each member's tmpfs. */
  resizeDisks(mib: number): void {
    for (const mount of this.#mounts) execFileSync("mount", ["-o", `remount,size=${mib}m`, mount]);
  }

  linkOf(member: TestMember): Link {
    const { host } = member;
    if (!(host instanceof Link)) throw new Error(`${member.name} runs in no network of its own`);
    return host;
  }

  otherLinks(member: TestMember): readonly Link[] {
    return this.#network.links.filter((link) => link !== member.host);
  }

  /** Returns the leader and the two followers. */
  async roles(): Promise<{
    readonly leader: TestMember;
    readonly one: TestMember;
    readonly two: TestMember;
  }> {
    const leader = await this.cluster.leader();
    for (const member of this.cluster.running) {
      const { header } = await succeed(member.client, "Status", {});
      this.#ids.set(member, (header as Message)["member_id"] as bigint);
    }
    const [one, two] = this.cluster.running.filter((member) => member !== leader);
    return { leader, one: must(one, "three members run"), two: must(two, "three members run") };
  }

  async termOf({ client }: TestMember): Promise<number> {
    return Number((await succeed(client, "Status", {}))["raftTerm"]);
  }

  /** Waits until `witness` reports a leader other than `old`, and returns that leader's ID. */
  async awaitNewLeader(old: TestMember, witness: TestMember): Promise<string> {
    const oldId = must(this.#ids.get(old), "roles() was called before the fault");
    let found = 0n;
    await eventually(
      `another leader than ${old.name}`,
      async () => {
        const outcome = await witness.client.call("Status", {});
        found = outcome.ok ? ((outcome.response["leader"] as bigint | undefined) ?? 0n) : 0n;
        return found !== 0n && found !== oldId;
      },
      waitTimeoutMs,
    );
    return found.toString(16);
  }

  /** Waits until another request to this member has failed. */
  async awaitFailure(member: TestMember): Promise<void> {
    const before = this.traffic.failuresOf(member);
    await eventually(
      `a request to ${member.name} fails`,
      async () => this.traffic.failuresOf(member) > before,
      waitTimeoutMs,
    );
  }

  /** Waits until `count` more operations have been acknowledged. */
  async awaitProgress(count = 100): Promise<void> {
    const wanted = this.traffic.acknowledgedCount + count;
    await eventually(
      `${count} further operations`,
      async () => this.traffic.acknowledgedCount >= wanted,
      waitTimeoutMs,
    );
  }
}
