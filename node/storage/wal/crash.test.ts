import assert from "node:assert/strict";
import { test } from "node:test";
import { PowerCut, SimDisk } from "../../../test/sim/disk.ts";
import { must } from "../../lib/assert.ts";
import { equalBytes } from "../../lib/bytes.ts";
import { FatalError } from "../../lib/fatal.ts";
import { SeededRandom } from "../../lib/random.ts";
import { isFull } from "../../lib/testing/mode.ts";
import type { Entry } from "../../wire/raft.ts";
import { createLog, type LogOptions, logExists, openLog } from "./open-log.ts";
import { entry, hardState, logOptions, metadata, snapshotAt } from "./testing/log.ts";
import { SyncWal } from "./testing/sync-wal.ts";

/** The state that must survive a crash, and the entries that may survive it. */
interface Model {
  /** By index: the synced entry, and the entries appended at that index since. */
  readonly appended: Map<number, Entry[]>;
  syncedIndex: number;
  syncedCommit: number;
  /** The index of the newest completely saved snapshot. */
  snapshotIndex: number;
}

/** Runs until it finishes or the power is cut. Returns true if the power was cut. */
function runsToPowerCut(run: () => void): boolean {
  try {
    run();
    return false;
  } catch (error) {
    if (error instanceof PowerCut) return true;
    throw error;
  }
}

function expectKept(options: LogOptions, model: Model, what: string): ReturnType<typeof openLog> {
  const log = openLog(options);
  const { snapshot, entries, hardState: state } = log.contents;
  assert.ok(snapshot.index >= model.snapshotIndex, `${what}: snapshot ${snapshot.index}`);
  assert.ok(snapshot.index + entries.length >= model.syncedIndex, `${what}: a synced entry is lost`);
  assert.ok(state.commit >= model.syncedCommit, `${what}: commit ${state.commit}`);
  for (const [i, each] of entries.entries()) {
    assert.equal(each.index, snapshot.index + 1 + i, what);
    const versions = model.appended.get(each.index) ?? [];
    assert.ok(
      versions.some((version) => version.term === each.term && equalBytes(version.data, each.data)),
      `${what}: entry ${each.index}`,
    );
  }
  return log;
}

function noteAppended(model: Model, each: Entry): void {
  model.appended.getOrInsert(each.index, []).push(each);
}

/** Everything appended is durable now: only the last entry at each index may ever be seen again. */
function noteSynced(model: Model, wal: SyncWal): void {
  model.syncedIndex = wal.lastIndex;
  model.syncedCommit = wal.hardState.commit;
  for (const [index, versions] of model.appended) {
    if (index > wal.lastIndex) model.appended.delete(index);
    else versions.splice(0, versions.length - 1);
  }
}

test("an error at any disk operation during creation is fatal, and the next start leaves a durable WAL", () => {
  const intact = new SimDisk();
  createLog(logOptions(intact), metadata);
  for (let call = 0; call < intact.calls; call++) {
    for (let seed = 0; seed < 8; seed++) {
      const disk = new SimDisk();
      const options = logOptions(disk);
      disk.failAfter(call, "EIO");
      assert.throws(() => createLog(options, metadata), FatalError);
      disk.kill();
      if (logExists(options)) openLog(options);
      else createLog(options, metadata);
      disk.crash(new SeededRandom(seed));
      assert.ok(logExists(options), `an error at operation ${call}`);
    }
  }
});

test("a power cut at any disk operation during creation leaves no WAL or a complete WAL", () => {
  const random = new SeededRandom(3);
  for (let call = 0; ; call++) {
    const disk = new SimDisk();
    const options = logOptions(disk);
    disk.cutPowerAfter(call);
    const wasCut = runsToPowerCut(() => createLog(options, metadata));
    disk.crash(random);
    const log = logExists(options) ? openLog(options) : createLog(options, metadata);
    assert.equal(log.contents.nodeId, metadata.nodeId);
    assert.equal(log.contents.entries.length, 0);
    if (!wasCut) return assert.ok(call > 10);
  }
});

/** Cuts a segment, saves a snapshot and releases old segments, with appends in between. */
function scenario(options: LogOptions, model: Model): void {
  const wal = new SyncWal(options, createLog(options, metadata).position);
  for (let index = 1; index <= 20; index++) {
    const each = entry(index, 700);
    wal.appendEntry(each);
    noteAppended(model, each);
    wal.appendHardState(hardState(index - 1));
    wal.write();
    noteSynced(model, wal);
    wal.prepare();
    if (index % 6 !== 0) continue;
    wal.saveSnapshot(snapshotAt(index - 1), index - 2);
    model.snapshotIndex = index - 1;
  }
}

