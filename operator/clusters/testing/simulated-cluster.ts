// A simulated cluster for the operator: members that follow etcd's membership rules, on disks that can be wiped or damaged, in
// simulated Pods (pods.ts). It throws a Violation from any request that the operator must never send.

import { must } from "../../../node/common/lib.ts";
import type { ClusterStatus } from "../../api/cluster-status.ts";
import { annotations, labels } from "../../api/group.ts";
import {
  codes,
  type Defragmentation,
  type Endpoint,
  type Members,
  type ProbeResult,
} from "../../member/port.ts";
import type { ExitReason } from "../../model/exits.ts";
import { volumeNameOf } from "../../model/names.ts";
import type { MemberList, MemberListEntry } from "../../model/observation.ts";
import { Accounts } from "./accounts.ts";
import { Certificates } from "./certificates.ts";
import { checkStopped, FormerClusters } from "./former-clusters.ts";
import { containerOf, foundersOf, isFirst, peerUrlOf, variableOf } from "./kubelet.ts";
import {
  catchUpTicks,
  type Disk,
  dbInUseBytes,
  dbQuotaBytes,
  defragmentTicks,
  hasData,
  type Running,
  rejection,
  type Source,
} from "./member-model.ts";
import { MemoryApi, type StoredObject } from "./memory-api.ts";
import { Pods } from "./pods.ts";
import { Violation } from "./violation.ts";

