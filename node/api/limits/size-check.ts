// Reserves memory for the response to a write before the write is proposed, because an applied write can no longer wait
// or fail.

import type { SliceLimits } from "../../lib/job.ts";
import { codecs } from "../../wire/codecs.ts";
import type { Callers } from "../auth/callers.ts";
import type { Call, Reply } from "../call.ts";
import { responseDropped } from "../errors.ts";
import type { MemberApi } from "../member-api.ts";
import type { Admission } from "./admission.ts";
import { type Reservation, responseTooLarge } from "./response-budget.ts";
import { type ResponseOperation, ResponseSizeEstimator } from "./response-size.ts";

export interface CheckedWrite<Response> {
  readonly request: Parameters<Callers["require"]>[0];
  readonly ops: readonly ResponseOperation[];
  readonly call: Call;
  propose(reply: Reply<Response>): void;
  /** Returns the actual size of the response in memory, once the write has been applied. */
  bytesOf(response: Response): number;
}

export class SizeCheck {
  readonly #api: MemberApi;
  readonly #admission: Admission;

  constructor(api: MemberApi, admission: Admission) {
    this.#api = api;
    this.#admission = admission;
  }

  /**
   * Proposes the write once memory is reserved for its response. The reservation lasts until the response is sent.
   * Fails with ResourceExhausted instead if the response would exceed the budget.
   */
  run<Response>(write: CheckedWrite<Response>, reply: Reply<Response>): void {
    const { call, request } = write;
    const { create, encode } = codecs.InternalRaftRequest;
    const requestBytes = (): number => encode(create(request)).length;
    this.#admission.run<Reservation>(
      { call, requestBytes, attempt: (reserved) => void this.#reserve(write, reserved) },
      {
        succeed: (reservation) => this.#propose(write, reservation, reply),
        fail: (error) => reply.fail(error),
      },
    );
  }

  async #reserve<Response>(
    { request, ops, call }: CheckedWrite<Response>,
    reply: Reply<Reservation>,
  ): Promise<void> {
    const { poolBytes, responseBytesMax } = this.#admission.budgets.objects.limits;
    const size = new ResponseSizeEstimator(this.#api.replica.store.openView(), ops);
    const reservation = this.#admission.reserve("objects", [call]);
    const step = (limits: SliceLimits): boolean => {
      const isDone = size.step(limits);
      if (size.bytes > poolBytes || size.peakBytes > responseBytesMax) {
        // The error reveals the size of the data, so the caller's read permission is checked first.
        this.#api.callers.require(request, call);
        throw responseTooLarge(size.bytes > poolBytes ? poolBytes : responseBytesMax);
      }
      reservation.resize(size.peakBytes);
      return isDone;
    };
    try {
      await this.#api.run({ step }, call);
    } catch (error) {
      reservation.release();
      reply.fail(error);
      return;
    }
    reply.succeed(reservation);
  }

  #propose<Response>(
    { call, propose, bytesOf }: CheckedWrite<Response>,
    reservation: Reservation,
    reply: Reply<Response>,
  ): void {
    const fail = (error: unknown): void => {
      reservation.release();
      reply.fail(error);
    };
    const succeed = (response: Response): void => {
      // Writes that were applied since the check may have made the response larger.
      if (!reservation.forceResize(bytesOf(response))) fail(responseDropped());
      else reply.succeed(response, this.#admission.track(call, reservation.bytes, reservation.release));
    };
    try {
      propose({ succeed, fail });
    } catch (error) {
      fail(error);
    }
  }
}
