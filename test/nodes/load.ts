// A client that writes one key after the other through whichever member answers, and knows what was acknowledged.

import { setTimeout as sleep } from "node:timers/promises";
import { create, fromBinary, toBinary } from "@bufbuild/protobuf";
import { Client, credentials } from "@grpc/grpc-js";
import {
  PutRequestSchema,
  RangeRequestSchema,
  RangeResponseSchema,
} from "../../proto/gen/etcdserverpb/rpc_pb.ts";

export interface LoadReport {
  readonly acknowledged: number;
  /** Writes that needed more than one attempt. */
  readonly retried: number;
  /** Writes not acknowledged within five seconds of attempts. */
  readonly failed: number;
  /** When the first of these were given up, and what each attempt came to. */
  readonly failures: readonly string[];
  /** Between two acknowledgements. */
  readonly longestGapMs: number;
  /** Acknowledged keys that are not there. */
  readonly missing: readonly string[];
}

/** How it speaks to members whose clients use TLS; it verifies that they carry `serverName`. */
export interface Access {
  readonly caPem: string;
  readonly certPem: string;
  readonly keyPem: string;
  readonly serverName: string;
}

interface Call {
  readonly path: string;
  readonly request: Uint8Array;
  /** In Unix time. */
  readonly deadlineMs: number;
}

const writeTimeoutMs = 5_000;
const nextAttemptMs = 1_000;
const pauseMs = 100;
const failuresMax = 3;

let loadsStarted = 0;

export class ClientLoad {
  readonly #endpoints: () => Promise<readonly string[]>;
  readonly #access: () => Promise<Access | undefined>;
  /** Each load has keys of its own, so that those of an earlier one cannot hide a lost write. */
  readonly #prefix = `load/${loadsStarted++}/`;
  #used: Access | undefined;
  /** In the order in which they were written. The times are Unix time. */
  readonly acknowledged: {
    readonly key: string;
    readonly sentMs: number;
    readonly acknowledgedMs: number;
  }[] = [];
  #known: readonly string[] = [];
  /** Where in that list the next call begins. */
  #next = 0;
  readonly #clients = new Map<string, Client>();
  #retried = 0;
  #failed = 0;
  readonly #failures: string[] = [];
  /** What the attempts at the write under way came to. */
  #attempts: string[] = [];
  #longestGapMs = 0;
  #isStopping = false;
  #running: Promise<void> = Promise.resolve();

  private constructor(
    endpoints: () => Promise<readonly string[]>,
    access: () => Promise<Access | undefined>,
  ) {
    this.#endpoints = endpoints;
    this.#access = access;
  }

  /** Without `access` in clear text; both are asked for again and again, as they change. */
  static async start(
    endpoints: () => Promise<readonly string[]>,
    access: () => Promise<Access | undefined> = async () => undefined,
  ): Promise<ClientLoad> {
    const load = new ClientLoad(endpoints, access);
    load.#known = await endpoints();
    load.#used = await access();
    load.#running = Promise.all([load.#write(), load.#refresh()]).then(() => {});
    return load;
  }

