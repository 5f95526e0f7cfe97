// A replica on a log that the test syncs: one that is alone in its cluster and leads it, or one of several.

import assert from "node:assert/strict";
import { emptyBytes } from "../../../lib/bytes.ts";
import { type NodeId, nodeId, noNode } from "../../../lib/ids.ts";
import { MemoryEngine } from "../../../storage/testing/memory-engine.ts";
import type { Entry } from "../../../wire/raft.ts";
import { raftCodecs } from "../../../wire/raft-codec.ts";
import { confChangeOf } from "../../membership/change.ts";
import type { LogAppend, LogStore } from "../log-store.ts";
import type { ReplicaOptions } from "../options.ts";
import { Replica } from "../replica.ts";
import { quietOptions } from "./options.ts";
import type { TurnClock } from "./turn-clock.ts";

export const self = nodeId(1n);

/** Notes what it is given, and syncs when it is told to. */
export class HeldLog implements LogStore {
  /** How many entries each call brought. */
  readonly appended: number[] = [];
  /** The commit index that each call brought. */
  readonly commits: (number | undefined)[] = [];
  #waiting: (() => void)[] = [];

  append({ entries, hardState }: LogAppend, done?: () => void): void {
    if (entries.length > 0) this.appended.push(entries.length);
    this.commits.push(hardState?.commit);
    if (done !== undefined) this.#waiting.push(done);
  }

  /** How many calls wait for a sync. */
  get waitingCount(): number {
    return this.#waiting.length;
  }

  /** Answers the first `count` calls that wait. */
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
export function startedAmong(
  voters: readonly NodeId[],
  clock: TurnClock,
  log: HeldLog,
  changes: Partial<ReplicaOptions> = {},
): Replica {
  const entries = voters.map((id, i): Entry => {
    const member = { id, name: "", peerUrls: [`http://m${id}:2380`], clientUrls: [], isLearner: false };
    const data = raftCodecs.ConfChange.encode(confChangeOf({ kind: "add", member }, BigInt(i + 1)));
    return { type: "EntryConfChange", term: 1, index: i + 1, data };
  });
  const confState = { voters: [], learners: [], votersOutgoing: [], learnersNext: [], autoLeave: false };
  const replica = new Replica({
    ...quietOptions(),
    nodeId: self,
    contents: {
      nodeId: self,
      clusterId: 7n,
      hardState: { term: 1, vote: noNode, commit: entries.length },
      snapshot: { index: 0, term: 0, confState, data: emptyBytes },
      entries,
    },
    log,
    engine: new MemoryEngine(),
    network: {
      send() {},
      addPeer() {},
      updatePeer() {},
      removePeer() {},
      activeSinceMs: () => undefined,
    },
    onRemoved: () => assert.fail("nobody removes this member"),
    clock,
    ...changes,
  });
  replica.start(() => {});
  for (let turn = 0; turn < 10; turn++) {
    log.sync();
    clock.endTurn();
  }
  return replica;
}

export function leaderOfItself(
  clock: TurnClock,
  log: HeldLog,
  changes: Partial<ReplicaOptions> = {},
): Replica {
  const replica = startedAmong([self], clock, log, changes);
  assert.ok(replica.isLeader, "a member alone leads");
  return replica;
}
