import assert from "node:assert/strict";
import { test } from "node:test";
import type { ClientConnection, Reply } from "../call.ts";
import { admissionOf } from "../testing/admission.ts";
import { FakeCall, TurnClock } from "../testing/member.ts";
import type { BudgetLimits } from "./response-budget.ts";

const mebibyte = 1 << 20;

/** A request for a response of a known size, and its client. */
class Request extends FakeCall {
  readonly connection: ClientConnection | undefined;
  /** "waiting", "sending", "done", "evicted", or the text of an error. */
  state = "waiting";
  readBytesPerSecond = 0;
  release = (): void => {};
  readonly delivery = {
    remote: "test",
    takeReadBytes: () => this.readBytesPerSecond,
    evict: () => this.#end("evicted"),
  };

  constructor(connection: ClientConnection | undefined) {
    super();
    this.connection = connection;
  }

  finish(): void {
    this.#end("done");
  }

  #end(state: string): void {
    this.state = state;
    this.release();
  }
}

/** The pool has 100 MiB. */
function harness(limits: Partial<BudgetLimits> = {}) {
  const clock = new TurnClock();
  const admission = admissionOf(clock, {
    poolBytes: 100 * mebibyte,
    responseBytesMax: 200 * mebibyte,
    ...limits,
  });
  const send = (mebibytes: number, connection?: ClientConnection, requestBytes = 0): Request => {
    const call = new Request(connection);
    const attempt = (reply: Reply<void>): void =>
      reply.succeed(undefined, admission.admitResponse(call, mebibytes * mebibyte));
    admission.run(
      { call, attempt, requestBytes: () => requestBytes },
      {
        succeed(_response, release = () => {}) {
          call.state = "sending";
          call.release = release;
        },
        fail(error) {
          call.state = (error as Error).message;
        },
      },
    );
    return call;
  };
  /** Advances time by `seconds`, and returns the states of the requests. */
  const after = async (seconds: number, ...requests: Request[]): Promise<string> => {
    await clock.settle();
    for (let i = 0; i < seconds; i++) {
      const due = [...clock.timers];
      clock.timers.clear();
      for (const { fn } of due) fn();
      await clock.settle();
    }
    return requests.map(({ state }) => state).join(" ");
  };
  return { admission, clock, send, after };
}

const newConnection = () => ({ isOverloaded: false });

test("a queued large request is not overtaken by later requests that would fit in the memory pool", async () => {
  const { admission, clock, send, after } = harness();
  const requests = [send(40), send(150), send(10), send(20)];
  assert.equal(await after(0, ...requests), "sending waiting waiting waiting");
  requests[0]?.finish();
  assert.equal(await after(0, ...requests), "done sending waiting waiting");
  requests[1]?.finish();
  assert.equal(await after(0, ...requests), "done done sending sending");
  for (const request of requests) request.finish();
  await after(1);
  assert.deepEqual([admission.budgets.encoded.bytes, clock.timers.size], [0, 0]);
});

test("small requests use reserved memory to bypass the queue, and do not delay queued requests", async () => {
  const { send, after } = harness({ reserveBytes: 8 * mebibyte });
  const requests = [send(150), send(160), send(5), send(5)];
  assert.equal(await after(0, ...requests), "sending waiting sending waiting");
  requests[0]?.finish();
  assert.equal(await after(0, ...requests), "done sending sending waiting");
});

test("stalled responses are evicted only while a request waits for memory, and only until that request fits", async () => {
  const { send, after } = harness();
  const stalled = [send(45), send(45)];
  assert.equal(await after(100, ...stalled), "sending sending");
  assert.equal(await after(1, ...stalled, send(30)), "evicted sending sending");
});

for (const [bytesPerSecond, expected] of [
  [0, "evicted sending"],
  [50_000, "evicted sending"],
  [250_000, "sending waiting"],
] as const) {
  test(`when a client reads a 90 MiB response at ${bytesPerSecond} bytes/s while a second request waits, the final states of the two requests are: ${expected}`, async () => {
    const { send, after } = harness();
    const requests = [send(90), send(90)] as const;
    requests[0].readBytesPerSecond = bytesPerSecond;
    assert.equal(await after(4, ...requests), "sending waiting");
    assert.equal(await after(60, ...requests), expected);
  });
}

test("one connection may use only half of the memory pool, and does not block other connections", async () => {
  const { send, after } = harness();
  const connection = newConnection();
  const many = Array.from({ length: 4 }, () => send(25, connection));
  assert.equal(await after(10, ...many, send(40)), "sending sending waiting waiting sending");
});

test("serves the queued requests of different connections round-robin", async () => {
  const { send, after } = harness();
  const connection = newConnection();
  const requests = [send(90), send(90, connection), send(90, connection), send(90)];
  requests[0]?.finish();
  assert.equal(await after(0, ...requests), "done sending waiting waiting");
  requests[1]?.finish();
  assert.equal(await after(0, ...requests), "done done waiting sending");
});

test("a stalled response that blocks only its own connection is evicted after 30 s", async () => {
  const { send, after } = harness();
  const connection = newConnection();
  const requests = [send(90, connection), send(1, connection)];
  assert.equal(await after(29, ...requests), "sending waiting");
  assert.equal(await after(1, ...requests), "evicted sending");
});

test("a canceled request leaves the queue and fails with an error", async () => {
  const { send, after } = harness();
  const requests = [send(40), send(150), send(10)];
  requests[1]?.cancel();
  assert.equal(await after(0, ...requests), "sending etcdserver: request canceled sending");
});

test("the request queue has a size limit, and one connection can fill only half of the queue", async () => {
  const { send, after } = harness();
  send(100);
  const [one, two] = [newConnection(), newConnection()];
  const requests = [one, one, two, undefined].map((connection) => send(1, connection, 16 * mebibyte));
  const rejected = "etcdserver: too many requests";
  assert.equal(await after(0, ...requests), `waiting ${rejected} waiting ${rejected}`);
});
