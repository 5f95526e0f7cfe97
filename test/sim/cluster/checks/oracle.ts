// Derives the expected state from the committed entries alone, and compares the members with it. Each entry is applied
// to the model once, when the first member commits it. Stores are also compared with a replay of the entries through the
// real state machines, without faults.

import { Applier } from "../../../../node/core/apply/applier.ts";
import type { Outcome } from "../../../../node/core/apply/outcome.ts";
import { applyNow } from "../../../../node/core/apply/testing/apply-now.ts";
import { Lessor } from "../../../../node/core/lease/lessor.ts";
import { changeOf, validateChange } from "../../../../node/core/membership/change.ts";
import { Members } from "../../../../node/core/membership/members.ts";
import { Overlay } from "../../../../node/core/mvcc/overlay/overlay.ts";
import { Store } from "../../../../node/core/mvcc/store.ts";
import { minLeaseTtlSeconds, type ReplicaSettings } from "../../../../node/core/replica/options.ts";
import type { Replica } from "../../../../node/core/replica/replica.ts";
import { WatchHub } from "../../../../node/core/watch/watch-hub.ts";
import { must } from "../../../../node/lib/assert.ts";
import type { BackendReader, Bucket, Engine } from "../../../../node/lib/backend.ts";
import { hexId, type NodeId } from "../../../../node/lib/ids.ts";
import { unlimited } from "../../../../node/lib/job.ts";
import { SeededRandom } from "../../../../node/lib/random.ts";
import { silentMetrics } from "../../../../node/lib/silent-metrics.ts";
import { MemoryEngine } from "../../../../node/storage/testing/memory-engine.ts";
import { codecs } from "../../../../node/wire/codecs.ts";
import type { Entry } from "../../../../node/wire/raft.ts";
import { raftCodecs } from "../../../../node/wire/raft-codec.ts";
import type { InternalRaftRequest } from "../../../../node/wire/rpc.ts";
import type { Guarantees } from "./guarantees.ts";
import type { History } from "./history.ts";
import { Model, type Version } from "./model.ts";
import { keyText, rejectedText, textOfKeyValue } from "./text.ts";

/** The expected result of applying one entry. */
export interface Step {
  readonly index: number;
  readonly request: InternalRaftRequest | undefined;
  readonly response: string | undefined;
  readonly changes: readonly Version[];
  /** The state after the entry. */
  readonly model: Model;
}

/** A replay only goes forward, so a few are kept for members that lag or restart. */
const replaysMax = 4;

/** `meta` depends on the timing of flushes, so only its compaction state is compared, through the store. */
const comparedBuckets: readonly Bucket[] = ["key", "lease", "lease_keys", "alarm", "cluster", "members"];

export class Oracle {
  readonly #guarantees: Guarantees;
  readonly #history: History;
  readonly #settings: ReplicaSettings;
  readonly #onCommitted: (step: Step) => void;
  readonly #model: Model;
  readonly #members = new Members(new Overlay(new MemoryEngine()));
  /** The voters now, and before the last membership change, which a new leader may not have applied yet. */
  #configurations: readonly (readonly NodeId[])[] = [[]];
  /** The step of the entry with index N is at position N. */
  readonly #steps: Step[];
  readonly #replays: Replay[] = [];
  /** The voters and learners after all committed entries. */
  memberIds: readonly NodeId[] = [];

  constructor(
    guarantees: Guarantees,
    history: History,
    settings: ReplicaSettings,
    onCommitted: (step: Step) => void,
  ) {
    this.#guarantees = guarantees;
    this.#history = history;
    this.#settings = settings;
    this.#onCommitted = onCommitted;
    this.#model = new Model(minLeaseTtlSeconds(settings));
    this.#steps = [
      { index: 0, request: undefined, response: undefined, changes: [], model: this.#model.view() },
    ];
  }

  /** The highest index that any member has committed. A linearizable request that starts now must see it. */
  get committedIndex(): number {
    return this.#steps.length - 1;
  }

