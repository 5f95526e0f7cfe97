// Makes each member show that it works. A Status response is no proof, because a member whose disk hangs still sends
// one. No check writes a key. Tested against a table of faults, in test/e2e/cluster/health.test.ts.

import { setTimeout as sleep } from "node:timers/promises";
import { type MemberClient, RequestError } from "../../../common/etcd-client/member-client.ts";
import { needsToken } from "../../../common/etcd-client/session.ts";
import { codecs } from "../../../wire/codecs.ts";
import type { ResponseHeader, StatusResponse } from "../../../wire/rpc.ts";
import { services } from "../../../wire/services.ts";
import { nameText } from "../accounts.ts";
import type { Check } from "../calls.ts";

/** How long the result of a commit check is reused. This bounds the entries that a polling console adds to the Raft log. */
const commitIntervalMs = 5_000;
const learnerPollIntervalMs = 50;

/** A member that has responded to a Status request. */
export interface Target {
  readonly name: string;
  readonly client: MemberClient;
  readonly status: StatusResponse;
}

type Outcome = Pick<Check, "result" | "reason">;

interface CommitOutcome extends Outcome {
  /** The member's commit index after the test entry; 0 unless the check has passed. */
  readonly commitIndex: number;
}

const passed: Outcome = { result: "passed", reason: "" };
const skipped = (reason: string): Outcome => ({ result: "skipped", reason });
export const otherMember = skipped("the endpoint sends requests to several members");

export class MemberChecks {
  readonly #timeoutMs: number;
  readonly #commits = new Map<MemberClient, { readonly outcome: CommitOutcome; readonly endMs: number }>();

  constructor(timeoutMs: number) {
    this.#timeoutMs = timeoutMs;
  }

  /**
   * `key` is a key that the user may read, if there is one. `readMs` is the duration of the slowest linearizable read
   * that has succeeded. Calls must not overlap.
   */
  async run(
    targets: readonly Target[],
    key: Uint8Array | undefined,
  ): Promise<{ readonly checks: readonly Check[]; readonly readMs: number | null }> {
    const checks: Check[] = [];
    const readsMs: number[] = [];
    const record = (target: Target, kind: Check["kind"], { result, reason }: Outcome) =>
      checks.push({ member: target.name, kind, result, reason });
    const checkRead = async (target: Target) => {
      const startMs = performance.now();
      const outcome = await this.#read(target, key).catch(outcomeOfError);
      if (outcome.result === "passed" && !target.status.isLearner) readsMs.push(performance.now() - startMs);
      record(target, "read", outcome);
    };
    const checkReplication = async () => {
      const voters = targets.filter(({ status }) => !status.isLearner);
      const learners = targets.filter(({ status }) => status.isLearner);
      const commitIndexes = await Promise.all(
        voters.map(async (voter) => {
          const outcome = await this.#recentCommit(voter);
          record(voter, "commit", outcome);
          return outcome.commitIndex;
        }),
      );
      const index = Math.max(0, ...commitIndexes);
      await Promise.all(
        learners.map(async (learner) =>
          record(learner, "catchUp", await this.#catchUp(learner, index).catch(outcomeOfError)),
        ),
      );
    };
    await Promise.all([...targets.map(checkRead), checkReplication()]);
    checks.sort((a, b) => a.kind.localeCompare(b.kind) || a.member.localeCompare(b.member));
    return { checks, readMs: readsMs.length === 0 ? null : Math.max(...readsMs) };
  }

  async #read(target: Target, key: Uint8Array | undefined): Promise<Outcome> {
    if (key === undefined) return skipped("the user may read no key");
    // A learner rejects linearizable reads.
    const request = codecs.RangeRequest.create({
      key,
      countOnly: true,
      serializable: target.status.isLearner,
    });
    const { header } = await target.client.call(services.kv.range, request, this.#timeoutMs);
    return isFrom(target, header) ? passed : otherMember;
  }

  async #recentCommit(voter: Target): Promise<CommitOutcome> {
    const last = this.#commits.get(voter.client);
    if (last !== undefined && performance.now() - last.endMs < commitIntervalMs) return last.outcome;
    const outcome = await this.#commit(voter).catch((error: unknown) => ({
      ...outcomeOfError(error),
      commitIndex: 0,
    }));
    this.#commits.set(voter.client, { outcome, endMs: performance.now() });
    return outcome;
  }

  /** Lists the alarms, as `etcdctl endpoint health` does. That request goes through the Raft log, and changes nothing. */
  async #commit(voter: Target): Promise<CommitOutcome> {
    const { client, status: before } = voter;
    const listAlarms = codecs.AlarmRequest.create();
    const { header } = await client.call(services.maintenance.alarm, listAlarms, this.#timeoutMs);
    // etcd 3.4 does not name the member in its Alarm response.
    if (header?.memberId && !isFrom(voter, header)) return { ...otherMember, commitIndex: 0 };
    const after = await client.call(services.maintenance.status, {}, this.#timeoutMs);
    if (!isFrom(voter, after.header)) return { ...otherMember, commitIndex: 0 };
    if (after.raftIndex > before.raftIndex) return { ...passed, commitIndex: after.raftIndex };
    return { ...skipped("the server's commit index did not advance with the test requests"), commitIndex: 0 };
  }

  /** A learner rejects proposals, so it must apply the entries that were committed through the voters. */
  async #catchUp({ client, status }: Target, index: number): Promise<Outcome> {
    if (index === 0) return skipped("no test entry was committed through a voter");
    const deadlineMs = performance.now() + this.#timeoutMs;
    let appliedIndex = status.raftAppliedIndex;
    while (appliedIndex < index) {
      if (performance.now() > deadlineMs)
        return { result: "failed", reason: `its applied index is ${appliedIndex}, and not ${index}` };
      await sleep(learnerPollIntervalMs);
      appliedIndex = (await client.call(services.maintenance.status, {}, this.#timeoutMs)).raftAppliedIndex;
    }
    return passed;
  }
}

/** Behind a proxy, the response of a working member must not vouch for another member. */
export function isFrom({ status }: Target, header: ResponseHeader | undefined): boolean {
  return header?.memberId === status.header?.memberId;
}

/** Says whether a member has rejected a request because of its user. That says nothing about the member's health. */
export function isDenied(error: RequestError): boolean {
  // Before 3.6, etcd's Maintenance service returns the errors of its auth store without translating them.
  const details = error.details.replace(/^auth:/, "etcdserver:");
  return error.status === "PERMISSION_DENIED" || needsToken(details);
}

/** Rethrows anything but a RequestError. */
export function outcomeOfError(error: unknown): Outcome {
  if (!(error instanceof RequestError)) throw error;
  const isImpossible = isDenied(error) || error.status === "UNIMPLEMENTED";
  return { result: isImpossible ? "skipped" : "failed", reason: nameText(error.details) };
}
