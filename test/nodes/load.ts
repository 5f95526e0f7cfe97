// A client that writes keys sequentially through any member that responds, and records which writes were acknowledged.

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
  /** For the first few failed writes: the time of the failure and the error of each attempt. */
  readonly failures: readonly string[];
  /** The longest time between two acknowledgements. */
  readonly longestGapMs: number;
  /** Acknowledged keys that the cluster does not have. */
  readonly missing: readonly string[];
}

/** A client's TLS credentials. The client verifies that a member's certificate is valid for `serverName`. */
export interface TlsCredentials {
  readonly caPem: string;
  readonly certPem: string;
  readonly keyPem: string;
  readonly serverName: string;
}

interface UnaryRequest {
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
  readonly #readTls: () => Promise<TlsCredentials | undefined>;
  /** Each load has a separate key prefix, so that the keys of an earlier load cannot hide a lost write. */
  readonly #prefix = `load/${loadsStarted++}/`;
  #credentials: TlsCredentials | undefined;
  /** In the order in which they were written. The times are Unix time. */
  readonly acknowledged: {
    readonly key: string;
    readonly sentMs: number;
    readonly acknowledgedMs: number;
  }[] = [];
  #knownEndpoints: readonly string[] = [];
  /** The index of the endpoint that the next request tries first. */
  #next = 0;
  readonly #clients = new Map<string, Client>();
  #retried = 0;
  #failed = 0;
  readonly #failures: string[] = [];
  /** The errors of the attempts of the current write. */
  #attempts: string[] = [];
  #longestGapMs = 0;
  #isStopping = false;
  #running: Promise<void> = Promise.resolve();

  private constructor(
    endpoints: () => Promise<readonly string[]>,
    tls: () => Promise<TlsCredentials | undefined>,
  ) {
    this.#endpoints = endpoints;
    this.#readTls = tls;
  }

  /** Connects in plaintext if there are no credentials. Both callbacks are polled, because their results change. */
  static async start(
    endpoints: () => Promise<readonly string[]>,
    tls: () => Promise<TlsCredentials | undefined> = async () => undefined,
  ): Promise<ClientLoad> {
    const load = new ClientLoad(endpoints, tls);
    load.#knownEndpoints = await endpoints();
    load.#credentials = await tls();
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
    this.#knownEndpoints = await this.#endpoints();
    const [key, rangeEnd] = [Buffer.from(this.#prefix), Buffer.from(this.#prefix.replace(/\/$/, "0"))];
    const request = toBinary(
      RangeRequestSchema,
      create(RangeRequestSchema, { key, rangeEnd, keysOnly: true }),
    );
    const response = await this.#sendToAnyMember("/etcdserverpb.KV/Range", request, 60_000);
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
      this.#knownEndpoints = await this.#endpoints().catch(() => this.#knownEndpoints);
      const tls = await this.#readTls().catch(() => this.#credentials);
      if (JSON.stringify(tls) === JSON.stringify(this.#credentials)) continue;
      this.#credentials = tls;
      // Requests in flight on the old connections still complete.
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
      const response = await this.#sendToAnyMember(
        "/etcdserverpb.KV/Put",
        toBinary(PutRequestSchema, request),
        writeTimeoutMs,
      );
      if (response === undefined) {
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
  async #sendToAnyMember(
    path: string,
    request: Uint8Array,
    timeoutMs: number,
  ): Promise<Uint8Array | undefined> {
    const deadlineMs = Date.now() + timeoutMs;
    const first = this.#next;
    let response: Uint8Array | undefined;
    for (let attempt = 0; response === undefined && Date.now() < deadlineMs; attempt++) {
      const index = (first + attempt) % Math.max(1, this.#knownEndpoints.length);
      const endpoint = this.#knownEndpoints[index];
      if (attempt === 1) this.#retried++;
      if (endpoint !== undefined) {
        const call = this.#send(endpoint, { path, request, deadlineMs }).then((result) => {
          if (response === undefined && result !== undefined) [response, this.#next] = [result, index];
        });
        await Promise.race([call, sleep(nextAttemptMs, undefined, { ref: false })]);
      }
      if (response === undefined) await sleep(50);
    }
    return response;
  }

  #send(endpoint: string, { path, request, deadlineMs }: UnaryRequest): Promise<Uint8Array | undefined> {
    const tls = this.#credentials;
    const client =
      this.#clients.get(endpoint) ??
      new Client(endpoint, credentialsOf(tls), {
        ...(tls === undefined ? {} : { "grpc.ssl_target_name_override": tls.serverName }),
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
        (error, response?: Uint8Array) => {
          if (error !== null) this.#attempts.push(`${endpoint} ${error.message}`);
          resolve(error === null ? response : undefined);
        },
      );
    });
  }
}

function credentialsOf(tls: TlsCredentials | undefined) {
  if (tls === undefined) return credentials.createInsecure();
  return credentials.createSsl(Buffer.from(tls.caPem), Buffer.from(tls.keyPem), Buffer.from(tls.certPem));
}
