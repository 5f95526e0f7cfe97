// The one builder of in-process replicas, for unit tests, the simulator and the damage sweep. It starts from the settings
// that a member ships with, and from ports that need no disk or network.

import assert from "node:assert/strict";
import { decide } from "../../config/command-line.ts";
import { confChangeOf } from "../../core/membership/change.ts";
import { emptyConfState } from "../../core/raft/conf-state.ts";
import type { LogContents, LogStore } from "../../core/replica/log-store.ts";
import type { Network, ReplicaOptions, ReplicaSettings } from "../../core/replica/options.ts";
import { Replica } from "../../core/replica/replica.ts";
import { emptyBytes } from "../../lib/bytes.ts";
import type { Clock } from "../../lib/clock.ts";
import { type NodeId, nodeId, noNode } from "../../lib/ids.ts";
import { silentLogger } from "../../lib/log.ts";
import { SeededRandom } from "../../lib/random.ts";
import { silentMetrics } from "../../lib/silent-metrics.ts";
import { MemoryEngine } from "../../storage/testing/memory-engine.ts";
import type { Entry } from "../../wire/raft.ts";
import { raftCodecs } from "../../wire/raft-codec.ts";
import { replicaSettings } from "../replica-settings.ts";

/** Fixed limits make the settings, and so a seed, the same on every machine. */
const limits = { memory: 2 * 1024 ** 3, heap: 1024 ** 3 };

/** Returns the settings of a member with 2 GiB of memory that is started with these flags. */
export function shippedSettings(...flags: readonly string[]): ReplicaSettings {
  const decision = decide({ argv: flags, environment: {}, readFile: (path) => assert.fail(`reads ${path}`) });
  assert.ok(decision.kind === "run", `invalid flags: ${flags.join(" ")}`);
  return replicaSettings(decision.config, limits);
}

const defaultSettings = shippedSettings();

export const noNetwork: Network = {
  send() {},
  addPeer() {},
  updatePeer() {},
  removePeer() {},
  activeSinceMs: () => undefined,
};

/** Returns the entries of term 1 that add these voters. */
export function additionsOf(voters: readonly NodeId[]): Entry[] {
  return voters.map((id, i) => {
    const member = { id, name: "", peerUrls: [`http://m${id}:2380`], clientUrls: [], isLearner: false };
    const data = raftCodecs.ConfChange.encode(confChangeOf({ kind: "add", member }, BigInt(i + 1)));
    return { type: "EntryConfChange", term: 1, index: i + 1, data };
  });
}

/** Returns a log store that reports every append as durable in the next event loop iteration. */
function instantLog(clock: Clock): LogStore {
  return {
    append: (_, done) => done && clock.defer(done),
    saveSnapshot() {},
    installSnapshot() {},
    close: (done) => done(),
  };
}

export interface LocalOptions extends Partial<ReplicaOptions> {
  readonly clock: Clock;
  /** Without `contents`, the replica is member 1, and its WAL has a committed entry for each of these. */
  readonly voters?: readonly NodeId[];
}

export function localOptions({ voters = [nodeId(1n)], ...given }: LocalOptions): ReplicaOptions {
  const contents: LogContents = given.contents ?? {
    nodeId: nodeId(1n),
    clusterId: 7n,
    hardState: { term: 1, vote: noNode, commit: voters.length },
    snapshot: { index: 0, term: 0, confState: emptyConfState, data: emptyBytes },
    entries: additionsOf(voters),
  };
  return {
    ...defaultSettings,
    nodeId: contents.nodeId,
    name: "m1",
    clientUrls: [],
    contents,
    bootstrap: [],
    log: instantLog(given.clock),
    hintCommit() {},
    engine: new MemoryEngine(),
    network: noNetwork,
    wallMs: () => 0,
    wasBusy: () => false,
    afterInput: (fn) => given.clock.defer(fn),
    leaderPriority: () => 0,
    onRemoved: () => assert.fail("this member is never removed"),
    random: new SeededRandom(1),
    logger: silentLogger,
    metrics: silentMetrics,
    tokens: undefined,
    failpoints: undefined,
    ...given,
  };
}

/** Creates a replica, which the caller starts. */
export function localReplica(given: LocalOptions): Replica {
  return new Replica(localOptions(given));
}
