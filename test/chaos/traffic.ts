// Runs clients that write and read a few shared keys, and a watcher, on every member. All requests and responses are
// recorded for the checks.
import { setTimeout as delay } from "node:timers/promises";
import { must } from "../../node/lib/assert.ts";
import type { Random } from "../../node/lib/random.ts";
import { eventually } from "../../node/lib/testing/eventually.ts";
import { TestClient } from "../conformance/client.ts";
import type { InputMessage, Message } from "../conformance/messages.ts";
import type { TestMember } from "../e2e/support/clusters.ts";

export interface KeyValue {
  readonly key: string;
  readonly value: string;
}

export interface Operation {
  readonly startMs: number;
  /** Empty for a read. No value is written twice. */
  readonly writes: readonly KeyValue[];
  /** The key of a linearizable read. */
  readonly reads?: string;
  response?: {
    readonly endMs: number;
    readonly revision: number;
    /** The value that was read; undefined if the key does not exist. */
    readonly value?: string | undefined;
  };
}

/** The events that one watcher received, in order. */
export interface Watched {
  readonly member: string;
  readonly events: { readonly revision: number; readonly kv: KeyValue }[];
}

/** The recorded operations and watch events. */
export interface Recorded {
  readonly operations: readonly Operation[];
  readonly watched: readonly Watched[];
}

const clientsPerMember = 4;
const keyCount = 20;
const requestTimeoutMs = 3_000;
const catchUpTimeoutMs = 60_000;
/** The pause after a failed request, when the member is down or has no leader. */
const pauseMs = 20;
/** Bounds the number of operations that are kept in memory. */
const operationsMax = 500_000;
const allKeys = { key: Uint8Array.of(0), range_end: Uint8Array.of(0) };

export class Traffic {
  readonly operations: Operation[] = [];
  readonly watched: Watched[] = [];
  acknowledgedCount = 0;
  readonly #random: Random;
  readonly #valueBytes: number;
  readonly #clientLoops: Promise<void>[] = [];
  readonly #watchLoops: Promise<void>[] = [];
  readonly #failureCounts = new Map<TestMember, number>();
  /** An idle watch would otherwise only notice `stop` when it is renewed. */
  readonly #streams = new Set<{ cancel(): void }>();
  #isSending = true;
  #isWatching = true;

  /** Values are padded to `valueBytes`. */
  constructor(random: Random, valueBytes: number) {
    this.#random = random;
    this.#valueBytes = valueBytes;
  }

  /** Starts clients and a watcher on a member. */
  addMember(member: TestMember): void {
    const loops = this.#clientLoops;
    for (let i = 0; i < clientsPerMember; i++) loops.push(this.#runClient(member, loops.length));
    const watched: Watched = { member: member.name, events: [] };
    this.watched.push(watched);
    this.#watchLoops.push(this.#watch(member, watched));
  }

  /** Returns the number of operations that failed or timed out on this member. */
  failuresOf(member: TestMember): number {
    return this.#failureCounts.get(member) ?? 0;
  }

  /** Stops the clients, waits for the watchers of these members to catch up, and then stops the watchers. */
  async finish(running: readonly TestMember[]): Promise<void> {
    this.#isSending = false;
    await Promise.all(this.#clientLoops);
    const completed = this.operations.map(({ writes, response }) =>
      writes.length > 0 ? response : undefined,
    );
    const last = completed.reduce((newest, response) => Math.max(newest, response?.revision ?? 0), 0);
    for (const { member, events } of this.watched)
      if (running.some(({ name }) => name === member))
        await eventually(
          `the watcher of ${member} sees revision ${last}`,
          async () => (events.at(-1)?.revision ?? 0) >= last,
          catchUpTimeoutMs,
        );
    await this.stop();
  }

  async stop(): Promise<void> {
    this.#isSending = false;
    this.#isWatching = false;
    for (const stream of this.#streams) stream.cancel();
    await Promise.all([...this.#clientLoops, ...this.#watchLoops]);
  }

  async #runClient(member: TestMember, clientId: number): Promise<void> {
    const client = new TestClient(member.endpoint, requestTimeoutMs);
    for (let step = 0; this.#isSending && this.operations.length < operationsMax; step++) {
      const operation = this.#operation(`${clientId}/${step}`.padEnd(this.#valueBytes, "."));
      this.operations.push(operation);
      const outcome = await client.call(...requestOf(operation));
      if (!outcome.ok) {
        this.#failureCounts.set(member, this.failuresOf(member) + 1);
        await delay(pauseMs);
        continue;
      }
      this.acknowledgedCount++;
      operation.response = {
        endMs: performance.now(),
        revision: Number((outcome.response["header"] as Message)["revision"]),
        ...(operation.reads === undefined ? {} : { value: valueRead(outcome.response) }),
      };
    }
    client.close();
  }

  #operation(value: string): Operation {
    const startMs = performance.now();
    const key = () => `key ${this.#random.below(keyCount)}`;
    const kind = this.#random.below(10);
    if (kind < 4) return { startMs, writes: [], reads: key() };
    if (kind < 9) return { startMs, writes: [{ key: key(), value }] };
    const number = this.#random.below(keyCount);
    const second = (number + 1 + this.#random.below(keyCount - 1)) % keyCount;
    return {
      startMs,
      writes: [
        { key: `key ${number}`, value: `${value}/first` },
        { key: `key ${second}`, value: `${value}/second` },
      ],
    };
  }

  /** Resumes after the last event whenever the stream breaks. */
  async #watch(member: TestMember, { events }: Watched): Promise<void> {
    while (this.#isWatching) {
      const client = new TestClient(member.endpoint);
      const stream = client.watch();
      const startRevision = (events.at(-1)?.revision ?? 1) + 1;
      stream.send({ create_request: { ...allKeys, start_revision: startRevision } });
      this.#streams.add(stream);
      let read = 0;
      await stream.until((received) => {
        for (; read < received.length; read++) collect(must(received[read], "it was received"), events);
        return !this.#isWatching;
      }, watchRenewMs);
      this.#streams.delete(stream);
      stream.cancel();
      client.close();
      await delay(pauseMs);
    }
  }
}

/** Watches are reopened at this interval, because a stream to a partitioned member does not fail by itself. */
const watchRenewMs = 3_000;

function collect(response: Message, events: Watched["events"]): void {
  for (const event of (response["events"] ?? []) as readonly Message[]) {
    const kv = event["kv"] as Message;
    const pair = { key: textOf(kv["key"]), value: textOf(kv["value"]) };
    events.push({ revision: Number(kv["mod_revision"]), kv: pair });
  }
}

function requestOf({ writes, reads }: Operation): [string, InputMessage] {
  if (reads !== undefined) return ["Range", { key: reads }];
  const [first, second] = writes;
  if (first !== undefined && second === undefined) return ["Put", { ...first }];
  return ["Txn", { success: writes.map((kv) => ({ request_put: { ...kv } })) }];
}

function valueRead(response: Message): string | undefined {
  const kv = ((response["kvs"] ?? []) as readonly Message[])[0];
  return kv === undefined ? undefined : textOf(kv["value"]);
}

function textOf(bytes: unknown): string {
  return new TextDecoder().decode((bytes as Uint8Array | undefined) ?? new Uint8Array());
}
