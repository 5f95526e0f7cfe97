// Simulates TLS: kubelets that mount Secrets and update them with a delay, members that verify each other with the files that
// they have, and clients that reload their Secrets periodically.
import { must } from "../../../node/common/lib.ts";
import type { Endpoint } from "../../member/port.ts";
import type { SecretFact } from "../../model/certificates.ts";
import { type Secret, secretFactOf } from "../tls/secrets.ts";
import type { MemoryApi, StoredObject } from "./memory-api.ts";
import { Violation } from "./violation.ts";

/** The longest time that a kubelet's sync period and cache delay an update. */
const projectionMs = 120_000;

interface Projected {
  readonly fact: SecretFact;
  readonly version: string;
  /** When the Secret was written with other content than the mounted files. */
  differsSinceMs?: number;
}

export class Certificates {
  /** The CA Secrets that were rewritten because they were damaged. */
  readonly #replacedCas = new Set<string>();
  /** Pairs of certificates whose newer holder did not know the older CA. A backup of that CA does not reconnect them. */
  readonly #forgotten = new Set<string>();
  readonly #api: MemoryApi;
  /** Keyed by Pod UID and plane. */
  readonly #files = new Map<string, Projected>();
  /** The files of the clients, by the name of their Secret. */
  readonly #clients = new Map<string, { readonly fact: SecretFact; readonly readAtMs: number }>();
  /** How often a client reloads its Secret. The default is just often enough for the CA overlap that the tests use. */
  clientReadsMs = 590_000;
  /** The UID that each Secret had first. */
  readonly #uids = new Map<string, string>();
  /** Trust is not checked until this time, because the test has broken it temporarily. */
  skipTrustChecksUntilMs = 0;
  /** The time of the previous tick, at which all writes since then were made. One tick can span many minutes. */
  #tickedAtMs = 0;
  /** Whether the cluster's binding had a password when it last existed. */
  #hasLogin = false;

  constructor(api: MemoryApi) {
    this.#api = api;
  }

  /** Returns false while a Secret is missing. The kubelet then waits and creates no container. */
  mount(pod: StoredObject, nowMs: number): boolean {
    return secretsOf(pod).every(({ plane, name }) =>
      this.#project(`${pod.metadata.uid} ${plane}`, name, nowMs),
    );
  }

