// Handles the part of a message that does not depend on this member's role: terms, votes, and responses of the storage
// threads.

import { emptyBytes } from "../../lib/bytes.ts";
import { hexId, noNode } from "../../lib/ids.ts";
import { newMessage } from "../../wire/new-message.ts";
import type { Message, Snapshot } from "../../wire/raft.ts";
import { describeConfig } from "./conf-state.ts";
import { hup, isTransferRequest, responseTo } from "./election.ts";
import { encodedBytesOf, payloadBytesOf } from "./entry-size.ts";
import type { Raft } from "./raft.ts";
import { stepCandidate } from "./step-candidate.ts";
import { stepFollower } from "./step-follower.ts";
import { stepLeader } from "./step-leader.ts";
import { type StepOutcome, stepOutcomeTexts } from "./step-outcome.ts";

/** Steps a message. Term zero marks messages that are valid in any term: local ones, proposals and reads. */
export function step(raft: Raft, message: Message): StepOutcome {
  if (isBeyondLog(raft, message)) return "beyondLog";
  if (message.term > raft.term) {
    if (!enterTerm(raft, message)) return "accepted";
  } else if (message.term < raft.term && message.term !== 0) {
    stepOldTerm(raft, message);
    return "accepted";
  }

  switch (message.type) {
    case "MsgHup":
      hup(raft, raft.config.preVote ? "preElection" : "election");
      return "accepted";
    case "MsgStorageAppendResp":
      if (message.index !== 0) raft.log.stableTo(message.index, message.logTerm);
      if (message.snapshot !== undefined) appliedSnapshot(raft, message.snapshot);
      return "accepted";
    case "MsgStorageApplyResp":
      appliedEntries(raft, message);
      return "accepted";
    case "MsgVote":
    case "MsgPreVote":
      handleVoteRequest(raft, message);
      return "accepted";
    default:
      return stepRole(raft, message);
  }
}

/**
 * Says whether a message refers to entries that this log does not have. A leader never sends a follower a commit index
 * beyond what that follower acknowledged, and no follower acknowledges entries that the leader did not send. So such a
 * message means that a log has lost entries or the sender is faulty. This check runs before any state changes, so the
 * caller can decide what to do.
 */
function isBeyondLog(raft: Raft, { type, term, commit, index, reject }: Message): boolean {
  switch (type) {
    case "MsgHeartbeat":
      return term >= raft.term && commit > raft.log.lastIndex();
    case "MsgAppResp":
      return raft.state === "StateLeader" && term === raft.term && !reject && index > raft.log.lastIndex();
    default:
      return false;
  }
}

function stepRole(raft: Raft, message: Message): StepOutcome {
  switch (raft.state) {
    case "StateLeader":
      return stepLeader(raft, message);
    case "StateFollower":
      return stepFollower(raft, message);
    case "StateCandidate":
    case "StatePreCandidate":
      return stepCandidate(raft, message);
  }
}

/** Becomes a follower in the higher term of a message. Returns false when the message is ignored instead. */
function enterTerm(raft: Raft, message: Message): boolean {
  const { type, from, term } = message;
  if (type === "MsgVote" || type === "MsgPreVote") {
    const { checkQuorum, electionTicks } = raft.config;
    const isInLease = checkQuorum && raft.lead !== noNode && raft.electionElapsed < electionTicks;
    if (isInLease && !isTransferRequest(message)) {
      // This member still hears from a leader. The problem is therefore on the candidate's side, and an election would
      // only disrupt the cluster.
      raft.logger.info(
        `${describeVoter(raft)} ignored ${describeRequest(message)} at term ${raft.term}: ` +
          `lease is not expired (remaining ticks: ${electionTicks - raft.electionElapsed})`,
      );
      return false;
    }
  }
  // Pre-votes and their grants carry a future term that no member has entered. Only a rejection carries the voter's own
  // term.
  if (type === "MsgPreVote" || (type === "MsgPreVoteResp" && !message.reject)) return true;
  raft.logger.info(
    `${raft.name} [term: ${raft.term}] received a ${type} message with higher term from ${hexId(from)} [term: ${term}]`,
  );
  const isFromLeader = type === "MsgApp" || type === "MsgHeartbeat" || type === "MsgSnap";
  raft.becomeFollower(term, isFromLeader ? from : noNode);
  return true;
}

