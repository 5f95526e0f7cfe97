import assert from "node:assert/strict";
import { test } from "node:test";
import type { Answer, ClientConnection } from "../call.ts";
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
function rig(limits: Partial<BudgetLimits> = {}) {
  const clock = new TurnClock();
  const admission = admissionOf(clock, {
    poolBytes: 100 * mebibyte,
    loneBytesMax: 200 * mebibyte,
    ...limits,
  });
  const ask = (mebibytes: number, connection?: ClientConnection, requestBytes = 0): Request => {
    const call = new Request(connection);
    const attempt = (answer: Answer<void>): void =>
      answer.succeed(undefined, admission.admitWhole(call, mebibytes * mebibyte));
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
  /** Lets seconds pass, and returns the states of the requests. */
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
  return { admission, clock, ask, after };
}

const newConnection = () => ({ isOverloaded: false });

test("a large request is not overtaken by later ones that would fit", async () => {
  const { admission, clock, ask, after } = rig();
  const requests = [ask(40), ask(150), ask(10), ask(20)];
  assert.equal(await after(0, ...requests), "sending waiting waiting waiting");
  requests[0]?.finish();
  assert.equal(await after(0, ...requests), "done sending waiting waiting");
  requests[1]?.finish();
  assert.equal(await after(0, ...requests), "done done sending sending");
  for (const request of requests) request.finish();
  await after(1);
  assert.deepEqual([admission.budgets.encoded.bytes, clock.timers.size], [0, 0]);
});

test("small requests pass the queue through the reserve, without delaying it", async () => {
  const { ask, after } = rig({ reserveBytes: 8 * mebibyte });
  const requests = [ask(150), ask(160), ask(5), ask(5)];
  assert.equal(await after(0, ...requests), "sending waiting sending waiting");
  requests[0]?.finish();
  assert.equal(await after(0, ...requests), "done sending sending waiting");
});

test("a stalled response stays while nobody waits, and is evicted only as far as a waiting request needs", async () => {
  const { ask, after } = rig();
  const stalled = [ask(45), ask(45)];
  assert.equal(await after(100, ...stalled), "sending sending");
  assert.equal(await after(1, ...stalled, ask(30)), "evicted sending sending");
});

for (const [bytesPerSecond, expected] of [
  [0, "evicted sending"],
  [50_000, "evicted sending"],
  [250_000, "sending waiting"],
] as const) {
  test(`a client that reads ${bytesPerSecond} bytes a second of 90 MiB, and another that waits: ${expected}`, async () => {
    const { ask, after } = rig();
    const requests = [ask(90), ask(90)] as const;
    requests[0].readBytesPerSecond = bytesPerSecond;
    assert.equal(await after(4, ...requests), "sending waiting");
    assert.equal(await after(60, ...requests), expected);
  });
}

test("a connection with many requests fills half of the pool, and does not hold up other connections", async () => {
  const { ask, after } = rig();
  const connection = newConnection();
  const many = Array.from({ length: 4 }, () => ask(25, connection));
  assert.equal(await after(10, ...many, ask(40)), "sending sending waiting waiting sending");
});

test("connections take turns, so a request waits for one request of each connection before it", async () => {
  const { ask, after } = rig();
  const connection = newConnection();
  const requests = [ask(90), ask(90, connection), ask(90, connection), ask(90)];
  requests[0]?.finish();
  assert.equal(await after(0, ...requests), "done sending waiting waiting");
  requests[1]?.finish();
  assert.equal(await after(0, ...requests), "done done waiting sending");
});

test("a stalled response that blocks only its own connection is evicted later", async () => {
  const { ask, after } = rig();
  const connection = newConnection();
  const requests = [ask(90, connection), ask(1, connection)];
  assert.equal(await after(29, ...requests), "sending waiting");
  assert.equal(await after(1, ...requests), "evicted sending");
});

test("a canceled request leaves the queue, and its caller is told", async () => {
  const { ask, after } = rig();
  const requests = [ask(40), ask(150), ask(10)];
  requests[1]?.cancel();
  assert.equal(await after(0, ...requests), "sending etcdserver: request canceled sending");
});

test("the queue is bounded, and one connection can fill only half of it", async () => {
  const { ask, after } = rig();
  ask(100);
  const [one, two] = [newConnection(), newConnection()];
  const requests = [one, one, two, undefined].map((connection) => ask(1, connection, 16 * mebibyte));
  const rejected = "etcdserver: too many requests";
  assert.equal(await after(0, ...requests), `waiting ${rejected} waiting ${rejected}`);
});
