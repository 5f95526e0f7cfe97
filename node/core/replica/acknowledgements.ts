// Keeps the responses to Raft's appends until the log has synced what they speak of, and sends no more of them than the
// leader needs. A leader follows every batch of entries with a message that has only the commit index. A sync for its
// acknowledgement would stand before the next entries, so a client that waits for each write would wait for two syncs.

import type { Message } from "../../wire/raft.ts";

export class Acknowledgements {
  readonly #deliver: (responses: readonly Message[]) => void;
  #submittedCount = 0;
  #syncedCount = 0;
  /** What is delivered after the last append that was submitted. */
  #afterLast: { responses: readonly Message[] } = { responses: [] };
  /** The last index that the leader of this term is told of, now or after a sync. */
  readonly #told = { term: 0, index: 0 };

  constructor(deliver: (responses: readonly Message[]) => void) {
    this.#deliver = deliver;
  }

  /** Counts an append that the log is to sync. The caller calls the result when it has, in the order of the appends. */
  afterSync(responses: readonly Message[]): () => void {
    const waiting = { responses };
    this.#afterLast = waiting;
    this.#submittedCount++;
    for (const response of responses) this.#isNews(response);
    return () => {
      this.#syncedCount++;
      this.#deliver(waiting.responses);
    };
  }

  /**
   * Takes the responses of a round that brought nothing to sync. They speak of earlier appends, and wait for those alone.
   * Where the commit index has moved, an acknowledgement that repeats the last one is left out. If that one was lost, the
   * leader asks again after its next heartbeat, with the same commit index.
   */
  withoutSync(responses: readonly Message[], hasCommitMoved: boolean): void {
    // Entries under way are reported to Raft by the append that carries them, in this term.
    const due = responses.filter(
      (one) => one.type === "MsgAppResp" && (this.#isNews(one) || !hasCommitMoved),
    );
    if (due.length === 0) return;
    if (this.#syncedCount === this.#submittedCount) this.#deliver(due);
    else this.#afterLast.responses = [...this.#afterLast.responses, ...due];
  }

  /** Returns a function that says whether all appends up to now are durable. */
  mark(): () => boolean {
    const count = this.#submittedCount;
    return () => this.#syncedCount >= count;
  }

  /** Notes a response. Returns false for an acknowledgement that tells the leader nothing new. */
  #isNews({ type, reject, term, index }: Message): boolean {
    if (type !== "MsgAppResp" || reject) return true;
    const told = this.#told;
    if (term === told.term && index <= told.index) return false;
    told.term = term;
    told.index = index;
    return true;
  }
}

/** Says whether the responses need no sync of their own: votes wait for one, so that a hanging disk casts none. */
export function areAcknowledgements(responses: readonly Message[]): boolean {
  return responses.every(({ type }) => type === "MsgAppResp" || type === "MsgStorageAppendResp");
}
