// The discovery service over gRPC: the few calls that a member without data needs of another cluster. Loaded only for
// discovery, with the gRPC client.

import { getCACertificates } from "node:tls";
import {
  type ChannelCredentials,
  Client,
  credentials,
  Metadata,
  type ServiceError,
  status,
} from "@grpc/grpc-js";
import type { ServiceDiscovery } from "../../config/discovery-config.ts";
import { textOf, utf8 } from "../../lib/bytes.ts";
import { readCertificates, secureContextOf } from "../../lib/pem-files.ts";
import type { Codec } from "../../wire/codec.ts";
import { codecs } from "../../wire/codecs.ts";
import { DiscoveryError, type Registered, type Registry } from "./service-members.ts";

/** Servers close connections that are pinged more often. */
const keepaliveMsMin = 10_000;
const notEnabled = "etcdserver: authentication is not enabled";

interface Request {
  readonly path: string;
  readonly bytes: Uint8Array;
  readonly timeoutMs: number;
}

export class RegistryClient implements Registry {
  readonly #config: ServiceDiscovery;
  readonly #clients: readonly Client[];
  /** The endpoint that answered last is asked first. */
  #current = 0;
  /** Undefined until the member has signed in. */
  #signedIn: Metadata | undefined;

  /** Throws an Error when a certificate cannot be read. */
  constructor(config: ServiceDiscovery) {
    this.#config = config;
    this.#clients = config.endpoints.map((endpoint) => {
      const [, scheme, address] = /^(?:(https?):\/\/)?([^/]+)/.exec(endpoint) ?? [];
      if (address === undefined) throw new Error(`--discovery-endpoints: "${endpoint}" is no endpoint`);
      const usesTls = scheme === undefined ? config.usesTls : scheme === "https";
      return new Client(address, usesTls ? tlsOf(config) : credentials.createInsecure(), {
        "grpc.keepalive_time_ms": Math.max(config.keepaliveTimeMs, keepaliveMsMin),
        "grpc.keepalive_timeout_ms": config.keepaliveTimeoutMs,
      });
    });
  }

  async get(key: string): Promise<string | undefined> {
    return (await this.#range(key, undefined))[0]?.value;
  }

  list(prefix: string): Promise<readonly Registered[]> {
    const end = utf8(prefix);
    // The prefix ends in a letter, so its last byte can grow.
    end[end.length - 1] = (end.at(-1) as number) + 1;
    return this.#range(prefix, end);
  }

  async put(key: string, value: string): Promise<void> {
    const request = codecs.PutRequest.create({ key: utf8(key), value: utf8(value) });
    await this.#call("KV/Put", codecs.PutRequest.encode(request), codecs.PutResponse);
  }

  close(): void {
    for (const client of this.#clients) client.close();
  }

  async #range(key: string, rangeEnd: Uint8Array | undefined): Promise<readonly Registered[]> {
    const request = codecs.RangeRequest.create({
      key: utf8(key),
      ...(rangeEnd === undefined ? {} : { rangeEnd }),
    });
    const { kvs } = await this.#call("KV/Range", codecs.RangeRequest.encode(request), codecs.RangeResponse);
    return kvs.map((kv) => ({
      key: textOf(kv.key),
      value: textOf(kv.value),
      createRevision: kv.createRevision,
    }));
  }

  /** Asks one endpoint after the other until one answers. */
  async #call<T>(method: string, bytes: Uint8Array, codec: Codec<T, never>): Promise<T> {
    let lastError: unknown;
    for (let tried = 0; tried < this.#clients.length; tried++) {
      try {
        this.#signedIn ??= await this.#signIn();
        return await this.#unary({ path: method, bytes, timeoutMs: this.#config.requestTimeoutMs }, codec);
      } catch (error) {
        const { code } = error as Partial<ServiceError>;
        // A token is worth nothing once the member that gave it has started again.
        if (code === status.UNAUTHENTICATED) this.#signedIn = undefined;
        else if (code !== status.UNAVAILABLE && code !== status.DEADLINE_EXCEEDED) throw error;
        lastError = error;
        this.#current = (this.#current + 1) % this.#clients.length;
      }
    }
    throw lastError;
  }

  async #signIn(): Promise<Metadata> {
    const metadata = new Metadata();
    const { login, dialTimeoutMs } = this.#config;
    if (login === undefined) return metadata;
    const request = {
      path: "Auth/Authenticate",
      bytes: codecs.AuthenticateRequest.encode(login),
      timeoutMs: dialTimeoutMs,
    };
    try {
      metadata.set("token", (await this.#unary(request, codecs.AuthenticateResponse)).token);
    } catch (error) {
      const { code, details = "" } = error as Partial<ServiceError>;
      if (code === status.INVALID_ARGUMENT) throw new DiscoveryError(`user "${login.name}": ${details}`);
      if (details !== notEnabled) throw error;
    }
    return metadata;
  }

  #unary<T>({ path, bytes, timeoutMs }: Request, codec: Codec<T, never>): Promise<T> {
    return new Promise((resolve, reject) => {
      const client = this.#clients[this.#current] as Client;
      client.makeUnaryRequest(
        `/etcdserverpb.${path}`,
        (request: Uint8Array) => Buffer.from(request),
        (answer: Buffer) => codec.decode(answer),
        bytes,
        this.#signedIn ?? new Metadata(),
        { deadline: Date.now() + timeoutMs },
        (error: ServiceError | null, answer?: T) =>
          error === null && answer !== undefined ? resolve(answer) : reject(error),
      );
    });
  }
}

function tlsOf({ caFile, certFile, keyFile, checksCertificate }: ServiceDiscovery): ChannelCredentials {
  const pair = {
    certificate: { flag: "discovery-cert", path: certFile },
    key: { flag: "discovery-key", path: keyFile },
  };
  const ca =
    caFile === ""
      ? getCACertificates("system")
      : readCertificates({ flag: "discovery-cacert", path: caFile });
  const context = secureContextOf(certFile === "" ? undefined : pair, {
    ca: ca.length === 0 ? undefined : ca,
    // As in Go, every certificate in the CA file is a trust anchor, also an intermediate without its root.
    allowPartialTrustChain: true,
  });
  return credentials.createFromSecureContext(context, { rejectUnauthorized: checksCertificate });
}
