// Lets a test poll for the effects of sockets, threads and other processes.

import { setTimeout as sleep } from "node:timers/promises";
import { backoffMs } from "../backoff.ts";

type NotYet = false | "" | undefined;
type Check<T> = () => T | NotYet | Promise<T | NotYet>;
type Result<T> = Promise<Exclude<T, NotYet>>;

/** Generous, because it only has to distinguish a hang from a slow machine. */
const defaultTimeoutMs = 120_000;
const firstPauseMs = 5;

interface Limits {
  readonly timeoutMs?: number;
  /** The longest pause between two checks, and so how late a change may be noticed. */
  readonly pauseMsMax?: number;
}

/**
 * Polls until `check` returns a truthy value, and returns that value. Throws after the timeout; the error includes
 * `what`, or else the source of `check`.
 */
export function eventually<T>(check: Check<T>): Result<T>;
export function eventually<T>(what: string, check: Check<T>, timeoutMsOrLimits?: number | Limits): Result<T>;
export async function eventually<T>(
  whatOrCheck: string | Check<T>,
  checkOnly?: Check<T>,
  limits: number | Limits = {},
): Result<T> {
  const { timeoutMs = defaultTimeoutMs, pauseMsMax = 100 } =
    typeof limits === "number" ? { timeoutMs: limits } : limits;
  const check = checkOnly ?? (whatOrCheck as Check<T>);
  const deadline = performance.now() + timeoutMs;
  for (let attempt = 1; ; attempt++) {
    const result = await check();
    if (result) return result as Exclude<T, NotYet>;
    if (performance.now() > deadline) throw new Error(`not within ${timeoutMs / 1000} s: ${whatOrCheck}`);
    await sleep(backoffMs(attempt, { firstMs: firstPauseMs, maxMs: pauseMsMax }));
  }
}
