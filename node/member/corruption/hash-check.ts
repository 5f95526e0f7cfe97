// Detects corruption by comparing KV hashes between members, as etcd does. There are three checks: the initial check
// before a member with data serves, the leader's periodic check, and the check of compaction hashes. A member that
// differs from a majority is asked to verify itself, and then exits (divergence.ts). A mismatch that remains raises the
// CORRUPT alarm, which blocks all writes, so hashes that are not comparable are skipped. HashMonitor schedules the checks.
import type { HashKv, HashPart } from "../../core/mvcc/hash-kv.ts";
import { FatalError } from "../../lib/fatal.ts";
import { hexId, type NodeId, noNode } from "../../lib/ids.ts";
import type { LogFields, Logger } from "../../lib/log.ts";
import type { HashKvOptions } from "../../network/peer/port.ts";
import {
  type DivergencePorts,
  isComparable,
  type LocalHash,
  majorityOf,
  type PeerHash,
} from "./divergence.ts";

export interface PeerRequest extends HashKvOptions {
  /** The members that are not asked. Their result is undefined. */
  readonly skipped?: ReadonlySet<NodeId>;
}

export interface HashCheckPorts extends Omit<DivergencePorts, "hasLiveKey" | "pause"> {
  readonly memberId: NodeId;
  readonly log: Logger;
  /**
   * Returns the hash of the beginning of a part, up to the result's `hashRevision`. It first waits for `pauseMinMs`, or
   * longer to spare clients.
   */
  localPartHash(part: HashPart, pauseMinMs: number): Promise<LocalHash>;
  /** Returns the hashes that finished compactions have computed. */
  compactionHashes(): readonly HashKv[];
  /** Returns the hashes of all other members at a revision, or of the part that ends there. */
  peerHashes(revision: number, request?: PeerRequest): Promise<readonly PeerHash[]>;
  /** Makes this member exit if `findDivergence` confirms the suspicion. */
  verify(revision: number): Promise<void>;
  /** Raises the CORRUPT alarm for a member. `id` is `noNode` when the corrupted member cannot be identified. */
  raiseAlarm(id: NodeId): void;
}

interface Comparison {
  /** The beginning of the part, if the hashes are those of one. */
  readonly first?: number;
  /** Whether a member that lacks the revision or a compaction verifies itself too. That is cheap only in a small store. */
  readonly suspectsLag?: boolean;
}

const failureMessages = {
  futureRevision: "cannot fetch hash from slow remote peer",
  compacted: "cannot fetch hash from remote peer; local member is behind",
  clusterMismatch: "cluster ID mismatch",
} as const;

/** A compaction between the members' hashes of one part makes them incomparable, so the part is tried again. */
const partAttemptsMax = 3;
/** The time that a follower gets to catch up before each further attempt. */
const partRetryPauseMs = 5000;

export class HashCheck {
  readonly #ports: HashCheckPorts;
  /** The highest compaction revision whose hash was already compared with the peers. */
  #checkedRevision = 0;

  constructor(ports: HashCheckPorts) {
    this.#ports = ports;
  }

