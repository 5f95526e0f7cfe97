// The agent's client for one member: it gets the member's status, a snapshot as a stream, and the hash at a revision.

import { type ChannelCredentials, Client, credentials, Metadata, type ServiceError } from "@grpc/grpc-js";
import { hexId } from "../lib/ids.ts";
import { readCertificates, secureContextOf } from "../lib/pem-files.ts";
import type { Codec } from "../wire/codec.ts";
import { codecs } from "../wire/codecs.ts";

export interface MemberTls {
  readonly caFile: string;
  /** The files of a client certificate and its key. Set both or neither. */
  readonly certFile: string | undefined;
  readonly keyFile: string | undefined;
}

/** The user and password to sign in with, for clusters with authentication. Hashes and snapshots are for the role root. */
export interface Login {
  readonly name: string;
  readonly password: string;
}

export interface MemberAccess {
  readonly tls: MemberTls | undefined;
  readonly login: Login | undefined;
}

export interface MemberStatus {
  readonly endpoint: string;
  readonly memberId: string;
  readonly clusterId: string;
  readonly isLeader: boolean;
  readonly hasLeader: boolean;
  readonly isLearner: boolean;
  readonly raftIndex: number;
}

export interface HashAnswer {
  readonly hash: number;
  /** The last compacted revision; -1 before the first compaction. */
  readonly compactRevision: number;
}

const askTimeoutMs = 10_000;
/** Hashes and snapshots take as long as the store is large. The caller's own deadline usually ends them first. */
const wholeStoreTimeoutMs = 24 * 3_600_000;
const notEnabled = "etcdserver: authentication is not enabled";
const path = (method: string) => `/etcdserverpb.${method}`;

export class MemberClient {
  readonly endpoint: string;
  readonly #client: Client;
  readonly #login: Login | undefined;
  /** The token, once the member has given one. It is empty while authentication is not enabled. */
  #signedIn: Metadata | undefined;

  /** `endpoint` is http(s)://HOST:PORT. Throws an Error for another form, and when a certificate cannot be read. */
  constructor(endpoint: string, { tls, login }: MemberAccess) {
    const match = /^(https?):\/\/([^/]+:\d+)$/.exec(endpoint);
    if (match === null)
      throw new Error(`invalid endpoint "${endpoint}": expected http://HOST:PORT or https://HOST:PORT`);
    const [, scheme, address] = match as unknown as [string, string, string];
    this.endpoint = endpoint;
    this.#login = login;
    this.#client = new Client(address, credentialsOf(scheme, tls), {
      "grpc.keepalive_time_ms": 30_000,
      "grpc.max_receive_message_length": 16 << 20,
    });
  }

  async status(): Promise<MemberStatus> {
    const request = codecs.StatusRequest.encode(codecs.StatusRequest.create());
    const status = await this.#call("Status", request, codecs.StatusResponse, askTimeoutMs);
    const memberId = status.header?.memberId ?? 0n;
    return {
      endpoint: this.endpoint,
      memberId: hexId(memberId),
      clusterId: hexId(status.header?.clusterId ?? 0n),
      isLeader: status.leader === memberId && memberId !== 0n,
      hasLeader: status.leader !== 0n,
      isLearner: status.isLearner,
      raftIndex: status.raftIndex,
    };
  }

  async hashKv(revision: number): Promise<HashAnswer> {
    const request = codecs.HashKVRequest.encode(codecs.HashKVRequest.create({ revision }));
    const answer = await this.#call("HashKV", request, codecs.HashKVResponse, wholeStoreTimeoutMs);
    const { hash, compactRevision } = answer;
    return { hash, compactRevision };
  }

  /** Returns the bytes of the file, followed by its checksum. Rejects with an Error when the stream breaks off. */
  async *snapshot(): AsyncGenerator<Uint8Array> {
    const request = codecs.SnapshotRequest.encode(codecs.SnapshotRequest.create());
    const { create, decode } = codecs.SnapshotResponse;
    const metadata = await this.#signIn();
    const stream = this.#client.makeServerStreamRequest(
      path("Maintenance/Snapshot"),
      () => Buffer.from(request),
      (bytes: Buffer) => decode(bytes),
      create(),
      metadata,
      { deadline: Date.now() + wholeStoreTimeoutMs },
    );
    try {
      for await (const piece of stream) yield (piece as { blob: Uint8Array }).blob;
    } catch (cause) {
      throw new Error(`the snapshot from ${this.endpoint} ended before it was complete: ${textOf(cause)}`, {
        cause,
      });
    } finally {
      stream.cancel();
    }
  }

  close(): void {
    this.#client.close();
  }

  async #call<T>(method: string, request: Uint8Array, codec: Codec<T, never>, timeoutMs: number): Promise<T> {
    const metadata = await this.#signIn();
    return this.#unary(`Maintenance/${method}`, { request, metadata }, codec, timeoutMs);
  }

  /** Signs in once. A member whose cluster has no authentication says so, and needs no token. */
  async #signIn(): Promise<Metadata> {
    if (this.#signedIn !== undefined) return this.#signedIn;
    const metadata = new Metadata();
    if (this.#login !== undefined) {
      const request = codecs.AuthenticateRequest.encode(this.#login);
      try {
        const sent = { request, metadata: new Metadata() };
        const { token } = await this.#unary(
          "Auth/Authenticate",
          sent,
          codecs.AuthenticateResponse,
          askTimeoutMs,
        );
        metadata.set("token", token);
      } catch (error) {
        if (textOf((error as Error).cause) !== notEnabled) throw error;
      }
    }
    this.#signedIn = metadata;
    return metadata;
  }

  #unary<T>(
    method: string,
    { request, metadata }: { readonly request: Uint8Array; readonly metadata: Metadata },
    codec: Codec<T, never>,
    timeoutMs: number,
  ): Promise<T> {
    return new Promise((resolve, reject) => {
      this.#client.makeUnaryRequest(
        path(method),
        (bytes: Buffer) => bytes,
        (bytes: Buffer) => codec.decode(bytes),
        Buffer.from(request),
        metadata,
        { deadline: Date.now() + timeoutMs },
        (error: ServiceError | null, answer?: T) => {
          if (error === null && answer !== undefined) resolve(answer);
          else {
            const [, name] = method.split("/");
            reject(new Error(`${name} at ${this.endpoint} failed: ${textOf(error)}`, { cause: error }));
          }
        },
      );
    });
  }
}

function credentialsOf(scheme: string, tls: MemberTls | undefined): ChannelCredentials {
  if (scheme === "http") return credentials.createInsecure();
  if ((tls?.certFile === undefined) !== (tls?.keyFile === undefined)) {
    throw new Error("--cert-file and --key-file must be set together");
  }
  const pair =
    tls?.certFile === undefined || tls.keyFile === undefined
      ? undefined
      : {
          certificate: { flag: "cert-file", path: tls.certFile },
          key: { flag: "key-file", path: tls.keyFile },
        };
  const ca = tls && readCertificates({ flag: "trusted-ca-file", path: tls.caFile });
  // As in Go, every certificate in the CA file is a trust anchor, also an intermediate without its root.
  return credentials.createFromSecureContext(secureContextOf(pair, { ca, allowPartialTrustChain: true }));
}

function textOf(error: unknown): string {
  const { details, message } = error as Partial<ServiceError>;
  return details || message || String(error);
}
