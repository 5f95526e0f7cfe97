import assert from "node:assert/strict";
import { PassThrough } from "node:stream";
import { test } from "node:test";
import { ApiError } from "../../../api/errors.ts";
import { codecs } from "../../../wire/codecs.ts";
import { jsonMessageOf } from "../../../wire/json-fields.ts";
import { services } from "../../../wire/services.ts";
import { RequestBudget } from "./request-budget.ts";
import { type MessageLimits, messagesOf } from "./request-messages.ts";

const type = jsonMessageOf(services.lease.leaseKeepAlive.requestType);

function reading({ isRequired = false, ...changes }: Partial<MessageLimits> & { isRequired?: boolean } = {}) {
  const body = new PassThrough();
  const limits = {
    jsonBytesMax: 100_000,
    ioTimeoutMs: 60_000,
    budget: new RequestBudget(1_000_000),
    ...changes,
  };
  const messages = messagesOf(body, type, limits, { isRequired });
  const next = async (): Promise<bigint | undefined> => {
    const { value, done } = await messages.next();
    return done === true ? undefined : codecs.LeaseKeepAliveRequest.decode(value).ID;
  };
  return { body, messages, next };
}

function code(wanted: string) {
  return (error: unknown): boolean => error instanceof ApiError && error.code === wanted;
}

test("messages are yielded one by one, regardless of how the body is split", async () => {
  const { body, next } = reading();
  body.write(` {"ID":1}{"ID":`);
  assert.equal(await next(), 1n);
  const second = next();
  for (const piece of [`"`, "2", `"`, "}", "\n\n"]) body.write(piece);
  assert.equal(await second, 2n);
  body.end("{}");
  assert.equal(await next(), 0n);
  assert.equal(await next(), undefined);
});

test("partially received messages of all request bodies share one memory budget", async () => {
  const budget = new RequestBudget(20_000);
  const hoarder = reading({ budget });
  hoarder.body.write(`{"bogus":"${"x".repeat(8_000)}`);
  const hoarded = hoarder.next();
  await new Promise(setImmediate);
  const whole = reading({ budget });
  whole.body.write(`{"bogus":"${"x".repeat(8_000)}","ID":3}`);
  assert.equal(await whole.next(), 3n, "a message that comes in one piece is not held");
  const cut = reading({ budget });
  cut.body.write(`{"bogus":"${"x".repeat(15_000)}`);
  await assert.rejects(cut.next(), code("ResourceExhausted"));
  hoarder.body.write(`","ID":4}`);
  assert.equal(await hoarded, 4n);
  const later = reading({ budget });
  later.body.write(`{"bogus":"${"x".repeat(9_000)}`);
  const waiting = later.next();
  await new Promise(setImmediate);
  later.body.end(`"}`);
  assert.equal(await waiting, 0n, "the budget is free again");
  assert.ok(budget.open(() => {}).take(20_000));
});

test("a stalled partial message is evicted only when another message needs its memory", async () => {
  let nowMs = 0;
  const budget = new RequestBudget(20_000, () => nowMs);
  const begun = async (bytes: number) => {
    const { body, next } = reading({ budget });
    body.write(`{"bogus":"${"x".repeat(bytes)}`);
    const outcome = next().catch((error: ApiError) => error.code);
    await new Promise(setImmediate);
    return { outcome, finish: () => body.write(`","ID":1}`) };
  };
  const [oldest, old] = [await begun(15_000), await begun(1_000)];
  nowMs = 5_000;
  const other = await begun(5_000);
  assert.equal(await oldest.outcome, "ResourceExhausted");
  for (const { finish, outcome } of [other, old]) {
    finish();
    assert.equal(await outcome, 1n);
  }
  assert.ok(budget.open(() => {}).take(20_000));
});

test("a message above the size limit is rejected before it is complete", async () => {
  const { body, next } = reading({ jsonBytesMax: 1000 });
  body.write(`{"bogus":"${"x".repeat(2000)}`);
  await assert.rejects(next(), code("ResourceExhausted"));
});

test("an incomplete message or a missing required first message causes a timeout, but an idle stream does not time out", async () => {
  const ioTimeoutMs = 50;
  const begun = reading({ ioTimeoutMs });
  begun.body.write(`{"ID":1}{"ID"`);
  assert.equal(await begun.next(), 1n);
  await assert.rejects(begun.next(), code("DeadlineExceeded"));
  await assert.rejects(reading({ ioTimeoutMs, isRequired: true }).next(), code("DeadlineExceeded"));
  const silent = reading({ ioTimeoutMs });
  const first = silent.next();
  await new Promise((resolve) => setTimeout(resolve, 3 * ioTimeoutMs));
  silent.body.write(`{"ID":5}`);
  assert.equal(await first, 5n, "a stream may be silent between messages");
});