  /**
   * The initial check of a member that has data. Rejects when a peer has a different hash for the same revisions; the
   * error is STORE_DAMAGED when a majority agrees on that hash.
   */
  async beforeServing(): Promise<void> {
    const { memberId, log, localHash, peerHashes } = this.#ports;
    const local = { "local-member-id": hexId(memberId) };
    log.info("starting initial corruption check", local);
    const own = await localHash();
    const peers = await peerHashes(own.hashRevision);
    let hasMismatch = false;
    for (const { id, peerUrls, result } of peers) {
      if (result === undefined) continue;
      const fields = {
        ...local,
        "local-member-revision": own.hashRevision,
        "local-member-compact-revision": own.compactRevision,
        "local-member-hash": own.hash,
        "remote-peer-id": hexId(id),
        "remote-peer-endpoints": peerUrls,
      };
      if (!result.ok) {
        log.warn(failureMessages[result.reason], fields);
        continue;
      }
      if (result.hash === own.hash) continue;
      const isSameSpan = result.compactRevision === own.compactRevision;
      log.warn(`found different ${isSameSpan ? "hash" : "compact revision"} values from remote peer`, {
        ...fields,
        "remote-peer-revision": result.currentRevision,
        "remote-peer-compact-revision": result.compactRevision,
        "remote-peer-hash": result.hash,
      });
      hasMismatch ||= isSameSpan;
    }
    if (!hasMismatch) {
      log.info("initial corruption checking passed; no corruption", local);
      return;
    }
    const text = `${hexId(memberId)} found data inconsistency with peers`;
    log.error("checkInitialHashKV failed", { error: text });
    throw differs(this.#majorityHash(own, peers), own)
      ? new FatalError("STORE_DAMAGED", text)
      : new Error(text);
  }

  /** The periodic check, up to the current revision. Only the leader may call this. Rejects if it cannot run now. */
  async periodic(): Promise<void> {
    const { log, localHash, peerHashes, readBarrier, memberId } = this.#ports;
    const own = await localHash();
    const peers = await peerHashes(own.hashRevision);
    // After the barrier, this member has applied everything that the peers had applied when they responded.
    await readBarrier();
    const { currentRevision, compactRevision } = this.#ports.revisions();
    // After a write, a second hash could not be compared with the first.
    const later =
      currentRevision === own.hashRevision ? await localHash() : { ...own, currentRevision, compactRevision };
    const suspects: NodeId[] = [];
    const suspect = (id: NodeId, message: string, fields: LogFields): void => {
      log.warn(message, fields);
      suspects.push(id);
    };
    const isSameSpan =
      later.hashRevision === own.hashRevision && later.compactRevision === own.compactRevision;
    if (isSameSpan && later.hash !== own.hash) {
      suspect(memberId, "found hash mismatch", {
        "revision-1": own.hashRevision,
        "compact-revision-1": own.compactRevision,
        "hash-1": own.hash,
        "revision-2": later.hashRevision,
        "compact-revision-2": later.compactRevision,
        "hash-2": later.hash,
      });
    }
    let checkedCount = 0;
    for (const { id, result } of peers) {
      if (result?.ok !== true) continue;
      checkedCount++;
      const follower = { "follower-peer-id": hexId(id) };
      if (result.currentRevision > later.currentRevision) {
        suspect(id, "revision from follower must be less than or equal to leader's", {
          "leader-revision": later.currentRevision,
          "follower-revision": result.currentRevision,
          ...follower,
        });
      }
      const compactions = {
        "leader-compact-revision": later.compactRevision,
        "follower-compact-revision": result.compactRevision,
        ...follower,
      };
      if (result.compactRevision > later.compactRevision) {
        suspect(id, "compact revision from follower must be less than or equal to leader's", compactions);
      }
      if (result.compactRevision === own.compactRevision && result.hash !== own.hash) {
        const hashes = { "leader-hash": own.hash, "follower-hash": result.hash };
        suspect(id, "same compact revision then hashes must match", { ...compactions, ...hashes });
      }
    }
    const resolved = await this.#verifyMinority(own, peers);
    // One alarm is enough to block all writes.
    const remaining = suspects.find((id) => !resolved.has(id));
    if (remaining !== undefined) this.#ports.raiseAlarm(remaining);
    log.info("finished peer corruption check", { "number-of-peers-checked": checkedCount });
  }

  /** Compares the hashes of the newest compaction that all members have finished. Only the leader may call this. */
  async compactions(): Promise<void> {
    const { memberId, log, compactionHashes, peerHashes } = this.#ports;
    log.info("starting compact hash check", { "local-member-id": hexId(memberId) });
    const unchecked = compactionHashes()
      .filter(({ hashRevision }) => hashRevision > this.#checkedRevision)
      .sort((a, b) => b.hashRevision - a.hashRevision);
    let count = 0;
    for (const own of unchecked) {
      count++;
      const peers = await peerHashes(own.hashRevision);
      if (peers.length > 0 && (await this.#compareCompaction(own, peers, { suspectsLag: true }))) break;
    }
    log.info("finished compaction hash check", { "number-of-hashes-checked": count });
  }

  /**
   * Compares only the newest compaction, and only once, because a peer that has restarted has lost its compaction hash
   * and has to read its whole store to respond. A follower may call this too.
   */
  async newestCompaction(): Promise<void> {
    const { compactionHashes, peerHashes } = this.#ports;
    const own = compactionHashes().at(-1);
    if (own === undefined || own.hashRevision <= this.#checkedRevision) return;
    await this.#compareCompaction(own, await peerHashes(own.hashRevision), { suspectsLag: true });
    this.#checkedRevision = own.hashRevision;
  }

  /**
   * Stands in for the check of a compaction that computed no hash. It compares the records up to `last` in small parts,
   * between which compactions go on. Resolves to false if a peer cannot hash parts.
   *
   * `last` must be positive and below the compact revision. A peer that knows no parts then rejects the revision as
   * compacted, or responds with an older compact revision, so that its hash is never compared.
   */
  async parts(last: number): Promise<boolean> {
    const { localPartHash, peerHashes } = this.#ports;
    const skipped = new Set<NodeId>();
    for (let first = 0, attempt = 1; ;) {
      const own = await localPartHash({ first, last }, attempt === 1 ? 0 : partRetryPauseMs);
      const peers = await peerHashes(own.hashRevision, { first, skipped });
      if (peers.some(({ result }) => result?.ok === false && result.reason === "compacted")) return false;
      const missing = peers.filter(
        ({ id, result }) => !skipped.has(id) && skipReason(own, result) !== undefined,
      );
      if (missing.length > 0 && attempt++ < partAttemptsMax) continue;
      for (const { id } of missing) skipped.add(id);
      if (peers.some(({ result }) => differs(result, own)) || own.hashRevision === last) {
        await this.#compareCompaction(own, peers, { first });
        return true;
      }
      [first, attempt] = [own.hashRevision + 1, 1];
    }
  }

  /** All members hash their whole stores at the same time, because the next compaction would make them incomparable. */
  async wholeStore(revision: number): Promise<void> {
    const { localHash, peerHashes } = this.#ports;
    await this.#compareCompaction(...(await Promise.all([localHash(revision), peerHashes(revision)])));
  }

  /**
   * Compares the members' hashes of one compaction. Returns true when older compactions need no check, because all
   * members were compared or a mismatch was found.
   */
  async #compareCompaction(
    own: HashKv,
    peers: readonly PeerHash[],
    options: Comparison = {},
  ): Promise<boolean> {
    const { memberId, log, raiseAlarm } = this.#ports;
    const idsByHash = new Map<number, NodeId[]>([[own.hash, [memberId]]]);
    let checkedCount = 0;
    for (const { id, result } of peers) {
      const reason = skipReason(own, result);
      if (result?.ok !== true || reason !== undefined) {
        log.warn("Skipped peer's hash", {
          "number-of-peers": peers.length,
          "leader-id": hexId(memberId),
          "peer-id": hexId(id),
          reason,
        });
        continue;
      }
      checkedCount++;
      idsByHash.getOrInsert(result.hash, []).push(id);
    }
    const suspects =
      idsByHash.size > 1 ? this.#reportMismatch(own, idsByHash, this.#majorityHash(own, peers)) : [];
    const resolved = await this.#verifyMinority(own, peers, options);
    for (const id of suspects) if (!resolved.has(id)) raiseAlarm(id);
    if (suspects.length > 0) return true;
    const fields = {
      "number-of-peers-checked": checkedCount,
      revision: own.hashRevision,
      compactRevision: own.compactRevision,
    };
    if (checkedCount < peers.length) {
      log.warn("skipped revision in compaction hash check; was not able to check all peers", {
        ...fields,
        "number-of-peers": peers.length,
      });
      return false;
    }
    log.info("successfully checked hash on whole cluster", fields);
    this.#checkedRevision = Math.max(this.#checkedRevision, own.hashRevision);
    return true;
  }

  /**
   * Makes the members that differ from a majority verify themselves. Returns those that need no alarm, because they have
   * stopped responding or now agree. etcd and older releases ignore the request to verify, and respond as before.
   */
  async #verifyMinority(
    own: HashKv,
    peers: readonly PeerHash[],
    { first, suspectsLag = false }: Comparison = {},
  ): Promise<ReadonlySet<NodeId>> {
    const { verify, peerHashes } = this.#ports;
    const shared = this.#majorityHash(own, peers);
    if (shared === undefined) return new Set();
    if (differs(shared, own)) await verify(own.hashRevision);
    const isSuspect = ({ result }: PeerHash) =>
      differs(result, shared) || leads(result) || (suspectsLag && lags(result, shared));
    const skipped = new Set(peers.filter((peer) => !isSuspect(peer)).map(({ id }) => id));
    if (skipped.size === peers.length) return new Set();
    const again = await peerHashes(own.hashRevision, { first, skipped, verify: true });
    const resolved = again.filter(
      ({ id, result }) =>
        !skipped.has(id) &&
        (result === undefined || (isComparable(result, shared) && result.hash === shared.hash)),
    );
    return new Set(resolved.map(({ id }) => id));
  }

  #majorityHash(own: HashKv, peers: readonly PeerHash[]): LocalHash | undefined {
    const { isLearner, revisions } = this.#ports;
    const result = { ...own, ok: true, currentRevision: revisions().currentRevision } as const;
    return majorityOf([{ isLearner: isLearner(), result }, ...peers])[0];
  }

  /**
   * Logs the mismatch, and returns the members that differ from the majority. Without a majority, any member may be
   * corrupted, so it returns the member ID 0.
   */
  #reportMismatch(
    own: HashKv,
    idsByHash: ReadonlyMap<number, readonly NodeId[]>,
    shared: LocalHash | undefined,
  ): readonly NodeId[] {
    const { memberId, log } = this.#ports;
    const leader = {
      "leader-id": hexId(memberId),
      "leader-revision": own.hashRevision,
      "leader-compact-revision": own.compactRevision,
      "leader-hash": own.hash,
    };
    const majorityHash = isComparable(shared, own) ? shared.hash : undefined;
    if (majorityHash === undefined) {
      log.error(
        "Detected compaction hash mismatch but cannot identify the corrupted members, so intentionally set the memberID as 0",
        leader,
      );
    }
    const minorities = [...idsByHash].filter(([hash]) => hash !== majorityHash);
    for (const [hash, ids] of minorities) {
      log.error("Detected compaction hash mismatch", {
        ...leader,
        "peer-hash": hash,
        "peer-ids": ids.map(hexId).join(","),
        "quorum-exist": majorityHash !== undefined,
      });
    }
    return majorityHash === undefined ? [noNode] : minorities.flatMap(([, ids]) => ids);
  }
}

function differs(result: PeerHash["result"], other: HashKv): boolean {
  return isComparable(result, other) && result.hash !== other.hash;
}

function leads(result: PeerHash["result"]): boolean {
  return result?.ok === false && result.reason === "compacted";
}

function lags(result: PeerHash["result"], other: HashKv): boolean {
  return result?.ok === true
    ? result.compactRevision < other.compactRevision
    : result?.reason === "futureRevision";
}

function skipReason(own: HashKv, result: PeerHash["result"]): string | undefined {
  if (result?.ok !== true) return "no response";
  if (result.compactRevision === own.compactRevision) return undefined;
  return `the peer's CompactRevision ${result.compactRevision} doesn't match leader's CompactRevision ${own.compactRevision}`;
}
