// Starts a replica on a WAL that the test syncs manually, either as a single-member leader or as one of several voters.

import assert from "node:assert/strict";
import { type NodeId, nodeId } from "../../../lib/ids.ts";
import { localReplica } from "../../../member/testing/local-replica.ts";
import type { LogAppend, LogStore } from "../log-store.ts";
import type { ReplicaOptions } from "../options.ts";
import type { Replica } from "../replica.ts";
import type { TurnClock } from "./turn-clock.ts";

export const self = nodeId(1n);

/** A fake WAL that records its appends, and completes them only when the test calls `sync`. */
export class ManualWal implements LogStore {
  /** The number of entries in each non-empty append. */
  readonly appended: number[] = [];
  /** The commit index of each append. */
  readonly commits: (number | undefined)[] = [];
  #waiting: (() => void)[] = [];

  append({ entries, hardState }: LogAppend, done?: () => void): void {
    if (entries.length > 0) this.appended.push(entries.length);
    this.commits.push(hardState?.commit);
    if (done !== undefined) this.#waiting.push(done);
  }

  /** The number of appends that wait for a sync. */
  get waitingCount(): number {
    return this.#waiting.length;
  }

  /** Completes the first `count` waiting appends. */
  sync(count = this.#waiting.length): void {
    for (const done of this.#waiting.splice(0, count)) done();
  }

  saveSnapshot(): void {}

  installSnapshot(): void {}

  close(done: () => void): void {
    done();
  }
}

/** Starts the replica `self` in term 1, with a committed entry for each of the voters. */
export function startReplica(
  voters: readonly NodeId[],
  clock: TurnClock,
  log: ManualWal,
  changes: Partial<ReplicaOptions> = {},
): Replica {
  const replica = localReplica({ voters, clock, log, ...changes });
  replica.start(() => {});
  for (let turn = 0; turn < 10; turn++) {
    log.sync();
    clock.endTurn();
  }
  return replica;
}

export function startSoleLeader(
  clock: TurnClock,
  log: ManualWal,
  changes: Partial<ReplicaOptions> = {},
): Replica {
  const replica = startReplica([self], clock, log, changes);
  assert.ok(replica.isLeader, "a single member becomes the leader");
  return replica;
}
