// A gRPC client for the discovery service, with the few RPCs that a new member needs to bootstrap. This module and the
// gRPC client are loaded only when discovery is used.

import { getCACertificates } from "node:tls";
import {
  MemberClient,
  type MemberTls,
  type MethodOf,
  RequestError,
} from "../../common/etcd-client/member-client.ts";
import type { ServiceDiscovery } from "../../config/discovery-config.ts";
import { emptyBytes, prefixEnd, textOf, utf8 } from "../../lib/bytes.ts";
import { resolvableFirst } from "../../lib/net/lookup.ts";
import { codecs } from "../../wire/codecs.ts";
import { services } from "../../wire/services.ts";
import { DiscoveryError, type Registry, type RegistryEntry } from "./service-members.ts";

/** The minimum keepalive interval. gRPC servers close connections that ping more often. */
const keepaliveMsMin = 10_000;

export class RegistryClient implements Registry {
  readonly #config: ServiceDiscovery;
  readonly #clients = new Map<string, MemberClient>();
  /** The URLs of the clients, in the order in which they are tried. */
  #order: readonly string[] | undefined;
  /** The index of the endpoint that responded most recently. Each request tries it first. */
  #endpointIndex = 0;

  /** Throws an Error when a certificate cannot be read. */
  constructor(config: ServiceDiscovery) {
    this.#config = config;
    const keepalive = {
      timeMs: Math.max(config.keepaliveTimeMs, keepaliveMsMin),
      timeoutMs: config.keepaliveTimeoutMs,
    };
    for (const endpoint of config.endpoints) {
      const [, scheme = config.usesTls ? "https" : "http", address] =
        /^(?:(https?):\/\/)?([^/]+)/.exec(endpoint) ?? [];
      if (address === undefined) throw new Error(`--discovery-endpoints: "${endpoint}" is no endpoint`);
      // The default port of gRPC is 443 for both schemes.
      const url = `${scheme}://${address}${/:\d+$/.test(address) ? "" : ":443"}`;
      const tls = scheme === "https" ? tlsOptionsOf(config) : undefined;
      const access = { tls, keepalive, login: config.login, timeoutMs: config.dialTimeoutMs };
      this.#clients.set(url, new MemberClient(url, access));
    }
  }

  async get(key: string): Promise<string | undefined> {
    return (await this.#range(key))[0]?.value;
  }

  list(prefix: string): Promise<readonly RegistryEntry[]> {
    // The prefix ends in a letter, so it has a range end.
    return this.#range(prefix, prefixEnd(utf8(prefix)));
  }

  async put(key: string, value: string): Promise<void> {
    const request = codecs.PutRequest.create({ key: utf8(key), value: utf8(value) });
    await this.#call(services.kv.put, request);
  }

  close(): void {
    for (const client of this.#clients.values()) client.close();
  }

  async #range(key: string, rangeEnd = emptyBytes): Promise<readonly RegistryEntry[]> {
    const request = codecs.RangeRequest.create({ key: utf8(key), rangeEnd });
    const { kvs } = await this.#call(services.kv.range, request);
    return kvs.map((kv) => ({
      key: textOf(kv.key),
      value: textOf(kv.value),
      createRevision: kv.createRevision,
    }));
  }

  /** Tries the endpoints in order until one responds. */
  async #call<Request, Response>(method: MethodOf<Request, Response>, request: Request): Promise<Response> {
    this.#order ??= await resolvableFirst([...this.#clients.keys()]);
    for (let attempt = 1; ; attempt++) {
      try {
        const client = this.#clients.get(this.#order[this.#endpointIndex] as string) as MemberClient;
        return await client.call(method, request, this.#config.requestTimeoutMs);
      } catch (error) {
        if (!(error instanceof RequestError)) throw error;
        if (error.method === services.auth.authenticate.path && error.status === "INVALID_ARGUMENT")
          throw new DiscoveryError(`user "${this.#config.login?.name}": ${error.details}`);
        if (!["UNAVAILABLE", "DEADLINE_EXCEEDED", "UNAUTHENTICATED"].includes(error.status)) throw error;
        this.#endpointIndex = (this.#endpointIndex + 1) % this.#clients.size;
        if (attempt === this.#clients.size) throw error;
      }
    }
  }
}

function tlsOptionsOf({ caFile, certFile, keyFile, checksCertificate }: ServiceDiscovery): MemberTls {
  const system = caFile === "" ? getCACertificates("system") : [];
  return {
    caFile: caFile || undefined,
    ...(certFile !== "" && { certFile, keyFile }),
    flags: ["discovery-cacert", "discovery-cert", "discovery-key"],
    pem: { ca: system.length === 0 ? undefined : system },
    skipsVerification: !checksCertificate,
  };
}
