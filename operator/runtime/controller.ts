// Runs workers that take keys from a queue. If a reconcile throws, its key is requeued with backoff.
import { isStatus } from "../kube/client.ts";
import type { Clock } from "../lib/clock.ts";
import { describeError, type LogFields, type Logger } from "../lib/log.ts";
import type { WorkQueue } from "./work-queue.ts";

export interface ControllerOptions {
  readonly queue: WorkQueue;
  readonly workers: number;
  readonly clock: Clock;
  readonly log: Logger;
  /** Reconciles a key. Returns the delay in milliseconds until the next reconcile, or undefined to wait for a change. */
  readonly reconcile: (key: string, signal: AbortSignal) => Promise<number | undefined>;
  /** Returns the fields by which log lines name the object of a key. */
  readonly fieldsOf?: (key: string) => LogFields;
  readonly onReconcile?: (result: "success" | "requeue_after" | "error", durationMs: number) => void;
}

/** Runs until the signal is aborted, and then waits for the reconciles in progress. It does not reject. */
export async function runController(options: ControllerOptions, signal: AbortSignal): Promise<void> {
  const close = () => options.queue.close();
  if (signal.aborted) close();
  signal.addEventListener("abort", close, { once: true });
  await Promise.all(Array.from({ length: options.workers }, () => work(options, signal)));
  signal.removeEventListener("abort", close);
}

async function work(
  { queue, clock, log, reconcile, fieldsOf, onReconcile }: ControllerOptions,
  signal: AbortSignal,
) {
  for (let key = await queue.take(); key !== undefined; key = await queue.take()) {
    const startedMs = clock.nowMs();
    try {
      const requeueMs = await reconcile(key, signal);
      queue.forget(key);
      if (requeueMs !== undefined) queue.addAfter(key, requeueMs);
      onReconcile?.(requeueMs === undefined ? "success" : "requeue_after", clock.nowMs() - startedMs);
    } catch (error) {
      onReconcile?.("error", clock.nowMs() - startedMs);
      if (!signal.aborted) {
        const delayMs = queue.addAfterFailure(key);
        // A conflict means that the cache was behind, which is routine.
        const level = isStatus(error, 409) ? "info" : "warn";
        log[level]("reconcile failed", { key, ...fieldsOf?.(key), error: describeError(error), delayMs });
      }
    } finally {
      queue.done(key);
    }
  }
}
