// A host with a member of etcd and, usually, its archiver. It knows which directory the archiver reads, and so checks that
// the archiver exits only for a wrong WAL (rule 8).

import { WrongWalError } from "../../../../node/tools/archive/etcd/errors.ts";
import { EtcdMember } from "../../../../node/tools/archive/etcd/etcd-member.ts";
import type { WalFiles } from "../../../../node/tools/archive/etcd/wal-files.ts";
import type { Time } from "../../../../node/tools/archive/time.ts";
import type { History } from "../cluster.ts";
import type { Host, LocalEtcd, SimEnvironment } from "../environment.ts";
import { clientOf, type Endpoint } from "./client.ts";
import type { DataDirectory, Member } from "./member.ts";

/** A path for a data directory. It is empty between moving the old directory away and creating the new one. */
export interface Volume {
  readonly id: string;
  directory: DataDirectory | undefined;
}

export function newVolume(env: SimEnvironment, { directory }: Member): Volume {
  return { id: env.random.bits32().toString(16), directory };
}

export class Machine implements LocalEtcd, Endpoint {
  member: Member;
  host: Host | undefined;
  /** The volume that the archiver's next process gets. A running process keeps its own. */
  volume: Volume;
  greeted: History | undefined;
  failsSnapshots = false;
  lastSnapshotMs = Number.NEGATIVE_INFINITY;
  readonly #env: SimEnvironment;
  #mounted: Volume;
  /** The directories that the current process has looked at. */
  #seen = new Set<DataDirectory | undefined>();

  constructor(env: SimEnvironment, member: Member) {
    this.#env = env;
    this.member = member;
    this.volume = newVolume(env, member);
    this.#mounted = this.volume;
  }

  /** Whether the archiver's process reads another directory than the member's. */
  get isStale(): boolean {
    return this.#mounted.directory !== this.member.directory;
  }

  open(time: Time): EtcdMember {
    const [volume, seen] = [this.volume, new Set<DataDirectory | undefined>()];
    [this.#mounted, this.#seen] = [volume, seen];
    const files: WalFiles = {
      path: "member/wal",
      identity() {
        seen.add(volume.directory);
        return volume.directory && String(volume.directory.inode);
      },
      list: () => volume.directory?.wal.list() ?? [],
      read: (segment, offset, target) => volume.directory?.wal.read(segment, offset, target),
    };
    const readOrigin = async () => volume.directory?.origin;
    return new EtcdMember({
      endpoint: "local",
      files,
      readOrigin,
      directoryId: () => (volume.directory?.inode ?? 0).toString(16),
      dataDirId: () => volume.id,
      time,
      connect: () => clientOf(this.#env, this, time),
    });
  }

  onExit(error: Error): void {
    const hasSeenOther = [...this.#seen].some((one) => one !== undefined && one !== this.member.directory);
    if (error instanceof WrongWalError && (this.isStale || hasSeenOther))
      this.#env.count("etcd: exit for a stale WAL");
    else this.#env.fail("rule 8", `${this.host?.name} reads its member's WAL, but exits: ${error.message}`);
  }

  onMemberList(): void {
    this.greeted = this.member.cluster.history;
  }

  onSnapshot(): void {
    this.#env.trace(`member ${this.member.id} sends a snapshot`);
    this.lastSnapshotMs = this.#env.trueMs;
  }
}
