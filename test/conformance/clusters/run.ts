// Client-visible behavior of a three-member cluster. Every case runs on an etcd cluster and on the cluster under test,
// and the transcripts must match line by line. IDs, ports and counters that always differ are replaced by placeholders.

import { must } from "../../../node/lib/assert.ts";
import { Cluster, type ClusterMember } from "../../tools/cluster.ts";
import type { MemberKind } from "../../tools/member.ts";
import { type Outcome, TestClient } from "../client.ts";
import { type InputMessage, type Message, show } from "../messages.ts";
import { corruptionCases, mixedCorruptionCases, periodicCorruptionCases } from "./corruption.ts";
import { learnerCases } from "./learners.ts";
import { leaseCases } from "./leases.ts";
import { membershipCases } from "./membership.ts";
import { quorumCases } from "./quorum.ts";
import { versionCases } from "./versions.ts";

export interface ClusterCase {
  readonly name: string;
  /** Cases of one group share a cluster, in this order. */
  readonly run: (run: ClusterRun) => Promise<void>;
}

export interface ClusterGroup {
  readonly name: string;
  readonly flags?: readonly string[];
  /** The second member is a real etcd in both clusters. */
  readonly isMixed?: boolean;
  readonly cases: readonly ClusterCase[];
}

/** The longest group comes first, so that the others run in parallel with it. */
const groups: readonly ClusterGroup[] = [
  quorumCases,
  membershipCases,
  learnerCases,
  leaseCases,
  versionCases,
  corruptionCases,
  periodicCorruptionCases,
  mixedCorruptionCases,
];

const concurrentGroups = 2;
const memberCount = 3;
const pollMs = 50;
const waitTimeoutMs = 40_000;

export class ClusterRun {
  readonly cluster: Cluster;
  readonly lines: string[] = [];
  /** Member names by ID. */
  readonly #names = new Map<bigint, string>();
  readonly #clients = new Map<string, TestClient>();

  constructor(cluster: Cluster) {
    this.cluster = cluster;
  }

  client(member: ClusterMember): TestClient {
    const known = this.#clients.get(member.name);
    if (known !== undefined) return known;
    const client = new TestClient(`127.0.0.1:${member.ports.client}`);
    this.#clients.set(member.name, client);
    return client;
  }

  /** Sends a request to one member and records the outcome. */
  async call(
    member: ClusterMember,
    method: string,
    request: InputMessage,
    metadata: Readonly<Record<string, string>> = {},
  ): Promise<Outcome> {
    const outcome = await this.client(member).call(method, request, metadata);
    if (method === "MemberAdd" && outcome.ok) this.#nameAdded(outcome.response);
    this.#recordCall(method, request, outcome);
    if (/^Member(Add|Remove|Update|Promote)$/.test(method)) await this.#untilLeaderReaches(member);
    return outcome;
  }

  /** Sends a request without recording it in the transcript, and throws unless it succeeds. */
  async mustCall(member: ClusterMember, method: string, request: InputMessage): Promise<Message> {
    const outcome = await this.client(member).call(method, request);
    if (!outcome.ok) throw new Error(`${method} ${show(request)}: ${describe(outcome)}`);
    return outcome.response;
  }

  record(line: string): void {
    this.lines.push(this.#named(line));
  }

  /** Repeats a request until `enough` holds for the outcome, and records only the last outcome. */
  async until(
    member: ClusterMember,
    method: string,
    request: InputMessage,
    enough: (outcome: Outcome) => boolean,
  ): Promise<Outcome> {
    const end = performance.now() + waitTimeoutMs;
    while (true) {
      const outcome = await this.client(member).call(method, request);
      if (enough(outcome) || performance.now() > end) {
        this.#recordCall(method, request, outcome);
        return outcome;
      }
      await pause(pollMs);
    }
  }

