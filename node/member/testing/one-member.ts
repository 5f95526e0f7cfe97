// An in-process single-member cluster with an in-memory log and store, for tests of services and access checks.

import { MemberApi, type MemberApiOptions } from "../../api/member-api.ts";
import type { SimpleTokens } from "../../core/auth/simple-tokens.ts";
import { confChangeOf } from "../../core/membership/change.ts";
import type { LogAppend, LogStore } from "../../core/replica/log-store.ts";
import { Replica } from "../../core/replica/replica.ts";
import { quietOptions } from "../../core/replica/testing/options.ts";
import { emptyBytes } from "../../lib/bytes.ts";
import { nodeId, noNode } from "../../lib/ids.ts";
import { silentLogger } from "../../lib/log.ts";
import { silentMetrics } from "../../lib/silent-metrics.ts";
import { realClock } from "../../observe/real-clock.ts";
import { MemoryEngine } from "../../storage/testing/memory-engine.ts";
import { raftCodecs } from "../../wire/raft-codec.ts";

/** A log store that reports every write as durable in the next event loop iteration. */
class InstantLog implements LogStore {
  append(_append: LogAppend, done?: () => void): void {
    if (done !== undefined) setImmediate(done);
  }

  saveSnapshot(): void {}

  installSnapshot(): void {}

  close(done: () => void): void {
    done();
  }
}

export interface OneMember {
  readonly api: MemberApi;
  stop(): Promise<void>;
}

export async function startOneMember(
  options: Pick<MemberApiOptions, "tokens" | "usesCertificates"> & { readonly simpleTokens: SimpleTokens },
): Promise<OneMember> {
  const id = nodeId(1n);
  const member = { id, name: "", peerUrls: ["http://m1:2380"], clientUrls: [], isLearner: false };
  const data = raftCodecs.ConfChange.encode(confChangeOf({ kind: "add", member }, 1n));
  const confState = { voters: [], learners: [], votersOutgoing: [], learnersNext: [], autoLeave: false };
  const replica = new Replica({
    ...quietOptions(),
    nodeId: id,
    contents: {
      nodeId: id,
      clusterId: 7n,
      hardState: { term: 1, vote: noNode, commit: 1 },
      snapshot: { index: 0, term: 0, confState, data: emptyBytes },
      entries: [{ type: "EntryConfChange", term: 1, index: 1, data }],
    },
    log: new InstantLog(),
    engine: new MemoryEngine(),
    network: { send() {}, addPeer() {}, updatePeer() {}, removePeer() {}, activeSinceMs: () => undefined },
    onRemoved() {},
    clock: realClock,
    tokens: options.simpleTokens,
  });
  await new Promise<void>((resolve) => replica.start(resolve));
  const api = new MemberApi({
    replica,
    clock: realClock,
    txnOpsMax: 128,
    requestBytesMax: 1024 * 1024,
    quotaBytes: 0,
    log: silentLogger,
    slowApplyMs: 100,
    metrics: silentMetrics,
    tokens: options.tokens,
    usesCertificates: options.usesCertificates,
  });
  return { api, stop: () => new Promise((resolve) => replica.stop(resolve)) };
}