  async stop(): Promise<void> {
    this.#isStopping = true;
    await this.#running;
    for (const client of this.#clients.values()) client.close();
    this.#clients.clear();
  }

  /** Stops, and reads back what was acknowledged. Rejects when no member responds for a minute. */
  async verify(): Promise<LoadReport> {
    this.#isStopping = true;
    await this.#running;
    this.#known = await this.#endpoints();
    const [key, rangeEnd] = [Buffer.from(this.#prefix), Buffer.from(this.#prefix.replace(/\/$/, "0"))];
    const request = toBinary(
      RangeRequestSchema,
      create(RangeRequestSchema, { key, rangeEnd, keysOnly: true }),
    );
    const response = await this.#somehow("/etcdserverpb.KV/Range", request, 60_000);
    if (response === undefined) throw new Error(`no member served a read: ${this.#attempts.at(-1)}`);
    const stored = new Set(
      fromBinary(RangeResponseSchema, response).kvs.map((kv) => Buffer.from(kv.key).toString()),
    );
    const missing = this.acknowledged.map((write) => write.key).filter((one) => !stored.has(one));
    return {
      acknowledged: this.acknowledged.length,
      retried: this.#retried,
      failed: this.#failed,
      failures: this.#failures,
      longestGapMs: this.#longestGapMs,
      missing,
    };
  }

  async #refresh(): Promise<void> {
    while (!this.#isStopping) {
      await sleep(500);
      this.#known = await this.#endpoints().catch(() => this.#known);
      const access = await this.#access().catch(() => this.#used);
      if (JSON.stringify(access) === JSON.stringify(this.#used)) continue;
      this.#used = access;
      // Calls under way on the connections before are let finish.
      for (const client of this.#clients.values()) client.close();
      this.#clients.clear();
    }
  }

  async #write(): Promise<void> {
    let lastMs = performance.now();
    for (let i = 0; !this.#isStopping; i++) {
      const key = `${this.#prefix}${i}`;
      const request = create(PutRequestSchema, { key: Buffer.from(key), value: Buffer.from(String(i)) });
      this.#attempts = [];
      const sentMs = Date.now();
      const answer = await this.#somehow(
        "/etcdserverpb.KV/Put",
        toBinary(PutRequestSchema, request),
        writeTimeoutMs,
      );
      if (answer === undefined) {
        this.#failed++;
        const text = `${new Date().toISOString()}: ${this.#attempts.join(", ")}`;
        if (this.#failures.length < failuresMax) this.#failures.push(text);
      } else {
        this.acknowledged.push({ key, sentMs, acknowledgedMs: Date.now() });
        this.#longestGapMs = Math.max(this.#longestGapMs, performance.now() - lastMs);
        lastMs = performance.now();
      }
      await sleep(pauseMs);
    }
  }

  /**
   * Tries one member after the other, first the one that responded last. A slow attempt stays open while the next starts, so
   * that a busy machine does not look like an outage. Resolves to undefined when no member responded in time.
   */
  async #somehow(path: string, request: Uint8Array, timeoutMs: number): Promise<Uint8Array | undefined> {
    const deadlineMs = Date.now() + timeoutMs;
    const first = this.#next;
    let response: Uint8Array | undefined;
    for (let attempt = 0; response === undefined && Date.now() < deadlineMs; attempt++) {
      const index = (first + attempt) % Math.max(1, this.#known.length);
      const endpoint = this.#known[index];
      if (attempt === 1) this.#retried++;
      if (endpoint !== undefined) {
        const call = this.#call(endpoint, { path, request, deadlineMs }).then((result) => {
          if (response === undefined && result !== undefined) [response, this.#next] = [result, index];
        });
        await Promise.race([call, sleep(nextAttemptMs, undefined, { ref: false })]);
      }
      if (response === undefined) await sleep(50);
    }
    return response;
  }

  #call(endpoint: string, { path, request, deadlineMs }: Call): Promise<Uint8Array | undefined> {
    const access = this.#used;
    const client =
      this.#clients.get(endpoint) ??
      new Client(endpoint, credentialsOf(access), {
        ...(access === undefined ? {} : { "grpc.ssl_target_name_override": access.serverName }),
        "grpc.enable_retries": 0,
        "grpc.max_reconnect_backoff_ms": 500,
        "grpc.initial_reconnect_backoff_ms": 100,
      });
    this.#clients.set(endpoint, client);
    return new Promise((resolve) => {
      client.makeUnaryRequest(
        path,
        (bytes: Buffer) => bytes,
        (bytes: Buffer) => bytes as Uint8Array,
        Buffer.from(request),
        { deadline: deadlineMs },
        (error, answer?: Uint8Array) => {
          if (error !== null) this.#attempts.push(`${endpoint} ${error.message}`);
          resolve(error === null ? answer : undefined);
        },
      );
    });
  }
}

function credentialsOf(access: Access | undefined) {
  if (access === undefined) return credentials.createInsecure();
  return credentials.createSsl(
    Buffer.from(access.caPem),
    Buffer.from(access.keyPem),
    Buffer.from(access.certPem),
  );
}
