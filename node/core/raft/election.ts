// The candidate's side of an election.

import { assert } from "../../lib/assert.ts";
import { equalBytes, utf8 } from "../../lib/bytes.ts";
import { hexId } from "../../lib/ids.ts";
import type { Message, MessageType } from "../../wire/raft.ts";
import { isConfChange } from "./conf-change.ts";
import { votersOf } from "./conf-state.ts";
import type { VoteResult } from "./quorum.ts";
import type { Raft } from "./raft.ts";

/**
 * A preElection asks for votes without changing any state. An election raises the term. A transfer is an election to
 * which voters respond even while they still hear from the old leader.
 */
export type CampaignType = "preElection" | "election" | "transfer";

/** The context that marks a vote request of a leader transfer. The text is part of the protocol. */
const transferContext = utf8("CampaignTransfer");

export function isTransferRequest(message: Message): boolean {
  return equalBytes(message.context, transferContext);
}

/** Starts a campaign, unless this member is already the leader, is not promotable, or has an unapplied conf change. */
export function hup(raft: Raft, type: CampaignType): void {
  const { logger, name } = raft;
  if (raft.state === "StateLeader") {
    logger.debug(`${name} ignoring MsgHup because already leader`);
    return;
  }
  if (!raft.isPromotable()) {
    logger.warning(`${name} is unpromotable and can not campaign`);
    return;
  }
  if (hasUnappliedConfChange(raft)) {
    logger.warning(
      `${name} cannot campaign at term ${raft.term} since there are still pending configuration changes to apply`,
    );
    return;
  }
  logger.info(`${name} is starting a new election at term ${raft.term}`);
  campaign(raft, type);
}

/** Says whether a conf change is committed but not yet applied. A campaign would then use an outdated voter set. */
function hasUnappliedConfChange(raft: Raft): boolean {
  const { log } = raft;
  let start = log.applied + 1;
  const end = log.committed + 1;
  while (start < end) {
    const entries = log.slice(start, end, raft.config.applyingBytesMax);
    assert(entries !== undefined && entries.length > 0, "unapplied entries are gone", { start, end });
    for (const entry of entries) if (isConfChange(entry.type)) return true;
    start += entries.length;
  }
  return false;
}

export function campaign(raft: Raft, type: CampaignType): void {
  const isPreVote = type === "preElection";
  if (isPreVote) raft.becomePreCandidate();
  else raft.becomeCandidate();
  const term = isPreVote ? raft.term + 1 : raft.term;
  const request: MessageType = isPreVote ? "MsgPreVote" : "MsgVote";
  const index = raft.log.lastIndex();
  const logTerm = raft.log.lastTerm();
  for (const id of votersOf(raft.tracker.config)) {
    if (id === raft.id) {
      // The candidate's own vote counts only once it is on disk, so it is sent as a message after the append.
      raft.send({ type: responseTo(request), to: id, term });
      continue;
    }
    raft.logger.info(
      `${raft.name} [logterm: ${logTerm}, index: ${index}] sent ${request} request to ${hexId(id)} at term ${raft.term}`,
    );
    const fields = { type: request, to: id, term, index, logTerm };
    raft.send(type === "transfer" ? { ...fields, context: transferContext } : fields);
  }
}

/** Records one response to a vote request, and returns the result of the election so far. */
export function poll(raft: Raft, response: Message): VoteResult {
  const { name, logger, term } = raft;
  const rejection = response.reject ? " rejection" : "";
  logger.info(`${name} received ${response.type}${rejection} from ${hexId(response.from)} at term ${term}`);
  raft.tracker.recordVote(response.from, !response.reject);
  const { granted, rejected, result } = raft.tracker.tally();
  logger.info(`${name} has received ${granted} ${response.type} votes and ${rejected} vote rejections`);
  return result;
}

export function responseTo(request: MessageType): "MsgVoteResp" | "MsgPreVoteResp" {
  assert(request === "MsgVote" || request === "MsgPreVote", "not a vote request", { request });
  return request === "MsgVote" ? "MsgVoteResp" : "MsgPreVoteResp";
}
