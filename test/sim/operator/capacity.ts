// Judges by the simulated world alone whether a lack of capacity excuses a cluster that stays broken. It tries the actions that the
// manual permits on the simulated scheduler and admission, and reads nothing that the operator reports.
//
// The operator may delete any Pod but that of a serving voter, or one that keeps a deleted PVC. It may stop a serving voter for a Pod
// that a readable quota admits in its place, but never for capacity on a node, nor after three new members have failed to join.

import { annotations, labels } from "../../../operator/api/group.ts";
import type { MemberSpec } from "../../../operator/api/member.ts";
import type { StoredObject } from "../../../operator/clusters/testing/memory-api.ts";
import { isInPool } from "../../../operator/clusters/testing/nodes.ts";
import { canonical } from "../../../operator/lib/canonical.ts";
import { volumeNameOf } from "../../../operator/model/names.ts";
import type { World } from "./world.ts";

type Pods = readonly StoredObject[];

export class Capacity {
  /** The names of the members that have ever voted. */
  readonly #voters = new Set<string>();
  /** The names of the members that the operator has deleted before they voted. */
  readonly #failedJoiners = new Set<string>();
  readonly #world: World;
  /** By template hash, the spec with which the operator first requested such a Pod. */
  readonly #specs = new Map<string, string>();

  constructor(world: World) {
    this.#world = world;
  }

  /** Called for each Pod that the operator requests. */
  noteRequest({ metadata }: StoredObject): void {
    const hash = metadata.annotations?.[annotations.templateHash] ?? "";
    if (!this.#specs.has(hash)) this.#specs.set(hash, this.#podSettings());
  }

  /** Called before each step of time. */
  noteVoters(): void {
    for (const { name } of this.#world.sim.voters) this.#voters.add(name);
  }

  /** Called for each EtcdLikeMember that the operator deletes. */
  noteDeletion(name: string): void {
    if (!this.#voters.has(name)) this.#failedJoiners.add(name);
  }

  /** Whether the user has changed the Pods' settings since this one was requested. */
  isOutdated({ metadata }: StoredObject): boolean {
    return this.#specs.get(metadata.annotations?.[annotations.templateHash] ?? "") !== this.#podSettings();
  }

  /** Returns a member's Pod for the current spec, as it is admitted. */
  wantedPod(): StoredObject {
    const { spec, sim } = this.#world;
    const { admission, forbidden } = sim.pods.nodes;
    const hasDefault = admission.defaultMib === undefined && !forbidden.has("limitranges");
    const { resources = hasDefault ? { requests: { memory: "256Mi" } } : {}, ...template } = spec.template;
    const metadata = {
      name: "",
      namespace: "",
      uid: "",
      annotations: { restartedAt: spec.restartedAt ?? "" },
    };
    return admission.mutated({
      kind: "Pod",
      metadata,
      spec: { ...template, containers: [{ name: "etcdlike", resources }] },
    });
  }

  /** Returns a permitted action that would bring the cluster closer to its spec, or undefined if none fits. */
  permittedAction(): string | undefined {
    const { sim, spec } = this.#world;
    const isRestoring = this.#founders().length > 0 && sim.api.all("etcdlikerestores").length > 0;
    if (isRestoring)
      return this.#fitsNew(1, this.#canReadQuotas() ? this.#stuck() : sim.pods.all) ? "restore" : undefined;
    if (!this.#isInService()) return this.#canFound() ? "start the founders" : undefined;
    if (!sim.hasQuorum) return this.#canRegainQuorum() ? "start a quorum of voters" : undefined;
    const serving = this.#serving();
    const isShort = serving.length < (spec.replicas || sim.voters.length);
    if (isShort) return this.#canAddVote() ? "start one more voter" : undefined;
    if (sim.voters.length > serving.length || (spec.replicas > 0 && serving.length > spec.replicas))
      return "remove a voter";
    const leaving = serving.filter((pod) => this.#mustLeave(pod));
    if (leaving.length > 0)
      return leaving.every((pod) => this.#canReplace(pod)) ? "replace a voter" : undefined;
    const outdated = serving.filter((pod) => this.isOutdated(pod));
    return outdated.every((pod) => this.#canUpdate(pod)) ? "update the members" : undefined;
  }

  #podSettings(): string {
    const { template, options, restartedAt, image, spread, auth, storage, tls } = this.#world.spec;
    return canonical({ template, options, restartedAt, image, spread, auth, size: storage.size, tls });
  }

  #canReadQuotas(): boolean {
    return !this.#world.sim.pods.nodes.forbidden.has("resourcequotas");
  }

  /** The members that form a cluster, and have no record of its ID yet. */
  #founders(): Pods {
    return this.#world.sim.api.all("etcdlikemembers").filter((one) => {
      const { role, clusterId } = one["spec"] as MemberSpec;
      return role === "Seed" && clusterId === undefined;
    });
  }

  #isInService(): boolean {
    return this.#founders().length === 0 && this.#world.sim.voters.length > 0;
  }

  #serving(): Pods {
    const { sim } = this.#world;
    const pods = sim.voters.flatMap(({ id, name }) =>
      sim.runs(id) ? (sim.api.get("pods", name) ?? []) : [],
    );
    return pods.filter(({ metadata }) => metadata.deletionTimestamp === undefined);
  }

