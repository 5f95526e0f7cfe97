// Watchers over gRPC and JSON must receive a deletion that is too large for memory as one response, even if a
// compaction follows.

import assert from "node:assert/strict";
import { request } from "node:http";
import { type ClientHttp2Stream, connect } from "node:http2";
import type { Readable } from "node:stream";
import { type TestContext, test } from "node:test";
import { eventually } from "../../node/lib/testing/eventually.ts";
import { message } from "../../node/network/grpc/testing/raw-client.ts";
import { codecs } from "../../node/wire/codecs.ts";
import type { TestClient } from "../conformance/client.ts";
import { encode, type InputMessage, type Message } from "../conformance/messages.ts";
import { type Member, startMember } from "../tools/member.ts";
import { fill, wholeBulk } from "./support/bulk.ts";
import { clientOf, succeed } from "./support/kv.ts";

/** The events exceed the count limit of an in-memory response. With previous values they exceed its size limit too. */
const keyCount = 52_000;
const valueBytes = 400;

/** Collects the responses of a watch stream, as one summary string per complete response. */
abstract class Watch {
  readonly summaries: string[] = [];
  /** The bytes received so far of an incomplete response. */
  protected chunks: Buffer[] = [];
  /** The gRPC status of the stream, or "broken" if it ended without one. */
  end: string | undefined;
  #body: Readable | undefined;
  #pausesWithin = false;
  isPaused = false;

  protected read(body: Readable): void {
    this.#body = body;
    body.on("data", (chunk: Buffer) => {
      this.take(chunk);
      if (!this.#pausesWithin || this.chunks.length === 0) return;
      this.#pausesWithin = false;
      this.isPaused = true;
      body.pause();
    });
    body.on("error", () => {});
    body.on("close", () => {
      this.end ??= "broken";
    });
  }

  protected abstract take(chunk: Buffer): void;

  /** Stops reading as soon as a response has arrived in part. */
  pauseWithinResponse(): void {
    this.#pausesWithin = true;
  }

  resume(): void {
    this.#body?.resume();
  }

  async until(count: number): Promise<readonly string[]> {
    await eventually(() => this.summaries.length >= count || this.end !== undefined);
    return this.summaries;
  }
}

function summaryOf(response: {
  readonly created?: boolean;
  readonly canceled?: boolean;
  readonly fragment?: boolean;
  readonly previous: readonly unknown[];
}): string {
  if (response.created === true) return "created";
  if (response.canceled === true) return "canceled";
  const previousCount = response.previous.filter((kv) => kv !== undefined).length;
  return `${response.previous.length} events, ${previousCount} previous${response.fragment === true ? ", fragment" : ""}`;
}

class GrpcWatch extends Watch {
  readonly #stream: ClientHttp2Stream;
  #bytes = 0;

  constructor(t: TestContext, member: Member, create: InputMessage) {
    super();
    const session = connect(member.clientUrl).on("error", () => {});
    t.after(() => session.destroy());
    const fields = { ":method": "POST", ":path": "/etcdserverpb.Watch/Watch", te: "trailers" };
    this.#stream = session.request({ ...fields, "content-type": "application/grpc" });
    this.#stream.on("trailers", (trailers) => {
      this.end = String(trailers["grpc-status"]);
    });
    this.read(this.#stream);
    this.send({ create_request: { ...wholeBulk, ...create } });
  }

  send(request: InputMessage): void {
    this.#stream.write(message(encode("WatchRequest", request)));
  }

  protected take(chunk: Buffer): void {
    this.chunks.push(chunk);
    this.#bytes += chunk.length;
    while (this.#bytes >= 5) {
      const end = 5 + Buffer.concat(this.chunks.slice(0, 5), 5).readUInt32BE(1);
      if (this.#bytes < end) return;
      const all = Buffer.concat(this.chunks);
      const response = codecs.WatchResponse.decode(all.subarray(5, end));
      this.summaries.push(summaryOf({ ...response, previous: response.events.map(({ prevKv }) => prevKv) }));
      this.#bytes -= end;
      this.chunks = this.#bytes === 0 ? [] : [all.subarray(end)];
    }
  }
}

class JsonWatch extends Watch {
  constructor(t: TestContext, member: Member, create: InputMessage) {
    super();
    const range = { key: btoa(wholeBulk.key), range_end: btoa(wholeBulk.range_end) };
    const sent = request(`${member.clientUrl}/v3/watch`, { method: "POST" }, (body) => this.read(body));
    t.after(() => sent.destroy());
    sent.on("error", () => {}).end(JSON.stringify({ create_request: { ...range, ...create } }));
  }

