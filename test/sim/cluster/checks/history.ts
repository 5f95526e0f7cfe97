// Records what a cluster did, as seen from outside its members, and checks it against the rules. Each rule is one
// method, and a violation carries the rule's name.

import { createHash } from "node:crypto";
import type { RevisionEvents } from "../../../../node/core/watch/watch-event.ts";
import { must } from "../../../../node/lib/assert.ts";
import { textOf } from "../../../../node/lib/bytes.ts";
import { hexId, type LeaseId, type NodeId } from "../../../../node/lib/ids.ts";
import { KeyValueScan } from "../../../../node/wire/hot-kv.ts";
import type { Entry } from "../../../../node/wire/raft.ts";
import { type RuleCounter, RuleViolation } from "../rules.ts";

interface Version {
  readonly revision: number;
  /** Undefined if the key was deleted. */
  readonly value: string | undefined;
}

export class History {
  readonly rules: RuleCounter;
  readonly #leaders = new Map<number, NodeId>();
  /** The candidate voted for, by member and term. */
  readonly #votes = new Map<string, NodeId>();
  readonly #entries = new Map<string, string>();
  /** The indexes of the membership changes in each member's log, in ascending order. */
  readonly #changesInLog = new Map<NodeId, number[]>();
  readonly #applied = new Map<number, string>();
  readonly #revisions = new Map<number, string>();
  readonly #versions = new Map<string, Version[]>();
  #newestTerm = 0;
  /** For each term, the highest index acknowledged while that term was the newest with a leader. */
  readonly #acknowledged = new Map<number, number>();
  /** The lowest revision that a linearizable operation starting now may see. */
  #floor = 1;
  #newest = 1;
  /** Revisions that deleted something, in the order in which they were seen. */
  readonly #deletions: number[] = [];

  constructor(rules: RuleCounter) {
    this.rules = rules;
  }

  /** The highest revision that any member has applied. */
  get newest(): number {
    return this.#newest;
  }

  get floor(): number {
    return this.#floor;
  }

  /** Each term has at most one leader. */
  electionSafety(id: NodeId, term: number): boolean {
    this.rules.record("electionSafety");
    const known = this.#leaders.get(term);
    if (known === undefined) {
      this.#leaders.set(term, id);
      this.#newestTerm = Math.max(this.#newestTerm, term);
    } else if (known !== id) {
      throw new RuleViolation("electionSafety", `term ${term} is led by ${hexId(known)} and by ${hexId(id)}`);
    }
    return known === undefined;
  }

  /** Records a sent vote. A member votes for at most one candidate per term, even across crashes. */
  oneVotePerTerm(id: NodeId, term: number, candidate: NodeId): void {
    this.rules.record("oneVotePerTerm");
    const vote = `${id}/${term}`;
    const known = this.#votes.get(vote);
    if (known === undefined) this.#votes.set(vote, candidate);
    else if (known !== candidate) {
      throw new RuleViolation(
        "oneVotePerTerm",
        `${hexId(id)} votes in term ${term} for ${hexId(known)} and for ${hexId(candidate)}`,
      );
    }
  }

  /** Entries of one index and term are the same in every log. */
  logMatching(id: NodeId, { index, term, type, data }: Entry): void {
    this.rules.record("logMatching");
    const key = `${index}/${term}`;
    const digest = `${type} ${createHash("sha1").update(data).digest("base64")}`;
    const known = this.#entries.get(key);
    if (known === undefined) this.#entries.set(key, digest);
    else if (known !== digest) {
      throw new RuleViolation("logMatching", `${hexId(id)} has another entry ${key} than others`);
    }
  }

  /** A member has started with these entries. A crash may have lost some, and restored some that were overwritten. */
  logOpened(id: NodeId, entries: readonly Entry[]): void {
    const changes = entries.filter(({ type }) => type === "EntryConfChange").map(({ index }) => index);
    this.#changesInLog.set(id, changes);
  }