  /** The Pods that no kubelet deletes. */
  #stuck(): Pods {
    const { pods } = this.#world.sim;
    return pods.all.filter((pod) => pods.isLost(pod));
  }

  /** The Pods that have to stay. */
  #kept(): Pods {
    const holders = this.#world.sim.pods.all.filter(
      (pod) => this.#pvcOf(pod.metadata.name)?.metadata.deletionTimestamp,
    );
    return [...new Set([...this.#serving(), ...this.#stuck(), ...holders])];
  }

  #pvcOf(member: string): StoredObject | undefined {
    return this.#world.sim.api.get("persistentvolumeclaims", volumeNameOf(member));
  }

  #isAdmitted(others: Pods): boolean {
    const { admission } = this.#world.sim.pods.nodes;
    const existing = this.#world.sim.pods.all;
    const counted = admission.counted("pods");
    const pod = this.wantedPod();
    const beside = others.filter((one) => counted.includes(one) || !existing.includes(one));
    return !admission.isDenied(pod) && admission.exceededBy("pods", pod, beside).length === 0;
  }

  /** Returns a Pod for the current spec on a node, if one is admitted and scheduled beside `others`. */
  #place(others: Pods, pvc?: StoredObject): StoredObject | undefined {
    const { nodes } = this.#world.sim.pods;
    const pod = this.wantedPod();
    const node = nodes.all.find((one) => nodes.obstacleOn(one, { pod, pvc, others }) === undefined);
    if (node === undefined || !this.#isAdmitted(others)) return undefined;
    return { ...pod, spec: { ...(pod["spec"] as object), nodeName: node.name } };
  }

  /**
   * Whether this many new members get PVCs and nodes. A member that does not vote gives up its PVC, unless that is quarantined or
   * held by a Pod on a lost node.
   */
  #fitsNew(count: number, kept: Pods): boolean {
    const { sim } = this.#world;
    const { admission } = sim.pods.nodes;
    const founders = this.#founders().map(({ metadata }) => metadata.name);
    // A restore deletes no PVC of the old members.
    const isOld = (member = "") =>
      founders.length > 0 ? !founders.includes(member) : sim.voters.some(({ name }) => name === member);
    const isHeld = (member = "") => this.#stuck().some(({ metadata }) => metadata.name === member);
    const isKept = ({ metadata: { labels: labelSet = {} } }: StoredObject) =>
      labelSet[labels.quarantined] !== undefined ||
      isOld(labelSet[labels.member]) ||
      isHeld(labelSet[labels.member]);
    const pvcCount = admission.counted("persistentvolumeclaims").filter(isKept).length;
    if (this.#world.spec.storage.storageClassName === "missing") return false;
    const others = [...kept];
    for (let i = 0; i < count; i++) {
      const pod = this.#place(others);
      if (pod === undefined) return false;
      others.push(pod);
    }
    return pvcCount + count <= (admission.quota.persistentvolumeclaims ?? Number.POSITIVE_INFINITY);
  }

  /** Returns how many of these members get a Pod on their own volume. */
  #countStartable(names: readonly string[]): number {
    const others = [...this.#kept()].filter(
      (pod) => !names.includes(pod.metadata.name) || this.#stuck().includes(pod),
    );
    let count = 0;
    for (const name of names) {
      const isStuck = others.some(({ metadata }) => metadata.name === name);
      const pod = isStuck ? undefined : this.#place(others, this.#pvcOf(name));
      if (pod === undefined) continue;
      others.push(pod);
      count++;
    }
    return count;
  }

  /** The voters that are down, and would serve if they had a Pod. */
  #intactVoters(): readonly string[] {
    const { sim, spec } = this.#world;
    return sim.voters
      .filter(
        (one) => !sim.runs(one.id) && sim.hasLastingCopy(one) && sim.diskOf(one.name)?.fault === undefined,
      )
      .map(({ name }) => name)
      .filter((name) => !spec.fencedMembers?.includes(name));
  }

  #canFound(): boolean {
    const { sim, spec } = this.#world;
    const names = this.#founders().map(({ metadata }) => metadata.name);
    const usable = names.filter(
      (name) =>
        this.#pvcOf(name) !== undefined &&
        !this.#pvcOf(name)?.metadata.deletionTimestamp &&
        !sim.diskOf(name)?.fault,
    );
    if (names.length === 0) return this.#fitsNew(spec.replicas, this.#stuck());
    return usable.length === names.length && this.#countStartable(usable) > names.length / 2;
  }

  #canRegainQuorum(): boolean {
    return (
      this.#serving().length + this.#countStartable(this.#intactVoters()) > this.#world.sim.voters.length / 2
    );
  }

  #canAddVote(): boolean {
    const { sim, spec } = this.#world;
    // A single voter never grows to two, because either failure would then cost the quorum.
    const count = sim.voters.length === 1 && spec.replicas > 2 ? 2 : 1;
    return this.#countStartable(this.#intactVoters()) > 0 || this.#fitsNew(count, this.#kept());
  }

  #mustLeave(pod: StoredObject): boolean {
    const { sim, spec } = this.#world;
    const { name } = pod.metadata;
    const pvc = this.#pvcOf(name);
    const isDeleted = [pvc, sim.api.get("etcdlikemembers", name)].some(
      (one) => one?.metadata.deletionTimestamp,
    );
    const { storageClassName } = (pvc?.["spec"] ?? {}) as { storageClassName?: string };
    const hasOtherClass = (spec.storage.storageClassName ?? storageClassName) !== storageClassName;
    const isMisplaced = this.isOutdated(pod) && !this.canReturn(pod);
    return isDeleted || (spec.updateStrategy.type !== "OnDelete" && (hasOtherClass || isMisplaced));
  }

  /** Whether the Pod's node would take its next Pod, as far as its labels and a cordon go. */
  canReturn(pod: StoredObject): boolean {
    const node = this.#world.sim.pods.nodes.nodeOf(pod);
    return node === undefined || (node.isCordoned !== true && isInPool(node, this.wantedPod()));
  }

  #canReplace(old: StoredObject): boolean {
    const kept = this.#kept();
    if (this.#fitsNew(1, kept)) return true;
    const isQuotaFull = !this.#isAdmitted(kept) && this.#canReadQuotas();
    const mayStop = this.#world.sim.voters.length >= 3 && this.canReturn(old) && this.#failedJoiners.size < 3;
    return (
      isQuotaFull &&
      mayStop &&
      !this.#world.sim.pods.nodes.hasUnscheduledPods &&
      this.#fitsNew(
        1,
        kept.filter((one) => one !== old),
      )
    );
  }

  #canUpdate(old: StoredObject): boolean {
    const kept = this.#kept();
    return this.#isAdmitted(this.#canReadQuotas() ? kept.filter((one) => one !== old) : kept);
  }
}
