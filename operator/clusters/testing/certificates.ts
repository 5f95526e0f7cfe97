// Simulates TLS: kubelets that mount Secrets and update them with a delay, members that verify each other with the files that
// they have, and clients that reload their Secrets periodically. It never reads the operator's record of trusted CAs.
import { must } from "../../../node/common/lib.ts";
import type { ClusterStatus } from "../../api/cluster-status.ts";
import { labels } from "../../api/group.ts";
import type { Endpoint } from "../../member/port.ts";
import { type CaCertificate, isReplacement, type SecretFact } from "../../model/certificates.ts";
import { definedOf } from "../../model/defined.ts";
import { fingerprintsOf } from "../../model/trust.ts";
import { casOf, signerOf } from "../../pki/read.ts";
import { caFactOf, leafFactOf, type Secret, secretFactOf, textOf } from "../tls/secrets.ts";
import { containerOf, isReady } from "./kubelet.ts";
import type { MemoryApi, StoredObject } from "./memory-api.ts";
import { foreignCa, foreignFingerprint } from "./overwriter.ts";
import { Violation } from "./violation.ts";

/** The longest time that a kubelet's sync period and cache delay an update. */
const projectionMs = 120_000;

/** The longest delay after a change to the Pod's annotations, which makes its kubelet update all volumes. */
const podSyncMs = 15_000;

interface Projected {
  /** The files that the member reads. `cas` come from wherever its flags point. */
  readonly fact: SecretFact;
  readonly version: string;
  readonly annotated: string | undefined;
  /** The certificate with which the Pod started. */
  readonly first: string | undefined;
  /** When the files are updated, if their source has changed. */
  dueAtMs?: number;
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
  /** Whether a user has named the CA of overwriter.ts, so that it may be trusted. */
  isForeignCaAllowed = false;
  /** The Secrets that have held a certificate of that CA. */
  readonly #overwritten = new Set<string>();
  /** The UIDs of the Pods that had to enter the client Service, because no member that all clients trust could serve. */
  readonly #lastResorts = new Set<string>();
  /** All CAs that have been seen, by fingerprint. */
  readonly #cas = new Map(casOf(foreignCa.certPem).map((ca) => [ca.fingerprint, ca]));
  /** The Secrets from which a member has read its trusted CAs. */
  readonly #readForCas = new Set<string>();
  /** The last resourceVersion of users' Secrets that the operator could not keep up to date. */
  readonly #abandonedVersions = new Map<string, string>();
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
    return secretsOf(pod).every(({ plane, name }) => this.#project(pod, plane, name, nowMs));
  }

  /** Called while the Pod's node is down. A kubelet that starts again updates the Pod's volumes before it starts a container. */
  unmount(pod: StoredObject): void {
    for (const { plane } of secretsOf(pod)) {
      const files = this.#files.get(`${pod.metadata.uid} ${plane}`);
      if (files !== undefined) files.dueAtMs = 0;
    }
  }