  /**
   * A leader appends a membership change only after it has applied the previous one in its log. The caller reports
   * every appended entry, because each one replaces the log from its index on. `appliedIndex` is undefined for an entry
   * that the member received from a leader.
   */
  oneChangeAtATime(id: NodeId, { index, type }: Entry, appliedIndex: number | undefined): void {
    const changes = must(this.#changesInLog.get(id), "a member appends to a log that it has opened");
    while ((changes.at(-1) ?? 0) >= index) changes.pop();
    if (type !== "EntryConfChange") return;
    const before = changes.at(-1);
    changes.push(index);
    if (appliedIndex === undefined) return;
    this.rules.record("oneChangeAtATime");
    if (before === undefined || before <= appliedIndex) return;
    throw new RuleViolation(
      "oneChangeAtATime",
      `${hexId(id)} leads into another change while that of entry ${before} is not applied, but ${appliedIndex}`,
    );
  }

  /**
   * A new leader's log holds every write that was acknowledged before its term. A leader elected by delayed votes need
   * not hold the writes that later terms have acknowledged.
   */
  leaderCompleteness(id: NodeId, term: number, lastIndex: number): void {
    this.rules.record("leaderCompleteness");
    for (const [newestTerm, index] of this.#acknowledged) {
      if (newestTerm >= term || index <= lastIndex) continue;
      throw new RuleViolation(
        "leaderCompleteness",
        `${hexId(id)} leads term ${term} with entries up to ${lastIndex}, ` +
          `${index} was acknowledged before any leader of a term after ${newestTerm}`,
      );
    }
  }

  /** Every member applies the same request at an index, with the same result. */
  stateMachineSafety(id: NodeId, index: number, requestId: string, effect: string): void {
    this.rules.record("stateMachineSafety");
    const text = `${requestId} ${effect}`;
    const known = this.#applied.get(index);
    if (known === undefined) this.#applied.set(index, text);
    else if (known !== text) {
      throw new RuleViolation(
        "stateMachineSafety",
        `entry ${index} did "${text}" on ${hexId(id)}, "${known}" elsewhere`,
      );
    }
  }

  /** Returns the ID of the request that was applied at an index, or undefined if that entry is not a request. */
  requestAt(index: number): string | undefined {
    return this.#applied.get(index)?.split(" ", 2).join(" ");
  }

  /** Records a revision's changes, as they are passed to a member's watch hub. */
  revision(id: NodeId, { revision, events }: RevisionEvents): void {
    this.rules.record("stateMachineSafety");
    const changes = events.map(({ type, key, kv }) => {
      const scan = new KeyValueScan(kv);
      const value = type === "put" ? textOf(scan.value) : undefined;
      return { key: textOf(key), value, version: scan.version, create: scan.createRevision };
    });
    const text = JSON.stringify(changes);
    const known = this.#revisions.get(revision);
    if (known !== undefined) {
      if (known === text) return;
      throw new RuleViolation(
        "stateMachineSafety",
        `revision ${revision} is ${text} on ${hexId(id)}, ${known} elsewhere`,
      );
    }
    this.#revisions.set(revision, text);
    this.#newest = Math.max(this.#newest, revision);
    if (changes.some(({ value }) => value === undefined)) this.#deletions.push(revision);
    for (const { key, value } of changes) {
      const versions = this.#versions.get(key);
      if (versions === undefined) this.#versions.set(key, [{ revision, value }]);
      else versions.push({ revision, value });
    }
  }

  /** Records a write acknowledged at this revision. `floor` is the linearizability floor at the start of the write. */
  acknowledgedWrite(write: {
    readonly key: string;
    readonly value: string | undefined;
    readonly revision: number;
    readonly floor: number;
    readonly index: number;
  }): void {
    this.rules.record("acknowledgedWrites");
    const { key, value, revision, floor, index } = write;
    const found = this.#versions.get(key)?.find((version) => version.revision === revision);
    if (found === undefined || found.value !== value) {
      throw new RuleViolation("acknowledgedWrites", `revision ${revision} did not set ${key} to ${value}`);
    }
    if (revision <= floor) {
      throw new RuleViolation(
        "linearizability",
        `a write got revision ${revision}, ${floor} was seen before it began`,
      );
    }
    const newestTerm = this.#newestTerm;
    this.#acknowledged.set(newestTerm, Math.max(this.#acknowledged.get(newestTerm) ?? 0, index));
    this.#floor = Math.max(this.#floor, revision);
  }

  /** Checks the response to a linearizable read. */
  linearizableRead(read: {
    readonly key: string;
    readonly value: string | undefined;
    readonly revision: number;
    readonly floor: number;
  }): void {
    this.rules.record("linearizability");
    const { key, value, revision, floor } = read;
    if (revision < floor) {
      throw new RuleViolation(
        "linearizability",
        `a read saw revision ${revision}, ${floor} was seen before it began`,
      );
    }
    const expected = this.valueAt(key, revision);
    if (expected !== value) {
      throw new RuleViolation("linearizability", `${key} at ${revision} is ${expected}, a read saw ${value}`);
    }
    this.#floor = Math.max(this.#floor, revision);
  }

  /** The newest revision up to `revision` that deleted something. */
  newestDeletion(revision: number): number | undefined {
    return this.#deletions.findLast((deletion) => deletion <= revision);
  }

  valueAt(key: string, revision: number): string | undefined {
    let value: string | undefined;
    for (const version of this.#versions.get(key) ?? [])
      if (version.revision <= revision) value = version.value;
    return value;
  }

  /** A watch must receive every revision in order, without duplicates or gaps. */
  watch(where: string, revision: number, expectedNext: number, keys: readonly string[]): void {
    this.rules.record("watch");
    if (revision < expectedNext) {
      throw new RuleViolation(
        "watch",
        `${where} saw revision ${revision} again or late, ${expectedNext} was next`,
      );
    }
    for (let missed = expectedNext; missed < revision; missed++) {
      const text = this.#revisions.get(missed);
      if (text !== undefined) throw new RuleViolation("watch", `${where} missed revision ${missed}: ${text}`);
    }
    const text = this.#revisions.get(revision);
    const known = text === undefined ? [] : (JSON.parse(text) as readonly { readonly key: string }[]);
    if (known.map(({ key }) => key).join() !== keys.join()) {
      throw new RuleViolation(
        "watch",
        `${where} saw ${keys.join()} at revision ${revision}, it changed ${text}`,
      );
    }
  }

  /** A snapshot holds every key as it was at its revision, and nothing newer. */
  snapshot(
    where: string,
    snapshot: {
      readonly revision: number;
      readonly newestRevision: number;
      readonly values: ReadonlyMap<string, string | undefined>;
    },
  ): void {
    this.rules.record("snapshots");
    const { revision, newestRevision, values } = snapshot;
    if (newestRevision > revision) {
      throw new RuleViolation("snapshots", `one of ${where} at ${revision} holds revision ${newestRevision}`);
    }
    for (const key of new Set([...this.#versions.keys(), ...values.keys()])) {
      const expected = this.valueAt(key, revision);
      const found = values.get(key);
      if (found !== expected) {
        throw new RuleViolation(
          "snapshots",
          `one of ${where} at ${revision} holds ${key}=${found}, it is ${expected}`,
        );
      }
    }
  }

  /** Checks that a lease's key is deleted at the revision of its acknowledged revocation. */
  revokedLease(id: LeaseId, key: string, revision: number): void {
    this.rules.record("acknowledgedWrites");
    const value = this.valueAt(key, revision);
    if (value === undefined) return;
    throw new RuleViolation(
      "acknowledgedWrites",
      `lease ${id} was revoked, ${key} is ${value} at revision ${revision}`,
    );
  }

  /** A lease that no client revoked expires no earlier than its TTL after its last renewal. */
  leaseExpiry(id: LeaseId, elapsedMs: number, ttlMs: number): void {
    this.rules.record("leaseExpiry");
    if (elapsedMs >= ttlMs) return;
    throw new RuleViolation(
      "leaseExpiry",
      `lease ${id} of ${ttlMs} ms was revoked ${elapsedMs} ms after a renewal`,
    );
  }

  /** Once the faults have ended, the cluster must make progress. */
  liveness(isTrue: boolean, text: () => string): void {
    this.rules.record("liveness");
    if (!isTrue) throw new RuleViolation("liveness", text());
  }
}
