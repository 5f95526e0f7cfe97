// The options of one Raft member.

import { assert } from "../../lib/assert.ts";
import { type NodeId, noNode } from "../../lib/ids.ts";
import type { Random } from "../../lib/random.ts";
import { noLimit } from "./entry-size.ts";
import { type RaftLogger, silentLogger } from "./logger.ts";
import { isStorageThread } from "./message.ts";
import type { Storage } from "./storage.ts";

/**
 * How a leader confirms that it still leads before it serves a read. With ReadOnlySafe, the read waits until a quorum
 * has responded to a heartbeat. With ReadOnlyLeaseBased, the leader trusts that no other leader was elected within the
 * last election timeout. A paused process or a drifting clock can make that wrong.
 */
export type ReadOnlyOption = "ReadOnlySafe" | "ReadOnlyLeaseBased";

export interface RaftConfig {
  readonly id: NodeId;
  /** A follower campaigns after this many ticks without a leader. The actual timeout is random in [n, 2n). */
  readonly electionTicks: number;
  /** Ticks between two heartbeats of a leader; must be less than `electionTicks`. */
  readonly heartbeatTicks: number;
  readonly storage: Storage;
  readonly random: Random;
  readonly logger?: RaftLogger;
  /** The highest index that the state machine had applied before this start; zero when it starts from the snapshot. */
  readonly applied?: number;
  /** If true, Raft emits storage work as messages, and does not expect calls of `advance`. See Ready. */
  readonly asyncStorageWrites?: boolean;
  /**
   * With async storage writes, committed entries may be applied before this member has them on its own disk. A quorum
   * has them, but the state machine must not persist their effects ahead of the local log.
   */
  readonly appliesUnstable?: boolean;
  /** The largest total of encoded entries in one append message, in bytes. Zero means one entry per message. */
  readonly messageBytesMax: number;
  /**
   * The maximum encoded size of committed entries that were passed to the driver and are not applied yet. Default:
   * `messageBytesMax`.
   */
  readonly applyingBytesMax?: number;
  /** A leader drops proposals while its uncommitted entries hold more payload bytes than this. Default: no limit. */
  readonly uncommittedBytesMax?: number;
  /** The largest number of unacknowledged append messages to one follower. */
  readonly inflightMessagesMax: number;
  /**
   * The largest payload of unacknowledged append messages to one follower, in bytes; at least `messageBytesMax`.
   * Default: no limit.
   */
  readonly inflightBytesMax?: number;
  /**
   * If true, the leader repeats a probe without its entries. etcd resends the entries after every heartbeat, so
   * duplicates congest a slow link that takes seconds per message for minutes.
   */
  readonly retriesWithEmptyProbes?: boolean;
  /**
   * A leader steps down when it has not heard from a quorum for an election timeout. Followers that hear from a leader
   * ignore candidates.
   */
  readonly checkQuorum?: boolean;
  /** A candidate asks whether it could win the election before it raises the term. */
  readonly preVote?: boolean;
  /** Default: ReadOnlySafe. */
  readonly readOnlyOption?: ReadOnlyOption;
  /** Followers drop proposals instead of sending them to the leader. */
  readonly disableProposalForwarding?: boolean;
  /**
   * The leader accepts conf changes that are invalid for the active configuration. Set this only if the application
   * validates them.
   */
  readonly disableConfChangeValidation?: boolean;
  /** A leader that is removed or demoted to a learner steps down immediately. */
  readonly stepDownOnRemoval?: boolean;
}

/** The options with every default filled in. */
export type CompleteRaftConfig = Required<RaftConfig>;

export function completeConfig(config: RaftConfig): CompleteRaftConfig {
  const complete: CompleteRaftConfig = {
    logger: silentLogger,
    applied: 0,
    asyncStorageWrites: false,
    appliesUnstable: false,
    applyingBytesMax: config.messageBytesMax,
    uncommittedBytesMax: noLimit,
    inflightBytesMax: noLimit,
    retriesWithEmptyProbes: false,
    checkQuorum: false,
    preVote: false,
    readOnlyOption: "ReadOnlySafe",
    disableProposalForwarding: false,
    disableConfChangeValidation: false,
    stepDownOnRemoval: false,
    ...config,
  };
  assert(complete.id !== noNode, "a member needs an id");
  assert(!isStorageThread(complete.id), "the id of a storage thread is not a member's");
  assert(complete.heartbeatTicks > 0, "heartbeatTicks must be positive");
  assert(complete.electionTicks > complete.heartbeatTicks, "electionTicks must exceed heartbeatTicks");
  assert(complete.inflightMessagesMax > 0, "inflightMessagesMax must be positive");
  assert(complete.inflightBytesMax >= complete.messageBytesMax, "inflightBytesMax is below messageBytesMax");
  assert(complete.applyingBytesMax > 0, "applyingBytesMax must be positive");
  assert(
    complete.checkQuorum || complete.readOnlyOption === "ReadOnlySafe",
    "reads by lease need checkQuorum, or a partitioned leader serves them forever",
  );
  return complete;
}
