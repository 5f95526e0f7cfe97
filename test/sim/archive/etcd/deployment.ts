// The machines of a seed with etcd, their clients' writes, and what an administrator does with their data directories.

import { hexId } from "../../../../node/lib/ids.ts";
import type { Backup } from "../../../../node/wire/rpc.ts";
import type { SimEnvironment } from "../environment.ts";
import { EtcdCluster, type Proposal } from "./cluster.ts";
import { Machine } from "./machine.ts";
import type { Member } from "./member.ts";

export interface Restore {
  readonly backup: Backup;
  /** The old cluster's revision when the new directories were created. */
  readonly knownRevision: number;
  /** `archive restore` records the origin in the store. With `--data-dir`, it also writes member/origin. */
  readonly originPlace: "directory" | "store" | "none";
  readonly isInPlace: boolean;
  readonly isSameId: boolean;
  readonly bump: number;
}

export class Deployment {
  cluster: EtcdCluster;
  machines: readonly Machine[];
  isIdle = false;
  /** The model has no birth times, so such a directory looks as if only its files had been exchanged. */
  hasReusedInode = false;
  readonly #env: SimEnvironment;
  #inodeCount = 0;
  #joinedCount = 0n;

  constructor(env: SimEnvironment) {
    this.#env = env;
    this.cluster = new EtcdCluster(env, env.main, undefined);
    const size = env.chance(3) ? 1 : 3;
    // A restored cluster can overtake the Raft log of a young one, and repeat its indexes and terms.
    const writeCount = env.chance(3) ? 0 : 200;
    this.cluster.bootstrap([...times(size, "membership"), ...times(writeCount, "write")]);
    this.machines = Array.from({ length: size }, (_, i) => {
      const directory = { inode: ++this.#inodeCount, origin: undefined };
      return new Machine(env, this.cluster.add(memberIdOf(this.cluster, i), "founder", directory));
    });
    for (const { member } of this.machines) this.cluster.start(member);
    // Without conditional writes, only one archiver may run. Then no other one hides its mistakes.
    const archived =
      env.bucket.isExclusive && !env.chance(5) ? this.machines : [env.pick(this.machines) as Machine];
    for (const machine of archived) machine.host = env.addHost(new Map([["local", () => []]]), machine);
    this.#write();
  }

  /** Proposes writes at short intervals, so that the polls find them in every stage. */
  burst(count: number): void {
    const env = this.#env;
    for (let i = 0, delayMs = 0; i < count; i++, delayMs += env.random.below(40))
      env.after(delayMs, () => this.cluster.propose(env.chance(8) ? "request" : "write"));
  }

  /** Starts a new cluster on the machines. The old one must have ended. */
  restore({ backup, knownRevision, originPlace, isInPlace, isSameId, bump }: Restore): void {
    const env = this.#env;
    const parent = this.cluster.history;
    const clusterId = isSameId ? parent.origin.clusterId : BigInt(env.histories.length + 1);
    const restoredFrom = originPlace === "none" ? undefined : backup;
    const fork = { index: backup.index, knownRevision };
    const stopped = isInPlace ? parent : undefined;
    env.main = env.create({
      clusterId,
      size: 0,
      revision: backup.revision + bump,
      parent,
      fork,
      stopped,
      restoredFrom,
    });
    const newOrigin = () => ({ directory: hexId(BigInt(env.random.bits32())), restoredFrom });
    // A snapshot of a restored cluster keeps the record in its store.
    const stored = originPlace === "none" ? this.cluster.storedOrigin : newOrigin();
    this.cluster = new EtcdCluster(env, env.main, stored);
    this.cluster.bootstrap(times(this.machines.length, "membership"));
    for (const [i, machine] of this.machines.entries()) {
      const inode = this.#inodeAfter(machine.member);
      const origin = originPlace === "directory" ? newOrigin() : undefined;
      machine.member = this.cluster.add(memberIdOf(this.cluster, i), "restored", { inode, origin });
      if (isInPlace) machine.volume.directory = machine.member.directory;
    }
    for (const { member } of this.machines) this.cluster.start(member);
  }

  /** Removes the machine's member, and adds one with an empty directory. */
  replace(machine: Machine): void {
    const { cluster } = this;
    const directory = { inode: this.#inodeAfter(machine.member), origin: undefined };
    cluster.remove(machine.member);
    machine.member = cluster.add(1_000n + ++this.#joinedCount, "joining", directory);
    machine.volume.directory = machine.member.directory;
    cluster.propose("membership");
    cluster.propose("membership");
    cluster.start(machine.member);
  }

  /** A new directory can get the inode of a deleted one. */
  #inodeAfter({ directory }: Member): number {
    if (!this.#env.chance(3)) return ++this.#inodeCount;
    this.hasReusedInode = true;
    return directory.inode;
  }

  #write(): void {
    const env = this.#env;
    if (!this.isIdle) this.burst(env.chance(6) ? env.between(2, 8) : 1);
    env.after(env.chance(30) ? env.between(10_000, 50_000) : env.random.below(2_500), () => this.#write());
  }
}

/** Member IDs are derived from the cluster ID, as for clusters that are created with the same flags. */
function memberIdOf({ history }: EtcdCluster, position: number): bigint {
  return history.origin.clusterId * 16n + BigInt(position);
}

function times(count: number, kind: Proposal): Proposal[] {
  return Array.from({ length: count }, () => kind);
}