  #project(key: string, name: string, nowMs: number): boolean {
    const secret = this.#api.get("secrets", name) as Secret | undefined;
    const before = this.#files.get(key);
    if (secret === undefined) return before !== undefined;
    const version = must(secret.metadata.resourceVersion, "a stored object has a version");
    if (before === undefined) {
      this.#files.set(key, { fact: secretFactOf(secret), version });
    } else if (before.version !== version) {
      before.differsSinceMs ??= this.#tickedAtMs;
      // Each Pod gets a different delay.
      const lagMs = (key.length * 7_919 + key.charCodeAt(key.length - 6) * 104_729) % projectionMs;
      if (nowMs - before.differsSinceMs >= lagMs)
        this.#files.set(key, { fact: secretFactOf(secret), version });
    }
    return true;
  }

  /** Updates the running Pods' files, and checks that both sides of every connection trust each other. */
  tick(running: readonly StoredObject[], nowMs: number): void {
    for (const pod of running) this.mount(pod, nowMs);
    this.#tickedAtMs = nowMs;
    for (const { metadata } of this.#api.all("secrets"))
      if (!this.#uids.has(metadata.name)) this.#uids.set(metadata.name, metadata.uid);
    for (const secret of this.#api.all("secrets"))
      if (secret.metadata.name.endsWith("-ca") && secretFactOf(secret as Secret).isReplacement)
        this.#replacedCas.add(secret.metadata.name);
    if (nowMs < this.skipTrustChecksUntilMs) return;
    const of = (plane: string) =>
      running.flatMap((pod) => this.#files.get(`${pod.metadata.uid} ${plane}`)?.fact ?? []);
    const peers = of("peer");
    for (const one of peers) for (const other of peers) this.#connect("peer", one, other, nowMs);
    const servers = of("client");
    const operator = this.#api.get("secrets", "c-operator-tls") as Secret | undefined;
    const clients = [...(operator ? [secretFactOf(operator)] : []), ...this.#readByClients(nowMs)];
    for (const server of servers)
      for (const client of clients) this.#connect("client", client, server, nowMs);
  }

  #connect(plane: string, one: SecretFact, other: SecretFact, nowMs: number): void {
    const isCaLost = this.#wasDeleted(`c-${plane}-ca`) || this.#replacedCas.has(`c-${plane}-ca`);
    if (isCaLost && (this.#isCutOff(one, other) || this.#isCutOff(other, one))) return;
    mustTrust(one, other, nowMs);
    mustTrust(other, one, nowMs);
  }

  /**
   * Whether no operator could keep the two connected after the loss of their CA. The holder of a deleted Secret learns of a new CA
   * only with a certificate from it. So it fails with another such holder, and with newcomers if no Secret kept the old CA.
   */
  #isCutOff(one: SecretFact, other: SecretFact): boolean {
    const isNewer = (other.certificate?.notBeforeMs ?? 0) > (one.certificate?.notBeforeMs ?? 0);
    const pair = `${one.certificate?.fingerprint} ${other.certificate?.fingerprint}`;
    if (isNewer && !other.trusted.includes(one.signer ?? "")) this.#forgotten.add(pair);
    const isForgotten = this.#forgotten.has(pair);
    return this.#wasDeleted(one.name) && (this.#wasDeleted(other.name) || isForgotten);
  }

  /** A binding Secret counts as deleted if the Secret whose certificate it copies was. */
  #wasDeleted(name: string): boolean {
    const source = name.replace(/^c-binding$/, "c-client-tls").replace(/-user-binding$/, "-user-tls");
    return (
      this.#uids.has(source) && this.#uids.get(source) !== this.#api.get("secrets", source)?.metadata.uid
    );
  }

  /** Each Secret with a client certificate has a client, which keeps its files while the Secret is missing or invalid. */
  #readByClients(nowMs: number): readonly SecretFact[] {
    for (const secret of this.#api.all("secrets") as unknown as Secret[]) {
      const { name } = secret.metadata;
      if (!/^c-client-tls$|-user-tls$|-binding$/.test(name)) continue;
      if (name === "c-binding") this.#hasLogin = secret.data?.["password"] !== undefined;
      const isDue = nowMs - (this.#clients.get(name)?.readAtMs ?? 0) >= this.clientReadsMs;
      if (isDue && secretFactOf(secret).problem === undefined)
        this.#clients.set(name, { fact: secretFactOf(secret), readAtMs: nowMs });
    }
    // A binding that is lost together with its password cannot be written, so nothing can tell its client of a new CA.
    if (this.#hasLogin && ["c-root-login", "c-binding"].every((name) => !this.#api.get("secrets", name)))
      this.#clients.delete("c-binding");
    return [...this.#clients.values()].map(({ fact }) => fact);
  }

  /** Whether the endpoint's TLS settings match what the member serves. */
  admits(pod: StoredObject, { tls }: Endpoint): boolean {
    const hasTls = secretsOf(pod).some(({ plane }) => plane === "client");
    if (!hasTls || tls === undefined) return hasTls === (tls !== undefined);
    return tls.serverName === `${pod.metadata.name}.c-peer.default.svc`;
  }

  /** Called before a Pod is created. */
  checkPodCreation(pod: StoredObject): void {
    for (const { name } of secretsOf(pod)) {
      const secret = this.#api.get("secrets", name) as Secret | undefined;
      if (secret === undefined) throw new Violation(`${pod.metadata.name} is made before Secret ${name}`);
      const { problem } = secretFactOf(secret);
      if (problem !== undefined) throw new Violation(`${pod.metadata.name} is made with ${name}: ${problem}`);
    }
  }
}

function mustTrust(one: SecretFact, other: SecretFact, nowMs: number): void {
  const { certificate, signer = "" } = other;
  if (!one.trusted.includes(signer))
    throw new Violation(`the holder of ${one.name} does not trust that of ${other.name}`);
  if (certificate !== undefined && certificate.notAfterMs < nowMs) {
    throw new Violation(`the certificate of ${other.name} has ended`);
  }
}

function secretsOf(pod: StoredObject): readonly { readonly plane: string; readonly name: string }[] {
  const { volumes } = pod["spec"] as {
    volumes: { name: string; secret?: { secretName: string } }[];
  };
  return volumes.flatMap(({ name, secret }) =>
    secret === undefined || name === "jwt"
      ? []
      : [{ plane: name.replace(/-tls$/, ""), name: secret.secretName }],
  );
}

/** Puts back an earlier state of a Secret without its owner, as a restore from a backup does. */
export function restoreSecret(api: MemoryApi, { metadata, ...rest }: StoredObject): void {
  const { name, labels, annotations } = metadata;
  api.drop("secrets", name);
  const body = { ...rest, metadata: { name, labels, annotations } };
  void api.request({ method: "POST", path: "/api/v1/namespaces/default/secrets", body });
}