  /** Waits for a condition without recording anything in the transcript. */
  async eventually(what: string, holds: () => Promise<boolean> | boolean): Promise<void> {
    const end = performance.now() + waitTimeoutMs;
    while (!(await holds())) {
      if (performance.now() > end) throw new Error(`${what}: not within ${waitTimeoutMs} ms`);
      await pause(pollMs);
    }
  }

  async idOf(member: ClusterMember): Promise<bigint> {
    for (const [id, name] of this.#names) if (name === member.name) return id;
    const { header } = await this.mustCall(member, "Status", {});
    const id = (header as Message)["member_id"] as bigint;
    this.#names.set(id, member.name);
    return id;
  }

  /** Registers the name of a member that is not running yet. */
  name(id: bigint, name: string): void {
    this.#names.set(id, name);
  }

  /** Returns the leader, and the followers in member order. */
  async roles(): Promise<{ readonly leader: ClusterMember; readonly followers: readonly ClusterMember[] }> {
    const running = this.cluster.members.filter(({ process }) => process !== undefined);
    const ids = new Map<bigint, ClusterMember>();
    for (const member of running) ids.set(await this.idOf(member), member);
    let leader: ClusterMember | undefined;
    await this.eventually("a leader that all agree on", async () => {
      const seen = new Set<bigint>();
      for (const member of running) {
        const status = await this.mustCall(member, "Status", {});
        seen.add((status["leader"] as bigint | undefined) ?? 0n);
      }
      const [only] = seen;
      leader = seen.size === 1 && only !== undefined ? ids.get(only) : undefined;
      return leader !== undefined;
    });
    const known = leader as ClusterMember;
    return { leader: known, followers: running.filter((member) => member !== known) };
  }

  /** etcd rejects most membership changes until its peers have been connected for 5 s. */
  async settle(): Promise<void> {
    await pause(6_000);
  }

  close(): void {
    for (const client of this.#clients.values()) client.close();
  }

  /** Raft's leader silently drops a membership change until it has applied the previous one, which a follower can do first. */
  async #untilLeaderReaches(member: ClusterMember): Promise<void> {
    const status = await this.client(member).call("Status", {});
    if (!status.ok) return;
    const name = this.#names.get(status.response["leader"] as bigint);
    const leader = this.cluster.members.find((one) => one.name === name && one.process !== undefined);
    if (leader === undefined) return;
    const appliedOf = (one: Message) => one["raftAppliedIndex"] as bigint;
    await this.eventually(
      "the leader applies the membership change",
      async () => appliedOf(await this.mustCall(leader, "Status", {})) >= appliedOf(status.response),
    );
  }

  #nameAdded({ member }: Message): void {
    this.#names.set((member as Message)["ID"] as bigint, `added ${this.#names.size}`);
  }

  #recordCall(method: string, request: InputMessage, outcome: Outcome): void {
    this.record(`${method} ${show(request)}: ${describe(this.#sorted(outcome))}`);
  }

  /** Sorts members by name. Responses sort them by ID, which depends on the ports. */
  #sorted(outcome: Outcome): Outcome {
    if (!outcome.ok || outcome.response["members"] === undefined) return outcome;
    const members = [...(outcome.response["members"] as readonly Message[])];
    const nameOf = ({ ID }: Message): string => this.#names.get(ID as bigint) ?? "";
    members.sort((a, b) => (nameOf(a) < nameOf(b) ? -1 : 1));
    return { ok: true, response: { ...outcome.response, members } };
  }

  #named(line: string): string {
    let text = line;
    for (const [id, name] of this.#names) text = text.replaceAll(String(id), `<${name}>`);
    for (const { name, ports } of this.cluster.members) {
      text = text.replaceAll(String(ports.peer), `<peer ${name}>`);
      text = text.replaceAll(String(ports.client), `<client ${name}>`);
    }
    return text
      .replace(/cluster_id: \d+/g, "cluster_id: <cluster>")
      .replace(/(raft_term|raftTerm): \d+/g, "$1: <term>")
      .replace(/(raftIndex|raftAppliedIndex|dbSize|dbSizeInUse): \d+/g, "$1: <n>");
  }
}

