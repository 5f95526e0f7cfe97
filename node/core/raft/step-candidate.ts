// Handles messages on a candidate or pre-candidate.

import { hexId, noNode } from "../../lib/ids.ts";
import type { Message } from "../../wire/raft.ts";
import { campaign, poll } from "./election.ts";
import { handleAppendEntries, handleHeartbeat, handleSnapshot } from "./follow.ts";
import type { Raft } from "./raft.ts";
import { broadcastAppend } from "./replication.ts";
import type { StepOutcome } from "./step-outcome.ts";

export function stepCandidate(raft: Raft, message: Message): StepOutcome {
  switch (message.type) {
    case "MsgProp":
      raft.logger.info(`${raft.name} no leader at term ${raft.term}; dropping proposal`);
      return "proposalDropped";
    // The next three types come from a leader of the current term, so another member won the election.
    case "MsgApp":
      raft.becomeFollower(message.term, message.from);
      handleAppendEntries(raft, message);
      return "accepted";
    case "MsgHeartbeat":
      raft.becomeFollower(message.term, message.from);
      handleHeartbeat(raft, message);
      return "accepted";
    case "MsgSnap":
      raft.becomeFollower(message.term, message.from);
      handleSnapshot(raft, message);
      return "accepted";
    case "MsgVoteResp":
      // Only a response to the current phase of the campaign counts. A late one from the other phase is ignored.
      if (raft.state === "StateCandidate") onVote(raft, message);
      return "accepted";
    case "MsgPreVoteResp":
      if (raft.state === "StatePreCandidate") onVote(raft, message);
      return "accepted";
    case "MsgTimeoutNow":
      raft.logger.debug(
        `${raft.name} [term ${raft.term} state ${raft.state}] ignored MsgTimeoutNow from ${hexId(message.from)}`,
      );
      return "accepted";
    default:
      return "accepted";
  }
}

function onVote(raft: Raft, response: Message): void {
  switch (poll(raft, response)) {
    case "VoteWon":
      if (raft.state === "StatePreCandidate") {
        campaign(raft, "election");
      } else {
        raft.becomeLeader();
        broadcastAppend(raft);
      }
      break;
    case "VoteLost":
      // The term stays the same: a pre-vote names the next term, and no member has entered that term.
      raft.becomeFollower(raft.term, noNode);
      break;
    case "VotePending":
      break;
  }
}
