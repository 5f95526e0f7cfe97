// Snapshots taken by clients: read in batches during writes, compactions and restarts, and then checked against the
// model. A snapshot must hold every key as of its revision, and no later changes.

import { isTombstoneKey, mainOf } from "../../../../node/core/mvcc/revision.ts";
import { pin } from "../../../../node/core/mvcc/testing/pin.ts";
import type { Replica } from "../../../../node/core/replica/replica.ts";
import type { SnapshotSource } from "../../../../node/core/replica/snapshot/snapshot-source.ts";
import { must } from "../../../../node/lib/assert.ts";
import { textOf } from "../../../../node/lib/bytes.ts";
import { hexId } from "../../../../node/lib/ids.ts";
import type { Random } from "../../../../node/lib/random.ts";
import { KeyValueScan } from "../../../../node/wire/hot-kv.ts";
import type { Model } from "../checks/model.ts";
import type { SimCluster } from "../cluster.ts";
import { SnapshotRecords } from "../snapshot-records.ts";

const recordsPerBatch = 3;
const pauseMsMax = 200;

/** A snapshot that is being read, with the records received so far. */
interface Reading {
  readonly replica: Replica;
  readonly source: SnapshotSource;
  readonly unpin: () => void;
  readonly records: SnapshotRecords;
  readonly model: Model;
  /** How often the member's store had been replaced when the snapshot began. */
  readonly replacements: number;
  /** The newest value of each key; undefined for a tombstone. */
  readonly values: Map<string, string | undefined>;
  newestRevision: number;
  readonly done: () => void;
}

export class ClientSnapshots {
  readonly #cluster: SimCluster;
  readonly #random: Random;
  readonly #open = new Set<Reading>();

  constructor(cluster: SimCluster, random: Random) {
    this.#cluster = cluster;
    this.#random = random;
  }

  /** Call this between two entries. */
  take(replica: Replica, done: () => void): void {
    if (replica.isInstalling) {
      done();
      return;
    }
    const { replacements } = replica.store;
    const member = must(this.#cluster.members.get(replica.nodeId), "the replica has a member");
    const source = replica.openSnapshot();
    const reading: Reading = {
      replica,
      source,
      unpin: pin(replica.store, source),
      records: new SnapshotRecords(member.store, source),
      model: this.#cluster.oracle.modelOf(replica),
      replacements,
      values: new Map(),
      newestRevision: 0,
      done,
    };
    this.#open.add(reading);
    replica.flush(() => {
      if (replica.isInstalling) this.#end(reading);
      else this.#readBatch(reading);
    });
  }

  /** Drops the snapshots that were being read from a member that has stopped. */
  forget(replica: Replica): void {
    for (const reading of this.#open) if (reading.replica === replica) this.#open.delete(reading);
  }

  #readBatch(reading: Reading): void {
    if (!this.#open.has(reading)) return;
    // A real member also aborts the snapshot, because the remaining records would come from another store.
    if (reading.replica.store.replacements !== reading.replacements) {
      this.#end(reading);
      return;
    }
    const records = reading.records.next(recordsPerBatch);
    if (records.length === 0) {
      this.#end(reading);
      this.#checkSnapshot(reading);
      return;
    }
    for (const { key, value } of records) {
      const scan = new KeyValueScan(value);
      reading.values.set(textOf(scan.key), isTombstoneKey(key) ? undefined : textOf(scan.value));
      reading.newestRevision = mainOf(key);
    }
    const delayMs = this.#random.below(pauseMsMax);
    this.#cluster.after(delayMs, "snapshot part", () => this.#readBatch(reading));
  }

  #end(reading: Reading): void {
    if (!this.#open.delete(reading)) return;
    reading.source.close();
    reading.unpin();
    reading.done();
  }

  #checkSnapshot({ replica, source, model, values, newestRevision }: Reading): void {
    const { guarantees } = this.#cluster;
    const what = (): string => `a snapshot of ${hexId(replica.nodeId)} at revision ${source.revision}`;
    this.#cluster.note("client snapshots");
    guarantees.check(
      "snapshots",
      newestRevision <= model.revision,
      () => `${what()} holds ${newestRevision}`,
    );
    const held = [...values]
      .filter(([, value]) => value !== undefined)
      .map(([key, value]) => `${key}=${value}`);
    const expected = model.all().map(({ key, value }) => `${key}=${value}`);
    guarantees.equal(
      "snapshots",
      `${source.revision} ${held.sort()}`,
      `${model.revision} ${expected.sort()}`,
      what,
    );
  }
}