export function describe(outcome: Outcome): string {
  return outcome.ok ? show(outcome.response) : `error ${outcome.code} "${outcome.text}"`;
}

export function pause(ms: number): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, ms));
}

interface Transcript {
  readonly name: string;
  readonly lines: readonly string[];
  readonly error: string | undefined;
}

async function transcripts(group: ClusterGroup, kind: MemberKind): Promise<readonly Transcript[]> {
  const kinds = Array.from({ length: memberCount }, (_, i) =>
    i === 1 && group.isMixed === true ? "etcd" : kind,
  );
  const cluster = await Cluster.start({ kinds, flags: group.flags ?? [] });
  const all: Transcript[] = [];
  const run = new ClusterRun(cluster);
  try {
    for (const member of cluster.members) await run.idOf(member);
    await makeFirstMemberLeader(run);
    for (const one of group.cases) {
      run.lines.length = 0;
      const error = await one.run(run).then(
        () => undefined,
        (thrown: unknown) => String(thrown),
      );
      all.push({ name: one.name, lines: [...run.lines], error });
    }
  } finally {
    run.close();
    await cluster.stop();
  }
  return all;
}

/** Moves leadership to the first member, so that the same member leads in both clusters. */
async function makeFirstMemberLeader(run: ClusterRun): Promise<void> {
  const first = run.cluster.member(0);
  const targetID = await run.idOf(first);
  await run.eventually("the first member leads", async () => {
    const { leader } = await run.roles();
    if (leader === first) return true;
    await run.client(leader).call("MoveLeader", { targetID });
    return false;
  });
}

/** Runs all groups whose name contains `part`. */
export async function runClusters(
  kind: MemberKind,
  result: (ok: boolean, name: string) => void,
  part = "",
): Promise<void> {
  const queue = groups.filter(({ name }) => name.includes(part)).values();
  const work = async (): Promise<void> => {
    for (const group of queue) {
      for (const { name, difference } of await compare(group, kind)) {
        result(difference === undefined, name);
        if (difference !== undefined) console.log(`       ${difference}`);
      }
    }
  };
  await Promise.all(Array.from({ length: concurrentGroups }, work));
}

interface Comparison {
  readonly name: string;
  readonly difference: string | undefined;
}

async function compare(group: ClusterGroup, kind: MemberKind): Promise<readonly Comparison[]> {
  // Most of the time is spent waiting for timeouts, so both clusters run concurrently.
  const [reference, subject] = await Promise.all(
    (["etcd", kind] as const).map((one) => transcripts(group, one).catch(notStarted)),
  );
  return must(reference, "both were run").map((wanted, i) => ({
    name: `cluster, ${group.name}: ${wanted.name}, ${wanted.lines.length} lines`,
    difference: differenceOf(wanted, subject?.[i], kind),
  }));
}

/** Reports a cluster that fails to start or stop as a difference. */
function notStarted(error: unknown): readonly Transcript[] {
  return [{ name: "the cluster starts and stops", lines: [], error: String(error) }];
}

function differenceOf(wanted: Transcript, got: Transcript | undefined, kind: MemberKind): string | undefined {
  if (wanted.error !== undefined) return `etcd: ${wanted.error}`;
  if (got?.error !== undefined) return `${kind}: ${got.error}`;
  return firstDifference(wanted.lines, got?.lines ?? []);
}

function firstDifference(wanted: readonly string[], got: readonly string[]): string | undefined {
  for (let i = 0; i < Math.max(wanted.length, got.length); i++) {
    if (wanted[i] !== got[i]) return `line ${i + 1}\n         etcd: ${wanted[i]}\n         ours: ${got[i]}`;
  }
  return wanted.length === 0 ? "an empty transcript shows nothing" : undefined;
}
