// Derives the expected state from the Raft log alone. The oracle keeps every entry that the member appends, and replays
// the entries into the model and into a fresh store, exactly as far as the member has applied. After a crash it learns
// which entries survived, and restarts at the store's applied index.

import { Applier } from "../../../../node/core/apply/applier.ts";
import { applyNow } from "../../../../node/core/apply/testing/apply-now.ts";
import { Lessor } from "../../../../node/core/lease/lessor.ts";
import { decodeMember } from "../../../../node/core/membership/member.ts";
import { Members } from "../../../../node/core/membership/members.ts";
import { Overlay } from "../../../../node/core/mvcc/overlay/overlay.ts";
import { unlimited } from "../../../../node/core/mvcc/range/range.ts";
import { Store } from "../../../../node/core/mvcc/store.ts";
import type { LogContents } from "../../../../node/core/replica/log-store.ts";
import type { Replica } from "../../../../node/core/replica/replica.ts";
import { WatchHub } from "../../../../node/core/watch/watch-hub.ts";
import { must } from "../../../../node/lib/assert.ts";
import type { BackendReader, Bucket, Engine } from "../../../../node/lib/backend.ts";
import { equalBytes, textOf } from "../../../../node/lib/bytes.ts";
import { SeededRandom } from "../../../../node/lib/random.ts";
import { silentMetrics } from "../../../../node/lib/silent-metrics.ts";
import { MemoryEngine } from "../../../../node/storage/testing/memory-engine.ts";
import { codecs } from "../../../../node/wire/codecs.ts";
import type { Entry } from "../../../../node/wire/raft.ts";
import { raftCodecs } from "../../../../node/wire/raft-codec.ts";
import type { InternalRaftRequest } from "../../../../node/wire/rpc.ts";
import type { Guarantees } from "./guarantees.ts";
import { Model, type Version } from "./model.ts";

/** The expected result of applying one entry. */
export interface Step {
  readonly index: number;
  readonly request: InternalRaftRequest | undefined;
  readonly response: string | undefined;
  readonly changes: readonly Version[];
}

/** `meta` depends on the timing of flushes, so only its compaction state is compared, through the store. */
const comparedBuckets: readonly Bucket[] = ["key", "lease", "lease_keys", "alarm", "cluster", "members"];

export class Oracle {
  readonly #guarantees: Guarantees;
  readonly #minTtlSeconds: number;
  /** The entry with index N is at position N - 1. */
  #entries: Entry[] = [];
  #steps = new Map<number, Step>();
  #appliedIndex = 0;
  #model = new Model();
  #replay: Replay;

  constructor(guarantees: Guarantees, minTtlSeconds: number) {
    this.#guarantees = guarantees;
    this.#minTtlSeconds = minTtlSeconds;
    this.#replay = new Replay(minTtlSeconds);
  }

  get lastIndex(): number {
    return this.#entries.length;
  }

  get appliedIndex(): number {
    return this.#appliedIndex;
  }

  /** The model at the member's applied index. */
  get model(): Model {
    return this.#model;
  }

  /** Records an appended entry, which may overwrite an uncommitted entry. */
  append(entry: Entry): void {
    this.#entries.length = entry.index - 1;
    this.#entries.push({ ...entry, data: entry.data.slice() });
  }