export class SimulatedCluster
  implements Omit<Members, "readAuth" | "changeAuth" | "fenceWrites" | "hashAll" | "resolve">
{
  readonly api = new MemoryApi();
  readonly certificates = new Certificates(this.api);
  nowMs = 1_700_000_000_000;
  #tick = 0;
  /** Keyed by PVC UID. */
  readonly #disks = new Map<string, Disk>();
  #lastRestoreUid: string | undefined;
  /** Keyed by Pod UID. */
  readonly #running = new Map<string, Running>();
  readonly pods = new Pods(this.api, this.certificates, {
    start: (pod, pvcUid) => this.#start(pod, pvcUid),
    stop: (uid) => void this.#running.delete(uid),
    isRunning: (uid) => this.#running.has(uid),
    isServing: (uid) =>
      this.hasQuorum && this.voters.some(({ id }) => id === this.#running.get(uid)?.memberId),
    eraseDisk: (uid) => void this.#disks.delete(uid),
  });
  /** The etcdlike release that the members report, if any. */
  release: string | undefined;
  /** Whether the operator's connections reach the Pod with this name. */
  isReachable: (podName: string) => boolean = () => true;
  #formations = 0;
  /** Unlike `#formations`, it is never reset, so no two clusters have the same ID. */
  #clusterCount = 0;
  /** The --initial-cluster with which the cluster was formed. */
  #founders = "";
  acknowledgedWrites = 0;
  /** How many acknowledged writes the survivor of the last restore lacked. */
  lostWrites = 0;
  /** The number of first members that were restored from a snapshot. */
  restorations = 0;
  readonly #former = new FormerClusters();
  #clusterId = "";
  #entries: MemberListEntry[] = [];
  #leaderId = "";
  #ids = 0;
  /** As in etcd up to 3.6, no member can be added unless all voters are connected. */
  isStrict = false;
  /** Whether the members reject additions and removals, as they do while their connections are new. */
  rejectsChanges = false;
  /** The IDs of the members that raised NOSPACE. */
  readonly fullMembers = new Set<string>();
  /** The IDs of the members that raised CORRUPT. Each has a different KV hash. */
  readonly corruptMembers = new Set<string>();
  readonly accounts = new Accounts();
  beforeCall: (what: string) => void = () => {};
  readonly history: string[] = [];
  /** The migration source. Its members have no Pods, and are tracked by their addresses. */
  source: Source | undefined;

  constructor() {
    this.api.wallMs = () => this.nowMs;
  }

  get entries(): readonly MemberListEntry[] {
    return this.#entries;
  }

  /** Empty until a cluster is formed. */
  get clusterId(): string {
    return this.#clusterId;
  }

  get formations(): number {
    return this.#formations;
  }

  /** Adds a voter without the operator. The first one forms the cluster. */
  addForeign(entry: Omit<MemberListEntry, "id" | "isLearner">, address?: string): void {
    const id = this.#newId();
    if (this.#entries.length === 0) [this.#clusterId, this.#leaderId, this.#formations] = ["e7cd", id, 1];
    this.#entries = [...this.#entries, { ...entry, id, isLearner: false }];
    if (address !== undefined) this.#running.set(address, { memberId: id, startedTick: 0 });
  }

  /** How many more voters may fail. */
  get tolerance(): number {
    return this.voters.filter(({ id }) => this.runs(id)).length - Math.floor(this.voters.length / 2) - 1;
  }

  /** Called when the cluster was deleted, so that another may be formed while its members still run. */
  forgetCluster(): void {
    this.#formations = 0;
  }

  /** Advances time. Kubelets do their work, and an election is held if needed. */
  tick(seconds = 1): void {
    this.#tick++;
    this.nowMs += seconds * 1_000;
    this.pods.tick();
    this.source?.tick();
    this.#elect();
    if (this.hasQuorum) this.#commit();
    this.pods.probe();
    const running = this.pods.all.filter((pod) => this.#running.has(pod.metadata.uid));
    this.certificates.tick(running, this.nowMs);
  }

  /** A client writes once in each tick. Founders publish their client URLs, and every running member has the write. */
  #commit(): void {
    this.acknowledgedWrites++;
    for (const { disk, memberId } of this.#running.values())
      if (disk !== undefined && this.#entries.some(({ id }) => id === memberId))
        disk.writes = this.acknowledgedWrites;
    const publishes = ({ id, clientUrls }: MemberListEntry) => clientUrls?.length === 0 && this.runs(id);
    if (this.#entries.some(publishes))
      this.#entries = this.#entries.map((one) =>
        publishes(one) ? { ...one, clientUrls: [one.peerUrl] } : one,
      );
  }

  #start(pod: StoredObject, pvcUid: string): string | undefined {
    const disk = this.#disks.getOrInsert(pvcUid, { dbSizeBytes: 1_000_000 });
    const outcome = this.#boot(pod, disk);
    if (typeof outcome === "string") return outcome;
    this.#running.set(pod.metadata.uid, { ...outcome, disk, startedMs: this.nowMs });
    return undefined;
  }

  /** Simulates a member's start from its disk and configuration. Returns the running member or its exit reason. */
  #boot(pod: StoredObject, disk: Disk): Running | string {
    const annotated = pod.metadata.annotations ?? {};
    const resumed = this.#former.resume(disk, this.#status()?.clusterId);
    if (resumed !== undefined) [this.#clusterId, this.#entries] = [resumed.clusterId, resumed.entries];
    if (disk.fault !== undefined) return disk.fault;
    if (disk.memberId !== undefined) {
      const isMember = this.#entries.some((entry) => entry.id === disk.memberId);
      return isMember ? { memberId: disk.memberId, startedTick: this.#tick } : "REMOVED";
    }
    const peerUrl = peerUrlOf(pod);
    if (isFirst(pod) && annotated[annotations.initialCluster] !== this.#founders) this.#form(pod);
    const entry = this.#entries.find((one) => one.peerUrl === peerUrl);
    if (entry === undefined) return "not a member";
    if (isFirst(pod)) {
      // The same flags give the same IDs. Only a peer can tell a founder that it has lost its data.
      if (entry.clientUrls?.length !== 0 && this.#entries.some(({ id }) => this.runs(id))) return "DATA_LOST";
      if (this.pods.all.some(({ metadata }) => metadata.labels?.[labels.role] && !metadata.deletionTimestamp))
        throw new Violation(`${entry.name} forms the cluster again while it has clients`);
      disk.memberId = entry.id;
      if (this.#entries.length === 1) this.#leaderId = entry.id;
      return { memberId: entry.id, startedTick: this.#tick };
    }
    const urls = (annotated[annotations.initialCluster] ?? "").split(",").map((pair) => pair.split("=")[1]);
    const peers = this.#entries.filter((one) => one !== entry && urls.includes(one.peerUrl));
    if (!peers.some((one) => this.runs(one.id))) return "no member responds";
    if (entry.name !== "") return "DATA_LOST";
    const known = this.#entries.map((one) => one.peerUrl);
    if (urls.toSorted().join() !== known.toSorted().join()) return "the member count is unequal";
    disk.memberId = entry.id;
    this.#entries = this.#entries.map((one) =>
      one.id === entry.id ? { ...one, name: pod.metadata.name } : one,
    );
    return { memberId: entry.id, startedTick: this.#tick };
  }

  #form(pod: StoredObject): void {
    this.#formations++;
    const agent = containerOf(pod, "initContainers");
    const isRestored = agent !== undefined;
    if (isRestored) this.restorations++;
    if (isRestored) this.accounts.restore(variableOf(this.api, agent, "ETCDLIKE_ROOT_PASSWORD"));
    // Before a cluster ID is recorded, invariants.ts checks that the earlier founders could be discarded.
    const { clusterId, operation } = this.#status() ?? {};
    const areDiscarded = this.voters.every(({ name }) => this.api.get("etcdlikemembers", name) === undefined);
    if (this.#formations > 1 && !(clusterId === undefined && areDiscarded))
      this.#checkRestoreFormation(isRestored);
    const kept =
      operation?.survivor === undefined ? undefined : (this.diskOf(operation.survivor)?.writes ?? 0);
    // A retry does not count the writes of a restored founder that was lost, because the survivor never had them.
    if (operation?.runUid === undefined || operation.runUid !== this.#lastRestoreUid)
      this.lostWrites = this.acknowledgedWrites - (kept ?? this.acknowledgedWrites);
    this.#lastRestoreUid = operation?.runUid;
    this.#founders = pod.metadata.annotations?.[annotations.initialCluster] ?? "";
    this.#clusterId = (0xc000 + ++this.#clusterCount).toString(16);
    this.#entries = [...foundersOf(pod)].map(([name, peerUrl]) => ({
      id: this.#newId(),
      name,
      peerUrl,
      clientUrls: [],
      isLearner: false,
    }));
  }

  /** Checks that only a recorded restore forms a second cluster, and only after all old members have stopped. */
  #checkRestoreFormation(isRestored: boolean): void {
    if (this.#status()?.operation?.type !== "Restore" || !isRestored)
      throw new Violation("a second cluster was formed");
    checkStopped(this.pods, this.#running.keys());
    this.#former.add({ clusterId: this.#clusterId, entries: this.#entries }, this.#disks.values());
  }

  #newId(): string {
    return (0xa000 + ++this.#ids).toString(16);
  }

  runs(id: string): boolean {
    return [...this.#running.values()].some((one) => one.memberId === id);
  }

  get voters(): readonly MemberListEntry[] {
    return this.#entries.filter((entry) => !entry.isLearner);
  }

  get hasQuorum(): boolean {
    return this.voters.filter((entry) => this.runs(entry.id)).length > this.voters.length / 2;
  }

  #elect(): void {
    const hasLeader = this.voters.some((entry) => entry.id === this.#leaderId) && this.runs(this.#leaderId);
    if (hasLeader || !this.hasQuorum) return;
    this.#leaderId = this.voters.find((entry) => this.runs(entry.id))?.id ?? "";
  }

  // ---- Faults ----

  /** Kills the process, which restarts at the next tick. A member that is named by its address stays down. */
  kill(podName: string): void {
    const pod = this.api.get("pods", podName);
    this.#running.delete(pod?.metadata.uid ?? podName);
    this.#elect();
  }

  stopAll(): void {
    this.#running.clear();
  }

  /** The Pod stops at once, so that it no longer counts as a good copy of the data. */
  loseNodeOf(podName: string): void {
    const pod = this.api.get("pods", podName);
    if (pod !== undefined) this.pods.lost.add(pod.metadata.uid);
    this.kill(podName);
  }

  /** Brings the node back, so that its kubelet completes pending deletions. */
  recoverNodeOf(podName: string): void {
    const pod = this.api.get("pods", podName);
    if (pod !== undefined) this.pods.lost.delete(pod.metadata.uid);
  }

  /** Removes a member as `etcdctl member remove` does, if the members allow that. */
  removeExternally(name: string): boolean {
    if (this.tolerance < 1) return false;
    this.#entries = this.#entries.filter((entry) => entry.name !== name);
    this.kill(name);
    return true;
  }

  wipe(podName: string): void {
    delete this.diskOf(podName)?.memberId;
    this.kill(podName);
  }

  /** The member exits, and does so at every start until the fault is cleared. */
  damage(podName: string, fault: ExitReason = "STORE_DAMAGED"): void {
    Object.assign(this.diskOf(podName) ?? {}, { fault });
    this.kill(podName);
  }

  /** Returns the disk of the member with this name, once a container has started on it. */
  diskOf(member: string): Disk | undefined {
    return this.#disks.get(this.api.get("persistentvolumeclaims", volumeNameOf(member))?.metadata.uid ?? "");
  }

  /** Whether the member's data is intact, on a PVC that outlives its Pod. */
  hasLastingCopy({ id, name }: MemberListEntry): boolean {
    const disk = this.diskOf(name);
    const isDeleted = this.api.get("persistentvolumeclaims", volumeNameOf(name))?.metadata.deletionTimestamp;
    return disk?.memberId === id && hasData(disk) && isDeleted === undefined;
  }

  podNames(): string[] {
    return this.pods.all.map((pod) => pod.metadata.name).sort();
  }

  uptimeMsOf(podName: string): number {
    return (
      this.nowMs - (this.#running.get(this.api.get("pods", podName)?.metadata.uid ?? "")?.startedMs ?? 0)
    );
  }

  leaderName(): string | undefined {
    return this.#entries.find((entry) => entry.id === this.#leaderId)?.name;
  }

  // ---- Safety invariants, checked before a change to PVCs ----

  checkVolumeDeletion(name: string): void {
    const pvc = must(this.api.get("persistentvolumeclaims", name), "what is deleted is there");
    const disk = this.#disks.get(pvc.metadata.uid);
    if (disk?.memberId === undefined || disk.writes === undefined) return;
    if (this.#former.has(disk)) throw new Violation(`volume ${name} of before a restore is deleted`);
    if (this.voters.some((entry) => entry.id === disk.memberId)) {
      throw new Violation(`volume ${name} of a voter is deleted`);
    }
    if (!this.voters.some((entry) => this.hasLastingCopy(entry)) && this.source?.hasMembers !== true)
      throw new Violation(`volume ${name} may be the last good copy`);
  }

  // ---- The member API that the operator calls ----

  async probeMember(at: Endpoint): Promise<ProbeResult> {
    const running = this.#at(at);
    if (running === undefined) return { probe: { hasResponded: false, error: "connection refused" } };
    const entry = this.#entries.find((one) => one.id === running.memberId);
    if (entry?.isLearner === true && this.accounts.isEnabled && at.loginAt === undefined) {
      return { probe: { hasResponded: false, error: "rpc not supported for learner", needsVoter: true } };
    }
    if (!this.accounts.admits(at)) {
      const isCurrent = this.hasQuorum && entry?.isLearner === false;
      const probe = { hasResponded: false, error: "wrong password", isLoginRejected: true } as const;
      return { probe: isCurrent ? { ...probe, isCurrent } : probe };
    }
    if (entry === undefined) return { probe: { hasResponded: false, error: "removed" } };
    const isParticipating = !entry.isLearner && this.hasQuorum;
    const hasCaughtUp = !entry.isLearner || this.#tick - running.startedTick >= catchUpTicks;
    const raftIndex = hasCaughtUp ? 1_000 : 10;
    const probe = {
      hasResponded: true as const,
      clusterId: this.#clusterId,
      memberId: entry.id,
      leaderId: this.hasQuorum ? this.#leaderId : "0",
      isLearner: entry.isLearner,
      isParticipating,
      raftIndex,
      ...(!isParticipating && { lastLog: { term: 1, index: raftIndex } }),
      version: this.source?.version ?? "3.6.0",
      ...(this.release !== undefined && { release: this.release }),
      dbSizeBytes: this.#diskOfId(entry.id)?.dbSizeBytes ?? dbInUseBytes,
      dbInUseBytes,
      dbQuotaBytes,
    };
    const memberList: MemberList = {
      clusterId: this.#clusterId,
      members: structuredClone(this.#entries),
      alarms: [
        ...[...this.fullMembers].map((memberId) => ({ memberId, alarm: "NOSPACE" })),
        ...[...this.corruptMembers].map((memberId) => ({ memberId, alarm: "CORRUPT" })),
      ],
    };
    return isParticipating
      ? { probe, memberList, ...(this.accounts.isEnabled && { token: "simple.1" }) }
      : { probe };
  }

  async addLearner(at: Endpoint, peerUrl: string): Promise<void> {
    this.#change(at, `add ${peerUrl}`);
    if (this.#entries.some((entry) => entry.peerUrl === peerUrl)) {
      throw rejection("etcdserver: Peer URLs already exists");
    }
    const pod = this.pods.at(at.address);
    const learnersMax = Number(variableOf(this.api, pod && containerOf(pod), "ETCD_MAX_LEARNERS") ?? 1);
    if (this.#entries.length - this.voters.length >= learnersMax)
      throw rejection("etcdserver: too many learner members in cluster");
    if (this.rejectsChanges || (this.isStrict && this.voters.some((entry) => !this.runs(entry.id)))) {
      throw rejection("etcdserver: unhealthy cluster");
    }
    this.#entries = [...this.#entries, { id: this.#newId(), name: "", peerUrl, isLearner: true }];
  }

  async promote(at: Endpoint, id: string): Promise<void> {
    this.#change(at, `promote ${id}`);
    const entry = this.#entries.find((one) => one.id === id);
    if (entry === undefined) throw rejection("etcdserver: member not found");
    if (!entry.isLearner) throw rejection("etcdserver: can only promote a learner member");
    const running = [...this.#running.values()].find((one) => one.memberId === id);
    if (running === undefined || this.#tick - running.startedTick < catchUpTicks) {
      throw rejection("etcdserver: can only promote a learner member which is in sync with leader");
    }
    this.#entries = this.#entries.map((one) => (one.id === id ? { ...one, isLearner: false } : one));
    if (!this.hasQuorum) throw new Violation(`promoting ${id} loses the quorum`);
    this.source?.checkMembers();
  }

  async remove(at: Endpoint, id: string): Promise<void> {
    this.#change(at, `remove ${id}`);
    const entry = this.#entries.find((one) => one.id === id);
    if (entry === undefined) throw rejection("etcdserver: member not found");
    if (id === this.#leaderId && this.voters.length > 1) throw new Violation(`the leader ${id} is removed`);
    if (this.rejectsChanges) throw rejection("etcdserver: unhealthy cluster");
    const isLast = this.voters.every((one) => this.hasLastingCopy(one) === (one === entry));
    if (isLast && !entry.isLearner && this.runs(id) && this.source === undefined)
      throw new Violation(`${entry.name} has the last good copy`);
    this.#entries = this.#entries.filter((one) => one.id !== id);
    if (!this.hasQuorum) throw new Violation(`removing ${id} loses the quorum`);
    for (const [uid, running] of this.#running) if (running.memberId === id) this.#running.delete(uid);
    this.source?.checkMembers();
  }

  async updatePeerUrl(at: Endpoint, id: string, peerUrl: string): Promise<void> {
    this.#change(at, `update ${id}`);
    if (this.source?.hasMembers === true) throw new Violation(`the source's members cannot reach ${peerUrl}`);
    this.#entries = this.#entries.map((one) => (one.id === id ? { ...one, peerUrl } : one));
  }

  async moveLeader(at: Endpoint, toId: string): Promise<void> {
    this.#change(at, `move leader to ${toId}`);
    if (this.#at(at)?.memberId !== this.#leaderId) throw rejection("etcdserver: not leader");
    if (!this.runs(toId)) throw rejection("etcdserver: bad leader transferee");
    this.#leaderId = toId;
  }

  async defragment(at: Endpoint): Promise<Defragmentation> {
    const running = this.#at(at);
    const name = this.#entries.find((entry) => entry.id === running?.memberId)?.name ?? "";
    this.#change(at, `defragment ${name}`);
    const member = must(running, "a member that has responded is running");
    const operation = must(this.#status()?.operation, "the change before was checked for it");
    if (operation.type !== "Defragment" || operation.member !== name) {
      throw new Violation(`${name} is defragmented while ${operation.type} ${operation.member} is on record`);
    }
    const others = this.voters.filter((entry) => entry.id !== member.memberId && this.runs(entry.id));
    if (this.voters.length > 1 && others.length <= this.voters.length / 2) {
      throw new Violation(`${name} is defragmented although the rest has no quorum`);
    }
    member.defragmentingSince ??= this.#tick;
    if (this.#tick - member.defragmentingSince < defragmentTicks) return { isOver: false };
    delete member.defragmentingSince;
    const disk = must(this.#diskOfId(member.memberId), "a member that runs has a disk");
    disk.dbSizeBytes = dbInUseBytes;
    return { isOver: true };
  }

  async hashKv(at: Endpoint): Promise<string | undefined> {
    const { memberId = "" } = this.#at(at) ?? {};
    return this.corruptMembers.has(memberId) ? memberId : "right";
  }

  async disarm(at: Endpoint, id: string, alarm: string): Promise<void> {
    this.beforeCall(`disarm ${id}`);
    this.history.push(`disarm ${id}`);
    if (this.#at(at) === undefined || !this.hasQuorum) throw rejection("etcdserver: no leader");
    (alarm === "NOSPACE" ? this.fullMembers : this.corruptMembers).delete(id);
  }

  #diskOfId(memberId: string): Disk | undefined {
    return [...this.#disks.values()].find((disk) => disk.memberId === memberId && hasData(disk));
  }

  #change(at: Endpoint, what: string): void {
    this.beforeCall(what);
    this.history.push(what);
    const running = this.#at(at);
    if (running === undefined || !this.hasQuorum) throw rejection("etcdserver: no leader", codes.unavailable);
    if (this.source?.permits(what) !== true && this.#status()?.operation === undefined)
      throw new Violation(`${what} without an operation on record`);
  }

  #status(): ClusterStatus | undefined {
    return this.api.all("etcdlikeclusters")[0]?.["status"] as ClusterStatus | undefined;
  }

  #at(at: Endpoint): Running | undefined {
    const pod = this.pods.at(at.address);
    return pod !== undefined && this.isReachable(pod.metadata.name) && this.certificates.admits(pod, at)
      ? this.#running.get(pod.metadata.uid)
      : this.#running.get(at.address);
  }
}