test("synced data survives a power cut at any disk operation of appends, segment cuts, snapshots and releases", () => {
  const random = new SeededRandom(17);
  for (let call = 0; ; call++) {
    let wasCut = false;
    for (let round = 0; round < (isFull ? 4 : 1); round++) {
      const disk = new SimDisk();
      const options = logOptions(disk, 3000);
      const model: Model = { appended: new Map(), syncedIndex: 0, syncedCommit: 0, snapshotIndex: 0 };
      disk.cutPowerAfter(call);
      wasCut = runsToPowerCut(() => scenario(options, model));
      disk.crash(random);
      if (!logExists(options)) {
        assert.equal(model.syncedIndex, 0, `call ${call}: the log is gone`);
        continue;
      }
      const log = expectKept(options, model, `call ${call} round ${round}`);
      const wal = new SyncWal(options, log.position);
      const next = entry(log.position.lastIndex + 1, 100, 2);
      noteAppended(model, next);
      wal.appendEntry(next);
      wal.close();
      noteSynced(model, wal);
      expectKept(options, model, `after call ${call}`);
    }
    if (!wasCut) return assert.ok(call > 100);
  }
});

test("random appends, overwrites, syncs, snapshots, kills and power cuts lose nothing that was synced", () => {
  for (let seed = 1; seed <= (isFull ? 60 : 15); seed++) {
    const random = new SeededRandom(seed);
    const disk = new SimDisk();
    const options = logOptions(disk, 2048 + random.below(8000));
    const model: Model = { appended: new Map(), syncedIndex: 0, syncedCommit: 0, snapshotIndex: 0 };
    let { position } = createLog(options, metadata);
    let term = 1;
    for (let run = 0; run < 8; run++) {
      const wal = new SyncWal(options, position);
      disk.cutPowerAfter(random.below(60));
      runsToPowerCut(() => runProcess(wal, { random, model, term }));
      if (random.below(4) === 0) disk.kill();
      else disk.crash(random);
      const log = expectKept(options, model, `seed ${seed} life ${run}`);
      position = log.position;
      // Everything that was read is now durable, even if it was never explicitly synced.
      const { entries, snapshot, hardState: state } = log.contents;
      for (const each of entries) model.appended.set(each.index, [each]);
      model.syncedIndex = snapshot.index + entries.length;
      model.syncedCommit = state.commit;
      model.snapshotIndex = snapshot.index;
      term = Math.max(term, state.term) + 1;
    }
  }
});

interface ProcessRun {
  readonly random: SeededRandom;
  readonly model: Model;
  readonly term: number;
}

/** Simulates one process: random steps until the power is cut. */
function runProcess(wal: SyncWal, { random, model, term }: ProcessRun): void {
  let commit = Math.max(wal.hardState.commit, model.syncedCommit);
  for (let step = 0; step < 200; step++) {
    const kind = random.below(10);
    if (kind < 5) {
      const lowest = Math.max(commit, model.snapshotIndex) + 1;
      const overwrites = random.below(10) === 0;
      let index = overwrites ? lowest + random.below(wal.lastIndex - lowest + 2) : wal.lastIndex + 1;
      // From here on the durable entry may be this one or the one it replaces.
      if (overwrites) model.syncedIndex = Math.min(model.syncedIndex, index - 1);
      for (let count = 1 + random.below(4); count > 0; count--) {
        const each = entry(index, random.below(1500), term);
        noteAppended(model, each);
        wal.appendEntry(each);
        index++;
      }
      wal.appendHardState(hardState(commit, term));
    } else if (kind < 9) {
      wal.write();
      noteSynced(model, wal);
      commit = Math.max(commit, wal.lastIndex - random.below(3));
      wal.prepare();
    } else if (model.syncedCommit > model.snapshotIndex) {
      wal.appendHardState(hardState(commit, term));
      const index = model.syncedCommit;
      const snapshot = snapshotAt(index, must(model.appended.get(index)?.at(-1), "it was appended").term);
      wal.saveSnapshot(snapshot, Math.max(0, index - random.below(10)));
      model.snapshotIndex = index;
      noteSynced(model, wal);
    }
  }
}
