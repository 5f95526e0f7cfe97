// A cluster for one test: its members with one client each, membership operations through etcdctl, and the invariants
// that every cluster must satisfy.

import assert from "node:assert/strict";
import { readFile } from "node:fs/promises";
import type { TestContext } from "node:test";
import { setTimeout as delay } from "node:timers/promises";
import { isDeepStrictEqual } from "node:util";
import { must } from "../../../node/lib/assert.ts";
import { eventually } from "../../../node/lib/testing/eventually.ts";
import { TestClient } from "../../conformance/client.ts";
import type { Message } from "../../conformance/messages.ts";
import { Cluster, type ClusterMember, type ClusterOptions, type Host } from "../../tools/cluster.ts";
import { etcdctl } from "../../tools/etcdctl.ts";
import { type Member, type MemberKind, type MemberOptions, showLogIfFailed } from "../../tools/member.ts";
import { hashKv, revisionOf, succeed } from "./kv.ts";

const leaderTimeoutMs = 60_000;
const transferTimeoutMs = 5_000;
const pollMs = 20;
const healthyTimeoutMs = 60_000;
const healthyRetryMs = 250;

/** One member of a test cluster. The object stays valid across restarts of the member's process. */
export class TestMember {
  readonly #cluster: Cluster;
  readonly #config: ClusterMember;
  #client: TestClient | undefined;

  constructor(cluster: Cluster, config: ClusterMember) {
    this.#cluster = cluster;
    this.#config = config;
  }

  get name(): string {
    return this.#config.name;
  }

  get kind(): MemberKind {
    return this.#config.kind;
  }

  /** Sets the `bin.mjs` for the next start. Undefined selects this checkout's bundle. */
  set program(program: string | undefined) {
    this.#config.program = program;
  }

  get peerUrl(): string {
    return this.#config.peerUrl;
  }

  get dataDir(): string {
    return this.#config.dataDir;
  }

  get endpoint(): string {
    return `${this.#config.host.address}:${this.#config.ports.client}`;
  }

  get host(): Host {
    return this.#config.host;
  }

  get isRunning(): boolean {
    return this.#config.process !== undefined;
  }

  get process(): Member {
    return must(this.#config.process, "the member runs", { name: this.name });
  }

  /** A client that connects only to this member. */
  get client(): TestClient {
    this.#client ??= new TestClient(this.endpoint);
    return this.#client;
  }

  /** Starts the member on its existing data directory. `kind` switches between etcd and etcdlike. */
  async start(
    state: "new" | "existing" = "new",
    {
      kind = this.kind,
      flags = [],
      ...until
    }: Partial<Pick<MemberOptions, "kind" | "flags" | "readyText">> = {},
  ): Promise<void> {
    this.#config.kind = kind;
    await this.#cluster.run(this.#config, state, flags, until);
  }

  /** SIGKILL. */
  async kill(): Promise<void> {
    this.closeClient();
    await this.#cluster.kill(this.#config);
  }

  /** SIGTERM. */
  async stop(): Promise<void> {
    this.closeClient();
    await this.#cluster.end(this.#config);
  }

  /** Waits for the process to exit without a signal. Resolves to its exit code and its log. */
  async ended(): Promise<{ readonly code: number | null; readonly log: string }> {
    const code = await this.process.exited;
    const log = await this.log();
    await this.kill();
    return { code, log };
  }

  /** Starts a member that is expected to exit, before or after it is ready. Resolves to what it printed. */
  async logOfFailedStart(): Promise<string> {
    try {
      await this.start();
    } catch (error) {
      return String(error);
    }
    return (await this.ended()).log;
  }

  /** Drops a removed member from the --initial-cluster of later starts. */
  forget(): void {
    this.#cluster.forget(this.#config);
  }

  /** Returns the log of the running process so far. */
  log(): Promise<string> {
    return readFile(this.process.logFile, "utf8");
  }

  closeClient(): void {
    this.#client?.close();
    this.#client = undefined;
  }
}

export class TestCluster {
  readonly members: TestMember[];
  readonly #cluster: Cluster;

