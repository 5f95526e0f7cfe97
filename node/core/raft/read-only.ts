// Confirms linearizable reads without log entries. The leader notes its commit index when a read request arrives, and
// then sends a heartbeat. When a quorum has responded, this member was still the leader at that time, so every write
// that was acknowledged before the request is at or below the noted index.
//
// A heartbeat carries a position: the count of all requests of this term so far. So a response to it confirms exactly
// the requests that came before it. Positions never repeat within a term.

import { emptyBytes } from "../../lib/bytes.ts";
import type { NodeId } from "../../lib/ids.ts";
import type { ConfState, Message } from "../../wire/raft.ts";
import { type AckedIndexer, jointCommitted } from "./quorum.ts";

export interface ReadRequest {
  readonly message: Message;
  /** The commit index when the request arrived. The reader's state must include all entries up to it. */
  readonly index: number;
}

/** The maximum number of reads that wait for heartbeat responses. Further reads are dropped, and callers retry. */
const pendingReadsMax = 65_536;

export class ReadOnly implements AckedIndexer {
  #pending: ReadRequest[] = [];
  #confirmedCount = 0;
  readonly #acks = new Map<NodeId, number>();

  /** Adds a request. Returns false when the queue is full. */
  add(message: Message, index: number): boolean {
    if (this.#pending.length >= pendingReadsMax) return false;
    this.#pending.push({ message, index });
    return true;
  }

  /** Returns the context for a heartbeat that is sent now. It is empty when no request waits. */
  heartbeatContext(): Uint8Array {
    if (this.#pending.length === 0) return emptyBytes;
    return encodePosition(this.#position());
  }

  acknowledge(from: NodeId, context: Uint8Array): void {
    if (context.length !== 8) return;
    const position = Math.min(decodePosition(context), this.#position());
    this.#acks.set(from, Math.max(this.#acks.get(from) ?? 0, position));
  }

  ackedIndex(voter: NodeId): number | undefined {
    return this.#acks.get(voter);
  }

  /** Removes and returns the requests that a quorum has confirmed, oldest first. */
  takeConfirmed(config: ConfState): readonly ReadRequest[] {
    const confirmed = Math.min(jointCommitted(config.voters, config.votersOutgoing, this), this.#position());
    if (confirmed <= this.#confirmedCount) return [];
    const taken = this.#pending.splice(0, confirmed - this.#confirmedCount);
    this.#confirmedCount = confirmed;
    return taken;
  }

  #position(): number {
    return this.#confirmedCount + this.#pending.length;
  }
}

function encodePosition(position: number): Uint8Array {
  const bytes = new Uint8Array(8);
  const view = new DataView(bytes.buffer);
  view.setUint32(0, position % 0x1_0000_0000, true);
  view.setUint32(4, Math.floor(position / 0x1_0000_0000), true);
  return bytes;
}

function decodePosition(bytes: Uint8Array): number {
  const view = new DataView(bytes.buffer, bytes.byteOffset, 8);
  return view.getUint32(0, true) + view.getUint32(4, true) * 0x1_0000_0000;
}
