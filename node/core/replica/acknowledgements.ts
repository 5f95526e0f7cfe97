// Holds the responses to Raft appends until the WAL has synced the entries that they acknowledge, and drops redundant
// responses. A leader follows every batch of entries with a message that has only the commit index. Syncing before
// acknowledging that message would delay the next entries, so a sequential writer would wait for two syncs per write.

import type { Message } from "../../wire/raft.ts";

export class AppendAcks {
  readonly #deliver: (responses: readonly Message[]) => void;
  #submittedCount = 0;
  #syncedCount = 0;
  /** The responses to deliver when the most recently submitted append is synced. */
  #lastAppend: { responses: readonly Message[] } = { responses: [] };
  /** The highest index acknowledged to this term's leader, including acknowledgements that still wait for a sync. */
  readonly #acknowledged = { term: 0, index: 0 };

  constructor(deliver: (responses: readonly Message[]) => void) {
    this.#deliver = deliver;
  }

  /** Registers an append that needs a WAL sync. The caller calls the returned function after the sync, in append order. */
  afterSync(responses: readonly Message[]): () => void {
    const waiting = { responses };
    this.#lastAppend = waiting;
    this.#submittedCount++;
    for (const response of responses) this.#recordIfNew(response);
    return () => {
      this.#syncedCount++;
      this.#deliver(waiting.responses);
    };
  }

  /**
   * Handles the responses of a Ready that needs no sync. They refer to earlier appends, and wait only for those. If the
   * commit index has advanced, a duplicate acknowledgement is dropped. If the original was lost, the leader resends its
   * message after the next heartbeat, with the same commit index.
   */
  withoutSync(responses: readonly Message[], hasCommitMoved: boolean): void {
    // MsgStorageAppendResp is dropped, because the append that writes the unstable entries reports them in this term.
    const due = responses.filter(
      (one) => one.type === "MsgAppResp" && (this.#recordIfNew(one) || !hasCommitMoved),
    );
    if (due.length === 0) return;
    if (this.#syncedCount === this.#submittedCount) this.#deliver(due);
    else this.#lastAppend.responses = [...this.#lastAppend.responses, ...due];
  }

  /** Records a response. Returns false for an acknowledgement that tells the leader nothing new. */
  #recordIfNew({ type, reject, term, index }: Message): boolean {
    if (type !== "MsgAppResp" || reject) return true;
    const acknowledged = this.#acknowledged;
    if (term === acknowledged.term && index <= acknowledged.index) return false;
    acknowledged.term = term;
    acknowledged.index = index;
    return true;
  }
}

/** Says whether all responses are append acknowledgements. Votes need their own sync, so a hung disk prevents voting. */
export function areAppendAcks(responses: readonly Message[]): boolean {
  return responses.every(({ type }) => type === "MsgAppResp" || type === "MsgStorageAppendResp");
}
