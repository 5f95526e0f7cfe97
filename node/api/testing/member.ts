// Helpers for service tests: a stub replica, manual clocks and fake calls.

import { Overlay } from "../../core/mvcc/overlay/overlay.ts";
import { Store } from "../../core/mvcc/store.ts";
import type { Replica } from "../../core/replica/replica.ts";
import { Scheduler } from "../../core/replica/scheduler.ts";
import type { Clock, Timer } from "../../lib/clock.ts";
import { silentLogger } from "../../lib/log.ts";
import { silentMetrics } from "../../lib/silent-metrics.ts";
import { MemoryEngine } from "../../storage/testing/memory-engine.ts";
import type { Tokens } from "../auth/tokens.ts";
import type { Call, Reply } from "../call.ts";
import type { ApiError } from "../errors.ts";
import { MemberApi } from "../member-api.ts";

/**
 * Returns a MemberApi for a replica that has only what the tested service uses. Without an `applier`, authentication is
 * off.
 */
export function memberApiOf(replica: object, clock: Clock): MemberApi {
  const hasApplier = "applier" in replica;
  const whole = hasApplier ? replica : Object.assign(replica, { applier: { auth: { isEnabled: false } } });
  const engine = new MemoryEngine();
  const store =
    "store" in replica && replica.store instanceof Store ? replica.store : new Store(new Overlay(engine));
  const scheduler = "scheduler" in replica ? replica.scheduler : new Scheduler({ clock, engine }, store);
  return new MemberApi({
    replica: Object.assign(whole, { scheduler }) as Replica,
    clock,
    txnOpsMax: 1,
    requestBytesMax: 1,
    metrics: silentMetrics,
    log: silentLogger,
    slowApplyMs: 100,
    tokens: noTokens,
    usesCertificates: false,
  });
}

const noTokens: Tokens = { newPrefix: () => "", issue: () => "", read: () => undefined, indexOf: () => 0 };

/** A clock whose timers run only when the test calls them. */
export class ManualClock implements Clock {
  readonly timers = new Set<{ readonly delayMs: number; readonly fn: () => void }>();

  nowMs(): number {
    return 0;
  }

  after(delayMs: number, fn: () => void): Timer {
    const timer = { delayMs, fn };
    this.timers.add(timer);
    return { cancel: () => this.timers.delete(timer) };
  }

  defer(fn: () => void): void {
    setImmediate(fn);
  }
}

/** A clock that also runs deferred functions only on command, one event loop iteration at a time. */
export class TurnClock extends ManualClock {
  #deferred: (() => void)[] = [];

  override defer(fn: () => void): void {
    this.#deferred.push(fn);
  }

  async turn(): Promise<void> {
    const due = this.#deferred;
    this.#deferred = [];
    for (const fn of due) fn();
    await new Promise((resolve) => setImmediate(resolve));
  }

  /** Runs iterations until nothing is deferred, and returns their number. */
  async settle(): Promise<number> {
    let turns = 0;
    for (; this.#deferred.length > 0; turns++) await this.turn();
    return turns;
  }
}

/** Runs a direct handler, and immediately releases its response, as a transport does after sending it. */
export function responseOf<Response>(begin: (reply: Reply<Response>) => void): Promise<Response> {
  return new Promise((resolve, fail) => {
    begin({
      succeed(response, release) {
        release?.();
        resolve(response);
      },
      fail,
    });
  });
}

export class FakeCall implements Call {
  readonly metadata = new Map<string, string>();
  isCancelled = false;
  aborted: ApiError | undefined;
  readonly #onCancel: (() => void)[] = [];

  onCancel(fn: () => void): void {
    this.#onCancel.push(fn);
  }

  abort(error: ApiError): void {
    this.aborted = error;
  }

  /** Cancels the call, as if the client had disconnected. */
  cancel(): void {
    this.isCancelled = true;
    for (const fn of this.#onCancel.splice(0)) fn();
  }
}
