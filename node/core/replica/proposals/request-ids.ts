// Generates the request IDs in Raft entries, with etcd's layout: 16 bits of the member ID, 40 bits of start time in
// milliseconds, and an 8-bit counter that overflows into the time. IDs do not collide between members, nor across a
// restart, because time advances faster than IDs are used.
//
// Within this member, a request is identified by its sequence number, which needs no bigint. This is on the hot path.

import type { NodeId } from "../../../lib/ids.ts";

const two32 = 0x1_0000_0000;
const two48 = 0x1_0000_0000_0000;

export class RequestIds {
  readonly #member: number;
  /** The lower 48 bits of the ID for sequence number 0. */
  readonly #start: number;
  #last = 0;

  /** `startMs` is the wall-clock start time of the process. It enters the Raft log only as part of IDs. */
  constructor(member: NodeId, startMs: number) {
    this.#member = Number(BigInt.asUintN(16, member));
    // A 40-bit time shifted by 8 bits needs 48 bits, which a JavaScript number holds exactly.
    this.#start = (Math.floor(startMs) % 2 ** 40) * 256;
  }

  /** Returns the sequence number for a new request. */
  next(): number {
    this.#last++;
    return this.#last;
  }

  /** The lower 32 bits of a request's id. */
  low(request: number): number {
    return (this.#start + request) >>> 0;
  }

  /** The upper 32 bits of a request's id. */
  high(request: number): number {
    const upper = Math.floor((this.#start + request) / two32) & 0xffff;
    return ((this.#member << 16) | upper) >>> 0;
  }

  fullId(request: number): bigint {
    return (BigInt(this.high(request)) << 32n) | BigInt(this.low(request));
  }

  requestOf(id: bigint): number | undefined {
    const bits = BigInt.asUintN(64, id);
    return this.request(Number(bits & 0xffff_ffffn), Number(bits >> 32n));
  }

  /** Returns the sequence number of this member's request with that ID, or undefined for another member's ID. */
  request(low: number, high: number): number | undefined {
    if (high >>> 16 !== this.#member) return undefined;
    const count = (high & 0xffff) * two32 + low - this.#start;
    return count < 0 ? count + two48 : count;
  }
}