  #project(pod: StoredObject, plane: string, name: string, nowMs: number): boolean {
    const key = `${pod.metadata.uid} ${plane}`;
    const secret = this.#api.get("secrets", name) as Secret | undefined;
    const before = this.#files.get(key);
    if (secret === undefined && before === undefined) return false;
    const version = secret?.metadata.resourceVersion ?? before?.version ?? "";
    const annotated = pod.metadata.annotations?.[`etcdlike.io/${plane}-ca-bundle`];
    if (!readsAnnotation(pod, plane)) this.#readForCas.add(name);
    if (before !== undefined) {
      // Each Pod gets a different delay.
      const lagMs = key.length * 7_919 + key.charCodeAt(key.length - 6) * 104_729;
      const dueAtMs = (delayMsMax: number) =>
        Math.min(before.dueAtMs ?? Infinity, this.#tickedAtMs + (lagMs % delayMsMax));
      if (before.version !== version) before.dueAtMs = dueAtMs(projectionMs);
      if (before.annotated !== annotated) before.dueAtMs = dueAtMs(podSyncMs);
      if (nowMs < (before.dueAtMs ?? Infinity)) return true;
    }
    const files = must(secret ? leafFactOf(secret) : before?.fact, "the Pod has files");
    const cas = readsAnnotation(pod, plane) ? casOf(annotated) : files.cas;
    const fact = { ...(secret ? this.#withSigner(secret) : files), cas };
    this.#files.set(key, { fact, version, annotated, first: before?.first ?? fact.certificate?.fingerprint });
    return true;
  }

  /** Finds the signer also if the Secret's ca.crt lacks it. */
  #withSigner(secret: Secret): SecretFact {
    const fact = leafFactOf(secret);
    for (const ca of fact.cas) this.#cas.set(ca.fingerprint, ca);
    const signer = fact.signer ?? signerOf(textOf(secret, "tls.crt"), [...this.#cas.values()]);
    if (signer === foreignFingerprint) this.#overwritten.add(fact.name);
    return { ...fact, ...definedOf({ signer }) };
  }

  /** Updates the running Pods' files, and checks that both sides of every connection trust each other. */
  tick(running: readonly StoredObject[], nowMs: number): void {
    for (const pod of running) this.mount(pod, nowMs);
    this.#tickedAtMs = nowMs;
    for (const { metadata } of this.#api.all("secrets")) this.#uids.getOrInsert(metadata.name, metadata.uid);
    for (const secret of this.#api.all("secrets"))
      if (secret.metadata.name.endsWith("-ca") && isReplacement(caFactOf(secret as Secret)))
        this.#replacedCas.add(secret.metadata.name);
    const filesOf = (pod: StoredObject, plane: string) => this.#files.get(`${pod.metadata.uid} ${plane}`);
    for (const pod of running)
      for (const plane of ["peer", "client"])
        this.#checkNotForeign(pod.metadata.name, filesOf(pod, plane)?.fact.cas ?? []);
    if (nowMs < this.skipTrustChecksUntilMs) return;
    const peers = running.flatMap((pod) => filesOf(pod, "peer")?.fact ?? []);
    for (const one of peers) for (const other of peers) this.#connect("peer", one, other, nowMs);
    const operator = this.#api.get("secrets", "c-operator-tls") as Secret | undefined;
    const clients = this.#readByClients(nowMs);
    for (const pod of running) {
      const { fact: server, first } = filesOf(pod, "client") ?? {};
      if (server === undefined) continue;
      if (operator) this.#connect("client", this.#withSigner(operator), server, nowMs);
      // Only a member that has started with a new CA's certificate, or has lost its own, may be unknown to clients.
      const isNewcomer = first === server.certificate?.fingerprint || this.#overwritten.has(server.name);
      if (isNewcomer && this.#isCaLost("client") && this.#isExcused(pod, running, clients)) continue;
      for (const client of clients) this.#connect("client", client, server, nowMs);
    }
  }

  /** Whether the Pod is outside the client Service, or had to enter it because the Service would be empty. */
  #isExcused(pod: StoredObject, running: readonly StoredObject[], clients: readonly SecretFact[]): boolean {
    const { uid } = pod.metadata;
    const isInService = ({ metadata }: StoredObject) =>
      metadata.labels?.[labels.role] === "voter" && metadata.deletionTimestamp === undefined;
    if (!isInService(pod)) this.#lastResorts.delete(uid);
    if (!isInService(pod) || this.#overwritten.has(`${pod.metadata.name}-client-tls`)) return true;
    const { operation } = (this.#api.get("etcdlikeclusters", "c")?.["status"] ?? {}) as ClusterStatus;
    const servesAll = (one: StoredObject) => {
      // The member may load a new certificate at any moment.
      const secret = this.#api.get("secrets", `${one.metadata.name}-client-tls`) as Secret | undefined;
      const mounted = this.#files.get(`${one.metadata.uid} client`)?.fact;
      const signers = [mounted, secret ? this.#withSigner(secret) : mounted].map(
        (fact) => fact?.signer ?? "",
      );
      const stays = one.metadata.name !== operation?.member || operation.type === "Add";
      return (
        isInService(one) &&
        isReady(one) &&
        stays &&
        clients.every(({ cas }) => signers.every((signer) => fingerprintsOf(cas).includes(signer)))
      );
    };
    if (!running.some(servesAll)) this.#lastResorts.add(uid);
    return this.#lastResorts.has(uid);
  }

  #checkNotForeign(who: string, cas: readonly CaCertificate[]): void {
    if (!this.isForeignCaAllowed && fingerprintsOf(cas).includes(foreignFingerprint))
      throw new Violation(`${who} trusts a foreign CA`);
  }

  /** Called before the operator writes a Secret. */
  checkSecretWrite(name: string, secret: Secret): void {
    const before = this.#api.get("secrets", name) as Secret | undefined;
    if (before !== undefined && this.#withSigner(before).signer === foreignFingerprint)
      this.#overwritten.add(name);
    this.#checkNotForeign(`the holder of ${name}`, casOf(textOf(secret, "ca.crt")));
    if (
      !this.isForeignCaAllowed &&
      signerOf(textOf(secret, "tls.crt"), casOf(foreignCa.certPem)) !== undefined
    )
      throw new Violation(`${name} gets a certificate of a foreign CA`);
  }

  #isCaLost(plane: string): boolean {
    return this.#wasDeleted(`c-${plane}-ca`) || this.#replacedCas.has(`c-${plane}-ca`);
  }

  #connect(plane: string, one: SecretFact, other: SecretFact, nowMs: number): void {
    // No operator can keep a holder connected while it has the other controller's files.
    if (!this.isForeignCaAllowed && [one, other].some(({ signer }) => signer === foreignFingerprint)) return;
    if (this.#isCaLost(plane) && (this.#isCutOff(one, other) || this.#isCutOff(other, one))) return;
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
    if (isNewer && !fingerprintsOf(other.cas).includes(one.signer ?? "")) this.#forgotten.add(pair);
    const isForgotten = this.#forgotten.has(pair);
    const isOverwritten = ({ name }: SecretFact) => this.#overwritten.has(sourceOf(name));
    const hasLostFiles = (fact: SecretFact) => this.#wasDeleted(fact.name) || isOverwritten(fact);
    // A member that reads the CAs from its Pod's annotation learns of a new one without its Secret.
    const isUninformed = [one, other].some((fact) => isOverwritten(fact) || this.#readForCas.has(fact.name));
    return hasLostFiles(one) && ((hasLostFiles(other) && isUninformed) || isForgotten);
  }

  /** A binding Secret counts as deleted if the Secret whose certificate it copies was. */
  #wasDeleted(name: string): boolean {
    const source = sourceOf(name);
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
      const isForeign = this.#withSigner(secret).signer === foreignFingerprint && !this.isForeignCaAllowed;
      if (isDue && secretFactOf(secret).problem === undefined && !isForeign)
        this.#clients.set(name, { fact: secretFactOf(secret), readAtMs: nowMs });
    }
    // A binding that is lost together with its password cannot be written, so nothing can tell its client of a new CA.
    if (this.#hasLogin && ["c-root-login", "c-binding"].every((name) => !this.#api.get("secrets", name)))
      this.#clients.delete("c-binding");
    this.#dropUnmanagedUsers();
    return [...this.#clients.values()].map(({ fact }) => fact);
  }

  /** A recreated cluster that has lost root's password cannot tell which users it manages, so it writes none of their Secrets. */
  #dropUnmanagedUsers(): void {
    const { accounts } = (this.#api.get("etcdlikeclusters", "c")?.["status"] ?? {}) as ClusterStatus;
    const isLockedOut = this.#api.get("secrets", "c-root-login") === undefined;
    for (const name of this.#clients.keys()) {
      const [, user] = /^(.*)-user-(tls|binding)$/.exec(name) ?? [];
      const version = this.#api.get("secrets", name)?.metadata.resourceVersion ?? "";
      if (user !== undefined && isLockedOut && !accounts?.users.some((one) => one.name === user))
        this.#abandonedVersions.set(name, version);
      if (this.#abandonedVersions.get(name) === version) this.#clients.delete(name);
    }
  }

  /** Whether the endpoint's TLS settings match what the member serves. */
  admits(pod: StoredObject, { tls }: Endpoint): boolean {
    this.#checkNotForeign("the operator", casOf(tls?.caPem));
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

function sourceOf(name: string): string {
  return name.replace(/^c-binding$/, "c-client-tls").replace(/-user-binding$/, "-user-tls");
}

/** Whether the member's flags point to the CAs in the Pod's annotation, and not to those in its Secret. */
function readsAnnotation(pod: StoredObject, plane: string): boolean {
  return containerOf(pod)?.args?.some((arg) => arg.endsWith(`=/etc/etcdlike-${plane}-ca/ca.crt`)) === true;
}

function mustTrust(one: SecretFact, other: SecretFact, nowMs: number): void {
  const { certificate, signer = "" } = other;
  if (!fingerprintsOf(one.cas).includes(signer))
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