  /** Starts a cluster that is stopped at the end of the test. */
  static async start(t: TestContext, options: ClusterOptions): Promise<TestCluster> {
    const cluster = await TestCluster.open(options);
    t.after(async () => {
      for (const { process } of cluster.running) await showLogIfFailed(t, process);
      await cluster.stop();
    });
    return cluster;
  }

  /** Starts a cluster that the caller must stop. */
  static async open(options: ClusterOptions): Promise<TestCluster> {
    return new TestCluster(await Cluster.start(options));
  }

  private constructor(cluster: Cluster) {
    this.#cluster = cluster;
    this.members = cluster.members.map((config) => new TestMember(cluster, config));
  }

  async stop(): Promise<void> {
    for (const member of this.members) member.closeClient();
    await this.#cluster.stop();
  }

  member(i: number): TestMember {
    return must(this.members[i], "the cluster has the member", { i });
  }

  get running(): readonly TestMember[] {
    return this.members.filter(({ isRunning }) => isRunning);
  }

  /** Adds a member through the API of `via`, and starts it. */
  async join(
    kind: MemberKind,
    via: TestMember,
    options: { readonly isLearner?: boolean; readonly host?: Host } = {},
  ): Promise<TestMember> {
    const member = new TestMember(this.#cluster, await this.#cluster.reserve(kind, options.host));
    const learner = options.isLearner === true ? ["--learner"] : [];
    await this.#retryUntilHealthy(via, [
      "member",
      "add",
      member.name,
      "--peer-urls",
      member.peerUrl,
      ...learner,
    ]);
    // After a snapshot, etcd updates its applied index only with the next log entry. Until then it rejects its own
    // startup request with "too many requests". Disarming an alarm that does not exist adds an entry and changes nothing.
    const noOp = { action: "DEACTIVATE", memberID: 1n, alarm: "NOSPACE" };
    const entries =
      kind === "etcd" ? setInterval(() => void via.client.call("Alarm", noOp), 5_000) : undefined;
    await member.start("existing").finally(() => clearInterval(entries));
    this.members.push(member);
    return member;
  }

  /** Removes a member through the API. Its process may still be running. */
  async remove(member: TestMember, via: TestMember): Promise<void> {
    await this.#retryUntilHealthy(via, ["member", "remove", await this.hexIdOf(member, via)]);
    this.members.splice(this.members.indexOf(member), 1);
    member.forget();
  }

  /** Promotes a learner as soon as it is in sync, and waits until it has applied its promotion. */
  async promote(learner: TestMember, via: TestMember): Promise<void> {
    const id = await this.hexIdOf(learner, via);
    await eventually(
      `${learner.name} is promoted`,
      async () => {
        try {
          await etcdctl(via, "member", "promote", id);
        } catch {
          // The learner is not in sync yet, or an earlier attempt succeeded. The member list shows which.
        }
        return (await membersOf(via.client)).some((member) => member.hexId === id && !member.isLearner);
      },
      healthyTimeoutMs,
    );
    await eventually(
      `${learner.name} reports that it is no longer a learner`,
      async () => (await succeed(learner.client, "Status", {}))["isLearner"] !== true,
    );
  }

  /** Retries until done, because Raft aborts a transfer after one election timeout, which a busy machine can exceed. */
  async moveLeader(to: TestMember): Promise<void> {
    await eventually(
      `${to.name} leads`,
      async () => {
        const from = await this.leader();
        if (from === to) return true;
        const targetID = BigInt(`0x${await this.hexIdOf(to, from)}`);
        const client = new TestClient(from.endpoint, transferTimeoutMs);
        await client.call("MoveLeader", { targetID });
        client.close();
        return false;
      },
      leaderTimeoutMs,
    );
  }

  async hexIdOf(member: TestMember, via: TestMember): Promise<string> {
    const members = await membersOf(via.client);
    const found = members.find(({ peerUrls }) => peerUrls.includes(member.peerUrl));
    return must(found, "the member is in the list", { peerUrl: member.peerUrl }).hexId;
  }

  /** Returns the leader, once all running members agree on it. */
  async leader(): Promise<TestMember> {
    const end = performance.now() + leaderTimeoutMs;
    while (true) {
      const found = await this.#agreedLeader();
      if (found !== undefined) return found;
      if (performance.now() > end) throw new Error(`no leader that all agree on in ${leaderTimeoutMs} ms`);
      await delay(pollMs);
    }
  }