  protected take(chunk: Buffer): void {
    const end = chunk.indexOf("\n");
    if (end < 0) {
      if (chunk.length > 0) this.chunks.push(chunk);
      return;
    }
    const { result, error } = JSON.parse(Buffer.concat([...this.chunks, chunk.subarray(0, end)]).toString());
    if (error !== undefined) {
      this.end = String(error.code);
      return;
    }
    const events: { readonly prev_kv?: unknown }[] = result.events ?? [];
    this.summaries.push(summaryOf({ ...result, previous: events.map((event) => event.prev_kv) }));
    this.chunks = [];
    this.take(chunk.subarray(end + 1));
  }
}

async function filledMember(t: TestContext): Promise<{ member: Member; client: TestClient }> {
  const member = await startMember(t, { kind: "etcdlike" });
  const client = clientOf(t, member, 120_000);
  await fill(client, keyCount, valueBytes);
  return { member, client };
}

function revisionOf(response: Message): bigint {
  return (response["header"] as Message)["revision"] as bigint;
}

const whole = `${keyCount} events, 0 previous`;
const wholeWithPrevious = `${keyCount} events, ${keyCount} previous`;
const onePut = "1 events, 0 previous";

test("every watcher gets a large deletion as one response, although a compaction follows immediately", async (t) => {
  const { member, client } = await filledMember(t);
  const watchesWith = (create: InputMessage) =>
    [GrpcWatch, JsonWatch].flatMap((Kind) =>
      [false, true].map((prev_kv) => ({ prev_kv, watch: new Kind(t, member, { ...create, prev_kv }) })),
    );
  const synced = watchesWith({});
  const fragmenting = new GrpcWatch(t, member, { fragment: true, prev_kv: true });
  for (const { watch } of [...synced, { watch: fragmenting }]) await watch.until(1);
  const start_revision = Number(revisionOf(await succeed(client, "DeleteRange", wholeBulk)));
  const catchingUp = watchesWith({ start_revision });
  for (const { watch } of catchingUp) watch.pauseWithinResponse();
  // An unsynced watcher is protected from compaction only once the member has started to read its revision.
  await Promise.all(
    catchingUp.map(async ({ watch }) => {
      await eventually(() => watch.isPaused);
      watch.resume();
    }),
  );
  const revision = revisionOf(await succeed(client, "Put", { key: "bulk/last", value: "v" }));
  await succeed(client, "Compact", { revision, physical: true });
  for (const { prev_kv, watch } of [...synced, ...catchingUp]) {
    assert.deepEqual(await watch.until(3), ["created", prev_kv ? wholeWithPrevious : whole, onePut]);
  }
  await eventually(() => fragmenting.summaries.at(-1) === onePut);
  const parts = fragmenting.summaries.slice(1, -1);
  assert.ok(parts.length > 1);
  assert.equal(
    parts.reduce((sum, part) => sum + Number(/(\d+) previous/.exec(part)?.[1]), 0),
    keyCount,
  );
});

test("a watcher that stops reading in the middle of a response does not block compaction or receive a partial revision", async (t) => {
  const { member, client } = await filledMember(t);
  const grpc = new GrpcWatch(t, member, { prev_kv: true });
  const json = new JsonWatch(t, member, { prev_kv: true });
  const canceling = new GrpcWatch(t, member, { prev_kv: true });
  for (const watch of [grpc, json, canceling]) {
    await watch.until(1);
    watch.pauseWithinResponse();
  }
  await succeed(client, "DeleteRange", wholeBulk);
  await eventually(() => grpc.isPaused && json.isPaused && canceling.isPaused);

  await t.test("a cancel request takes effect after the current response", async () => {
    canceling.send({ cancel_request: { watch_id: 0 } });
    canceling.resume();
    assert.deepEqual(await canceling.until(3), ["created", wholeWithPrevious, "canceled"]);
  });

  await t.test("the compaction finishes, and the paused streams end mid-response", async () => {
    const revision = revisionOf(await succeed(client, "Put", { key: "other", value: "v" }));
    await succeed(client, "Compact", { revision, physical: true });
    for (const watch of [grpc, json]) watch.resume();
    const unavailable = "14";
    assert.deepEqual([await grpc.until(2), grpc.end], [["created"], unavailable]);
    assert.deepEqual([await json.until(2), json.end], [["created"], "broken"]);
  });
});
