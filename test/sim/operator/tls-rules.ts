// The rules about Secrets that need the history of a run. Like the simulated members, which check whom they trust
// (operator/clusters/testing/certificates.ts), they do not read the operator's record.
import { labels } from "../../../operator/api/group.ts";
import { isReady } from "../../../operator/clusters/testing/kubelet.ts";
import { foreignCa } from "../../../operator/clusters/testing/overwriter.ts";
import { type Secret, textOf } from "../../../operator/clusters/tls/secrets.ts";
import { casOf, signerOf } from "../../../operator/pki/read.ts";
import type { World } from "./world.ts";

/** The operator corrects one Secret at most this often. */
const correctionIntervalMs = 10_000;
/** A member that is to start gets its certificate in this time, whatever happens to the CA. */
const issueMsMax = 60_000;

export class TlsRules {
  readonly #world: World;
  /** The Secrets that were overwritten since the operator last wrote them. */
  readonly overwritten = new Set<string>();
  /** By Secret, when it was last corrected, and by which operator process for which objects. */
  readonly #corrections = new Map<string, { readonly atMs: number; readonly by: string }>();
  /** By Secret, since when a member without a Pod has been waiting for it. */
  readonly #waitsSinceMs = new Map<string, number>();

  constructor(world: World) {
    this.#world = world;
  }

  /** Called before the operator creates or patches a Secret. */
  beforeWrite(name: string, resourceVersion: string | undefined): void {
    const { run, sim } = this.#world;
    this.#waitsSinceMs.delete(name);
    const { metadata } = sim.api.get("secrets", name) ?? {};
    if (resourceVersion === undefined || resourceVersion !== metadata?.resourceVersion) return;
    if (!this.overwritten.delete(name)) return;
    const by = `${run.holder} ${run.cluster().metadata.uid} ${metadata.uid}`;
    const last = this.#corrections.get(name);
    if (last?.by === by && sim.nowMs - last.atMs < correctionIntervalMs)
      throw new Error(`rule 4: the operator fights over Secret ${name} in a tight loop`);
    this.#corrections.set(name, { atMs: sim.nowMs, by });
  }

  afterReconciles(): void {
    const { run, sim, spec } = this.#world;
    if (spec.paused || run.condition("CertificatesReady")?.reason === "TrustUnknown") {
      this.#waitsSinceMs.clear();
      return;
    }
    const serving = sim.pods.all.filter(
      (pod) => isReady(pod) && pod.metadata.deletionTimestamp === undefined,
    );
    const roles = serving.map(({ metadata }) => metadata.labels?.[labels.role]);
    const isSeen = this.#world.cutOff.size === 0 && sim.hasQuorum;
    if (isSeen && roles.includes("standby") && !roles.includes("voter") && !this.#hasStartingVoter())
      throw new Error("rule 1: the client Service is empty although a voter is Ready");
    const lacking = sim.api
      .all("etcdlikemembers")
      .filter(
        ({ metadata }) => sim.api.get("pods", metadata.name) === undefined && !metadata.deletionTimestamp,
      )
      .flatMap(({ metadata }) => [`${metadata.name}-peer-tls`, `${metadata.name}-client-tls`])
      .filter((name) => this.#lacksCertificate(name));
    for (const name of this.#waitsSinceMs.keys())
      if (!lacking.includes(name)) this.#waitsSinceMs.delete(name);
    for (const name of lacking) {
      const sinceMs = this.#waitsSinceMs.get(name) ?? sim.nowMs;
      this.#waitsSinceMs.set(name, sinceMs);
      if (sim.nowMs - sinceMs > issueMsMax) throw new Error(`rule 2: a member waits for Secret ${name}`);
    }
  }

  /** Whether a Pod in the Service runs a member, and only its readiness probe is behind. */
  #hasStartingVoter(): boolean {
    const { sim } = this.#world;
    return sim.voters.some(
      ({ id, name }) => sim.runs(id) && sim.api.get("pods", name)?.metadata.labels?.[labels.role] === "voter",
    );
  }

  #lacksCertificate(name: string): boolean {
    const secret = this.#world.sim.api.get("secrets", name) as Secret | undefined;
    return (
      secret === undefined || signerOf(textOf(secret, "tls.crt"), casOf(foreignCa.certPem)) !== undefined
    );
  }
}