function stepOldTerm(raft: Raft, message: Message): void {
  const { type, from, term } = message;
  const { checkQuorum, preVote } = raft.config;
  if ((checkQuorum || preVote) && (type === "MsgHeartbeat" || type === "MsgApp")) {
    // The sender is a leader that missed an election. With checkQuorum or preVote, this member's campaigns do not raise
    // that leader's term, so this response tells it the current term. Otherwise a member with a higher term could be
    // stuck forever.
    raft.send({ type: "MsgAppResp", to: from });
  } else if (type === "MsgPreVote" || type === "MsgVote") {
    // A stale vote request is rejected instead of dropped, or members with different terms could block each other.
    // Without pre-vote, a voter that campaigned while partitioned may keep a higher term than the candidate that needs
    // its vote.
    raft.logger.info(`${describeVoter(raft)} rejected ${describeRequest(message)} at term ${raft.term}`);
    raft.send({ type: responseTo(type), to: from, term: raft.term, reject: true });
  } else if (type === "MsgStorageAppendResp") {
    // Entries written in an older term may have been overwritten since by entries with the same indexes, in the log or
    // on disk. Only the response to a write of the current term tells what is on disk. A snapshot cannot be
    // overwritten, so it is accepted from any term.
    if (message.index !== 0) {
      raft.logger.info(
        `${raft.name} [term: ${raft.term}] ignored entry appends from a ${type} message with lower term [term: ${term}]`,
      );
    }
    if (message.snapshot !== undefined) appliedSnapshot(raft, message.snapshot);
  } else {
    raft.logger.info(
      `${raft.name} [term: ${raft.term}] ignored a ${type} message with lower term from ${hexId(from)} [term: ${term}]`,
    );
  }
}

function handleVoteRequest(raft: Raft, message: Message): void {
  const { type, from } = message;
  const canVote =
    raft.vote === from ||
    (raft.vote === noNode && raft.lead === noNode) ||
    (type === "MsgPreVote" && message.term > raft.term);
  if (!canVote || !raft.log.isUpToDate(message.index, message.logTerm)) {
    raft.logger.info(`${describeVoter(raft)} rejected ${describeRequest(message)} at term ${raft.term}`);
    raft.send({ type: responseTo(type), to: from, term: raft.term, reject: true });
    return;
  }
  raft.logger.info(
    `${describeVoter(raft)} cast ${type} for ${hexId(from)} ` +
      `[logterm: ${message.logTerm}, index: ${message.index}] at term ${raft.term}`,
  );
  // The response carries the request's term, because a pre-candidate ignores grants that carry its current term.
  raft.send({ type: responseTo(type), to: from, term: message.term });
  if (type === "MsgVote") {
    raft.electionElapsed = 0;
    raft.vote = from;
  }
}

function describeVoter(raft: Raft): string {
  const { log } = raft;
  return `${raft.name} [logterm: ${log.lastTerm()}, index: ${log.lastIndex()}, vote: ${hexId(raft.vote)}]`;
}

function describeRequest(message: Message): string {
  return `${message.type} from ${hexId(message.from)} [logterm: ${message.logTerm}, index: ${message.index}]`;
}

function appliedEntries(raft: Raft, message: Message): void {
  const last = message.entries.at(-1);
  if (last === undefined) return;
  appliedTo(raft, last.index, encodedBytesOf(message.entries));
  raft.reduceUncommitted(payloadBytesOf(message.entries));
}

function appliedSnapshot(raft: Raft, snapshot: Snapshot): void {
  raft.log.stableSnapshotTo(snapshot.metadata.index);
  appliedTo(raft, snapshot.metadata.index, 0);
}

/**
 * Records that entries up to `index` are applied. If a joint configuration has auto-leave set, the leader proposes to
 * leave it once it is applied.
 */
function appliedTo(raft: Raft, index: number, bytes: number): void {
  const applied = Math.max(index, raft.log.applied);
  raft.log.appliedTo(applied, bytes);
  const { config } = raft.tracker;
  if (!config.autoLeave || applied < raft.pendingConfIndex || raft.state !== "StateLeader") return;
  const outcome = step(raft, leaveJointProposal);
  if (outcome === "accepted") {
    raft.logger.info(`initiating automatic transition out of joint configuration ${describeConfig(config)}`);
  } else {
    raft.logger.debug(
      `not initiating automatic transition out of joint configuration ${describeConfig(config)}: ${stepOutcomeTexts[outcome]}`,
    );
  }
}

/**
 * An entry without data is the empty conf change, which leaves the joint configuration. The uncommitted size limit
 * never drops it.
 */
const leaveJointProposal = newMessage({
  type: "MsgProp",
  to: noNode,
  entries: [{ type: "EntryConfChangeV2", term: 0, index: 0, data: emptyBytes }],
});