  async followers(): Promise<readonly TestMember[]> {
    const leader = await this.leader();
    return this.running.filter((member) => member !== leader);
  }

  /** Retries the command, because members reject membership changes until they have been connected for a few seconds. */
  async #retryUntilHealthy(via: TestMember, args: readonly string[]): Promise<void> {
    const end = performance.now() + healthyTimeoutMs;
    while (true) {
      try {
        await etcdctl(via, ...args);
        return;
      } catch (error) {
        if (performance.now() > end || !String(error).includes("unhealthy cluster")) throw error;
        await delay(healthyRetryMs);
      }
    }
  }

  async #agreedLeader(): Promise<TestMember | undefined> {
    const responses = await Promise.all(
      this.running.map(async (member) => ({
        member: member,
        outcome: await member.client.call("Status", {}),
      })),
    );
    let leader: TestMember | undefined;
    const leaders = new Set<unknown>();
    for (const { member, outcome } of responses) {
      if (!outcome.ok) return undefined;
      const id = outcome.response["leader"];
      leaders.add(id);
      if (id === (outcome.response["header"] as Message)["member_id"]) leader = member;
    }
    return leaders.size === 1 ? leader : undefined;
  }
}

export interface ListedMember {
  readonly hexId: string;
  readonly name: string;
  readonly peerUrls: readonly string[];
  readonly clientUrls: readonly string[];
  readonly isLearner: boolean;
}

/** Returns the result of a linearizable MemberList. */
export async function membersOf(client: TestClient): Promise<readonly ListedMember[]> {
  const response = await succeed(client, "MemberList", { linearizable: true });
  return ((response["members"] ?? []) as readonly Message[]).map((member) => ({
    hexId: (member["ID"] as bigint).toString(16),
    name: (member["name"] ?? "") as string,
    peerUrls: (member["peerURLs"] ?? []) as readonly string[],
    clientUrls: (member["clientURLs"] ?? []) as readonly string[],
    isLearner: member["isLearner"] === true,
  }));
}

/**
 * Checks that the members of an idle cluster have the same applied index, hashes and member list. Retries if an entry
 * is applied during the check, such as a request whose client timed out long ago. `Hash` also covers the records that
 * a compaction has yet to remove, so it gets some time to become equal.
 */
export async function expectAgreement(cluster: TestCluster): Promise<void> {
  const { running } = cluster;
  assert.ok(running.length > 0, "a member runs");
  let contents: readonly Record<string, unknown>[] = [];
  const compactedAtMs = performance.now() + 30_000;
  await eventually(
    "all members have applied the same entries",
    async () => {
      const before = await Promise.all(running.map(appliedIndex));
      if (new Set(before).size > 1) return false;
      contents = await Promise.all(running.map(contentsOf));
      if (new Set(contents.map(({ hash }) => hash)).size > 1 && performance.now() < compactedAtMs) {
        const others = contents.map(({ hash: _, ...rest }) => rest);
        if (others.every((rest) => isDeepStrictEqual(rest, others[0]))) return false;
      }
      return isDeepStrictEqual(await Promise.all(running.map(appliedIndex)), before);
    },
    60_000,
  );
  for (const [i, member] of running.entries())
    assert.deepEqual(contents[i], contents[0], `${member.name} agrees`);
}

/** Checks that no member logged a panic, as etcd does when it detects an inconsistency. */
export async function expectNoPanic({ running }: TestCluster): Promise<void> {
  for (const member of running) assert.doesNotMatch(await member.log(), /"level":"(panic|fatal|dpanic)"/);
}

async function appliedIndex({ client }: TestMember): Promise<number> {
  return Number((await succeed(client, "Status", {}))["raftAppliedIndex"]);
}

async function contentsOf({ client }: TestMember): Promise<Record<string, unknown>> {
  return {
    revision: revisionOf(await succeed(client, "Range", { key: "none", serializable: true })),
    hashKv: await hashKv(client, 0),
    hash: (await succeed(client, "Hash", {}))["hash"],
    members: await membersOf(client),
  };
}