  get voters(): readonly NodeId[] {
    return must(this.#configurations[0], "there is a configuration");
  }

  stepAt(index: number): Step {
    return must(this.#steps[index], "the entry is committed", { index });
  }

  /** Learns of the entries that the member has committed up to `index`, and returns the step of the last one. */
  follow({ nodeId }: Replica, index: number): Step {
    while (this.committedIndex < index) {
      const step = this.#apply(this.#history.commit(nodeId, this.#steps.length, this.#configurations));
      this.#steps.push(step);
      this.#onCommitted(step);
    }
    this.#history.applied(nodeId, index);
    return this.stepAt(index);
  }

  /** Returns the model at the member's applied index. */
  modelOf(replica: Replica): Model {
    return this.follow(replica, replica.appliedIndex).model;
  }

  /** Checks an entry's result on any member: its revision or rejection, and the events that the store has recorded. */
  applied(replica: Replica, index: number, outcome: Outcome): void {
    const { request, response, changes } = this.follow(replica, index);
    const what = (): string => `entry ${index} on ${hexId(replica.nodeId)}`;
    const result = outcome.ok ? `@${outcome.revision} ` : rejectedText(outcome.rejection);
    this.#guarantees.equal("stateMachineSafety", result, response?.slice(0, result.length), what);
    const revision = changes[0]?.modRevision;
    if (revision === undefined) return;
    const limits = { revisionsMax: 1, bytesMax: 1, eventsMax: Infinity };
    const [found] = replica.store.history.readEvents(revision, limits).revisions;
    const actual = found?.events.map(({ type, kv }) => `${type} ${textOfKeyValue(kv)}`);
    const expected = changes.map((change) => `${change.version > 0 ? "put" : "delete"} ${keyText(change)}`);
    this.#guarantees.equal(
      request?.leaseRevoke === undefined ? "eachRevisionIsOneWrite" : "leasesDeleteOnlyAttachedKeys",
      `${found?.revision} ${actual?.join(" ")}`,
      `${revision} ${expected.join(" ")}`,
      what,
    );
  }

  /** Compares the member's store with a replay. All that the member has applied must be flushed. */
  compareStores(replica: Replica, engine: Engine): void {
    const { store, lessor, appliedIndex, nodeId } = replica;
    const model = this.modelOf(replica);
    const equal = (actual: unknown, expected: unknown, what: string): void =>
      this.#guarantees.equal(
        "storeEqualsAReplay",
        actual,
        expected,
        () => `${what} of ${hexId(nodeId)} at index ${appliedIndex}`,
      );
    const replayed = this.#replayAt(appliedIndex);
    equal(store.currentRevision, replayed.store.currentRevision, "revision");
    equal(store.compactRevision, replayed.store.compactRevision, "compact revision");
    equal(store.currentRevision, model.revision, "revision of the model");
    const hash = hashKv(store, store.currentRevision);
    if (hash !== undefined) equal(hash, hashKv(replayed.store, store.currentRevision), "HashKV");
    equal([...lessor.leases()].sort().join(), [...replayed.lessor.leases()].sort().join(), "leases");
    equal([...lessor.leases()].sort().join(), [...model.leases.keys()].sort().join(), "leases of the model");
    // The records may differ until a compaction's deletions are complete and flushed, and while the next entry is
    // partly applied.
    const { compaction, isInterrupted } = new Store(new Overlay(engine));
    if (isInterrupted || compaction.finishedRevision < compaction.revision) return;
    for (const bucket of comparedBuckets) {
      const [actual, expected] = [dump(engine, bucket), dump(replayed.overlay, bucket)];
      equal(actual.join("\n"), expected.join("\n"), `the bucket ${bucket}`);
    }
  }

