// Finds memory for the response to a write before the write is proposed, because nothing may fail once it is applied.

import { codecs } from "../wire/codecs.ts";
import { type AnswerMemory, answerTooLarge } from "./answer-memory.ts";
import { type AnsweredRange, AnswerSize } from "./answer-size.ts";
import type { Answer, Call } from "./call.ts";
import type { Callers } from "./callers.ts";
import { type MemberApi, readSlice } from "./member-api.ts";
import type { WaitingForRoom } from "./waiting-for-room.ts";

export interface CheckedWrite<Response> {
  readonly request: Parameters<Callers["require"]>[0];
  /** The ranges whose records the response may hold. */
  readonly ranges: readonly AnsweredRange[];
  readonly call: Call;
  propose(answer: Answer<Response>): void;
}

export class SizeCheck {
  readonly #api: MemberApi;
  readonly #memory: AnswerMemory;
  readonly #waiting: WaitingForRoom;

  constructor(api: MemberApi, memory: AnswerMemory, waiting: WaitingForRoom) {
    this.#api = api;
    this.#memory = memory;
    this.#waiting = waiting;
  }

  /**
   * Proposes the write once its response has room, which it keeps until it is sent. `answer` gets ResourceExhausted
   * instead if the response would exceed the memory that all responses may use together.
   */
  run<Response>(write: CheckedWrite<Response>, answer: Answer<Response>): void {
    const { call, request } = write;
    const { create, encode } = codecs.InternalRaftRequest;
    const requestBytes = (): number => encode(create(request)).length;
    this.#waiting.run(
      { call, requestBytes, attempt: (attempted) => this.#attempt(write, attempted) },
      answer,
    );
  }

  #attempt<Response>(
    { request, ranges, call, propose }: CheckedWrite<Response>,
    answer: Answer<Response>,
  ): void {
    const { bytesMax } = this.#memory;
    const view = this.#api.replica.store.openView();
    const size = new AnswerSize(view, ranges, bytesMax);
    const share = this.#memory.open();
    const step = (): boolean => {
      const isDone = size.step(readSlice);
      if (!size.isTooLarge) share.hold(size.bytes);
      return isDone;
    };
    const held: Answer<Response> = {
      succeed: (response) => answer.succeed(response, share.release),
      fail(error) {
        share.release();
        answer.fail(error);
      },
    };
    const check = this.#api.inSlices(step, call).finally(() => view.close());
    check
      .then(() => {
        if (size.isTooLarge) {
          // The error tells how much data there is, so it is only for callers that may read it.
          this.#api.callers.require(request, call);
          throw answerTooLarge(bytesMax);
        }
        propose(held);
      })
      .catch((error) => held.fail(error));
  }
}