  /** The member has applied everything up to `index`. */
  advanceTo(index: number, onStep: (step: Step) => void = () => {}): void {
    while (this.#appliedIndex < index) {
      const entry = must(this.#entries[this.#appliedIndex], "only what was appended is applied", { index });
      const step = this.#apply(entry);
      this.#steps.set(entry.index, step);
      this.#appliedIndex = entry.index;
      onStep(step);
    }
  }

  stepAt(index: number): Step {
    return must(this.#steps.get(index), "the entry was applied", { index });
  }

  /** Checks the WAL that survived a crash against the appended entries. `promised.index` was seen by a client. */
  survived(contents: LogContents, promised: { readonly index: number; readonly applied: number }): void {
    const { snapshot, entries } = contents;
    const last = snapshot.index + entries.length;
    this.#guarantees.check(
      "acknowledgedWritesSurvive",
      last >= promised.index,
      () => `the log ends at index ${last}, but a client saw index ${promised.index}`,
    );
    this.#guarantees.check(
      "appliedEntriesSurvive",
      last >= promised.applied,
      () => `the log ends at index ${last}, index ${promised.applied} was applied`,
    );
    for (const entry of entries) {
      const known = this.#entries[entry.index - 1];
      this.#guarantees.check(
        "eachEntryIsOneRequest",
        known !== undefined && known.term === entry.term && equalBytes(known.data, entry.data),
        () => `entry ${entry.index} of term ${entry.term} is not the one appended last at its index`,
      );
    }
    this.#entries.length = last;
  }

  /** The member starts again with a store that holds everything up to `index`. */
  restart(index: number, onStep: (step: Step) => void): void {
    this.#appliedIndex = 0;
    this.#steps = new Map();
    this.#model = new Model();
    this.#replay = new Replay(this.#minTtlSeconds);
    this.advanceTo(index, onStep);
  }

  /** Compares the member's store with the replay. Both have applied the same entries, and all of them are flushed. */
  compareStores(replica: Replica, engine: Engine): void {
    const { store, lessor } = replica;
    const equal = (actual: unknown, expected: unknown, what: string): void =>
      this.#guarantees.equal(
        "storeEqualsAReplay",
        actual,
        expected,
        () => `${what} at index ${this.#appliedIndex}`,
      );
    const replayed = this.#replay;
    equal(store.currentRevision, replayed.store.currentRevision, "revision");
    equal(store.compactRevision, replayed.store.compactRevision, "compact revision");
    equal(store.currentRevision, this.#model.revision, "revision of the model");
    const hash = hashKv(store, store.currentRevision);
    if (hash !== undefined) equal(hash, hashKv(replayed.store, store.currentRevision), "HashKV");
    equal([...lessor.leases()].sort().join(), [...replayed.lessor.leases()].sort().join(), "leases");
    equal(
      [...lessor.leases()].sort().join(),
      [...this.#model.leases.keys()].sort().join(),
      "leases of the model",
    );
    // The records may differ until a compaction's deletions are complete and flushed, and while the next entry is
    // partly applied.
    const { compaction, isInterrupted } = new Store(new Overlay(engine));
    if (isInterrupted || compaction.finishedRevision < compaction.revision) return;
    for (const bucket of comparedBuckets) {
      const expected = dump(replayed.overlay, bucket);
      for (const [i, record] of dump(engine, bucket).entries())
        equal(record, expected[i], `${bucket} record ${i}`);
      equal(dump(engine, bucket).length, expected.length, `records of ${bucket}`);
    }
  }

  /** Returns the replay's HashKV; undefined if the revision is compacted. */
  hashKv(revision: number): number | undefined {
    return hashKv(this.#replay.store, revision);
  }

  #apply(entry: Entry): Step {
    const { index } = entry;
    const nothing: Step = { index, request: undefined, response: undefined, changes: [] };
    if (entry.type === "EntryConfChange") {
      this.#replay.addMember(entry);
      return nothing;
    }
    if (entry.data.length === 0) return nothing;
    const request = codecs.InternalRaftRequest.decode(entry.data);
    const before = this.#model.revision;
    const response = this.#model.apply(request);
    this.#replay.apply(request);
    const changes =
      this.#model.revision > before ? (this.#model.changes.get(this.#model.revision) ?? []) : [];
    return { index, request, response, changes };
  }
}

/** Runs the member's real state machines on a store without faults. */
class Replay {
  readonly overlay = new Overlay(new MemoryEngine());
  readonly members = new Members(this.overlay);
  readonly lessor: Lessor;
  readonly store: Store;
  readonly #applier: Applier;

  constructor(minTtlSeconds: number) {
    this.lessor = new Lessor(this.overlay, { minTtlSeconds });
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

  apply(request: InternalRaftRequest): void {
    applyNow(this.#applier, request);
    if (request.compaction !== undefined) while (this.store.compaction.step(unlimited) !== "idle");
  }

  addMember(entry: Entry): void {
    this.members.add(decodeMember(textOf(raftCodecs.ConfChange.decode(entry.data).context)));
  }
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
