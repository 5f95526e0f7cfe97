// A watch that continues on the next endpoint when its member stops or has no leader. It also closes its stream while
// its output is behind, because etcd keeps the unsent responses of a slow watcher in memory.

import { setTimeout as sleep } from "node:timers/promises";
import { MemberClient, RequestError } from "../../common/etcd-client/member-client.ts";
import { resolvableFirst } from "../../lib/net/lookup.ts";
import type { WatchCreateRequest, WatchRequest, WatchResponse } from "../../wire/rpc.ts";
import { services } from "../../wire/services.ts";
import { type Connection, shortTimeoutMs } from "../connection.ts";
import type { OutputQueue } from "./output-queue.ts";

const retryIntervalMs = 500;
/** A reader that empties the full queue in this time keeps its stream, since a new watch makes etcd read its history again. */
const drainTimeoutMs = 1_000;
/** Without this header, a partitioned member would keep the watch open and send nothing. */
const requireLeader = { hasleader: "true" };

type Output = Pick<OutputQueue, "ended" | "isFull" | "drained">;

interface WatchOptions {
  /** The queue into which the caller puts the responses. */
  readonly output: Output;
  /** Called once for each outage. */
  readonly onLost: (error: RequestError) => void;
}

/** A watch, and how far it has come on all endpoints. */
interface Watch {
  readonly connection: Connection;
  readonly request: WatchCreateRequest;
  readonly output: Output;
  /** The first revision whose events have not been yielded, or 0 while that is the current one. */
  startRevision: number;
  state: "new" | "watching" | "lost";
}

/**
 * Yields every event once, and the cancellation if a member cancels the watch. Rejects if no endpoint creates the
 * watch at first. After that, it reconnects until the caller stops or the output ends.
 */
export async function* resumingWatch(
  connection: Connection,
  request: WatchCreateRequest,
  { output, onLost }: WatchOptions,
): AsyncGenerator<WatchResponse> {
  const watch: Watch = { connection, request, output, startRevision: request.startRevision, state: "new" };
  for (;;) {
    const reasons: string[] = [];
    for (const endpoint of await resolvableFirst(connection.endpoints)) {
      if (output.isFull) await output.drained();
      if (output.ended.aborted) return;
      const outage = yield* watchOn(endpoint, watch);
      if (outage === undefined) continue;
      if (output.ended.aborted) return;
      reasons.push(outage.message);
      if (watch.state === "watching") {
        watch.state = "lost";
        onLost(outage);
      }
    }
    if (watch.state === "new") throw new Error(reasons.join("; "));
    await sleep(retryIntervalMs);
  }
}

/**
 * Continues the watch on one endpoint, until its stream ends or the output falls behind. Returns the error if the member is
 * unavailable or the output has ended, and rejects with any other error.
 */
async function* watchOn(
  endpoint: string,
  watch: Watch,
): AsyncGenerator<WatchResponse, RequestError | undefined> {
  const { connection, request, output, startRevision } = watch;
  const timeoutMs = shortTimeoutMs(connection);
  const client = new MemberClient(endpoint, connection.access);
  const stop = new AbortController();
  const timer = setTimeout(
    () => stop.abort(new Error(`no response within ${timeoutMs / 1000} s`)),
    timeoutMs,
  );
  const create: WatchRequest = {
    requestUnion: { case: "createRequest", value: { ...request, startRevision } },
  };
  const signal = AbortSignal.any([stop.signal, output.ended]);
  try {
    for await (const response of client.stream(services.watch.watch, create, signal, [], requireLeader)) {
      clearTimeout(timer);
      watch.state = "watching";
      watch.startRevision ||= (response.header?.revision ?? 0) + 1;
      const last = response.events.at(-1)?.kv;
      if (last !== undefined) watch.startRevision = last.modRevision + 1;
      if (last !== undefined || response.canceled) yield response;
      if (output.isFull && !(await drainsSoon(output))) break;
    }
    return undefined;
  } catch (error) {
    if (!(error instanceof RequestError)) throw error;
    // A member that shuts down cancels its streams.
    const isOutage = ["UNAVAILABLE", "CANCELLED", "DEADLINE_EXCEEDED"].includes(error.status);
    if (!isOutage && !signal.aborted) throw error;
    return error;
  } finally {
    clearTimeout(timer);
    client.close();
  }
}

function drainsSoon(output: Output): Promise<boolean> {
  return Promise.race([output.drained().then(() => true), sleep(drainTimeoutMs, false)]);
}
