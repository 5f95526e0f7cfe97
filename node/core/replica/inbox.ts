// Passes messages from other members to Raft, or rejects them. Without peer certificates, anyone can send a message in
// a member's name. So a heartbeat that shows that this member lost acknowledged entries is fatal (DATA_LOST) only when
// the sender is verified, as on a stream that this member opened to its leader.

import { FatalError } from "../../lib/fatal.ts";
import { hexId } from "../../lib/ids.ts";
import type { Logger } from "../../lib/log.ts";
import type { Message } from "../../wire/raft.ts";
import type { RawNode } from "../raft/raw-node.ts";
import { checkProposal } from "./proposals/proposal-check.ts";

export interface InboxOptions {
  readonly rawNode: RawNode;
  readonly logger: Logger;
  readonly isRunning: () => boolean;
  /** Called after a message was stepped, because Raft may now have a Ready. */
  readonly onStepped: (message: Message) => void;
}

export class Inbox {
  readonly #options: InboxOptions;

  constructor(options: InboxOptions) {
    this.#options = options;
  }

  /**
   * Handles a verified peer message other than MsgSnap. Throws FatalError DATA_LOST when the leader refers to entries
   * that this member acknowledged but no longer has, which means that its volume was reverted to an older state.
   */
  receive(message: Message): void {
    if (!this.#stepOrReject(message) || message.type !== "MsgHeartbeat") return;
    const last = this.#options.rawNode.lastIndex();
    const text = `this member acknowledged entries up to ${message.commit} or beyond, and its log ends at ${last}: its data are of an older state`;
    throw new FatalError("DATA_LOST", text, { index: last });
  }

  /**
   * Handles a message from an unverified sender, which can never make this member exit. It rejects a proposal that no
   * member could apply. A message about entries beyond the log is rejected too, but is not fatal here.
   */
  receiveUnverified(message: Message): void {
    const { rawNode, logger } = this.#options;
    const { type, from, entries } = message;
    const problem = type === "MsgProp" ? checkProposal(entries, rawNode.lastIndex() + 1) : undefined;
    if (problem === undefined) this.#stepOrReject(message);
    else logger.warn("rejected a proposal", { from: hexId(from), error: problem });
  }

  /** Steps a message. Returns true if Raft rejected it because it refers to entries beyond the log. */
  #stepOrReject(message: Message): boolean {
    const { rawNode, logger, isRunning, onStepped } = this.#options;
    if (!isRunning() || message.type === "MsgSnap") return false;
    const outcome = rawNode.step(message);
    onStepped(message);
    if (outcome !== "beyondLog") return false;
    const { type, from, term, commit, index } = message;
    logger.warn("rejected a Raft message about entries beyond the log", {
      "message-type": type,
      from: hexId(from),
      term,
      [type === "MsgHeartbeat" ? "commit" : "index"]: type === "MsgHeartbeat" ? commit : index,
      "last-index": rawNode.lastIndex(),
    });
    return true;
  }
}