  /** Returns the HashKV of a replay up to `index`; undefined if the revision is compacted there. */
  hashKv(index: number, revision: number): number | undefined {
    return hashKv(this.#replayAt(index).store, revision);
  }

  #replayAt(index: number): Replay {
    const replays = this.#replays.sort((a, b) => b.index - a.index);
    let replay = replays.find((one) => one.index <= index);
    if (replay === undefined) {
      replay = new Replay(this.#settings);
      if (replays.push(replay) > replaysMax) replays.shift();
    }
    while (replay.index < index) {
      const entry = must(this.#history.committed.get(replay.index + 1), "the entry is committed");
      replay.apply(entry, this.stepAt(entry.index).request);
    }
    return replay;
  }

  #apply(entry: Entry): Step {
    const model = this.#model;
    const before = model.revision;
    if (entry.type === "EntryConfChange") {
      changeMembers(this.#members, entry, this.#settings);
      const voters = this.#members.list().filter(({ isLearner }) => !isLearner);
      this.memberIds = this.#members.list().map(({ id }) => id);
      this.#configurations = [voters.map(({ id }) => id), this.voters];
    }
    const isRequest = entry.type === "EntryNormal" && entry.data.length > 0;
    const request = isRequest ? codecs.InternalRaftRequest.decode(entry.data) : undefined;
    const response = request && model.apply(request);
    const changes = model.revision > before ? (model.changes.get(model.revision) ?? []) : [];
    return { index: entry.index, request, response, changes, model: model.view() };
  }
}

/** Runs the member's real state machines on a store without faults. */
class Replay {
  readonly overlay = new Overlay(new MemoryEngine());
  readonly members = new Members(this.overlay);
  readonly lessor: Lessor;
  readonly store: Store;
  readonly #applier: Applier;
  readonly #settings: ReplicaSettings;
  index = 0;

  constructor(settings: ReplicaSettings) {
    this.#settings = settings;
    this.lessor = new Lessor(this.overlay, { minTtlSeconds: minLeaseTtlSeconds(settings) });
    this.store = new Store(this.overlay, { leases: this.lessor, hashesCompaction: () => false });
    this.#applier = new Applier({
      store: this.store,
      lessor: this.lessor,
      members: this.members,
      hub: new WatchHub({ history: this.store.history, random: new SeededRandom(1), onSyncWanted() {} }),
      backend: this.overlay,
      nowMs: () => 0,
      metrics: silentMetrics,
    });
  }

  apply(entry: Entry, request: InternalRaftRequest | undefined): void {
    this.index = entry.index;
    if (entry.type === "EntryConfChange") changeMembers(this.members, entry, this.#settings);
    if (request === undefined) return;
    applyNow(this.#applier, request);
    if (request.compaction !== undefined) while (this.store.compaction.runBatch(unlimited) !== "idle");
  }
}

function changeMembers(members: Members, entry: Entry, { learnersMax }: ReplicaSettings): void {
  const change = changeOf(raftCodecs.ConfChange.decode(entry.data));
  if (validateChange(members, change, learnersMax) !== undefined) return;
  if (change.kind === "add") members.add(change.member);
  else if (change.kind === "update") members.updatePeerUrls(change.id, change.peerUrls);
  else members[change.kind](change.id);
}

/** Returns undefined if the revision is compacted, or if the hash was cached by a compaction, which a restart forgets. */
function hashKv(store: Store, revision: number): number | undefined {
  const started = store.startHashKv(revision);
  if (!started.ok || "known" in started) return undefined;
  while (!started.job.step(unlimited));
  return started.job.result().hash;
}

/** Returns all records of a bucket as text. */
function dump(reader: BackendReader, bucket: Bucket): string[] {
  const lines: string[] = [];
  const cursor = reader.cursor(bucket, { start: new Uint8Array(0) });
  while (cursor.next()) lines.push(`${hex(cursor.key)}: ${hex(cursor.value)}`);
  cursor.close();
  return lines;
}

function hex(bytes: Uint8Array): string {
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).toString("hex");
}
