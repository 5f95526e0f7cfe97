/** The result of stepping a message. Raft's state changes only when the result is "accepted". */
export type StepOutcome =
  | "accepted"
  /**
   * The entries were not appended: there is no leader, or the leader cannot take them now. The proposer may try again.
   */
  | "proposalDropped"
  /** The message has a type that a peer must not send. */
  | "localMessage"
  /** The message is a response from a sender that is not a member. */
  | "unknownPeer"
  /** The message's commit index or acknowledged index is beyond the end of this member's log. */
  | "beyondLog";

/** The texts of the outcomes in log lines and error responses. */
export const stepOutcomeTexts: Readonly<Record<StepOutcome, string>> = {
  accepted: "accepted",
  proposalDropped: "raft proposal dropped",
  localMessage: "raft: cannot step raft local message",
  unknownPeer: "raft: cannot step as peer not found",
  beyondLog: "raft: cannot step message about entries beyond the log",
};
